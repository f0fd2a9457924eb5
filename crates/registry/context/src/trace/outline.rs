//! What a request notes although it is not traced. If it fails, this decides who may see its error.

use super::record::{SOURCES_MAX, Secrecy};
use super::{ObjectRef, RecordedStep, Trace, Verdict};

/// The user of a request that is not traced, and the objects that its error may quote.
#[derive(Debug, Default)]
pub(crate) struct Outline {
    /// "" unless the request impersonates somebody.
    pub(super) user: String,
    pub(super) written: Option<(ObjectRef, Secrecy)>,
    quoted: Vec<ObjectRef>,
    pub(crate) is_forbidden: bool,
    /// Stage and name of the policy or webhook that has rejected the request.
    pub(super) rejection: Option<(&'static str, String)>,
}

impl Outline {
    pub(super) fn add_quoted(&mut self, object: ObjectRef) {
        // It keeps one more than a trace takes, so that the trace notices that some are missing.
        if self.quoted.len() <= SOURCES_MAX && !self.quoted.contains(&object) {
            self.quoted.push(object);
        }
    }

    /// A trace without other steps than a rejection, which hides what a trace of the whole request would hide.
    pub(crate) fn to_trace(&self) -> Trace {
        let mut trace = Trace::default();
        trace.is_outline = true;
        trace.user.clone_from(&self.user);

        if let Some((object, secrecy)) = &self.written {
            trace.add_written(object.clone(), *secrecy);
        }
        for object in &self.quoted {
            trace.add_quoted(object.clone());
        }
        if let Some((stage, name)) = self.rejection.clone() {
            let verdict = Some(Verdict::Rejected);
            trace.add_step(RecordedStep {
                stage,
                name,
                verdict,
                time: None,
                notes: Vec::new(),
                change: None,
            });
        }
        trace
    }
}
