//! Field path of the value that a walk has reached. It only becomes text for errors.

use super::push_member;
use smallvec::SmallVec;
use std::fmt::Write;

/// Steps from the root of an object.
#[derive(Debug, Default)]
pub(crate) struct PathStack<'a>(SmallVec<[PathStep<'a>; 8]>);

/// One step of a field path.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PathStep<'a> {
    /// `.name`
    Member(&'a str),
    /// `[key]` of a map.
    Key(&'a str),
    /// `[index]` of a list.
    Index(usize),
}

impl<'a> PathStack<'a> {
    pub(crate) fn push(&mut self, step: PathStep<'a>) {
        self.0.push(step);
    }

    pub(crate) fn pop(&mut self) {
        self.0.pop();
    }

    /// `spec.ports[0].name`; "" for the root.
    pub(crate) fn text(&self) -> String {
        let mut text = String::new();
        for step in &self.0 {
            match step {
                PathStep::Member(name) => push_member(&mut text, name),
                PathStep::Key(key) => text.extend(["[", key, "]"]),
                PathStep::Index(index) => {
                    // Writing to a String cannot fail.
                    let _ = write!(text, "[{index}]");
                }
            }
        }
        text
    }
}
