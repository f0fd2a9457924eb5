//! The objects of the scenario, reduced to what the checks compare.

use super::kind::Kind;
use crate::metadata::{is_terminating, version_of};
use serde_json::Value;

/// Values of the label `color`, which every write sets.
pub(super) const COLORS: [&str; 2] = ["red", "blue"];

/// Value of that label for the objects that seldom change.
pub(super) const RESTING_COLOR: &str = "gray";

/// Phases that the clients give to Pods. A new Pod has the first.
pub(super) const PHASES: [&str; 2] = ["Pending", "Running"];

const RESTING_PREFIX: &str = "resting-";

/// One version of an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Object {
    pub(super) version: u64,
    /// `roundN-SUFFIX` or `resting-N`.
    pub(super) name: String,
    pub(super) uid: String,
    pub(super) color: String,
    /// The token of the write that made this version.
    pub(super) write: String,
    /// The token that the latest JSON patch has replaced. All other writes keep it.
    pub(super) before: String,
    /// Length and hash of the padding; empty in a small object.
    pub(super) padding: String,
    /// Empty unless it is a bound Pod.
    pub(super) node: String,
    /// Empty unless it is a Pod.
    pub(super) phase: String,
    /// Whether it is a Pod that is terminating, or that kube-controller-manager has marked as failed because its
    /// node does not exist. Such a version may have the token of the one before it.
    pub(super) is_ending: bool,
}

impl Object {
    /// `None` for anything else, such as a `Status` or the ConfigMap `kube-root-ca.crt`.
    pub(super) fn parse(kind: Kind, object: &Value) -> Option<Object> {
        let metadata = &object["metadata"];
        let name = text(&metadata["name"]);
        if !is_own(&name) {
            return None;
        }

        let content = kind.content_path().iter().fold(object, |parent, key| &parent[key]);
        let has_failed = object["status"]["phase"] == "Failed";

        Some(Object {
            version: version_of(object)?,
            name,
            uid: text(&metadata["uid"]),
            color: text(&metadata["labels"]["color"]),
            write: text(&content["write"]),
            before: text(&content["before"]),
            padding: text(&content["padding"]),
            node: text(&object["spec"]["nodeName"]),
            phase: text(&object["status"]["phase"]),
            is_ending: kind == Kind::Pod && (is_terminating(object) || has_failed),
        })
    }

    /// What a client gets of it that asks for nothing but metadata.
    pub(super) fn only_metadata(self, kind: Kind) -> Object {
        if kind == Kind::Pod {
            Object { node: String::new(), phase: String::new(), ..self }
        } else {
            Object { write: String::new(), before: String::new(), padding: String::new(), ..self }
        }
    }
}

/// A string; empty if it is missing.
pub(super) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Whether the object of a bookmark ends the initial events of a streaming list.
pub(super) fn ends_initial_events(bookmark: &Value) -> bool {
    bookmark["metadata"]["annotations"]["k8s.io/initial-events-end"] == "true"
}

pub(super) fn round_of(name: &str) -> Option<u64> {
    let (round, _) = name.strip_prefix("round")?.split_once('-')?;

    round.parse().ok()
}

pub(super) fn resting_name(index: usize) -> String {
    format!("{RESTING_PREFIX}{index}")
}

/// Whether this is the name of an object that seldom changes.
pub fn is_resting(name: &str) -> bool {
    name.starts_with(RESTING_PREFIX)
}

/// Whether the name is one of the scenario's.
pub(super) fn is_own(name: &str) -> bool {
    is_resting(name) || round_of(name).is_some()
}
