//! Effects of kube-apiserver's code on types that no published schema contains. One line each:
//!
//! ```text
//! package NAME
//! STRUCT.JSONNAME JSON        default that is not published
//! empty STRUCT.JSONNAME       list or map that is compared with nil: empty and missing differ until it is stored;
//!                             for a label selector, all those in it
//! ```
//! Lines that begin with `#` are comments.

use pintle_meta::value::parse;
use pintle_meta::{KubernetesVersion, Value};
use std::collections::{BTreeMap, BTreeSet};

/// A field's name in JSON, its struct and its package. The name comes first, because it decides most comparisons.
type FieldName<'a> = (&'a str, &'a str, &'a str);

/// Facts about fields. Each one is removed when its field uses it.
#[derive(Default)]
pub(super) struct Overlay<'a> {
    defaults: BTreeMap<FieldName<'a>, Value>,
    /// Lists and maps for which empty and missing differ.
    empties: BTreeSet<FieldName<'a>>,
}

impl<'a> Overlay<'a> {
    /// Parses the facts of all packages, as this release has them.
    pub(super) fn read(text: &'a str, release: KubernetesVersion) -> Overlay<'a> {
        let mut package = "";
        let mut overlay = Overlay::default();

        let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        for line in lines.filter_map(|line| release.select_line(line)) {
            let (word, rest) = line.split_once(' ').expect("a line has a field and its default");
            match word {
                "package" => package = rest,
                "empty" => {
                    let is_new = overlay.empties.insert(field_name(package, rest));
                    assert!(is_new, "{package}.{rest} stands twice");
                }
                field => {
                    let default = parse(rest.as_bytes()).expect("defaults are JSON");
                    let previous = overlay.defaults.insert(field_name(package, field), default);
                    assert!(previous.is_none(), "{package}.{field} has two defaults");
                }
            }
        }
        overlay
    }

    /// Removes and returns the implied default of a field.
    pub(super) fn take(&mut self, package: &'a str, owner: &'a str, field: &'a str) -> Option<Value> {
        self.defaults.remove(&(field, owner, package))
    }

    /// Removes the field from [`Overlay::empties`]; returns whether it was there.
    pub(super) fn take_empty(&mut self, package: &'a str, owner: &'a str, field: &'a str) -> bool {
        self.empties.remove(&(field, owner, package))
    }

    /// Panics if a fact is left, because its field does not exist.
    pub(super) fn check_all_used(&self) {
        let unused: Vec<_> = self.defaults.keys().chain(&self.empties).collect();
        assert!(unused.is_empty(), "the overlay has unknown fields: {unused:?}");
    }
}

/// Splits `STRUCT.JSONNAME`.
fn field_name<'a>(package: &'a str, path: &'a str) -> FieldName<'a> {
    let (owner, field) = path.split_once('.').expect("a struct and its field");
    (field, owner, package)
}
