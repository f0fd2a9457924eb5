//! One object, what is to be done with it, and what became of it.

use super::edits::{self, Conflicts, Edit};
use super::{StepError, is_own_manager, rules};
use crate::api_client::segment;
use crate::history_client::collection_path;
use pintle_meta::{Object, Value};
use pintle_reports::history::NamespaceIdentity;
use serde::{Deserialize, Serialize};

/// An object as history has it.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Former {
    #[serde(with = "as_json")]
    pub(super) object: Value,
    /// Name of its resource in URLs.
    pub(super) plural: String,
    pub(super) is_custom: bool,
    /// The namespace in which it was. A plan of release 0.4 lacks that, and so does history in another storage cluster.
    #[serde(default)]
    pub(super) namespace: Option<NamespaceIdentity>,
}

impl Former {
    /// Whether it is of this built-in kind.
    pub(super) fn is(&self, kind: &str) -> bool {
        !self.is_custom && self.object.kind() == kind
    }

    /// The reference to its controlling owner.
    pub(super) fn controller(&self) -> Option<&Value> {
        self.object.owner_references().iter().find(|owner| owner["controller"].as_bool() == Some(true))
    }

    /// `deployments.apps`
    pub(super) fn resource(&self) -> String {
        match self.object.api_version().split_once('/') {
            Some((group, _)) => format!("{}.{group}", self.plural),
            None => self.plural.clone(),
        }
    }

    pub(super) fn collection(&self) -> Result<String, StepError> {
        Ok(collection_path(self.object.api_version(), self.object.namespace(), &self.plural)?)
    }

    pub(super) fn path(&self) -> Result<String, StepError> {
        Ok(format!("{}/{}", self.collection()?, segment(self.object.name())?))
    }

    /// The name of its namespace, or its own if it is a Namespace.
    pub(super) fn place(&self) -> &str {
        if self.is("Namespace") { self.object.name() } else { self.object.namespace() }
    }

    /// `Deployment shop/web`
    pub(super) fn title(&self) -> String {
        match self.object.namespace() {
            "" => format!("{} {}", self.object.kind(), self.object.name()),
            namespace => format!("{} {namespace}/{}", self.object.kind(), self.object.name()),
        }
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Action {
    /// It was removed, and is to be created.
    Create,
    /// It was removed, and another object has its name now. That one is only compared with it.
    Compare,
    /// It was never removed, and is only compared with its stored version.
    Exists,
    /// It was never removed, and belongs to a controller.
    Untouched,
    /// These edits are undone already, or can't be undone.
    SetBack(Vec<Edit>),
    /// It was removed, and a controller is to create it again.
    Await,
    /// Nothing is to be done, for the reason in the remarks or differences.
    Skip,
    /// These edits, oldest first, are to be undone.
    Update(Vec<Edit>),
    /// It is new, and is to be deleted.
    Delete,
    /// It is new, and stays.
    Keep,
    /// It is a volume whose claim could go, and is to get the reclaim policy `Retain`.
    Retain,
}

#[derive(Clone, Default, PartialEq, Eq)]
pub(super) enum Progress {
    #[default]
    Planned,
    /// The action has been carried out, or has been seen to happen.
    Done,
    Failed(String),
}

/// The undone changes have deleted an object, and have created another one with its name.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Replacement {
    /// UID of the new object.
    pub(super) uid: String,
    /// Why the new object must not be deleted.
    pub(super) obstacle: Option<String>,
}

/// A saved plan has the fields that come from history. The planner fills in the others.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Step {
    pub(super) former: Former,
    /// Whether the user has named it. Then it is wanted even if a controller would create it.
    pub(super) is_named: bool,
    /// The revision at which it had its stored version; 0 for a snapshot, which has only one.
    #[serde(default)]
    pub(super) revision: u64,
    /// The PersistentVolume that a claim had then, if that is known.
    #[serde(default)]
    pub(super) former_volume: Option<Former>,
    pub(super) replacement: Option<Replacement>,
    /// Whether somebody else has changed it after the first undone change.
    pub(super) is_changed_by_others: bool,
    pub(super) action: Action,
    #[serde(skip)]
    pub(super) progress: Progress,
    /// The object to create, without its owner references.
    #[serde(skip)]
    pub(super) wanted: Value,
    /// The object of that name as it was last seen.
    #[serde(skip)]
    pub(super) live: Option<Value>,
    /// Path of a claim's volume, if that is to be bound again.
    #[serde(skip)]
    pub(super) volume: Option<String>,
    /// Whether it is a claim that does not get the disk that it had.
    #[serde(skip)]
    pub(super) lacks_data: bool,
    /// The object that has to be deleted before the create, because it has the name.
    #[serde(skip)]
    pub(super) displaced: Option<Value>,
    /// Whether it is new, and has something that a restored object needs.
    #[serde(skip)]
    pub(super) is_in_the_way: bool,
    pub(super) phase: rules::Phase,
    /// Length of the longest chain of its dependents in its phase.
    #[serde(skip)]
    pub(super) height: usize,
    /// Field managers of the edits that are undone.
    pub(super) undone_managers: Vec<String>,
    /// What the reader should know, although the object is as it was.
    pub(super) remarks: Vec<String>,
    /// How the object differs from what it was, or may differ. Each makes the command fail.
    pub(super) differences: Vec<String>,
    /// The same for what the last comparison with the live object has shown. Reading back replaces it.
    #[serde(skip)]
    pub(super) mismatch: Option<String>,
    /// The other fields in which an edited object differs from its stored version. Later changes have set them.
    #[serde(skip)]
    pub(super) later_fields: Option<String>,
    /// Whether not even `--overwrite` sets it back, for the reason in its differences.
    #[serde(skip)]
    pub(super) is_pinned: bool,
}

