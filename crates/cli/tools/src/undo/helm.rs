//! How Helm stores a release: one record for each revision, and two annotations on each of its objects. The next upgrade
//! starts from the newest record, so the records and the objects must be undone together.

use super::removals::former_of;
use super::step::Former;
use pintle_command::failure::Failure;
use pintle_meta::{Object, Value};
use pintle_reports::history::ObjectChange;

/// The note for a read of the whole cluster that was incomplete, usually for lack of rights.
pub(super) const UNSEEN_OBJECTS: &str = "You can't see all changes outside of the namespace. If `helm get manifest` \
    shows objects there, such as a ClusterRole, ask an administrator to run this command.";

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Release {
    namespace: String,
    pub(super) name: String,
}

/// The Secret or ConfigMap of one revision, such as `sh.helm.release.v1.shop.v7`.
pub(super) struct Record {
    pub(super) release: Release,
    pub(super) revision: u64,
}

impl Release {
    /// The release whose chart has this object.
    pub(super) fn of_object(object: &Value) -> Option<Release> {
        let annotation = |name: &str| object["metadata"]["annotations"][name].as_str().map(str::to_owned);
        Some(Release {
            namespace: annotation("meta.helm.sh/release-namespace")?,
            name: annotation("meta.helm.sh/release-name")?,
        })
    }

    /// The same for the object that a change has written or deleted.
    pub(super) fn of_change(change: &ObjectChange) -> Result<Option<Release>, Failure> {
        let former = former_of(change, change.after.as_deref().or(change.before.as_deref()))?;
        Ok(former.and_then(|former| Release::of_object(&former.object)))
    }
}

impl Record {
    pub(super) fn of(former: &Former) -> Option<Record> {
        if former.is_custom {
            return None;
        }
        Record::named(&former.plural, former.object.namespace(), former.object.name())
    }

    pub(super) fn of_change(change: &ObjectChange) -> Option<Record> {
        let (resource, name) = change.object.split_once('/')?;
        Record::named(resource, &change.namespace, name)
    }

    fn named(resource: &str, namespace: &str, name: &str) -> Option<Record> {
        if !matches!(resource, "secrets" | "configmaps") {
            return None;
        }
        let (name, revision) = name.strip_prefix("sh.helm.release.v1.")?.rsplit_once(".v")?;
        let release = Release { namespace: namespace.to_owned(), name: name.to_owned() };
        Some(Record { release, revision: revision.parse().ok()? })
    }
}

/// The status of a record, such as `deployed` or `pending-upgrade`.
pub(super) fn status(record: &Value) -> &str {
    record.text_at(&["metadata", "labels", "status"])
}

/// Helm 4 writes its objects as `helm`, and its records as `Helm`.
pub(super) fn is_among(managers: &[String]) -> bool {
    managers.iter().any(|manager| manager.eq_ignore_ascii_case("helm"))
}
