//! Search in a text: all states of the automaton advance together, one character at a time (Pike's
//! algorithm).
//!
//! A search takes at most one step for each state and character. Callers limit the steps, because both
//! numbers come from clients.

use super::class::is_word;
use super::parse::{Assertion, Repetition};
use super::program::{Operation, Program};
use super::unicode;
use std::cell::LazyCell;
use std::ops::Range;

/// States whose marks are allocated in one step.
const STATES_PER_STEP: usize = 512;

/// A search has used up its steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the search with a regular expression takes too many steps")]
pub struct OutOfSteps;

impl Program {
    /// Whether a part of `text` matches. Subtracts the steps, a few nanoseconds each, from `steps`.
    ///
    /// # Errors
    /// [`OutOfSteps`]; `steps` is 0 then.
    pub fn is_match(&self, text: &str, steps: &mut u64) -> Result<bool, OutOfSteps> {
        Ok(Matcher::new(self, text, steps)?.search(0, Wanted::Any)?.is_some())
    }

    /// The first `most` matches that do not overlap. Subtracts the steps from `steps`.
    ///
    /// # Errors
    /// [`OutOfSteps`]; `steps` is 0 then.
    ///
    /// Upstream: regexp.Regexp.allMatches
    pub fn find_all<'t>(
        &self,
        text: &'t str,
        most: usize,
        steps: &mut u64,
    ) -> Result<Vec<&'t str>, OutOfSteps> {
        let mut matcher = Matcher::new(self, text, steps)?;
        let mut matches = Vec::new();
        let mut position = 0;
        let mut previous_end = None;

        while matches.len() < most && position <= text.len() {
            let Some(found) = matcher.search(position, Wanted::Preferred)? else { break };
            // An empty match right after another match does not count.
            if previous_end != Some(found.end) {
                matches.push(&text[found.clone()]);
            }
            previous_end = Some(found.end);

            if found.end == position {
                position += text[position..].chars().next().map_or(1, char::len_utf8);
            } else {
                position = found.end;
            }
        }
        Ok(matches)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Wanted {
    /// The match that ends first.
    Any,
    /// Of the matches that start first, the one that the expression prefers.
    Preferred,
}

/// State of the automaton, and where its match started.
#[derive(Clone, Copy)]
struct Thread {
    instruction: usize,
    /// Turns of the repetitions around the instruction.
    turns: u32,
    start: usize,
}

struct Matcher<'a> {
    program: &'a Program,
    text: &'a str,
    steps: &'a mut u64,
    /// Threads at the current position, the preferred one last.
    running: Vec<Thread>,
    /// Threads at the next position, the preferred one first.
    waiting: Vec<Thread>,
    /// One bit for each state that a thread has reached at the current position.
    reached: Vec<u64>,
    /// Indexes in `reached` that are not 0.
    changed: Vec<usize>,
}

