//! The repository is as ARCHITECTURE.md describes it.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use pintle_skip::repository;
use regex::Regex;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

const PAGE: &str = include_str!("../../../../ARCHITECTURE.md");

/// The folders in the table of groups, from the top.
fn groups() -> Vec<&'static str> {
    let row = Regex::new(r"(?m)^\| `(\w+)/` \|").unwrap();
    row.captures_iter(PAGE).map(|row| row.get(1).unwrap().as_str()).collect()
}

/// The row of the group that has this path. `None` is above all rows, for a path outside of `crates/`.
fn row_of(path: &str) -> Option<usize> {
    let crates = repository().join("crates");
    groups().iter().position(|group| Path::new(path).starts_with(crates.join(group)))
}

#[test]
fn each_group_imports_only_from_those_below_it() {
    let output =
        Command::new(env!("CARGO")).args(["metadata", "--no-deps", "--format-version=1"]).output().unwrap();
    let metadata = pintle_meta::value::parse(&output.stdout).unwrap();

    let mut imports = 0;
    for package in metadata.items_at(&["packages"]) {
        for dependency in package.items_at(&["dependencies"]) {
            let Some(path) = dependency["path"].as_str() else { continue };
            let is_downward = row_of(path) >= row_of(package.text_at(&["manifest_path"]));
            let is_for_tests = dependency.text_at(&["kind"]) == "dev";
            assert!(is_downward || is_for_tests, "{} must not import {path}", package.text_at(&["name"]));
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
