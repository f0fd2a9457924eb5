//! Search in a text: all states of the automaton advance together, one character at a time (Pike's
//! algorithm).
//!
//! A search takes at most one step for each state and character. Callers limit the steps, because both
//! numbers come from clients.

use super::class::is_word;
use super::parse::{Assertion, Repetition};
use super::{Operation, Program, unicode};
use crate::evaluation::{Budget, Shortage};
use std::cell::LazyCell;
use std::collections::HashMap;
use std::ops::Range;
use std::rc::Rc;

/// States whose marks are allocated in one step.
const STATES_PER_STEP: usize = 512;

/// Bytes of a text from which on it pays to remember transitions.
const LONG_TEXT: usize = 2_048;

/// Steps to look up a transition.
const LOOKUP: usize = 2;

/// Steps to remember a transition, besides one for each thread.
const REMEMBER: usize = 8;

/// Steps to remember transitions after which they are forgotten. It limits their memory to about 10 MB.
const REMEMBERED_MAX: usize = 1_000_000;

/// Why a search has stopped without a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SearchError {
    /// It has used up its steps, and would do so again.
    #[error("the search with a regular expression takes too many steps")]
    OutOfSteps,
    /// Its budget has run short.
    #[error(transparent)]
    Shortage(#[from] Shortage),
}

impl Program {
    /// Whether a part of `text` matches. Subtracts the steps, a few nanoseconds each, from `steps` and `budget`.
    ///
    /// # Errors
    /// [`SearchError`]. After `OutOfSteps`, `steps` is 0.
    pub fn is_match(&self, text: &str, steps: &mut u64, budget: Budget<'_>) -> Result<bool, SearchError> {
        let mut matcher = Matcher::new(self, text, Steps { left: steps, budget })?;
        if text.len() >= LONG_TEXT {
            return matcher.search_remembering();
        }
        Ok(matcher.search(0, MatchKind::Any)?.is_some())
    }

    /// The first `matches_max` matches that do not overlap. Subtracts the steps from `steps` and `budget`.
    ///
    /// # Errors
    /// [`SearchError`]. After `OutOfSteps`, `steps` is 0.
    ///
    /// Upstream: regexp.Regexp.allMatches
    pub fn find_all<'t>(
        &self,
        text: &'t str,
        matches_max: usize,
        steps: &mut u64,
        budget: Budget<'_>,
    ) -> Result<Vec<&'t str>, SearchError> {
        let mut matcher = Matcher::new(self, text, Steps { left: steps, budget })?;
        let mut matches = Vec::new();
        let mut position = 0;
        let mut previous_end = None;

        while matches.len() < matches_max && position <= text.len() {
            let Some(found) = matcher.search(position, MatchKind::Preferred)? else { break };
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
enum MatchKind {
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

/// A waiting thread as a search remembers it. It has a third of the size.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct State {
    instruction: u32,
    turns: u32,
}

impl State {
    fn of(thread: &Thread) -> State {
        let instruction =
            u32::try_from(thread.instruction).expect("an expression has at most a few megabytes");
        State { instruction, turns: thread.turns }
    }

    fn thread(self) -> Thread {
        Thread { instruction: self.instruction as usize, turns: self.turns, start: 0 }
    }
}

/// Sets of waiting threads that a search has met, and the sets that followed them: the part of a
/// deterministic automaton that the text needs.
#[derive(Default)]
struct Transitions {
    sets: Vec<Rc<[State]>>,
    /// Index of each set in `sets`.
    indexes: HashMap<Rc<[State]>, usize>,
    /// Index of the next set, by that of a set, the kind of the character before it, and the next character.
    next: HashMap<(usize, Before, char), usize>,
    /// Steps that it took to remember all this.
    size: usize,
}

/// What assertions can tell about the text before a position.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Before {
    Nothing,
    Newline,
    Word,
    Other,
}

impl Transitions {
    /// Index of a set, which is added if it is new.
    fn index(&mut self, threads: &[Thread]) -> usize {
        let set: Rc<[State]> = threads.iter().map(State::of).collect();
        if let Some(index) = self.indexes.get(&set) {
            return *index;
        }

        self.indexes.insert(Rc::clone(&set), self.sets.len());
        self.sets.push(set);
        self.sets.len() - 1
    }
}

