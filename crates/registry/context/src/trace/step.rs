//! How stages record their steps. For a request that is not traced, a step is one comparison, and no text
//! is formatted. Such a request only notes its user and its objects, in an [`Outline`].

use super::record::Secrecy;
use super::{Change, Note, ObjectRef, Outline, RecordedStep, Sensitivity, Trace, Verdict};
use parking_lot::Mutex;
use pintle_meta::{Status, Value};
use std::fmt::Display;
use tokio::time::Instant;

/// Maximum lengths, in bytes.
const NAME_MAX: usize = 300;
const NOTE_MAX: usize = 4 * 1024;
/// Maximum number of notes of a step.
const NOTES_MAX: usize = 40;

/// Access to the trace of a request. The default records nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tracer<'a> {
    pub(crate) trace: Option<&'a Mutex<Trace>>,
    /// Used if there is no trace.
    pub(crate) outline: Option<&'a Mutex<Outline>>,
}

/// Step in progress. It is recorded when it is dropped, so also if the request times out in it.
#[derive(Debug)]
pub struct Step<'a>(Option<Box<OpenStep<'a>>>);

#[derive(Debug)]
struct OpenStep<'a> {
    trace: &'a Mutex<Trace>,
    recorded: RecordedStep,
    /// `None` if the step only reports.
    started: Option<Instant>,
    before: Value,
}

impl<'a> Tracer<'a> {
    /// Whether the request is traced.
    pub fn is_on(self) -> bool {
        self.trace.is_some()
    }

    /// Whether a further step would be recorded. If there is no room for it, the trace is marked as
    /// truncated.
    pub fn takes_steps(self) -> bool {
        let Some(trace) = self.trace else { return false };

        let mut trace = trace.lock();
        let is_full = trace.is_full();
        trace.is_truncated |= is_full;
        !is_full
    }

