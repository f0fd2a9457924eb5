//! The documents of `/debug/history`.

use pintle_archive::Timestamp;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Annotation with which an undo marks an object just before it deletes it, to create the former one in its place. That deletion is
/// a part of the undo, so a second run must not take it for the one to undo.
pub const BEING_REPLACED: &str = "pintle.dev/being-replaced";

/// A moment in history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    /// The state at this time.
    Time(Timestamp),
    /// The state that has this revision, and no later one.
    Revision(u64),
}

/// As people type it.
impl fmt::Display for When {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            When::Time(time) => time.fmt(f),
            When::Revision(revision) => write!(f, "revision={revision}"),
        }
    }
}

/// Changes of an object, or a page of those in a namespace or in the cluster.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ChangesReport {
    /// Oldest first.
    pub changes: Vec<ObjectChange>,
    /// A page of a list has all changes after the first of these revisions, up to the second.
    pub revisions: Option<[u64; 2]>,
    /// What the report may lack, as sentences.
    pub notes: Vec<String>,
    /// Whether a note names a time or a resource that history lacks.
    pub is_incomplete: bool,
    /// The times among those notes. A server before 0.5 does not report them.
    pub gaps: Option<Vec<Gap>>,
    /// Whether the user may not list every resource, so that objects may be left out.
    pub is_restricted: bool,
    /// How far back history reaches, as a sentence.
    pub reach: Option<String>,
    /// `continue` for the next page.
    pub next: Option<String>,
}

/// A time of which history lacks the changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Gap {
    /// What is unknown, and why, as sentences.
    pub text: String,
    /// The last known revision before it; 0 if it is at the start of history.
    pub after_revision: u64,
    /// The time up to which that revision is known to be the last one.
    pub after_time: Timestamp,
    /// The revision with which history begins again, if it does.
    pub ends_at: Option<u64>,
}

/// The namespace in which an object was. A later namespace of the same name may belong to somebody else.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NamespaceIdentity {
    /// UID of the Namespace.
    pub uid: String,
    /// Whether that Namespace still existed when the report was made. It is for users who may not get Namespaces.
    pub is_current: bool,
}

/// One write of an object.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectChange {
    /// Revision of the write.
    pub revision: u64,
    /// It was committed at or before this time.
    pub time: Timestamp,
    /// It was committed at or after this time. 0 if that is unknown.
    pub earliest: Timestamp,
    /// The state at this time does not have it yet, if `is_time_exact` is set.
    pub just_before: Timestamp,
    /// Whether it was committed at most a few seconds before `time`.
    pub is_time_exact: bool,
    /// Empty for a cluster-scoped object.
    pub namespace: String,
    /// Resource and name: `deployments.apps/web`.
    pub object: String,
    /// Whether its resource is that of a CRD.
    pub is_custom: bool,
    /// What it did.
    pub action: ChangeAction,
    /// Who has sent the request; `None` if that is unknown.
    pub author: Option<Author>,
    /// Whether the control plane or a kubelet has made it.
    pub is_by_controller: bool,
    /// Field managers that it has recorded. Clients choose these names.
    pub managers: Vec<String>,
    /// Lines of YAML that begin with `+`, `-` or a space.
    pub diff: Vec<String>,
    /// Why it has no diff.
    pub problem: Option<String>,
    /// On request, the object before it, in JSON. Controllers' creations and updates have none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
    /// The same for the object after it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// The namespace of `before`, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace_identity: Option<NamespaceIdentity>,
}

impl ObjectChange {
    /// Namespace, resource and name of its object.
    pub fn key(&self) -> (&str, &str) {
        (&self.namespace, &self.object)
    }

    /// Whether it begins or completes a deletion.
    pub fn is_removal(&self) -> bool {
        matches!(self.action, ChangeAction::Terminating | ChangeAction::Deleted)
    }

    /// Whether neither a user nor a field manager of the control plane is known.
    pub fn may_be_by_anybody(&self) -> bool {
        self.author.is_none() && !self.is_by_controller
    }
}

/// The user of a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Author {
    /// The user as whom the request has acted.
    pub user: String,
    /// The authenticated user, if that one has impersonated `user`.
    pub impersonator: Option<String>,
    /// ID of the request in the audit log; empty for a write of the API server itself.
    #[serde(rename = "auditID")]
    pub audit_id: String,
}

impl Author {
    /// Whether this is the user or the impersonator.
    pub fn is(&self, name: &str) -> bool {
        self.user == name || self.impersonator.as_deref() == Some(name)
    }
}

impl fmt::Display for Author {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.impersonator {
            Some(impersonator) => write!(f, "{impersonator} as {}", self.user),
            None => f.write_str(&self.user),
        }
    }
}

/// Effect of a write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ChangeAction {
    /// It created the object.
    Created,
    /// It updated the object.
    #[default]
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
#[serde(default, rename_all = "camelCase")]
pub struct DeletedReport {
    /// Revision at which they are read.
    pub revision: u64,
    /// It was committed at or before this time.
    pub time: Timestamp,
    /// The first page begins with the named object. Then follow those in a Namespace, or those of a CRD; for any
    /// other object, those in its namespace that have an owner, and Endpoints.
    pub objects: Vec<DeletedObject>,
    /// Objects of the Namespace or of the CRD that can't be read, each with the reason.
    pub unreadable: Vec<String>,
    /// Whether objects that may be dependents, such as Secrets, are hidden or can't be read. A note names them.
    pub may_lack_dependents: bool,
    /// What the report may lack, as sentences.
    pub notes: Vec<String>,
    /// Whether a note names a time or a resource that history lacks.
    pub is_incomplete: bool,
    /// The times among those notes. A server before 0.5 does not report them.
    pub gaps: Option<Vec<Gap>>,
    /// Whether the user may not list every resource, so that objects may be left out.
    pub is_restricted: bool,
    /// How far back history reaches, as a sentence.
    pub reach: Option<String>,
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
    /// The object. A custom one has the version in which it was stored, unless the server has converted it because
    /// that version is no longer served.
    pub json: String,
    /// Empty for a cluster-scoped object.
    #[serde(default)]
    pub namespace: String,
    /// Which namespace of that name it was in, if that is known.
    pub namespace_identity: Option<NamespaceIdentity>,
}
