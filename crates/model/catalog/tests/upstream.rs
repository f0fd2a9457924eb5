//! Compares the `/// Upstream:` lines of validation functions with kube-apiserver's functions, so that a new release can
//! be ported function by function: `cargo tests --test integration upstream:: -- --nocapture` lists what is missing.
#![allow(clippy::print_stderr, reason = "the list of missing functions is the result")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// Functions that are not ported yet: mostly policies and configuration files. Lower this number after
/// porting some.
const MISSING_MAX: usize = 111;
/// Modules with validation.
const MODULES: [&str; 3] = ["src/validation", "../schema/src/validation", "../schema/src/scale.rs"];
/// Marker of functions in the list. Comments name other functions with `See upstream: `.
const MARKER: &str = "/// Upstream: ";

#[test]
fn ported_functions_exist_upstream() {
    let upstream: BTreeSet<&str> = include_str!("data/validation-functions.txt").lines().collect();

    let mut ported = BTreeMap::new();
    for module in MODULES {
        collect(&Path::new(env!("CARGO_MANIFEST_DIR")).join(module), &mut ported);
    }

    let unknown: Vec<_> = ported.iter().filter(|(name, _)| !upstream.contains(name.as_str())).collect();
    assert!(unknown.is_empty(), "kube-apiserver has no such validation function: {unknown:#?}");

    let missing: Vec<&str> = upstream.into_iter().filter(|name| !ported.contains_key(*name)).collect();
    eprintln!("{} functions are ported, {} are missing: {missing:#?}", ported.len(), missing.len());
    assert!(missing.len() <= MISSING_MAX, "{} functions are missing, expected {MISSING_MAX}", missing.len());
}

/// Adds the functions that the sources at `path` name, each with a file that names it.
fn collect(path: &Path, ported: &mut BTreeMap<String, String>) {
    if path.is_dir() {
        for entry in fs::read_dir(path).expect("a readable directory") {
            collect(&entry.expect("a readable entry").path(), ported);
        }
        return;
    }

    let text = fs::read_to_string(path).expect("a readable source file");
    for names in text.lines().filter_map(|line| line.trim_start().strip_prefix(MARKER)) {
        ported.extend(names.split(", ").map(|name| (name.to_owned(), path.display().to_string())));
    }
}
