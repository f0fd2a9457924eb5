//! The five conditions of a terminating namespace, which report what blocks its deletion.
//!
//! Upstream: deletion.namespaceConditionUpdater

use super::content::Content;
use pintle_catalog::custom::set_condition;
use pintle_meta::time::Time;
use pintle_meta::{GroupResource, Object, Status, Str, Value};
use std::collections::BTreeMap;

/// A condition that is `True` while there are problems.
struct Condition {
    type_name: &'static str,
    ok_reason: &'static str,
    ok_message: &'static str,
    problem_reason: &'static str,
}

const DISCOVERY_FAILURE: Condition = Condition {
    type_name: "NamespaceDeletionDiscoveryFailure",
    ok_reason: "ResourcesDiscovered",
    ok_message: "All resources successfully discovered",
    problem_reason: "DiscoveryFailed",
};
/// Never true: the served versions need no parsing.
const PARSING_FAILURE: Condition = Condition {
    type_name: "NamespaceDeletionGroupVersionParsingFailure",
    ok_reason: "ParsedGroupVersions",
    ok_message: "All legacy kube types successfully parsed",
    problem_reason: "",
};
const CONTENT_FAILURE: Condition = Condition {
    type_name: "NamespaceDeletionContentFailure",
    ok_reason: "ContentDeleted",
    ok_message: "All content successfully deleted, may be waiting on finalization",
    problem_reason: "ContentDeletionFailed",
};
const CONTENT_REMAINING: Condition = Condition {
    type_name: "NamespaceContentRemaining",
    ok_reason: "ContentRemoved",
    ok_message: "All content successfully removed",
    problem_reason: "SomeResourcesRemain",
};
const FINALIZERS_REMAINING: Condition = Condition {
    type_name: "NamespaceFinalizersRemaining",
    ok_reason: "ContentHasNoFinalizers",
    ok_message: "All content-preserving finalizers finished",
    problem_reason: "SomeFinalizersRemain",
};

impl Condition {
    /// If there are `problems`, the message lists them after `summary`.
    fn set(&self, namespace: &mut Value, summary: &str, problems: &[String], now: &str) {
        if problems.is_empty() {
            set_condition(namespace, self.type_name, ("False", self.ok_reason, self.ok_message), now);
        } else {
            let message = format!("{summary}: {}", problems.join(", "));
            set_condition(namespace, self.type_name, ("True", self.problem_reason, &message), now);
        }
    }
}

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
    /// One for each resource with objects that only other API servers can delete.
    unserved: Vec<String>,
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
            Ok(remaining) if remaining.objects == 0 => return,
            Ok(remaining) => remaining,
            Err(status) => {
                self.errors.push(status.message);
                return;
            }
        };

        let GroupResource { group, resource } = content.resource;
        self.resources.insert(format!("{resource}.{group}"), remaining.objects);

        let mut is_expected = group.is_empty() && resource == "pods" && self.age < remaining.grace_period;
        for (finalizer, objects) in remaining.finalizers {
            *self.finalizers.entry(finalizer).or_default() += objects;
            is_expected = true;
        }

        if !is_expected {
            self.errors.push(format!(
                "unexpected items still remain in namespace: {} for gvr: {group}/{}, Resource={resource}",
                self.namespace, content.version
            ));
        }
    }

    /// Adds the number of objects of a resource that only other API servers serve.
    pub(super) fn add_unserved(&mut self, resource: &GroupResource, objects: Result<usize, Status>) {
        match objects {
            Ok(0) => {}
            Ok(objects) => {
                self.resources.insert(format!("{}.{}", resource.resource, resource.group), objects);
                self.unserved.push(format!(
                    "the API server that runs the controllers does not serve {resource}: delete these objects through \
                     another API server, or serve the resource on all of them"
                ));
            }
            Err(status) => self.errors.push(status.message),
        }
    }

    /// Ends a pass after the Pods. kube-controller-manager does not count them in the conditions.
    pub(super) fn waiting_for_pods(self) -> Progress {
        Progress { waits_for_pods: true, resources: BTreeMap::new(), finalizers: BTreeMap::new(), ..self }
    }

    pub(super) fn add_undiscovered(&mut self, group: &str, version: &str) {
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

    /// Sets all five conditions in the status of `namespace`.
    pub(super) fn report(&self, namespace: &mut Value, now: &str) {
        let summary = format!(
            "Discovery failed for some groups, {} failing: unable to retrieve the complete list of server APIs",
            self.undiscovered.len()
        );
        DISCOVERY_FAILURE.set(namespace, &summary, &self.undiscovered, now);
        PARSING_FAILURE.set(namespace, "", &[], now);

        let mut errors = [&self.errors[..], &self.unserved[..]].concat();
        errors.sort();
        let summary = format!("Failed to delete all resource types, {} remaining", errors.len());
        CONTENT_FAILURE.set(namespace, &summary, &errors, now);

        let resources = describe_counts(&self.resources, "has");
        CONTENT_REMAINING.set(namespace, "Some resources are remaining", &resources, now);

        let finalizers = describe_counts(&self.finalizers, "in");
        let summary = "Some content in the namespace has finalizers remaining";
        FINALIZERS_REMAINING.set(namespace, summary, &finalizers, now);
    }
}

fn describe_counts(counts: &BTreeMap<String, usize>, verb: &str) -> Vec<String> {
    counts.iter().map(|(name, count)| format!("{name} {verb} {count} resource instances")).collect()
}
