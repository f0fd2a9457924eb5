//! The repository is as ARCHITECTURE.md describes it.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use pintle_skip::repository;
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const PAGE: &str = include_str!("../../../../ARCHITECTURE.md");

/// The folders in the table of groups, from the top.
fn groups() -> Vec<&'static str> {
    let row = Regex::new(r"(?m)^\| `(\w+)/` \|").unwrap();
    row.captures_iter(PAGE).map(|row| row.get(1).unwrap().as_str()).collect()
}

/// The manifests in a directory and below it.
fn manifests(directory: &Path) -> Vec<String> {
    let entries = directory.read_dir().unwrap().map(|entry| entry.unwrap().path());
    let below = entries.filter(|path| path.is_dir()).flat_map(|path| manifests(&path));
    let own = directory.join("Cargo.toml");
    below.chain(own.exists().then(|| std::fs::read_to_string(own).unwrap())).collect()
}

#[test]
fn each_group_imports_only_from_those_below_it() {
    let name = Regex::new(r#"(?m)^name = "(.*)""#).unwrap();
    let mut packages = BTreeMap::new();
    for (row, group) in groups().into_iter().enumerate() {
        for manifest in manifests(&repository().join("crates").join(group)) {
            packages.insert(name.captures(&manifest).unwrap()[1].to_owned(), (row, manifest.clone()));
        }
    }

    let import = Regex::new(r"(?m)^pintle[\w-]*").unwrap();
    let mut imports = 0;
    for (package, (row, manifest)) in &packages {
        let tables = manifest.split("\n[").filter(|table| {
            let heading = table.lines().next().unwrap_or_default();
            heading.ends_with("dependencies]") && !heading.ends_with("dev-dependencies]")
        });
        for imported in tables.flat_map(|table| import.find_iter(table)).map(|found| found.as_str()) {
            // A package outside of `crates/` is above all rows.
            let is_downward = packages.get(imported).is_some_and(|(imported_row, _)| imported_row >= row);
            assert!(is_downward, "{package} must not import {imported}");
            imports += 1;
        }
    }
    assert!(imports > 100, "only {imports} imports were checked");
}

#[test]
fn table_has_each_folder() {
    let folders = repository().join("crates").read_dir().unwrap();
    let folders: BTreeSet<String> =
        folders.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    assert_eq!(folders, groups().into_iter().map(String::from).collect());
}

#[test]
fn each_place_for_a_change_exists() {
    let (_, places) = PAGE.split_once("| in `crates/` |").unwrap();
    for place in Regex::new(r"`(\w+/[^`]*)`").unwrap().captures_iter(places) {
        assert!(repository().join("crates").join(&place[1]).exists(), "{}", &place[1]);
    }
}
