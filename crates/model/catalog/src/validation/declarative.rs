//! Rules that kube-apiserver generates from tags of the types. Some of their texts differ from those of other rules.
//!
//! Upstream: k8s.io/apimachinery/pkg/api/validate

mod kinds;
mod rules;
#[cfg(test)]
mod tests;

pub(super) use rules::{Rule, driver_name_errors, validate_pool_name, validate_rules};

use crate::feature_gates::Gate;
use kinds::{KindRules, rules_of};
use pintle_meta::{FieldError, UngatedChange, Value};
use pintle_schema::validation::{ErrorList, FieldValue, Validation, ValidationContext};
use std::collections::{HashMap, HashSet};
use std::hash::Hash;

/// Exactly one of `members` is set. An empty list is not.
pub(super) fn validate_union(union: &FieldValue<'_>, members: &[&str], errors: &mut ErrorList) {
    let is_set = |value: &Value| match value {
        Value::List(items) => !items.is_empty(),
        other => !other.is_null(),
    };
    let set_members: Vec<&str> =
        members.iter().filter(|member| is_set(union.get(member).value())).copied().collect();
    let detail = |quantifier: &str| {
        let quoted: Vec<String> = members.iter().map(|member| format!("`{member}`")).collect();
        format!("must specify {quantifier}: {}", quoted.join(", "))
    };

    match set_members.len() {
        0 => errors.push(FieldError::invalid(union.path(), &"".into(), detail("one of"))),
        1 => {}
        _ => {
            let bad_value = format!("{{{}}}", set_members.join(", "));
            errors.push(FieldError::invalid(union.path(), &bad_value.into(), detail("exactly one of")));
        }
    }
}

/// Immutable value.
pub(super) fn validate_immutable(value: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if !value.is_equal(old) {
        errors.push(FieldError::invalid(value.path(), &Value::Null, "field is immutable"));
    }
}

/// Field of a feature that this server lacks: an update can keep or remove a stored value, but not change it.
///
/// See upstream: validate.ForbiddenPointer
pub(super) fn forbid_change(field: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    if field.is_set() && !field.is_equal(old) {
        errors.push(field.forbidden(""));
    }
}

/// Name that must be valid if its field is set, even to the empty text.
pub(super) fn name_if_set(name: &FieldValue<'_>, rule: fn(&str) -> Vec<String>, errors: &mut ErrorList) {
    if name.is_set() {
        errors.extend(name.each_invalid(rule(name.text())));
    }
}

/// Optional number of at least `min`.
pub(super) fn validate_minimum(number: &FieldValue<'_>, min: i64, errors: &mut ErrorList) {
    if number.is_set() && number.int() < min {
        errors.push(number.invalid(format!("must be greater than or equal to {min}")));
    }
}

/// Optional number of at most `max`.
pub(super) fn validate_maximum(number: &FieldValue<'_>, max: i64, errors: &mut ErrorList) {
    if number.is_set() && number.int() > max {
        errors.push(number.invalid(format!("must be less than or equal to {max}")));
    }
}

/// List of at most `max` items. Returns whether it is one: the items of a longer list are not validated.
pub(super) fn validate_max_items(list: &FieldValue<'_>, max: usize, errors: &mut ErrorList) -> bool {
    if list.len() > max {
        errors.push(list.too_many(max));
    }
    list.len() <= max
}

/// Items that differ in the texts of their fields `keys`, which commas separate. A list of texts has the key "".
pub(super) fn unique(list: &FieldValue<'_>, keys: &str, errors: &mut ErrorList) {
    let mut seen = HashSet::new();
    for (item, value) in list.items().zip(list.list()) {
        let texts: Vec<Option<&str>> =
            keys.split(',').map(|key| value.get(key).unwrap_or(value).as_str()).collect();
        if !seen.insert(texts) {
            errors.push(FieldError::duplicate(item.path(), value));
        }
    }
}

/// Adds the beta rules of a kind, if it has any, to its `handwritten` validation. Their errors replace the handwritten
/// ones, and come last. Nearly all rules reject only what handwritten ones reject too, so they are evaluated only for
/// invalid objects.
pub(super) fn with_beta_rules(
    group: &str,
    kind: &str,
    handwritten: Box<dyn Validation>,
) -> Box<dyn Validation> {
    match rules_of(group, kind) {
        Some(kind) => Box::new(WithBetaRules { handwritten, kind }),
        None => handwritten,
    }
}

#[derive(Debug)]
struct WithBetaRules {
    handwritten: Box<dyn Validation>,
    kind: KindRules,
}

impl WithBetaRules {
    /// Each new error replaces a handwritten one with its type and path: the one with the same text, or else the first.
    ///
    /// See upstream: rest.ValidateDeclarativelyWithMigrationChecks, validate.FilterCoveredHandwrittenErrors
    fn enforce(
        &self,
        object: &FieldValue<'_>,
        old: Option<&FieldValue<'_>>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        let has_beta_rules = UngatedChange::DeclarativeBetaRules.applies(ctx.gates);
        if !has_beta_rules || !ctx.gates.is_enabled(Gate::DeclarativeValidationBeta) {
            return;
        }

        let mut declarative = ErrorList::new();
        validate_rules(object, old, self.kind.rules, &mut declarative);

        // One field can break several rules, and only the error of the same rule is replaced.
        let mut handwritten: Vec<&FieldError> = errors.iter().collect();
        let mut replacements: Vec<&FieldError> = declarative.iter().collect();
        remove_pairs(&mut handwritten, &mut replacements, |error| {
            (error.kind.reason(), &error.path, &error.detail)
        });
        remove_pairs(&mut handwritten, &mut replacements, |error| (error.kind.reason(), &error.path));

        let kept: Vec<FieldError> = handwritten.into_iter().cloned().collect();
        errors.truncate(0);
        errors.extend(kept);
        errors.extend(declarative.iter().cloned());
    }
}

/// Removes each error of `first` for which `second` still has one with the same key, together with that one.
fn remove_pairs<'a, K: Eq + Hash>(
    first: &mut Vec<&'a FieldError>,
    second: &mut Vec<&'a FieldError>,
    key: impl Fn(&'a FieldError) -> K,
) {
    let mut unpaired: HashMap<K, Vec<&FieldError>> = HashMap::new();
    for error in second.drain(..) {
        unpaired.entry(key(error)).or_default().push(error);
    }

    first.retain(|error| unpaired.get_mut(&key(error)).and_then(Vec::pop).is_none());
    second.extend(unpaired.into_values().flatten());
}

impl Validation for WithBetaRules {
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        self.handwritten.validate(object, ctx, errors);
        if self.kind.is_stricter_on_create || !errors.is_empty() {
            self.enforce(object, None, ctx, errors);
        }
    }

    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        self.handwritten.validate_update(object, old, ctx, errors);
        if !errors.is_empty() {
            self.enforce(object, Some(old), ctx, errors);
        }
    }

    fn delete_forbidden(&self, name: &str) -> Option<&'static str> {
        self.handwritten.delete_forbidden(name)
    }

    fn create_forbidden(&self) -> Option<&'static str> {
        self.handwritten.create_forbidden()
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        self.handwritten.warnings(object, old)
    }

    fn subresource_warnings(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        subresource: &str,
    ) -> Vec<String> {
        self.handwritten.subresource_warnings(object, old, subresource)
    }
}
