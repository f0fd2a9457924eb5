//! Software bill of materials, in the JSON form of CycloneDX 1.6.
//!
//! cargo-cyclonedx 0.5 lists crates that the server does not contain, such as `ring`, so scanners would report their
//! advisories. It also lacks Rust's standard library and the system packages of the image.
#![allow(clippy::disallowed_methods, reason = "`json!` calls `serde_json::to_value`")]
#![allow(clippy::disallowed_types, reason = "these documents are not on the serving path")]

use super::crates::Crate;
use super::licenses::RUST_LICENSE;
use super::release::Release;
use super::system::SystemPackage;
use serde_json::{Value, json};

/// References of the release itself, and of the standard library. Crates have `NAME@VERSION`.
const RELEASE: &str = "release";
const STANDARD_LIBRARY: &str = "rust-std";

/// One bill for all packages of the release.
pub(super) fn bill(release: &Release) -> Vec<u8> {
    let subject = json!({
        "bom-ref": RELEASE,
        "type": "application",
        "name": "pintle",
        "version": release.version,
        "description": format!("Packages of Pintle for linux/{}", release.architecture),
        "licenses": [{"expression": env!("CARGO_PKG_LICENSE")}],
    });

    let mut components: Vec<_> =
        release.crates.iter().map(|(id, found)| crate_component(id, found)).collect();
    components.push(json!({
        "bom-ref": STANDARD_LIBRARY,
        "type": "library",
        "name": STANDARD_LIBRARY,
        "version": release.toolchain.version,
        "licenses": [{"expression": RUST_LICENSE}],
    }));
    components.extend(release.system_packages.iter().map(system_component));

    // Never `complete`: `--binary` may have been built from other crates.
    let aggregate = if release.system_packages.is_empty() { "incomplete" } else { "unknown" };

    let bill = json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {"timestamp": release.date(), "component": subject},
        "components": components,
        "dependencies": dependencies(release),
        "compositions": [{"aggregate": aggregate, "dependencies": [RELEASE]}],
    });
    format!("{bill:#}\n").into_bytes()
}

fn crate_component(id: &str, found: &Crate) -> Value {
    let mut component = json!({
        "bom-ref": id,
        "type": "library",
        "name": found.name,
        "version": found.version,
        "scope": if found.is_linked { "required" } else { "excluded" },
        "licenses": [{"expression": found.license}],
    });

    // A crate of this workspace must not be taken for a published one with the same name.
    if let Some(checksum) = &found.checksum {
        component["hashes"] = json!([{"alg": "SHA-256", "content": checksum}]);
        component["purl"] = json!(format!("pkg:cargo/{}@{}", found.name, escape(&found.version)));
    }
    component
}

fn system_component(package: &SystemPackage) -> Value {
    let SystemPackage { distribution, name, version, architecture, source, source_version } = package;
    json!({
        "bom-ref": name,
        "type": "library",
        "name": name,
        "version": version,
        "description": format!("Only in the image. Source package: {source} {source_version}"),
        "licenses": [{"license": {"name": format!("See /usr/share/doc/{name}/copyright")}}],
        "purl": format!("pkg:deb/{distribution}/{}@{}?arch={architecture}", escape(name), escape(version)),
    })
}

fn dependencies(release: &Release) -> Vec<Value> {
    let programs = release.programs.iter().map(|program| format!("{}@{}", program.package, release.version));
    let system = release.system_packages.iter().map(|package| package.name.clone());
    let direct: Vec<_> = programs.chain([STANDARD_LIBRARY.to_owned()]).chain(system).collect();

    let mut all = vec![json!({"ref": RELEASE, "dependsOn": direct})];
    all.extend(release.crates.iter().map(|(id, found)| json!({"ref": id, "dependsOn": found.dependencies})));
    all
}

/// Of the characters in names and versions, a package URL only reserves this one.
fn escape(text: &str) -> String {
    text.replace('+', "%2B")
}
