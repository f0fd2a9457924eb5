//! What is recorded of one request, in bounded memory.

use super::{Change, Purpose};
use crate::RequestInfo;
use pintle_meta::{GroupResource, Str};
use pintle_storage::trace::shorten;
use std::time::Duration;

/// Size from which steps are recorded without their notes and changes, in bytes.
const SIZE_MAX: usize = 96 * 1024;
const STEPS_MAX: usize = 200;
pub(super) const SOURCES_MAX: usize = 16;

/// Trace of one request.
#[derive(Debug, Default)]
pub struct Trace {
    /// Why it is kept; `None` until the user is known.
    pub purpose: Option<Purpose>,
    /// Name of the user as whom the request acts; "" if authentication failed.
    pub user: String,
    /// Object that the URL names. Only those who may read it see its name.
    pub target: Option<ObjectRef>,
    /// Steps, in the order in which they ended.
    pub steps: Vec<RecordedStep>,
    /// Objects that notes and changes may quote. Only those who may read all of them see these.
    pub sources: Vec<ObjectRef>,
    /// Whether something is left out because of the limits.
    pub is_truncated: bool,
    /// Whether the request was not traced, so that only its failure is known.
    pub is_outline: bool,
    /// Whether the request has ended. The few steps that report its outcome are recorded beyond the limits.
    pub has_ended: bool,
    pub(super) secrecy: Secrecy,
    size: usize,
}

/// Which secret values the request handles.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Secrecy {
    /// The request writes no object. Its messages may quote its query, which may be secret.
    #[default]
    NoObject,
    /// None.
    Open,
    /// The object is a Secret. Its values are in known fields, which are masked.
    Masked,
    /// A token, or values of another Secret, which may have been copied to any field.
    Unknown,
}

/// One step of a request.
#[derive(Debug)]
pub struct RecordedStep {
    /// Stage that it belongs to.
    pub stage: &'static str,
    /// Plugin, policy, webhook or check.
    pub name: String,
    /// Its result; `None` if it only reports.
    pub verdict: Option<Verdict>,
    /// Time that it took; `None` if it only reports.
    pub time: Option<Duration>,
    /// Details, in the order in which the step added them.
    pub notes: Vec<Note>,
    /// What it changed in the object.
    pub change: Option<Change>,
}

/// Result of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It let the request pass.
    Allowed,
    /// It changed the object.
    Changed,
    /// It left the object as it was.
    Unchanged,
    /// It found a fault, and let the request pass.
    Warned,
    /// It failed, and its failure policy is Ignore.
    FailedOpen,
    /// Its selectors or match conditions exclude the request.
    Skipped,
    /// It ended the request.
    Rejected,
    /// The request ended while it ran.
    Interrupted,
}

/// Line of text about a step.
#[derive(Debug)]
pub struct Note {
    /// Who may see it.
    pub sensitivity: Sensitivity,
    /// Shortened to a few kilobytes.
    pub text: String,
}

/// What a note may reveal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sensitivity {
    /// Nothing of any object.
    None,
    /// Parts of this object.
    Object(ObjectRef),
    /// Parts of the [sources](Trace::sources), but not the values of a Secret.
    Fields,
    /// Any part of the sources. Such a note is not recorded if there are secret values.
    Values,
}

/// An object, or all objects of a resource in a namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectRef {
    /// Group and plural, as an authorizer needs them.
    pub resource: GroupResource,
    /// "" for cluster-scoped resources.
    pub namespace: Str,
    /// "" for all objects.
    pub name: Str,
}

impl Verdict {
    /// Text for viewers.
    pub fn as_str(self) -> &'static str {
        match self {
            Verdict::Allowed => "allowed",
            Verdict::Changed => "changed",
            Verdict::Unchanged => "unchanged",
            Verdict::Warned => "warned",
            Verdict::FailedOpen => "failed open",
            Verdict::Skipped => "skipped",
            Verdict::Rejected => "rejected",
            Verdict::Interrupted => "interrupted",
        }
    }
}

