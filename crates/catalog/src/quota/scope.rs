//! Scopes of a quota, which select the objects that it counts.

use pintle_meta::Value;
use std::fmt;

/// Requirement of `scopeSelector`, or an entry of `scopes`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scope<'a> {
    pub(super) name: &'a str,
    operator: &'a str,
    values: &'a [Value],
}

impl<'a> Scope<'a> {
    pub(super) fn of(requirement: &'a Value) -> Scope<'a> {
        Scope {
            name: requirement.text_at(&["scopeName"]),
            operator: requirement.text_at(&["operator"]),
            values: requirement.items_at(&["values"]),
        }
    }

    pub(super) fn all_of(quota: &'a Value) -> impl Iterator<Item = Scope<'a>> {
        let plain =
            quota.texts_at(&["spec", "scopes"]).map(|name| Scope { name, operator: "Exists", values: &[] });
        plain.chain(quota.items_at(&["spec", "scopeSelector", "matchExpressions"]).iter().map(Scope::of))
    }

    /// Whether the requirement selects an object of this class, which is empty if the object has none.
    pub(super) fn selects(&self, class: &str) -> bool {
        let is_listed = !class.is_empty() && self.values.iter().any(|value| value.as_str() == Some(class));
        match self.operator {
            "In" => is_listed,
            "NotIn" => !is_listed,
            "Exists" => !class.is_empty(),
            "DoesNotExist" => class.is_empty(),
            _ => false,
        }
    }
}

/// As Go prints it.
impl fmt::Display for Scope<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values: Vec<&str> = self.values.iter().filter_map(Value::as_str).collect();
        write!(f, "{{{} {} [{}]}}", self.name, self.operator, values.join(" "))
    }
}
