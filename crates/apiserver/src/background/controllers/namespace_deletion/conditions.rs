//! What keeps a namespace, as its five conditions say it.
//!
//! Upstream: deletion.namespaceConditionUpdater

use super::content::Content;
use pintle_catalog::custom::set_condition;
use pintle_meta::time::Time;
use pintle_meta::{GroupResource, Object, Status, Str, Value};
use std::collections::BTreeMap;

/// Outcome of one pass over the content.
#[derive(Debug, Default)]
pub(super) struct Progress {
    namespace: Str,
    /// Seconds since the namespace was deleted.
    age: i64,
    /// Numbers of objects by resource, and by finalizer.
    resources: BTreeMap<String, usize>,
    finalizers: BTreeMap<String, usize>,
    /// One for each resource that has failed.
    errors: Vec<String>,
    /// Sorted, and once each.
    undiscovered: Vec<String>,
    waits_for_pods: bool,
}

impl Progress {
    /// `now` is in Unix time.
    pub(super) fn new(namespace: &Value, now: i64) -> Progress {
        let deleted = namespace.deletion_timestamp().and_then(|time| Time::parse(time).ok());
        let age = deleted.map_or(0, |deleted| now - deleted.unix());
        Progress { namespace: namespace.name().into(), age, ..Progress::default() }
    }

    pub(super) fn add(&mut self, content: Content) {
        let remaining = match content.remaining {
            Ok(remaining) if remaining.is_empty() => return,
            Ok(remaining) => remaining,
            Err(status) => return self.errors.push(status.message),
        };
        let GroupResource { group, resource } = content.resource;
        self.resources.insert(format!("{resource}.{group}"), remaining.len());

        let mut is_expected = group.is_empty() && resource == "pods" && self.age < grace_period(&remaining);
        for finalizer in remaining.iter().flat_map(|object| object.finalizers()) {
            *self.finalizers.entry(finalizer.to_owned()).or_default() += 1;
            is_expected = true;
        }
        if !is_expected {
            self.errors.push(format!(
                "unexpected items still remain in namespace: {} for gvr: {group}/{}, Resource={resource}",
                self.namespace, content.version
            ));
        }
    }

    /// Ends a pass after the Pods. kube-controller-manager does not count them in the conditions.
    pub(super) fn waiting_for_pods(self) -> Progress {
        Progress { waits_for_pods: true, resources: BTreeMap::new(), finalizers: BTreeMap::new(), ..self }
    }

    pub(super) fn undiscovered(&mut self, group: &str, version: &str) {
        let problem = format!("{group}/{version}: stale GroupVersion discovery: {group}/{version}");
        if let Err(at) = self.undiscovered.binary_search(&problem) {
            self.undiscovered.insert(at, problem);
        }
    }

    pub(super) fn has_remaining(&self) -> bool {
        !self.resources.is_empty()
    }

    /// Whether the namespace has to wait.
    ///
    /// # Errors
    /// The first failure of the pass.
    pub(super) fn must_wait(&self) -> Result<bool, Status> {
        if let Some(error) = self.errors.first() {
            return Err(Status::internal(error));
        }
        Ok(self.waits_for_pods || self.has_remaining() || !self.undiscovered.is_empty())
    }

    pub(super) fn report(&self, namespace: &mut Value, now: &str) {
        let counted = |counts: &BTreeMap<String, usize>, verb: &str| -> Vec<String> {
            counts.iter().map(|(name, count)| format!("{name} {verb} {count} resource instances")).collect()
        };
        let mut errors = self.errors.clone();
        errors.sort();
        let discovery = format!(
            "Discovery failed for some groups, {} failing: unable to retrieve the complete list of server APIs",
            self.undiscovered.len()
        );
        let deletion = format!("Failed to delete all resource types, {} remaining", errors.len());
        let mut set = |kind: &str, good: (&str, &str), (reason, start): (&str, &str), problems: &[String]| {
            match problems.is_empty() {
                true => set_condition(namespace, kind, ("False", good.0, good.1), now),
                false => set_condition(
                    namespace,
                    kind,
                    ("True", reason, &format!("{start}: {}", problems.join(", "))),
                    now,
                ),
            }
        };
        set(
            "NamespaceDeletionDiscoveryFailure",
            ("ResourcesDiscovered", "All resources successfully discovered"),
            ("DiscoveryFailed", &discovery),
            &self.undiscovered,
        );
        set(
            "NamespaceDeletionGroupVersionParsingFailure",
            ("ParsedGroupVersions", "All legacy kube types successfully parsed"),
            ("", ""),
            &[],
        );
        set(
            "NamespaceDeletionContentFailure",
            ("ContentDeleted", "All content successfully deleted, may be waiting on finalization"),
            ("ContentDeletionFailed", &deletion),
            &errors,
        );
        set(
            "NamespaceContentRemaining",
            ("ContentRemoved", "All content successfully removed"),
            ("SomeResourcesRemain", "Some resources are remaining"),
            &counted(&self.resources, "has"),
        );
        set(
            "NamespaceFinalizersRemaining",
            ("ContentHasNoFinalizers", "All content-preserving finalizers finished"),
            ("SomeFinalizersRemain", "Some content in the namespace has finalizers remaining"),
            &counted(&self.finalizers, "in"),
        );
    }
}

/// Longest time that the pods which have not ended may take, in seconds.
///
/// Upstream: namespacedResourcesDeleter.estimateGracefulTerminationForPods
fn grace_period(pods: &[Value]) -> i64 {
    let running =
        pods.iter().filter(|pod| !matches!(pod.text_at(&["status", "phase"]), "Succeeded" | "Failed"));
    running.filter_map(|pod| pod["spec"]["terminationGracePeriodSeconds"].as_int()).max().unwrap_or_default()
}
