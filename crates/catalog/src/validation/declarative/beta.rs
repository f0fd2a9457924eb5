//! Enforcement of the declarative rules at the stage beta. Their errors replace the handwritten ones, and come last.
//!
//! Nearly all rules reject only what handwritten ones reject too, so they are evaluated only for invalid objects.

use super::kinds::{KindRules, rules_of};
use super::rules::validate_rules;
use crate::feature_gates::Gate;
use pintle_meta::KubernetesVersion;
use pintle_schema::validation::{ErrorList, FieldValue, Validation, ValidationContext};
use std::collections::HashMap;

/// Adds the beta rules of a kind, if it has any, to its `handwritten` validation.
pub(in crate::validation) fn with_beta_rules(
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
    /// Each new error replaces the first handwritten one with its type and path.
    ///
    /// See upstream: rest.ValidateDeclarativelyWithMigrationChecks, validate.FilterCoveredHandwrittenErrors
    fn enforce(
        &self,
        object: &FieldValue<'_>,
        old: Option<&FieldValue<'_>>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        let has_beta_rules = ctx.gates.version() >= KubernetesVersion::new(37);
        if !has_beta_rules || !ctx.gates.is_enabled(Gate::DeclarativeValidationBeta) {
            return;
        }

        let mut declarative = ErrorList::new();
        validate_rules(object, old, self.kind.rules, &mut declarative);

        let handwritten = errors.to_vec();
        let mut replacements: HashMap<(&str, &str), usize> = HashMap::new();
        for error in declarative.iter() {
            *replacements.entry((error.kind.reason(), error.path.as_str())).or_default() += 1;
        }

        errors.truncate(0);
        for error in &handwritten {
            match replacements.get_mut(&(error.kind.reason(), error.path.as_str())) {
                Some(count) if *count > 0 => *count -= 1,
                _ => errors.push(error.clone()),
            }
        }
        errors.extend(declarative.iter().cloned());
    }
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