impl Step {
    pub(super) fn new(former: Former, action: Action) -> Step {
        Step {
            phase: rules::phase(&former),
            former,
            is_named: false,
            revision: 0,
            former_volume: None,
            lacks_data: false,
            replacement: None,
            is_changed_by_others: false,
            displaced: None,
            is_in_the_way: false,
            height: 0,
            action,
            progress: Progress::Planned,
            wanted: Value::Null,
            live: None,
            volume: None,
            undone_managers: Vec::new(),
            remarks: Vec::new(),
            differences: Vec::new(),
            mismatch: None,
            later_fields: None,
            is_pinned: false,
        }
    }

    /// The UID that it had.
    pub(super) fn uid(&self) -> &str {
        self.former.object.uid()
    }

    /// Whether two neighbours of a sorted plan may be carried out at the same time. One guard may reject the next one.
    pub(super) fn is_independent_of(&self, next: &Step) -> bool {
        let position = |step: &Step| (step.comes_last(), step.phase, step.height);
        position(self) == position(next) && self.phase != rules::Phase::Guards
    }

    /// Whether it is going to write its object.
    pub(super) fn writes(&self) -> bool {
        let is_write = matches!(self.action, Action::Create | Action::Update(_) | Action::Delete)
            || (matches!(self.action, Action::Compare) && self.is_unfinished());
        is_write && !self.has_failed()
    }

    /// Its object as it will be. That of an update has the later changes of others, too.
    pub(super) fn outcome(&self, conflicts: Conflicts) -> Value {
        match (&self.action, &self.live) {
            (Action::Update(undone_edits), Some(live)) => edits::undo(undone_edits, live, conflicts).object,
            _ => self.former.object.clone(),
        }
    }

    /// Whether the undone changes have created it.
    pub(super) fn is_new(&self) -> bool {
        matches!(self.action, Action::Delete | Action::Keep)
    }

    /// Others may use a new object until they are set back.
    pub(super) fn comes_last(&self) -> bool {
        self.is_new() && !self.is_in_the_way
    }

    /// The live object that it is going to delete.
    pub(super) fn deleted(&self) -> Option<&Value> {
        match self.action {
            _ if self.has_failed() => None,
            Action::Delete => self.live.as_ref(),
            _ => self.displaced.as_ref(),
        }
    }

    pub(super) fn skip(&mut self, reason: &str) {
        self.action = Action::Skip;
        self.remarks.push(reason.to_owned());
    }

    pub(super) fn fail(&mut self, reason: impl ToString) {
        self.progress = Progress::Failed(reason.to_string());
    }

    pub(super) fn has_failed(&self) -> bool {
        matches!(self.progress, Progress::Failed(_))
    }

    /// Whether an object is to take the place of the removed one, or has taken it.
    pub(super) fn is_restored(&self) -> bool {
        matches!(self.action, Action::Create | Action::Compare)
    }

    /// Whether it exists, and needs no write, apart from finishing it.
    pub(super) fn is_left_as_it_is(&self) -> bool {
        matches!(self.action, Action::Exists | Action::Untouched | Action::SetBack(_))
    }

    /// Whether a run of these commands has written the live object, and has not finished it yet.
    pub(super) fn is_unfinished(&self) -> bool {
        let Some(live) = &self.live else { return false };
        let entries = live.meta_list("managedFields");
        let is_own = |entry: &Value| is_own_manager(entry.text_at(&["manager"]));

        // An object without any field gets no manager.
        entries.iter().any(is_own) || (entries.is_empty() && self.is_restored())
    }
}

/// Saves an object as the text of its JSON, which keeps its numbers exact at any depth.
pub(super) mod as_json {
    use pintle_meta::Value;
    use pintle_meta::value::{parse, to_json};
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(in crate::undo) fn serialize<S: Serializer>(value: &Value, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&String::from_utf8_lossy(&to_json(value)))
    }

    pub(in crate::undo) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Value, D::Error> {
        parse(String::deserialize(deserializer)?.as_bytes()).map_err(D::Error::custom)
    }
}
