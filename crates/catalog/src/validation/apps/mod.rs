//! Validation of apps. Other workloads share its selectors, replica counts and percentages.

mod controller_revision;
pub(super) mod counts;
mod daemon_set;
mod deployment;
pub(super) mod int_or_percent;
mod replica_set;
mod rolling_update;
pub(super) mod selector;
mod stateful_set;
mod template;
pub(super) mod warnings;

use pintle_schema::Validation;

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "ControllerRevision" => Box::new(controller_revision::ControllerRevision),
        "DaemonSet" => Box::new(daemon_set::DaemonSet),
        "Deployment" => Box::new(deployment::Deployment),
        "ReplicaSet" => Box::new(replica_set::ReplicaSet),
        "StatefulSet" => Box::new(stateful_set::StatefulSet),
        _ => return None,
    })
}

#[cfg(test)]
pub(super) mod tests {
    use pintle_testkit::json_text;

    /// An object with a selector and a template that fit, and `more` in its spec.
    pub(in crate::validation) fn with_pods(more: &str) -> String {
        json_text!({"spec": {
            "selector": {"matchLabels": {"a": "b"}},
            "template": {
                "metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}
            },
            ..more
        }})
    }
}
