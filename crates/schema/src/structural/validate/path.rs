//! Path of a value as kube-openapi's messages show it. Paths are on the stack and only become text for errors.

use std::fmt;

/// Path from the validated value.
#[derive(Debug)]
pub(in crate::structural) enum Path<'a> {
    /// The validated value.
    Root,
    /// Property of an object.
    Member(&'a Path<'a>, &'a str),
    /// Value of a map.
    Key(&'a Path<'a>, &'a str),
    /// Item of a list.
    Index(&'a Path<'a>, usize),
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Path::Root => Ok(()),
            Path::Member(Path::Root, name) => f.write_str(name),
            Path::Member(parent, name) | Path::Key(parent, name) => write!(f, "{parent}.{name}"),
            Path::Index(parent, index) => write!(f, "{parent}[{index}]"),
        }
    }
}

impl Path<'_> {
    /// Field path below `prefix`, which may be empty.
    pub(super) fn below(&self, prefix: &str) -> String {
        let path = self.to_string();
        match (prefix, path.strip_prefix('.').unwrap_or(&path)) {
            ("", "") => "<nil>".to_owned(),
            ("", path) => path.to_owned(),
            (prefix, "") => prefix.to_owned(),
            (prefix, path) => format!("{prefix}.{path}"),
        }
    }
}
