//! A pod as the checks read it, and the phrases of their messages.

use super::Version;
use pintle_meta::{Object, Value};
use std::collections::BTreeSet;

/// Pod or pod template, and the version of the rules that it is checked by.
pub(super) struct Pod<'a> {
    pub(super) spec: &'a Value,
    document: &'a Value,
    version: Version,
}

impl<'a> Pod<'a> {
    pub(super) fn new(document: &'a Value, version: Version) -> Pod<'a> {
        Pod { spec: &document["spec"], document, version }
    }

    /// Whether the rules are those of Kubernetes 1.`minor` or later.
    pub(super) fn is_since(&self, minor: u64) -> bool {
        self.version >= Version::Minor(minor)
    }

    /// Whether the checks of settings that only Linux has are skipped.
    pub(super) fn is_windows(&self) -> bool {
        self.is_since(25) && self.spec.text_at(&["os", "name"]) == "windows"
    }

    /// Whether the checks are skipped that a user namespace makes unnecessary.
    pub(super) fn has_user_namespace(&self) -> bool {
        self.is_since(35) && self.spec["hostUsers"].as_bool() == Some(false)
    }

    pub(super) fn annotations(&self) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        let all = self.document.annotations().into_iter().flat_map(|annotations| annotations.iter());
        all.map(|(key, value)| (key.as_str(), value.as_str().unwrap_or_default()))
    }

    pub(super) fn containers(&self) -> impl Iterator<Item = &'a Value> + use<'a> {
        let spec = self.spec;
        ["initContainers", "containers", "ephemeralContainers"]
            .into_iter()
            .flat_map(move |list| spec.items_at(&[list]))
    }

    /// Names of the containers that `is_forbidden` selects.
    pub(super) fn containers_where(&self, is_forbidden: impl FnMut(&&'a Value) -> bool) -> Vec<&'a str> {
        self.containers().filter(is_forbidden).map(|container| container.text_at(&["name"])).collect()
    }

    /// `container "a"`, if there are containers with a bad value in this field of their security context.
    pub(super) fn containers_with(
        &self,
        field: &str,
        mut is_forbidden: impl FnMut(&'a Value) -> bool,
    ) -> Option<String> {
        noun_with_names(
            "container",
            &self.containers_where(|container| is_forbidden(&container["securityContext"][field])),
        )
    }

    /// `pod and container "a"`: who has a bad value in this field of the security context.
    pub(super) fn setters(
        &self,
        field: &str,
        mut is_forbidden: impl FnMut(&'a Value) -> bool,
    ) -> Option<String> {
        let is_set_by_pod = is_forbidden(&self.spec["securityContext"][field]);
        match (is_set_by_pod, self.containers_with(field, is_forbidden)) {
            (true, Some(containers)) => Some(format!("pod and {containers}")),
            (true, None) => Some("pod".to_owned()),
            (false, containers) => containers,
        }
    }

    /// `container "a"`, if neither the pod nor these containers set this field of their security context.
    pub(super) fn containers_without(&self, field: &str) -> Option<String> {
        let is_inherited = !self.spec["securityContext"][field].is_null();
        if is_inherited { None } else { self.containers_with(field, Value::is_null) }
    }
}

/// Adds `values` to `set`. Returns whether there are any.
pub(super) fn insert_all<T: Ord>(set: &mut BTreeSet<T>, values: impl IntoIterator<Item = T>) -> bool {
    let mut has_values = false;
    for value in values {
        set.insert(value);
        has_values = true;
    }
    has_values
}

/// `"a", "b"`
pub(super) fn join_quote(texts: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    texts.into_iter().map(|text| format!("\"{}\"", text.as_ref())).collect::<Vec<_>>().join(", ")
}

/// `container "a"` or `containers "a", "b"`; `None` without names.
pub(super) fn noun_with_names(noun: &str, names: &[&str]) -> Option<String> {
    if names.is_empty() {
        return None;
    }
    Some(format!("{} {}", pluralize(noun, names.len()), join_quote(names)))
}

/// `container "a" uses` or `containers "a", "b" use`; `None` without names.
pub(super) fn subject_and_verb(noun: &str, names: &[&str]) -> Option<String> {
    let subject = noun_with_names(noun, names)?;
    let verb = if names.len() == 1 { "uses" } else { "use" };
    Some(format!("{subject} {verb}"))
}

pub(super) fn pluralize(noun: &str, count: usize) -> String {
    format!("{noun}{}", if count == 1 { "" } else { "s" })
}
