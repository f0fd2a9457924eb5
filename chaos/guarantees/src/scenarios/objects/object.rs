//! The ConfigMaps of the scenario, and the selectors of its lists and watches.

use crate::client::Request;
use crate::history::Call;
use serde_json::Value;

/// Values of the label `color`, which every write sets.
pub(super) const COLORS: [&str; 2] = ["red", "blue"];

/// One version of a ConfigMap.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Object {
    pub(super) version: u64,
    /// `roundN-SUFFIX`.
    pub(super) name: String,
    pub(super) uid: String,
    pub(super) color: String,
    /// `data.write`: the token of the write that made this version.
    pub(super) write: String,
    /// `data.before`: the token that the latest JSON patch has replaced. All other writes keep it.
    pub(super) before: String,
}

impl Object {
    /// `None` for anything else, such as a `Status` or the ConfigMap `kube-root-ca.crt`.
    pub(super) fn parse(object: &Value) -> Option<Object> {
        let metadata = &object["metadata"];
        let name = text(&metadata["name"]);
        round_of(&name)?;

        Some(Object {
            version: version_of(object)?,
            name,
            uid: text(&metadata["uid"]),
            color: text(&metadata["labels"]["color"]),
            write: text(&object["data"]["write"]),
            before: text(&object["data"]["before"]),
        })
    }
}

/// A string; empty if it is missing.
pub(super) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// The resourceVersion of an object, a list or a bookmark.
pub(super) fn version_of(object: &Value) -> Option<u64> {
    object["metadata"]["resourceVersion"].as_str()?.parse().ok()
}

/// Whether the object of a bookmark ends the initial events of a streaming list.
pub(super) fn ends_initial_events(bookmark: &Value) -> bool {
    bookmark["metadata"]["annotations"]["k8s.io/initial-events-end"] == "true"
}

pub(super) fn round_of(name: &str) -> Option<u64> {
    let (round, _) = name.strip_prefix("round")?.split_once('-')?;

    round.parse().ok()
}

/// A label selector on `color`, and a field selector on `metadata.name`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Selector {
    pub(super) color: Option<Requirement>,
    pub(super) name: Option<Requirement>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Requirement {
    Is(String),
    IsNot(String),
}

impl Selector {
    pub(super) fn of(call: &Call) -> Selector {
        let requirement = |parameter| Requirement::parse(&call.parameter(parameter)?);

        Selector { color: requirement("labelSelector"), name: requirement("fieldSelector") }
    }

    pub(super) fn add_to(&self, mut request: Request) -> Request {
        if let Some(color) = &self.color {
            request = request.with_parameter("labelSelector", &color.format("color"));
        }
        if let Some(name) = &self.name {
            request = request.with_parameter("fieldSelector", &name.format("metadata.name"));
        }
        request
    }

    pub(super) fn matches(&self, object: &Object) -> bool {
        self.matches_name(&object.name) && self.matches_color(&object.color)
    }

    pub(super) fn matches_name(&self, name: &str) -> bool {
        self.name.as_ref().is_none_or(|requirement| requirement.matches(name))
    }

    pub(super) fn matches_color(&self, color: &str) -> bool {
        self.color.as_ref().is_none_or(|requirement| requirement.matches(color))
    }
}

impl Requirement {
    fn parse(selector: &str) -> Option<Requirement> {
        let (key, value) = selector.split_once('=')?;
        let value = value.to_owned();

        Some(if key.ends_with('!') { Requirement::IsNot(value) } else { Requirement::Is(value) })
    }

    fn format(&self, key: &str) -> String {
        match self {
            Requirement::Is(value) => format!("{key}={value}"),
            Requirement::IsNot(value) => format!("{key}!={value}"),
        }
    }

    fn matches(&self, actual: &str) -> bool {
        match self {
            Requirement::Is(value) => actual == value,
            Requirement::IsNot(value) => actual != value,
        }
    }
}