impl ObjectRef {
    /// The object that a request names in its path or field selector.
    pub fn named_by(info: &RequestInfo) -> Option<ObjectRef> {
        if info.name.is_empty() {
            return None;
        }

        Some(ObjectRef {
            resource: GroupResource::new(shorten(&info.group), shorten(&info.resource)),
            namespace: shorten(&info.namespace).into(),
            name: shorten(&info.name).into(),
        })
    }

    pub(super) fn is_of(&self, group: &str, resource: &str) -> bool {
        self.resource.group == group && self.resource.resource == resource
    }

    fn size(&self) -> usize {
        self.resource.group.len() + self.resource.resource.len() + self.namespace.len() + self.name.len()
    }
}

impl Trace {
    /// Whether the request has reached the handler of a write.
    pub fn has_object(&self) -> bool {
        self.secrecy != Secrecy::NoObject
    }

    /// Whether a step has rejected the request, or was running when the request ended.
    pub fn has_failed_step(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.verdict, Some(Verdict::Rejected | Verdict::Interrupted)))
    }

    /// Approximate size in memory, in bytes.
    pub(super) fn size(&self) -> usize {
        self.size
            + self.user.len()
            + self.sources.iter().chain(&self.target).map(ObjectRef::size).sum::<usize>()
    }

    pub(super) fn add_written(&mut self, object: ObjectRef, secrecy: Secrecy) {
        self.secrecy = secrecy;
        self.add_source(object);
    }

    pub(super) fn add_quoted(&mut self, object: ObjectRef) {
        if object.is_of("", "secrets") {
            self.secrecy = Secrecy::Unknown;
        }
        self.add_source(object);
    }

    fn add_source(&mut self, source: ObjectRef) {
        if self.sources.contains(&source) {
            return;
        }

        if self.sources.len() < SOURCES_MAX && source.size() < SIZE_MAX / SOURCES_MAX {
            self.sources.push(source);
        } else {
            // Nobody could be checked for this source, so nothing that may quote it is recorded.
            self.secrecy = Secrecy::Unknown;
            self.is_truncated = true;
        }
    }

    /// Whether further steps are left out.
    pub(super) fn is_full(&self) -> bool {
        !self.has_ended && self.steps.len() >= STEPS_MAX
    }

    pub(super) fn add_step(&mut self, mut step: RecordedStep) {
        if self.is_full() {
            self.is_truncated = true;
            return;
        }

        self.remove_secrets(&mut step);
        if !self.has_ended && self.size + step.size() > SIZE_MAX {
            step.notes = Vec::new();
            step.change = None;
            self.is_truncated = true;
        }

        self.size += step.size();
        self.steps.push(step);
    }

    pub(super) fn keep_first_steps(&mut self, count: usize) {
        self.steps.truncate(count);
        self.size = self.steps.iter().map(RecordedStep::size).sum();
    }

    fn remove_secrets(&self, step: &mut RecordedStep) {
        let is_safe = |note: &Note| match note.sensitivity {
            Sensitivity::None | Sensitivity::Object(_) => true,
            Sensitivity::Fields => matches!(self.secrecy, Secrecy::Open | Secrecy::Masked),
            Sensitivity::Values => self.secrecy == Secrecy::Open,
        };

        let count = step.notes.len();
        step.notes.retain(is_safe);

        if step.notes.len() < count || matches!(step.change, Some(Change::Secret)) {
            let text = "(hidden: it may quote a secret value)".to_owned();
            step.notes.push(Note { sensitivity: Sensitivity::None, text });
        }
    }
}

impl RecordedStep {
    fn size(&self) -> usize {
        let notes: usize = self.notes.iter().map(|note| size_of::<Note>() + note.text.len()).sum();
        size_of::<RecordedStep>() + self.name.len() + notes + self.change.as_ref().map_or(0, Change::size)
    }
}
