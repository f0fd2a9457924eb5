//! How Helm stores a release: one record for each revision, and two annotations on each of its objects. The next upgrade
//! starts from the newest record, so the records and the objects must be undone together.
//!
//! Flux and Terraform use Helm's library. They have field managers of their own, and Flux may keep the records in another
//! namespace than the release. So only the records say which release they are of, and when it was being changed.

use super::removals::former_of;
use super::step::Former;
use flate2::read::GzDecoder;
use pintle_command::failure::Failure;
use pintle_meta::{Object, Value, base64};
use pintle_reports::history::ObjectChange;
use serde::Deserialize;
use std::io::{BufReader, Read};

/// The note for a read of the whole cluster that was incomplete, usually for lack of rights.
pub(super) const UNSEEN_OBJECTS: &str = "You can't see all changes outside of the namespace. If the manifest of a Helm \
    release has objects there, such as a ClusterRole, ask an administrator to run this command.";

/// Most that the content of a record is unpacked to, in bytes. A record has at most 1 MiB.
const CONTENT_MAX: u64 = 64 << 20;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize)]
pub(super) struct Release {
    pub(super) namespace: String,
    pub(super) name: String,
}

/// The name of the Secret or ConfigMap of one revision, such as `sh.helm.release.v1.shop.v7`.
pub(super) struct Record {
    pub(super) release_name: String,
    pub(super) revision: u64,
}

impl Release {
    /// The release of a record, or the one whose chart has this object.
    pub(super) fn of(former: &Former) -> Option<Release> {
        let Some(record) = Record::of(former) else { return Release::of_object(&former.object) };
        let in_place =
            || Release { namespace: former.object.namespace().to_owned(), name: record.release_name };
        Some(Release::in_content(former).unwrap_or_else(in_place))
    }

    /// The release whose chart has this object.
    pub(super) fn of_object(object: &Value) -> Option<Release> {
        let annotation = |name: &str| object["metadata"]["annotations"][name].as_str().map(str::to_owned);
        Some(Release {
            namespace: annotation("meta.helm.sh/release-namespace")?,
            name: annotation("meta.helm.sh/release-name")?,
        })
    }

    /// The release of the object that a change has written or deleted.
    pub(super) fn of_change(change: &ObjectChange) -> Result<Option<Release>, Failure> {
        let former = former_of(change, change.after.as_deref().or(change.before.as_deref()))?;
        Ok(former.as_ref().and_then(Release::of))
    }

    /// `None` for a record that Helm could not read either.
    ///
    /// Upstream: Helm's driver.decodeRelease
    fn in_content(record: &Former) -> Option<Release> {
        let mut content = base64::decode(record.object.text_at(&["data", "release"]).as_bytes()).ok()?;
        if record.is("Secret") {
            content = base64::decode(&content).ok()?;
        }
        serde_json::from_reader(BufReader::new(GzDecoder::new(&content[..]).take(CONTENT_MAX))).ok()
    }
}

impl Record {
    pub(super) fn of(former: &Former) -> Option<Record> {
        if former.is_custom {
            return None;
        }
        Record::named(&former.plural, former.object.name())
    }

    pub(super) fn of_change(change: &ObjectChange) -> Option<Record> {
        let (resource, name) = change.object.split_once('/')?;
        Record::named(resource, name)
    }

    fn named(resource: &str, name: &str) -> Option<Record> {
        if !matches!(resource, "secrets" | "configmaps") {
            return None;
        }
        let (name, revision) = name.strip_prefix("sh.helm.release.v1.")?.rsplit_once(".v")?;
        Some(Record { release_name: name.to_owned(), revision: revision.parse().ok()? })
    }
}

/// The status of a record, such as `deployed` or `pending-upgrade`.
pub(super) fn status(record: &Value) -> &str {
    record.text_at(&["metadata", "labels", "status"])
}

/// Whether a record says that Helm is changing its release.
pub(super) fn is_running(record: &Value) -> bool {
    status(record) == "uninstalling" || status(record).starts_with("pending-")
}

/// Helm 4 writes its objects as `helm`, and its records as `Helm`.
pub(super) fn is_among(managers: &[String]) -> bool {
    managers.iter().any(|manager| manager.eq_ignore_ascii_case("helm"))
}
