//! Effects of kube-apiserver's code on types that no published schema contains. One line each:
//!
//! ```text
//! package NAME
//! STRUCT.JSONNAME JSON        default that is not published
//! empty STRUCT.JSONNAME       list or map that is compared with nil: empty and missing differ until it is stored
//! ```
//! Lines that begin with `#` are comments.

use pintle_meta::value::parse;
use pintle_meta::{KubernetesVersion, Value};
use std::collections::{HashMap, HashSet};

/// Facts by `PACKAGE.STRUCT.JSONNAME`. Each one is removed when its field uses it.
#[derive(Default)]
pub(super) struct Overlay {
    defaults: HashMap<String, Value>,
    /// Lists and maps for which empty and missing differ.
    empties: HashSet<String>,
}

impl Overlay {
    /// Parses the facts of all packages, as this release has them.
    pub(super) fn read(text: &str, release: KubernetesVersion) -> Overlay {
        let mut package = "";
        let mut overlay = Overlay::default();

        let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        for line in lines.filter_map(|line| release.select_line(line)) {
            let (word, rest) = line.split_once(' ').expect("a line has a field and its default");
            match word {
                "package" => package = rest,
                "empty" => {
                    let is_new = overlay.empties.insert(format!("{package}.{rest}"));
                    assert!(is_new, "{package}.{rest} stands twice");
                }
                field => {
                    let default = parse(rest.as_bytes()).expect("defaults are JSON");
                    let previous = overlay.defaults.insert(format!("{package}.{field}"), default);
                    assert!(previous.is_none(), "{package}.{field} has two defaults");
                }
            }
        }
        overlay
    }

    /// Removes and returns the implied default of a field.
    pub(super) fn take(&mut self, package: &str, owner: &str, field: &str) -> Option<Value> {
        self.defaults.remove(&format!("{package}.{owner}.{field}"))
    }

    /// Removes the field from [`Overlay::empties`]; returns whether it was there.
    pub(super) fn take_empty(&mut self, package: &str, owner: &str, field: &str) -> bool {
        self.empties.remove(&format!("{package}.{owner}.{field}"))
    }

    /// Panics if a fact is left, because its field does not exist.
    pub(super) fn check_all_used(&self) {
        let unused: Vec<_> = self.defaults.keys().chain(&self.empties).collect();
        assert!(unused.is_empty(), "the overlay has unknown fields: {unused:?}");
    }
}
