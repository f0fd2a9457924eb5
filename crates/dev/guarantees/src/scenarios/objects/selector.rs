//! The selectors of lists and watches.

use super::kind::{SECOND_SUFFIX, Scope};
use super::object::Object;
use crate::client::{ONLY_METADATA, Request};
use crate::history::Call;

const COLOR: &str = "color";
const NAME: &str = "metadata.name";
const NODE: &str = "spec.nodeName";
const PHASE: &str = "status.phase";

/// What a list or watch asks for: namespaces, a label selector on `color`, and a field selector on
/// `metadata.name`, `spec.nodeName` and `status.phase`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Selector {
    pub(super) scope: Scope,
    pub(super) color: Option<Requirement>,
    pub(super) name: Option<Requirement>,
    pub(super) node: Option<Requirement>,
    pub(super) phase: Option<Requirement>,
    pub(super) is_only_metadata: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Requirement {
    Is(String),
    IsNot(String),
    /// Only for labels.
    In(Vec<String>),
}

impl Selector {
    pub(super) fn of(call: &Call) -> Selector {
        let labels = call.parameter("labelSelector").unwrap_or_default();
        let fields = call.parameter("fieldSelector").unwrap_or_default();
        let field = |key| fields.split(',').find_map(|term| Requirement::parse(key, term));
        let scope = match call.path().split('/').skip_while(|segment| *segment != "namespaces").nth(1) {
            Some(namespace) if namespace.ends_with(SECOND_SUFFIX) => Scope::Second,
            Some(_) => Scope::First,
            None => Scope::All,
        };

        Selector {
            scope,
            color: Requirement::parse(COLOR, &labels),
            name: field(NAME),
            node: field(NODE),
            phase: field(PHASE),
            is_only_metadata: call.parameter(ONLY_METADATA).is_some(),
        }
    }

    /// Adds the parameters. The path of the request must already have the scope.
    pub(super) fn add_to(&self, mut request: Request) -> Request {
        if let Some(color) = &self.color {
            request = request.with_parameter("labelSelector", &color.format(COLOR));
        }

        let mut fields = Vec::new();
        fields.extend(self.name.as_ref().map(|name| name.format(NAME)));
        fields.extend(self.node.as_ref().map(|node| node.format(NODE)));
        fields.extend(self.phase.as_ref().map(|phase| phase.format(PHASE)));
        if !fields.is_empty() {
            request = request.with_parameter("fieldSelector", &fields.join(","));
        }

        if self.is_only_metadata {
            request = request.with_parameter(ONLY_METADATA, "true");
        }
        request
    }

    pub(super) fn matches(&self, object: &Object) -> bool {
        self.matches_name(&object.name)
            && self.matches_color(&object.color)
            && self.node.as_ref().is_none_or(|requirement| requirement.matches(&object.node))
            && self.phase.as_ref().is_none_or(|requirement| requirement.matches(&object.phase))
    }

    pub(super) fn matches_name(&self, name: &str) -> bool {
        let is_in_scope = self.scope == Scope::All || self.scope == Scope::containing(name);

        is_in_scope && self.name.as_ref().is_none_or(|requirement| requirement.matches(name))
    }

    pub(super) fn matches_color(&self, color: &str) -> bool {
        self.color.as_ref().is_none_or(|requirement| requirement.matches(color))
    }

    /// Whether a write can move an object into the selection or out of it.
    pub(super) fn depends_on_content(&self) -> bool {
        self.color.is_some() || self.node.is_some() || self.phase.is_some()
    }

    /// The node, if it selects the Pods of one, as a kubelet does.
    pub(super) fn only_node(&self) -> Option<&str> {
        match &self.node {
            Some(Requirement::Is(node)) if !node.is_empty() => Some(node),
            _ => None,
        }
    }
}

impl Requirement {
    fn parse(key: &str, term: &str) -> Option<Requirement> {
        let condition = term.strip_prefix(key)?;

        if let Some(value) = condition.strip_prefix('=') {
            return Some(Requirement::Is(value.to_owned()));
        }
        if let Some(value) = condition.strip_prefix("!=") {
            return Some(Requirement::IsNot(value.to_owned()));
        }
        let values = condition.strip_prefix(" in (")?.strip_suffix(')')?;
        Some(Requirement::In(values.split(',').map(str::to_owned).collect()))
    }

    fn format(&self, key: &str) -> String {
        match self {
            Requirement::Is(value) => format!("{key}={value}"),
            Requirement::IsNot(value) => format!("{key}!={value}"),
            Requirement::In(values) => format!("{key} in ({})", values.join(",")),
        }
    }

    fn matches(&self, actual: &str) -> bool {
        match self {
            Requirement::Is(value) => actual == value,
            Requirement::IsNot(value) => actual != value,
            Requirement::In(values) => values.iter().any(|value| actual == value),
        }
    }
}