    /// Begins a step that takes time, and has a verdict.
    pub fn step(self, stage: &'static str, name: impl Display) -> Step<'a> {
        let mut step = self.report(stage, name);
        if let Some(open) = &mut step.0 {
            open.started = Some(Instant::now());
            open.recorded.verdict = Some(Verdict::Interrupted);
        }
        step
    }

    /// Begins a step that only reports a fact.
    pub fn report(self, stage: &'static str, name: impl Display) -> Step<'a> {
        let Some(trace) = self.trace else { return Step(None) };
        if !self.takes_steps() {
            return Step(None);
        }

        let name = bounded(&name, NAME_MAX);
        let recorded =
            RecordedStep { stage, name, verdict: None, time: None, notes: Vec::new(), change: None };
        Step(Some(Box::new(OpenStep { trace, recorded, started: None, before: Value::Null })))
    }

    /// Calls `edit` if the request is traced.
    pub fn edit(self, edit: impl FnOnce(&mut Trace)) {
        if let Some(trace) = self.trace {
            edit(&mut trace.lock());
        }
    }

    /// Records the user as whom the request acts.
    pub fn acts_as(self, user: &str) {
        let user = bounded(&user, NAME_MAX);
        match (self.trace, self.outline) {
            (Some(trace), _) => trace.lock().user = user,
            (None, Some(outline)) => outline.lock().user = user,
            (None, None) => {}
        }
    }

    /// Records the object that the request writes.
    pub fn writes(self, object: ObjectRef, subresource: &str) {
        let is_token_request = object.is_of("", "serviceaccounts") && subresource == "token";
        let secrecy = if is_token_request || object.is_of("authentication.k8s.io", "tokenreviews") {
            Secrecy::Unknown
        } else if object.is_of("", "secrets") {
            Secrecy::Masked
        } else {
            Secrecy::Open
        };

        match (self.trace, self.outline) {
            (Some(trace), _) => trace.lock().add_written(object, secrecy),
            (None, Some(outline)) => outline.lock().written = Some((object, secrecy)),
            (None, None) => {}
        }
    }

    /// Records another object that the following steps, and the error of the request, may quote.
    pub fn quotes(self, object: impl FnOnce() -> ObjectRef) {
        match (self.trace, self.outline) {
            (Some(trace), _) => trace.lock().add_quoted(object()),
            (None, Some(outline)) => outline.lock().add_quoted(object()),
            (None, None) => {}
        }
    }

    /// Names what has rejected a request that is not traced. The message may be hidden, as for a Secret, and the name never is.
    pub fn rejected_by(self, stage: &'static str, name: impl Display) {
        if let (None, Some(outline)) = (self.trace, self.outline) {
            outline.lock().rejection.get_or_insert_with(|| (stage, bounded(&name, NAME_MAX)));
        }
    }

    /// Position after the steps so far, for [`rewind`](Self::rewind).
    pub fn position(self) -> usize {
        self.trace.map_or(0, |trace| trace.lock().steps.len())
    }

    /// Forgets the steps after `position`, because they run again.
    pub fn rewind(self, position: usize) {
        self.edit(|trace| trace.keep_first_steps(position));
    }
}

impl Step<'_> {
    /// Whether a further note would be recorded.
    pub fn takes_notes(&self) -> bool {
        self.0.as_ref().is_some_and(|open| open.recorded.notes.len() <= NOTES_MAX)
    }

    /// Adds a note. Those beyond the maximum number are replaced by one that says so.
    pub fn note(&mut self, sensitivity: Sensitivity, text: impl Display) {
        let Some(open) = &mut self.0 else { return };

        let notes = &mut open.recorded.notes;
        if notes.len() < NOTES_MAX {
            notes.push(Note { sensitivity, text: bounded(&text, NOTE_MAX) });
        } else if notes.len() == NOTES_MAX {
            notes.push(Note { sensitivity: Sensitivity::None, text: "(and more)".to_owned() });
        }
    }

    /// Sets the verdict. A rejection is final.
    pub fn verdict(&mut self, verdict: Verdict) {
        if let Some(open) = &mut self.0
            && open.recorded.verdict != Some(Verdict::Rejected)
        {
            open.recorded.verdict = Some(verdict);
        }
    }

    /// Sets the verdict of a step that has found nothing, unless it has one.
    pub fn pass(&mut self, verdict: Verdict) {
        if self.0.as_ref().is_some_and(|open| open.recorded.verdict == Some(Verdict::Interrupted)) {
            self.verdict(verdict);
        }
    }

    /// Sets a verdict, with a message that may quote any value.
    pub fn fault(&mut self, verdict: Verdict, message: impl Display) {
        self.verdict(verdict);
        self.note(Sensitivity::Values, message);
    }

    /// Sets the verdict from a result, whose message has this sensitivity.
    pub fn outcome<T>(&mut self, outcome: Result<T, &Status>, sensitivity: Sensitivity) {
        match outcome {
            Ok(_) => self.pass(Verdict::Allowed),
            Err(status) => {
                self.verdict(Verdict::Rejected);
                self.note(sensitivity, &status.message);
            }
        }
    }

    /// Keeps the object before the step, for [`after`](Self::after).
    pub fn before(&mut self, object: &Value) {
        if let Some(open) = &mut self.0 {
            open.before = object.clone();
        }
    }

    /// Records how the step has changed the object. Returns whether it has recorded a change.
    pub fn after(&mut self, object: &Value) -> bool {
        let Some(open) = &mut self.0 else { return false };

        // The comparison is no work of the step.
        open.stop_clock();
        let secrecy = open.trace.lock().secrecy;
        let before = std::mem::take(&mut open.before);
        open.recorded.change = Change::between(&before, object, secrecy);

        let is_changed = open.recorded.change.is_some();
        self.pass(if is_changed { Verdict::Changed } else { Verdict::Unchanged });
        is_changed
    }

    /// Ends the step without recording it.
    pub fn discard(mut self) {
        self.0 = None;
    }
}

impl OpenStep<'_> {
    fn stop_clock(&mut self) {
        if let Some(started) = self.started.take() {
            self.recorded.time = Some(started.elapsed());
        }
    }
}

impl Drop for Step<'_> {
    fn drop(&mut self) {
        if let Some(mut open) = self.0.take() {
            open.stop_clock();
            open.trace.lock().add_step(open.recorded);
        }
    }
}

/// The text, shortened to about `max` bytes.
fn bounded(text: &dyn Display, max: usize) -> String {
    let text = text.to_string();
    if text.len() <= max {
        return text;
    }
    format!("{}...", &text[..text.floor_char_boundary(max)])
}
