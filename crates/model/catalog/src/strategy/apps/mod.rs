//! Strategies of the apps group.

mod annotations;
mod controller_revision;
mod daemon_set;
mod deployment;
mod replica_set;
mod stateful_set;

pub(super) use daemon_set::{DaemonSet, GENERATION};
pub(super) use deployment::{Deployment, ROLLBACK};
pub(super) use replica_set::ReplicaSet;
pub(super) use stateful_set::StatefulSet;

use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    Some(match kind {
        "ControllerRevision" => Box::new(controller_revision::ControllerRevision),
        "DaemonSet" => Box::new(DaemonSet::default()),
        "Deployment" => Box::new(Deployment::default()),
        "ReplicaSet" => Box::new(ReplicaSet::default()),
        "StatefulSet" => Box::new(StatefulSet::default()),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::GENERATION;
    use crate::catalog;
    use pintle_meta::Value;
    use pintle_schema::form;

    #[test]
    fn bookmarks_have_the_fields_that_are_not_optional_in_the_internal_version() {
        let bookmark = |kind: &str| {
            let mut resources = catalog().resources().iter();
            let resource = resources.find(|resource| resource.versions[0].kind.kind == kind).unwrap();
            form::bookmark(resource, &resource.versions[0], 1, true)
        };

        for kind in ["Deployment", "ReplicaSet", "StatefulSet"] {
            assert_eq!(bookmark(kind)["spec"]["replicas"], Value::Int(0), "{kind}");
        }

        let daemon_set = bookmark("DaemonSet");
        assert_eq!(daemon_set.text_at(&GENERATION), "0");
        assert_eq!(daemon_set["metadata"]["annotations"]["k8s.io/initial-events-end"], Value::from("true"));
    }
}
