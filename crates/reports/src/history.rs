//! The documents of `/debug/history`.

use pintle_archive::Timestamp;
use serde::{Deserialize, Serialize};

/// Changes of an object, or a page of those in a namespace.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ChangesReport {
    /// Oldest first.
    pub changes: Vec<ObjectChange>,
    /// What the report may lack, as sentences.
    pub notes: Vec<String>,
    /// `continue` for the next page.
    pub next: Option<String>,
}

/// One write of an object.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectChange {
    /// Revision of the write.
    pub revision: u64,
    /// It was committed at or before this time.
    pub time: Timestamp,
    /// Whether that was at most a few seconds before.
    pub is_time_exact: bool,
    /// Resource and name: `deployments.apps/web`.
    pub object: String,
    /// What it did.
    pub action: ChangeAction,
    /// Field managers that it has recorded. Clients choose these names.
    pub managers: Vec<String>,
    /// Lines of YAML that begin with `+`, `-` or a space.
    pub diff: Vec<String>,
    /// Why it has no diff.
    pub problem: Option<String>,
}

/// Effect of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ChangeAction {
    /// It created the object.
    Created,
    /// It updated the object.
    Changed,
    /// It set the `deletionTimestamp`.
    Terminating,
    /// It removed the object.
    Deleted,
    /// It is the oldest known version, and not the first.
    Existed,
}

/// A page of the objects that are needed to undo a deletion.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct DeletedReport {
    /// Revision at which they are read.
    pub revision: u64,
    /// It was committed at or before this time.
    pub time: Timestamp,
    /// The first page begins with the named object. Then follow those in a Namespace, or those of a CRD; for any
    /// other object, those in its namespace that have an owner.
    pub objects: Vec<DeletedObject>,
    /// Objects that can't be read, each with the reason.
    pub unreadable: Vec<String>,
    /// What the report may lack, as sentences.
    pub notes: Vec<String>,
    /// `continue` for the next page.
    pub next: Option<String>,
}

/// An object as it was.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DeletedObject {
    /// Name of its resource in URLs.
    pub plural: String,
    /// Whether its resource is that of a CRD.
    pub is_custom: bool,
    /// The object. A custom one has the version in which it was stored.
    pub json: String,
}
