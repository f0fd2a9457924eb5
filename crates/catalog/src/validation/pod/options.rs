//! Options for the validation of a pod spec.
//!
//! An update may keep errors that the old spec has already (validation ratcheting). The old spec is examined only if a
//! rule fails, and once for each rule, so that valid objects cost nothing.

use crate::feature_gates::{FeatureGates, Gate};
use pintle_schema::validation::{ErrorList, FieldValue, ValidationContext};
use std::cell::RefCell;

/// Options of this write, and the old spec.
#[derive(Clone, Debug, Default)]
pub(in crate::validation) struct PodOptions<'a> {
    /// Privileged containers are allowed.
    pub(in crate::validation) allows_privileged: bool,
    /// The spec belongs to a pod, not to a template.
    pub(in crate::validation) is_pod: bool,
    /// Feature gates of the server.
    pub(in crate::validation) gates: FeatureGates,
    old: Option<FieldValue<'a>>,
    /// Results of the checks of the old spec, by the address of the function.
    results: RefCell<Vec<(usize, bool)>>,
}

impl<'a> PodOptions<'a> {
    /// For a new spec, or for an update of the spec `old`.
    pub(in crate::validation) fn new(
        ctx: &ValidationContext<'_>,
        old: Option<&FieldValue<'a>>,
    ) -> PodOptions<'a> {
        let allows_privileged = ctx.allow_privileged;
        PodOptions { allows_privileged, gates: ctx.gates, old: old.copied(), ..PodOptions::default() }
    }

    /// For the spec of a pod.
    pub(in crate::validation) fn of_pod(self) -> PodOptions<'a> {
        PodOptions { is_pod: true, ..self }
    }

    /// Whether `predicate` is true of the old spec. Call it last: it may examine the whole spec.
    pub(in crate::validation) fn old_matches(&self, predicate: fn(&FieldValue<'_>) -> bool) -> bool {
        self.check_old_once(predicate as usize, predicate)
    }

    /// Whether the spec may use a feature: its gate is on, or `is_in_use` is true of the old spec.
    pub(in crate::validation) fn allows(&self, gate: Gate, is_in_use: fn(&FieldValue<'_>) -> bool) -> bool {
        self.gates.is_enabled(gate) || self.old_matches(is_in_use)
    }

    /// Whether `rule` fails for the old spec.
    pub(in crate::validation) fn old_fails(&self, rule: fn(&FieldValue<'_>, &mut ErrorList)) -> bool {
        self.check_old_once(rule as usize, |old| {
            let mut errors = ErrorList::new();
            rule(old, &mut errors);
            !errors.is_empty()
        })
    }

    /// Caches the result by the `address` of the function. Functions with the same address are identical.
    fn check_old_once(&self, address: usize, check: impl FnOnce(&FieldValue<'_>) -> bool) -> bool {
        let Some(old) = &self.old else { return false };
        let cached = self.results.borrow().iter().find(|(other, _)| *other == address).copied();
        if let Some((_, result)) = cached {
            return result;
        }

        let result = check(old);
        self.results.borrow_mut().push((address, result));
        result
    }
}
