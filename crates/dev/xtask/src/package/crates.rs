//! The crates that the programs are built from, according to cargo.

use crate::failure::Failure;
use crate::file::read_text;
use crate::program::{cargo, cargo_metadata, printed};
use pintle_meta::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Features of the programs in packages.
const FEATURES: &str = "--features=jemalloc";

/// Crates by `NAME@VERSION`.
pub(super) type Crates = BTreeMap<String, Crate>;

/// Direct dependencies of each crate. All are named `NAME@VERSION`.
type Graph = BTreeMap<String, BTreeSet<String>>;

/// A package of this workspace, or of the registry.
pub(super) struct Crate {
    pub(super) name: String,
    pub(super) version: String,
    /// SPDX expression.
    pub(super) license: String,
    pub(super) authors: Vec<String>,
    /// Empty if the manifest names none.
    pub(super) repository: String,
    pub(super) directory: PathBuf,
    /// SHA-256 of the published archive. The crates of this workspace have none.
    pub(super) checksum: Option<String>,
    /// False for macros and for dependencies of build scripts. What they generate can still be in a program.
    pub(super) is_linked: bool,
    pub(super) dependencies: BTreeSet<String>,
}

/// These packages of the workspace and all that they depend on, for this machine's platform.
///
/// # Errors
/// If cargo fails, or a crate declares no licence.
pub(super) fn of(packages: &[&str], host: &str) -> Result<Crates, Failure> {
    // `cargo metadata` would add the features and dependencies of the tests.
    let graph = tree(packages, "normal,build")?;
    let linked = tree(packages, "normal,no-proc-macro")?;

    let manifests = manifests(host)?;
    let mut checksums = checksums(&read_text(Path::new("Cargo.lock"))?);

    let mut crates = Crates::new();
    for (id, dependencies) in graph {
        let manifest = manifests.get(&id).filter(|manifest| !manifest.text_at(&["license"]).is_empty());
        let manifest = manifest.ok_or_else(|| Failure::Found(format!("{id} declares no licence")))?;
        let text = |field| manifest.text_at(&[field]).to_owned();

        let found = Crate {
            name: text("name"),
            version: text("version"),
            license: spdx(&text("license")),
            authors: manifest.texts_at(&["authors"]).map(str::to_owned).collect(),
            repository: text("repository"),
            directory: Path::new(&text("manifest_path")).with_file_name(""),
            checksum: checksums.remove(&id),
            is_linked: linked.contains_key(&id),
            dependencies,
        };
        crates.insert(id, found);
    }
    Ok(crates)
}

fn tree(packages: &[&str], edges: &str) -> Result<Graph, Failure> {
    let mut tree =
        cargo(&["tree", "--locked", "--color=never", "--prefix=depth", FEATURES, "--edges", edges]);
    tree.args(packages.iter().flat_map(|name| ["--package", name]));

    parse_tree(&printed(&mut tree)?)
}

/// Parses lines such as `2serde v1.0.0 (*)`, which start with their depth.
fn parse_tree(printed: &str) -> Result<Graph, Failure> {
    let mut graph = Graph::new();
    let mut ancestors: Vec<String> = Vec::new();

    for line in printed.lines().filter(|line| !line.is_empty()) {
        let unknown = || Failure::Found(format!("`cargo tree` printed an unknown line: {line}"));
        let (depth, id) = parse_line(line).ok_or_else(unknown)?;

        ancestors.truncate(depth);
        if let Some(parent) = ancestors.last() {
            graph.entry(parent.clone()).or_default().insert(id.clone());
        }
        graph.entry(id.clone()).or_default();
        ancestors.push(id);
    }
    Ok(graph)
}

fn parse_line(line: &str) -> Option<(usize, String)> {
    let (depth, package) = line.split_at(line.find(|character: char| !character.is_ascii_digit())?);
    let (name, rest) = package.split_once(" v")?;
    let version = rest.split(' ').next()?;

    Some((depth.parse().ok()?, format!("{name}@{version}")))
}

fn manifests(host: &str) -> Result<BTreeMap<String, Value>, Failure> {
    let metadata = cargo_metadata(&["--locked", FEATURES, "--filter-platform", host])?;

    let id = |package: &Value| format!("{}@{}", package.text_at(&["name"]), package.text_at(&["version"]));
    Ok(metadata.items_at(&["packages"]).iter().map(|package| (id(package), package.clone())).collect())
}

/// Checksums in `Cargo.lock`, by `NAME@VERSION`.
fn checksums(lock: &str) -> BTreeMap<String, String> {
    let entry = |package: &str| {
        let field = |start| package.lines().find_map(|line| line.strip_prefix(start)?.strip_suffix('"'));

        let id = format!("{}@{}", field("name = \"")?, field("version = \"")?);
        Some((id, field("checksum = \"")?.to_owned()))
    };
    lock.split("[[package]]").filter_map(entry).collect()
}

/// Old manifests write `/` for `OR`.
fn spdx(license: &str) -> String {
    license.split('/').map(str::trim).collect::<Vec<_>>().join(" OR ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tree_becomes_a_graph() {
        let printed = "0a v1.0.0 (/a)\n1b v2.0.0 (proc-macro)\n2c v3.0.0+x\n1c v3.0.0+x (*)\n\n0d v4.0.0\n";
        let expected = r#"{"a@1.0.0": {"b@2.0.0", "c@3.0.0+x"}, "b@2.0.0": {"c@3.0.0+x"}, "c@3.0.0+x": {}, "d@4.0.0": {}}"#;
        assert_eq!(format!("{:?}", parse_tree(printed).unwrap()), expected);

        assert!(parse_tree("[build-dependencies]").is_err());
    }

    #[test]
    fn old_licence_fields_become_expressions() {
        assert_eq!(spdx("Apache-2.0 / MIT"), "Apache-2.0 OR MIT");
        assert_eq!(spdx("MIT AND Apache-2.0"), "MIT AND Apache-2.0");
    }
}