impl<'a> Matcher<'a> {
    fn new(program: &'a Program, text: &'a str, steps: &'a mut u64) -> Result<Matcher<'a>, OutOfSteps> {
        spend(steps, program.states / STATES_PER_STEP)?;
        Ok(Matcher {
            program,
            text,
            steps,
            running: Vec::new(),
            waiting: Vec::new(),
            reached: vec![0; program.states.div_ceil(64)],
            changed: Vec::new(),
        })
    }

    /// Match that starts at `position` or later.
    fn search(&mut self, mut position: usize, wanted: Wanted) -> Result<Option<Range<usize>>, OutOfSteps> {
        let start = self.program.start;
        let is_anchored =
            matches!(self.program.instructions[start].operation, Operation::Assert(Assertion::TextStart));
        let mut found = None;

        loop {
            if found.is_none() && (position == 0 || !is_anchored) {
                self.waiting.push(Thread { instruction: start, turns: 0, start: position });
            }
            if self.waiting.is_empty() {
                return Ok(found);
            }

            let character = self.text[position..].chars().next();
            if let Some(start) = self.advance(position, character)? {
                found = Some(start..position);
                if wanted == Wanted::Any {
                    return Ok(found);
                }
            }

            let Some(character) = character else { return Ok(found) };
            position += character.len_utf8();
        }
    }

    /// Runs the waiting threads until they have read `character`, which is at `position`. Returns the start
    /// of a match that ends there; threads with less priority than that match are dropped.
    fn advance(&mut self, position: usize, character: Option<char>) -> Result<Option<usize>, OutOfSteps> {
        for at in self.changed.drain(..) {
            self.reached[at] = 0;
        }
        self.running.clear();
        self.running.extend(self.waiting.drain(..).rev());

        let program = self.program;
        let cases = LazyCell::new(|| character.map(unicode::cases).unwrap_or_default());
        while let Some(thread) = self.running.pop() {
            spend(self.steps, 1)?;
            let instruction = &program.instructions[thread.instruction];
            if !self.reach(instruction.first_state + thread.turns as usize) {
                continue;
            }

            let next = Thread { instruction: instruction.next, ..thread };
            match &instruction.operation {
                Operation::Character(wanted) if character == Some(*wanted) => self.waiting.push(next),
                Operation::Class(class) if character.is_some() => {
                    spend(self.steps, class.tables())?;
                    let cases = if class.ignores_case { cases.as_slice() } else { character.as_slice() };
                    if class.contains(cases) {
                        self.waiting.push(next);
                    }
                }
                Operation::Assert(assertion) if self.holds(*assertion, position) => self.running.push(next),
                Operation::Character(_) | Operation::Class(_) | Operation::Assert(_) => {}
                Operation::Branch(other) => {
                    self.running.extend([Thread { instruction: *other, ..thread }, next])
                }
                Operation::Enter(repetition) => {
                    self.running.push(Thread { turns: thread.turns * repetition.turns(), ..next });
                }
                Operation::Repeat(repetition, body) => self.end_turn(*repetition, *body, next),
                Operation::Match => return Ok(Some(thread.start)),
            }
        }
        Ok(None)
    }

    /// Continues with another turn at `body` and after the repetition, where each is allowed. `next` is the
    /// thread at the instruction after the repetition, still with its turn.
    fn end_turn(&mut self, repetition: Repetition, body: usize, next: Thread) {
        let done = next.turns % repetition.turns() + 1;
        let before = self.running.len();

        if done >= repetition.min {
            self.running.push(Thread { turns: next.turns / repetition.turns(), ..next });
        }
        if done < repetition.turns() {
            self.running.push(Thread { instruction: body, turns: next.turns + 1, ..next });
        } else if repetition.max.is_none() {
            self.running.push(Thread { instruction: body, ..next });
        }

        if !repetition.is_greedy {
            self.running[before..].reverse();
        }
    }

    /// Marks a state. False if a thread with more priority has reached it.
    fn reach(&mut self, state: usize) -> bool {
        let word = &mut self.reached[state / 64];
        if *word == 0 {
            self.changed.push(state / 64);
        }
        let bit: u64 = 1 << (state % 64);
        let is_new = *word & bit == 0;
        *word |= bit;
        is_new
    }

    fn holds(&self, assertion: Assertion, position: usize) -> bool {
        let (before, after) = self.text.split_at(position);
        let is_boundary = || before.ends_with(is_word) != after.starts_with(is_word);
        match assertion {
            Assertion::TextStart => before.is_empty(),
            Assertion::TextEnd => after.is_empty(),
            Assertion::LineStart => before.is_empty() || before.ends_with('\n'),
            Assertion::LineEnd => after.is_empty() || after.starts_with('\n'),
            Assertion::WordBoundary => is_boundary(),
            Assertion::NoWordBoundary => !is_boundary(),
        }
    }
}

fn spend(left: &mut u64, steps: usize) -> Result<(), OutOfSteps> {
    let rest = left.checked_sub(steps as u64);
    *left = rest.unwrap_or(0);
    rest.map(drop).ok_or(OutOfSteps)
}