impl Before {
    fn of(text: &str) -> Before {
        match text.chars().next_back() {
            None => Before::Nothing,
            Some('\n') => Before::Newline,
            Some(last) if is_word(last) => Before::Word,
            Some(_) => Before::Other,
        }
    }
}

struct Matcher<'a> {
    program: &'a Program,
    text: &'a str,
    steps: Steps<'a>,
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
    fn new(program: &'a Program, text: &'a str, mut steps: Steps<'a>) -> Result<Matcher<'a>, SearchError> {
        steps.spend(program.states / STATES_PER_STEP)?;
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
    fn search(&mut self, mut position: usize, kind: MatchKind) -> Result<Option<Range<usize>>, SearchError> {
        let start = self.program.start;
        let is_anchored = self.is_anchored();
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
                if kind == MatchKind::Any {
                    return Ok(found);
                }
            }

            let Some(character) = character else { return Ok(found) };
            position += character.len_utf8();
        }
    }

    /// Whether a part of the text matches. Threads only run for a character that their set has not read
    /// before, so `[a-f]{256}` takes no more steps in a long text than `a`.
    fn search_remembering(&mut self) -> Result<bool, SearchError> {
        let text = self.text;
        let mut transitions = Transitions::default();
        let mut current = transitions.index(&[]);

        for (position, character) in text.char_indices() {
            self.steps.spend(LOOKUP)?;
            let transition = (current, Before::of(&text[..position]), character);
            if let Some(next) = transitions.next.get(&transition) {
                current = *next;
                continue;
            }

            if self.matches_from(&transitions.sets[current], position, Some(character))? {
                return Ok(true);
            }
            if self.waiting.is_empty() && self.is_anchored() {
                return Ok(false);
            }

            let size = REMEMBER + self.waiting.len();
            self.steps.spend(size)?;
            transitions.size += size;
            if transitions.size > REMEMBERED_MAX {
                transitions = Transitions::default();
                current = transitions.index(&self.waiting);
            } else {
                current = transitions.index(&self.waiting);
                transitions.next.insert(transition, current);
            }
        }
        self.matches_from(&transitions.sets[current], text.len(), None)
    }

    /// [`Matcher::advance`] for these threads and a new one. Returns whether a match ends at `position`.
    fn matches_from(
        &mut self,
        threads: &[State],
        position: usize,
        character: Option<char>,
    ) -> Result<bool, SearchError> {
        self.waiting.clear();
        self.waiting.extend(threads.iter().map(|state| state.thread()));
        self.waiting.push(Thread { instruction: self.program.start, turns: 0, start: 0 });
        Ok(self.advance(position, character)?.is_some())
    }

    /// Whether matches can only start at the start of the text.
    fn is_anchored(&self) -> bool {
        let first = &self.program.instructions[self.program.start];
        matches!(first.operation, Operation::Assert(Assertion::TextStart))
    }

    /// Runs the waiting threads until they have read `character`, which is at `position`. Returns the start
    /// of a match that ends there; threads with less priority than that match are dropped.
    fn advance(&mut self, position: usize, character: Option<char>) -> Result<Option<usize>, SearchError> {
        for at in self.changed.drain(..) {
            self.reached[at] = 0;
        }
        self.running.clear();
        self.running.extend(self.waiting.drain(..).rev());

        let program = self.program;
        let cases = LazyCell::new(|| character.map(unicode::cases).unwrap_or_default());
        while let Some(thread) = self.running.pop() {
            self.steps.spend(1)?;
            let instruction = &program.instructions[thread.instruction];
            let is_new = self.reach(instruction.first_state + thread.turns as usize);
            if !is_new {
                continue;
            }

            let next = Thread { instruction: instruction.next, ..thread };
            match &instruction.operation {
                Operation::Character(expected) if character == Some(*expected) => self.waiting.push(next),
                Operation::Class(class) if character.is_some() => {
                    self.steps.spend(class.tables())?;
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

/// The two limits of a search.
struct Steps<'a> {
    left: &'a mut u64,
    budget: Budget<'a>,
}

impl Steps<'_> {
    fn spend(&mut self, steps: usize) -> Result<(), SearchError> {
        let Some(rest) = self.left.checked_sub(steps as u64) else {
            *self.left = 0;
            return Err(SearchError::OutOfSteps);
        };
        *self.left = rest;
        Ok(self.budget.spend(steps as u64)?)
    }
}
