//! Checks of a Namespace: its labels must be valid, and a user who makes them stricter learns which pods
//! violate them.

use super::{PodSecurity, has};
use crate::{Attributes, Finding, Lister, Rejection, WatchedResource};
use pintle_catalog::pod_security::{Level, Mode, Policy, Standard, violations};
use pintle_meta::{KubernetesVersion, Object, Status, Value};
use std::collections::HashMap;
use std::collections::hash_map::Entry;

/// Number of existing pods that are checked.
const PODS_MAX: usize = 3000;

/// Pods that violate a standard for the same reasons.
struct Violators<'a> {
    first: &'a str,
    others: usize,
}

impl PodSecurity {
    /// Upstream: admission.Admission.ValidateNamespace
    pub(super) fn validate_namespace(
        &self,
        attributes: &Attributes<'_>,
        namespace: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let (policy, errors) = self.defaults.of_namespace(namespace);
        let old = attributes.old().map(|old| self.defaults.of_namespace(old));
        if !errors.is_empty() && old.as_ref().is_none_or(|(_, before)| *before != errors) {
            return Err(Status::invalid("", "Namespace", namespace.name(), &errors).into());
        }

        let enforced = policy.get(Mode::Enforce);
        let is_stricter = |before: Standard| {
            enforced.level != Level::Privileged
                && (enforced.version != before.version || enforced.level > before.level)
        };
        let warnings = match old {
            Some((before, _)) if !is_stricter(before.get(Mode::Enforce)) => Vec::new(),
            _ if has(&self.exempt_namespaces, namespace.name()) => {
                Vec::from_iter(self.ignored_labels(namespace, &policy))
            }
            Some(_) => self.violating_pods(namespace.name(), enforced, attributes.gates.version(), lister)?,
            // A new namespace has no pods.
            None => Vec::new(),
        };

        for warning in warnings {
            lister.report(Finding::Warning(warning));
        }
        Ok(())
    }

    /// Warning for the labels of an exempt namespace.
    fn ignored_labels(&self, namespace: &Value, policy: &Policy) -> Option<String> {
        if policy.is_privileged() || policy.is_equivalent(&self.defaults) {
            return None;
        }

        let is_chosen = |mode: &Mode| {
            policy.get(*mode).level != Level::Privileged && mode.labels(namespace) != (None, None)
        };
        let chosen: Vec<String> = Mode::ALL
            .into_iter()
            .filter(is_chosen)
            .map(|mode| format!("{}={}", mode.as_str(), policy.get(mode)))
            .collect();

        Some(format!(
            "namespace {:?} is exempt from Pod Security, and the policy ({}) will be ignored",
            namespace.name(),
            chosen.join(", ")
        ))
    }

    /// Warnings about the existing pods. Upstream: admission.Admission.EvaluatePodsInNamespace
    fn violating_pods(
        &self,
        namespace: &str,
        standard: Standard,
        version: KubernetesVersion,
        lister: &dyn Lister,
    ) -> Result<Vec<String>, Rejection> {
        let (pods, total) = lister.first(WatchedResource::Pods, PODS_MAX)?;

        let mut groups: HashMap<String, Violators<'_>> = HashMap::new();
        for pod in &pods {
            if has(&self.exempt_runtime_classes, pod.text_at(&["spec", "runtimeClassName"])) {
                continue;
            }

            let reasons: Vec<&str> = violations(standard.known_to(version), pod)
                .iter()
                .map(|violation| violation.reason)
                .collect();
            if reasons.is_empty() {
                continue;
            }

            match groups.entry(reasons.join(", ")) {
                Entry::Occupied(mut group) => group.get_mut().others += 1,
                Entry::Vacant(group) => {
                    group.insert(Violators { first: pod.name(), others: 0 });
                }
            }
        }

        let describe = |(reasons, Violators { first, others }): (String, Violators<'_>)| match others {
            0 => format!("{first}: {reasons}"),
            1 => format!("{first} (and 1 other pod): {reasons}"),
            _ => format!("{first} (and {others} other pods): {reasons}"),
        };
        let mut warnings: Vec<String> = groups.into_iter().map(describe).collect();
        warnings.sort();

        if !warnings.is_empty() {
            let heading = format!(
                "existing pods in namespace {namespace:?} violate the new PodSecurity enforce level \
                 \"{standard}\""
            );
            warnings.insert(0, heading);
        }
        if total > pods.len() {
            let heading = format!(
                "new PodSecurity enforce level only checked against the first {PODS_MAX} of {total} existing \
                 pods"
            );
            warnings.insert(0, heading);
        }
        Ok(warnings)
    }
}
