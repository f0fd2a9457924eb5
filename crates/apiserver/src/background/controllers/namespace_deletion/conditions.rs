//! What keeps a namespace, as its five conditions say it.
//!
//! Upstream: deletion.namespaceConditionUpdater

use pintle_catalog::custom::set_condition;
use pintle_meta::{Object, Status, Value};
use std::collections::{BTreeMap, BTreeSet};

/// Errors that a condition quotes. Each object may fail with its own text.
const ERRORS_MAX: usize = 10;

/// Outcome of one pass over the content.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// Numbers of objects by resource, and by finalizer.
    resources: BTreeMap<String, usize>,
    finalizers: BTreeMap<String, usize>,
    errors: BTreeSet<String>,
    undiscovered: Vec<String>,
}

impl Progress {
    pub(super) fn remains(&mut self, plural: &str, group: &str, object: &Value) {
        *self.resources.entry(format!("{plural}.{group}")).or_default() += 1;
        object
            .finalizers()
            .for_each(|finalizer| *self.finalizers.entry(finalizer.to_owned()).or_default() += 1);
    }

    pub(super) fn failed(&mut self, status: &Status) {
        self.errors.insert(status.message.clone());
        if self.errors.len() > ERRORS_MAX {
            self.errors.pop_last();
        }
    }

    pub(super) fn undiscovered(&mut self, group: &str, version: &str) {
        self.undiscovered.push(format!("{group}/{version}: stale GroupVersion discovery: {group}/{version}"));
    }

    pub(super) fn has_remaining(&self) -> bool {
        !self.resources.is_empty()
    }

    /// Whether the namespace has to wait.
    ///
    /// # Errors
    /// The first failure of the pass.
    pub(super) fn outcome(&self) -> Result<bool, Status> {
        self.errors.first().map_or(Ok(self.has_remaining() || !self.undiscovered.is_empty()), |error| {
            Err(Status::internal(error))
        })
    }

    pub(super) fn report(&self, namespace: &mut Value, now: &str) {
        let counted = |counts: &BTreeMap<String, usize>, verb: &str| -> Vec<String> {
            counts.iter().map(|(name, count)| format!("{name} {verb} {count} resource instances")).collect()
        };
        let errors: Vec<String> = self.errors.iter().cloned().collect();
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
