//! Compilation of a syntax tree to the instructions of an automaton.
//!
//! Go copies the instructions of `x{1000}` a thousand times. Here they exist once, and a state of the
//! automaton is an instruction together with the turns that the repetitions around it are in. The turns are
//! the digits of one number, the innermost repetition last. It is below 1,000, because Go limits the product
//! of nested repetitions.

use super::class::Class;
use super::parse::{Assertion, Node, Repetition};

/// Compiled expression. Its size is linear in the length of the expression.
#[derive(Debug)]
pub struct Program {
    pub(super) instructions: Vec<Instruction>,
    /// Index of the first instruction.
    pub(super) start: usize,
    /// Number of states of all instructions.
    pub(super) states: usize,
}

#[derive(Debug)]
pub(super) struct Instruction {
    pub(super) operation: Operation,
    /// Index of the instruction that follows.
    pub(super) next: usize,
    /// Number of its state in the first turn of all repetitions. Those of the other turns follow it.
    pub(super) first_state: usize,
}

#[derive(Debug)]
pub(super) enum Operation {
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
    pub(super) fn new(tree: Node) -> Program {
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
