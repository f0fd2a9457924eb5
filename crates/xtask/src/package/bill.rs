//! Software bill of materials, in the JSON form of CycloneDX 1.6.

use super::crates::Crate;
use super::licenses::{RUST_LICENSE, Toolchain};
use super::release::Release;
use super::system::SystemPackage;
use pintle_meta::Value;
use pintle_meta::value::to_pretty_json;

/// References of the release itself, and of the standard library. Crates have `NAME@VERSION`.
const RELEASE: &str = "release";
const STANDARD_LIBRARY: &str = "rust-std";

/// One bill for all packages of the release.
pub(super) fn bill(release: &Release) -> Vec<u8> {
    let subject = Value::from([
        ("bom-ref", Value::from(RELEASE)),
        ("type", "application".into()),
        ("name", "pintle".into()),
        ("version", release.version.into()),
        ("description", format!("Packages of Pintle for linux/{}", release.architecture).into()),
        ("licenses", licenses(env!("CARGO_PKG_LICENSE"))),
    ]);

    let crates = release.crates.iter().map(|(id, found)| of_crate(id, found));
    let system = release.system_packages.iter().map(of_system_package);
    let components = crates.chain([of_toolchain(&release.toolchain)]).chain(system);

    // Never `complete`: `--binary` may have been built from other crates.
    let aggregate = if release.system_packages.is_empty() { "incomplete" } else { "unknown" };
    let composition = Value::from([
        ("aggregate", Value::from(aggregate)),
        ("dependencies", Value::from_iter([Value::from(RELEASE)])),
    ]);

    to_pretty_json(&Value::from([
        ("bomFormat", Value::from("CycloneDX")),
        ("specVersion", "1.6".into()),
        ("version", Value::Int(1)),
        ("metadata", Value::from([("timestamp", Value::from(release.date())), ("component", subject)])),
        ("components", components.collect()),
        ("dependencies", dependencies(release)),
        ("compositions", Value::from_iter([composition])),
    ]))
}

fn of_crate(id: &str, found: &Crate) -> Value {
    let mut fields = vec![
        ("bom-ref", Value::from(id)),
        ("type", "library".into()),
        ("name", found.name.as_str().into()),
        ("version", found.version.as_str().into()),
        ("scope", if found.is_linked { "required" } else { "excluded" }.into()),
        ("licenses", licenses(&found.license)),
    ];

    // A crate of this workspace must not be taken for a published one with the same name.
    if let Some(checksum) = &found.checksum {
        let hash = Value::from([("alg", Value::from("SHA-256")), ("content", checksum.as_str().into())]);
        fields.push(("hashes", Value::from_iter([hash])));
        fields.push(("purl", format!("pkg:cargo/{}@{}", found.name, escape(&found.version)).into()));
    }
    Value::Map(fields.into_iter().map(|(name, value)| (name.into(), value)).collect())
}

fn of_toolchain(toolchain: &Toolchain) -> Value {
    Value::from([
        ("bom-ref", Value::from(STANDARD_LIBRARY)),
        ("type", "library".into()),
        ("name", STANDARD_LIBRARY.into()),
        ("version", toolchain.version.as_str().into()),
        ("licenses", licenses(RUST_LICENSE)),
    ])
}

fn of_system_package(package: &SystemPackage) -> Value {
    let SystemPackage { distribution, name, version, architecture, source, source_version } = package;
    let url = format!("pkg:deb/{distribution}/{}@{}?arch={architecture}", escape(name), escape(version));
    let description = format!("Only in the image. Source package: {source} {source_version}");
    let license = Value::from([("name", Value::from(format!("See /usr/share/doc/{name}/copyright")))]);

    Value::from([
        ("bom-ref", Value::from(name.as_str())),
        ("type", "library".into()),
        ("name", name.as_str().into()),
        ("version", version.as_str().into()),
        ("description", description.into()),
        ("licenses", Value::from_iter([Value::from([("license", license)])])),
        ("purl", url.into()),
    ])
}

fn dependencies(release: &Release) -> Value {
    let programs = release.programs.iter().map(|program| format!("{}@{}", program.package, release.version));
    let system = release.system_packages.iter().map(|package| package.name.clone());
    let of_release = dependency(RELEASE, programs.chain([STANDARD_LIBRARY.to_owned()]).chain(system));

    let of_crates =
        release.crates.iter().map(|(id, found)| dependency(id, found.dependencies.iter().cloned()));
    std::iter::once(of_release).chain(of_crates).collect()
}

fn dependency(reference: &str, on: impl Iterator<Item = String>) -> Value {
    Value::from([("ref", Value::from(reference)), ("dependsOn", on.map(Value::from).collect())])
}

fn licenses(expression: &str) -> Value {
    Value::from_iter([Value::from([("expression", Value::from(expression))])])
}

/// Of the characters in names and versions, a package URL only reserves this one.
fn escape(text: &str) -> String {
    text.replace('+', "%2B")
}
