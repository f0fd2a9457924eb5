//! One object, what is to be done with it, and what became of it.

use super::edits::Edit;
use super::{CREATE_MANAGER, StepError, UPDATE_MANAGER, rules};
use crate::api_client::segment;
use crate::history_client::collection_path;
use pintle_meta::{Object, Value};

/// An object as history has it.
#[derive(Clone)]
pub(super) struct Former {
    pub(super) object: Value,
    /// Name of its resource in URLs.
    pub(super) plural: String,
    pub(super) is_custom: bool,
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

    pub(super) fn collection(&self) -> Result<String, StepError> {
        Ok(collection_path(self.object.api_version(), self.object.namespace(), &self.plural)?)
    }

    pub(super) fn path(&self) -> Result<String, StepError> {
        Ok(format!("{}/{}", self.collection()?, segment(self.object.name())?))
    }

    /// `Deployment shop/web`
    pub(super) fn title(&self) -> String {
        match self.object.namespace() {
            "" => format!("{} {}", self.object.kind(), self.object.name()),
            namespace => format!("{} {namespace}/{}", self.object.kind(), self.object.name()),
        }
    }
}

pub(super) enum Action {
    /// It was removed, and is to be created.
    Create,
    /// It was removed, and another object has its name now. That one is only compared with it.
    Compare,
    /// It was never removed.
    Untouched,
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
}

#[derive(PartialEq, Eq)]
pub(super) enum Progress {
    Planned,
    /// The action has been carried out, or has been seen to happen.
    Done,
    Failed(String),
}

pub(super) struct Step {
    pub(super) former: Former,
    /// Whether the user has named it. Then it is wanted even if a controller would create it.
    pub(super) is_named: bool,
    /// Whether the undone changes have deleted it, and have created another object with its name.
    pub(super) was_replaced: bool,
    pub(super) action: Action,
    pub(super) progress: Progress,
    /// The object to create, without its owner references.
    pub(super) wanted: Value,
    /// The object of that name as it was last seen.
    pub(super) live: Option<Value>,
    /// Path of a claim's volume, if that is to be bound again.
    pub(super) volume: Option<String>,
    pub(super) phase: rules::Phase,
    /// Field managers of the edits that are undone.
    pub(super) undone_managers: Vec<String>,
    /// What the reader should know, although the object is as it was.
    pub(super) remarks: Vec<String>,
    /// How the object differs from what it was, or may differ. Each makes the command fail.
    pub(super) differences: Vec<String>,
}

impl Step {
    pub(super) fn new(former: Former, action: Action) -> Step {
        Step {
            phase: rules::phase(&former),
            former,
            is_named: false,
            was_replaced: false,
            action,
            progress: Progress::Planned,
            wanted: Value::Null,
            live: None,
            volume: None,
            undone_managers: Vec::new(),
            remarks: Vec::new(),
            differences: Vec::new(),
        }
    }

    /// The UID that it had.
    pub(super) fn uid(&self) -> &str {
        self.former.object.uid()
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

    /// Whether a run of these commands has written the live object, and has not finished it yet.
    pub(super) fn is_unfinished(&self) -> bool {
        let Some(live) = &self.live else { return false };
        let entries = live.meta_list("managedFields");
        let is_own = |entry: &Value| [CREATE_MANAGER, UPDATE_MANAGER].contains(&entry.text_at(&["manager"]));

        // An object without any field gets no manager.
        entries.iter().any(is_own) || (entries.is_empty() && self.is_restored())
    }
}
