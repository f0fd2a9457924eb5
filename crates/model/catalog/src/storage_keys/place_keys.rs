//! Keys that say which storage cluster has had the objects of a built-in resource. The flags choose its cluster, and these
//! keys show a wrong choice. They belong to no resource, so they are never encrypted.
//!
//! ```text
//! main cluster    pintle-places/PREFIX        record: the mark of the other cluster, once that has had an object
//! any cluster     pintle-places/PREFIX        record with the value `moved UUID`: a move has taken the objects from this cluster
//! other cluster   pintle-mark/cluster         mark: a UUID. URLs change, and two clusters can have the same ID
//! any cluster     pintle-mark/moving/PREFIX   exists while a move has copied only a part of the objects to this cluster
//! ```

use super::{OverriddenResource, SHORT_LIVED};

/// Prefix of the records.
pub const PLACES: &str = "pintle-places";
/// Prefix of the keys by which a cluster describes itself.
pub const MARK: &str = "pintle-mark";

/// First word of the record that a move leaves in its source. It is the mark of no cluster.
pub const MOVED: &str = "moved";

/// Key of the record of the resource with this prefix.
pub fn record(storage_prefix: &str, prefix: &str) -> String {
    format!("{storage_prefix}{PLACES}/{prefix}")
}

/// Key of the mark of a cluster.
pub fn mark(storage_prefix: &str) -> String {
    format!("{storage_prefix}{MARK}/cluster")
}

/// Key of the unfinished move of the resource with this prefix.
pub fn moving(storage_prefix: &str, prefix: &str) -> String {
    format!("{storage_prefix}{MARK}/moving/{prefix}")
}

/// The resources whose place is checked, with their prefixes. kOps and Gardener give Events a new cluster without a move.
pub fn checked_resources() -> impl Iterator<Item = (OverriddenResource, &'static str)> {
    OverriddenResource::all().filter(|(_, prefix)| !SHORT_LIVED.contains(prefix))
}

/// What the record of a resource says about the cluster that the flags name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordedPlace {
    /// No cluster but the main one has had objects.
    None,
    /// The named cluster has had objects. Those in the main cluster are stale copies.
    Same,
    /// Another cluster has had objects, or the named one has lost its data.
    Other,
}

impl RecordedPlace {
    /// Compares the value of a record with the mark of the named cluster. The record of that cluster counts before that of the
    /// main one, which knows nothing of a move between two others.
    pub fn of(own: Option<&[u8]>, in_main: Option<&[u8]>, mark: Option<&[u8]>) -> RecordedPlace {
        let record = own.or(in_main);
        match record {
            None => RecordedPlace::None,
            Some(_) if record == mark => RecordedPlace::Same,
            Some(_) => RecordedPlace::Other,
        }
    }
}

/// Objects that a server would report as deleted, because the cluster that its flags name lacks them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HiddenObjects {
    /// The flags have an entry for the resource, but its objects were not moved.
    #[error(
        "the objects of {0} are in the main storage cluster, but --etcd-servers-overrides names a cluster that has none; \
         remove that entry, or stop the API servers and run `pintle ctl move-resources`"
    )]
    InMain(OverriddenResource),
    /// The named cluster has only a part of the objects.
    #[error(
        "the move of {0} to another storage cluster is not finished; wait for `pintle ctl move-resources`, or run it again"
    )]
    Moving(OverriddenResource),
    /// The entry was dropped or changed, or its cluster is empty again.
    #[error(
        "the objects of {resource} were in another storage cluster, and the cluster that the flags name has none; correct \
         --etcd-servers-overrides, restore that cluster, or stop the API servers and run `pintle ctl move-resources`. If \
         the objects are gone for good, run `pintle ctl del {record}` on each storage cluster"
    )]
    Elsewhere {
        /// The resource, as an entry names it.
        resource: OverriddenResource,
        /// Key of its record.
        record: String,
    },
}
