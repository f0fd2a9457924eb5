//! Syntax tree of an expression.
//!
//! The nodes are in one vector and refer to each other by index, so that trees of any depth are dropped without
//! recursion, and macros can use an argument twice without a copy.

use crate::source::Position;
use pintle_meta::Str;
use std::sync::Arc;

/// Names of operators as functions.
pub(crate) mod operator {
    pub(crate) const CONDITIONAL: &str = "_?_:_";
    pub(crate) const AND: &str = "_&&_";
    pub(crate) const OR: &str = "_||_";
    pub(crate) const NOT: &str = "!_";
    pub(crate) const NEGATE: &str = "-_";
    pub(crate) const EQUALS: &str = "_==_";
    pub(crate) const NOT_EQUALS: &str = "_!=_";
    pub(crate) const LESS: &str = "_<_";
    pub(crate) const LESS_EQUALS: &str = "_<=_";
    pub(crate) const GREATER: &str = "_>_";
    pub(crate) const GREATER_EQUALS: &str = "_>=_";
    pub(crate) const IN: &str = "@in";
    pub(crate) const ADD: &str = "_+_";
    pub(crate) const SUBTRACT: &str = "_-_";
    pub(crate) const MULTIPLY: &str = "_*_";
    pub(crate) const DIVIDE: &str = "_/_";
    pub(crate) const MODULO: &str = "_%_";
    pub(crate) const INDEX: &str = "_[_]";
    pub(crate) const OPTIONAL_INDEX: &str = "_[?_]";
    pub(crate) const OPTIONAL_SELECT: &str = "_?._";
    /// Condition of loops: true for true and for errors.
    pub(crate) const NOT_STRICTLY_FALSE: &str = "@not_strictly_false";
    /// Adds entries to the accumulator of a loop.
    pub(crate) const MAP_INSERT: &str = "cel.@mapInsert";
}

/// Accumulator of the loops that macros make. Expressions cannot contain this name.
pub(crate) const ACCUMULATOR: &str = "@result";

/// Index of an expression in its tree. The default is [`ExprKind::Missing`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct ExprId(u32);

impl ExprId {
    pub(crate) fn index(self) -> usize {
        self.0 as usize
    }
}

/// Syntax tree.
#[derive(Clone, Debug)]
pub(crate) struct Ast {
    nodes: Vec<Node>,
    pub(crate) root: ExprId,
}

#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) kind: ExprKind,
    pub(crate) position: Position,
}

#[derive(Clone, Debug)]
pub(crate) enum ExprKind {
    /// Expression with a syntax error.
    Missing,
    Literal(Literal),
    /// Name; with a leading dot if it is only looked up in the outermost scope.
    Ident(Str),
    Select {
        operand: ExprId,
        field: Str,
        /// Made by `has()`: whether the field is set.
        test: bool,
    },
    Call(Call),
    List(Vec<Element>),
    Map(Vec<Entry>),
    Object {
        type_name: Str,
        fields: Vec<Field>,
    },
    Comprehension(Box<Comprehension>),
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Literal {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    String(Str),
    Bytes(Arc<[u8]>),
}

#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) function: Str,
    /// `a` in `a.f()`.
    pub(crate) target: Option<ExprId>,
    pub(crate) arguments: Vec<ExprId>,
}

impl Call {
    /// Regular expression, if the function searches with one.
    pub(crate) fn pattern(&self) -> Option<ExprId> {
        if !matches!(self.function.as_str(), "matches" | "find" | "findAll") {
            return None;
        }

        // The pattern follows the text: `text.matches(pattern)` or `matches(text, pattern)`.
        let index = if self.target.is_some() { 0 } else { 1 };
        self.arguments.get(index).copied()
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Element {
    pub(crate) value: ExprId,
    pub(crate) optional: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    pub(crate) key: ExprId,
    pub(crate) value: ExprId,
    pub(crate) optional: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Field {
    pub(crate) name: Str,
    pub(crate) value: ExprId,
    pub(crate) optional: bool,
    pub(crate) position: Position,
}

/// Loop over the elements of a list or the keys of a map.
#[derive(Clone, Debug)]
pub(crate) struct Comprehension {
    pub(crate) range: ExprId,
    pub(crate) variable: Str,
    /// With it, the first variable is the index or key, and this one the value.
    pub(crate) second_variable: Option<Str>,
    pub(crate) accumulator: Str,
    pub(crate) initial: ExprId,
    pub(crate) condition: ExprId,
    pub(crate) step: ExprId,
    pub(crate) result: ExprId,
}

impl Default for Ast {
    fn default() -> Ast {
        let missing = Node { kind: ExprKind::Missing, position: Position::default() };
        Ast { nodes: vec![missing], root: ExprId::default() }
    }
}

impl Ast {
    pub(crate) fn add(&mut self, kind: ExprKind, position: Position) -> ExprId {
        let id = ExprId(self.nodes.len() as u32);
        self.nodes.push(Node { kind, position });
        id
    }

    pub(crate) fn call(&mut self, function: &str, arguments: Vec<ExprId>, position: Position) -> ExprId {
        self.add(ExprKind::Call(Call { function: function.into(), target: None, arguments }), position)
    }

    pub(crate) fn kind(&self, id: ExprId) -> &ExprKind {
        &self.nodes[id.index()].kind
    }

    pub(crate) fn position(&self, id: ExprId) -> Position {
        self.nodes[id.index()].position
    }

    /// Number of expressions.
    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    /// All expressions, in the order in which they were parsed.
    pub(crate) fn ids(&self) -> impl Iterator<Item = ExprId> + use<> {
        (0..self.nodes.len() as u32).map(ExprId)
    }

    /// `a.b.c` as a name, if the expression is one.
    pub(crate) fn qualified_name(&self, mut id: ExprId) -> Option<String> {
        let mut parts = Vec::new();
        loop {
            match self.kind(id) {
                ExprKind::Ident(name) => {
                    parts.push(name.as_str());
                    break;
                }
                ExprKind::Select { operand, field, test: false } => {
                    parts.push(field);
                    id = *operand;
                }
                _ => return None,
            }
        }

        parts.reverse();
        Some(parts.join("."))
    }
}
