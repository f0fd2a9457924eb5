//! Regular expressions in Go's syntax (RE2), as schemas and CEL expressions contain them.
//!
//! ```text
//! text --parse--> syntax tree --> Program --matcher, with a number of steps--> matches
//! ```
//!
//! Expressions come from clients. So compiling takes time and memory in step with their length, and searches
//! count their steps. A repetition is a counter, and a class refers to a shared table.
//!
//! The `regex` crate can't stop a search, and needs 10 MB for `\pL{1,256}`. With a limit it would reject what Go accepts,
//! and without one a CRD of 20 KB would take gigabytes. regex-lite has no Unicode classes.

mod class;
mod matcher;
mod parse;
mod unicode;

#[cfg(test)]
mod tests;

pub use matcher::SearchError;

use crate::Str;
use crate::evaluation::Budget;
use class::Class;
use parse::{Assertion, Node, Repetition};
use std::sync::OnceLock;

/// Error of a malformed expression, with Go's message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error parsing regexp: {reason}: `{part}`")]
pub struct RegexpError {
    reason: &'static str,
    part: String,
}

/// Regular expression that is compiled when it is first used.
#[derive(Debug)]
pub struct Regexp {
    source: Str,
    program: OnceLock<Result<Program, RegexpError>>,
}

impl Regexp {
    /// Expression with this text, which is not checked yet.
    pub fn new(source: impl Into<Str>) -> Regexp {
        Regexp { source: source.into(), program: OnceLock::new() }
    }

    /// Text of the expression.
    pub fn source(&self) -> &str {
        &self.source
    }

    /// Compiled expression.
    ///
    /// # Errors
    /// [`RegexpError`] if Go would not accept it.
    pub fn program(&self) -> Result<&Program, &RegexpError> {
        self.program.get_or_init(|| compile(&self.source)).as_ref()
    }

    /// Whether a part of `text` matches. The steps have no limit, so this is not for expressions of clients.
    ///
    /// # Errors
    /// [`RegexpError`] if Go would not accept the expression.
    pub fn is_match(&self, text: &str) -> Result<bool, &RegexpError> {
        let mut steps = u64::MAX;
        Ok(self.program()?.is_match(text, &mut steps, Budget::UNLIMITED) == Ok(true))
    }
}

/// Compiles an expression in Go's syntax.
///
/// # Errors
/// [`RegexpError`] if Go would not accept it.
pub fn compile(source: &str) -> Result<Program, RegexpError> {
    parse::parse(source).map(Program::new)
}

fn error(reason: &'static str, part: &str) -> RegexpError {
    RegexpError { reason, part: part.to_owned() }
}

/// Text from the start of `from` up to the start of `rest`, which is its end.
fn between<'a>(from: &'a str, rest: &str) -> &'a str {
    &from[..from.len() - rest.len()]
}

/// Compiled expression. Its size is linear in the length of the expression. Go copies the instructions of `x{1000}` a
/// thousand times. Here they exist once, and a state of the automaton is an instruction together with the turns that
/// the repetitions around it are in. The turns are the digits of one number, the innermost repetition last. It is below
/// 1,000, because Go limits the product of nested repetitions.
#[derive(Debug)]
pub struct Program {
    instructions: Vec<Instruction>,
    /// Index of the first instruction.
    start: usize,
    /// Number of states of all instructions.
    states: usize,
}

#[derive(Debug)]
struct Instruction {
    operation: Operation,
    /// Index of the instruction that follows.
    next: usize,
    /// Number of its state in the first turn of all repetitions. Those of the other turns follow it.
    first_state: usize,
}

#[derive(Debug)]
enum Operation {
    /// Reads this character.
    Character(char),
    /// Reads a character of the class.
    Class(Box<Class>),
    /// Continues only where the assertion holds.
    Assert(Assertion),
    /// Continues with the next instruction, and with less priority with this one.
    Branch(usize),
    /// Begins the first turn of a repetition.
    Enter(Repetition),
    /// Ends a turn of a repetition. Another turn begins with the instruction at this index.
    Repeat(Repetition, usize),
    /// Reports a match.
    Match,
}

impl Program {
    fn new(tree: Node) -> Program {
        let mut program = Program { instructions: Vec::new(), start: 0, states: 0 };
        let end = program.push(Operation::Match, 0, 1);
        program.start = program.node(tree, end, 1);
        program.instructions.shrink_to_fit();
        program
    }

    /// Adds the instructions of a node, which continue at `next`, and returns the index of the first one.
    /// `turns` is the product of the turns of the repetitions around the node.
    fn node(&mut self, node: Node, next: usize, turns: usize) -> usize {
        match node {
            Node::Character(character) => self.push(Operation::Character(character), next, turns),
            Node::Class(class) => self.push(Operation::Class(class), next, turns),
            Node::Assertion(assertion) => self.push(Operation::Assert(assertion), next, turns),
            Node::Sequence(nodes) => nodes.into_iter().rfold(next, |next, node| self.node(node, next, turns)),
            Node::Alternatives(nodes) => {
                let mut later = None;
                for node in nodes.into_iter().rev() {
                    let first = self.node(node, next, turns);
                    later = Some(match later {
                        Some(later) => self.push(Operation::Branch(later), first, turns),
                        None => first,
                    });
                }
                later.unwrap_or(next)
            }
            Node::Repetition(body, repetition) => self.repetition(*body, repetition, next, turns),
        }
    }

    fn repetition(&mut self, body: Node, repetition: Repetition, next: usize, turns: usize) -> usize {
        let inner_turns = turns * repetition.turns() as usize;
        // The body continues at `end`, and `end` returns to the body, whose index is only known afterwards.
        let end = self.push(Operation::Repeat(repetition, 0), next, inner_turns);
        let body = self.node(body, end, inner_turns);
        self.instructions[end].operation = Operation::Repeat(repetition, body);

        let enter = self.push(Operation::Enter(repetition), body, turns);
        if repetition.min > 0 {
            enter
        } else if repetition.is_greedy {
            self.push(Operation::Branch(next), enter, turns)
        } else {
            self.push(Operation::Branch(enter), next, turns)
        }
    }

    fn push(&mut self, operation: Operation, next: usize, turns: usize) -> usize {
        self.instructions.push(Instruction { operation, next, first_state: self.states });
        self.states += turns;
        self.instructions.len() - 1
    }
}
