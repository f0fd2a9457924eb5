//! Lists and maps of literals. Kubernetes builds them when it compiles an expression, so they have no cost.
//!
//! Upstream: interpreter.decOptimize

use crate::ast::{Ast, Element, Entry, ExprId, ExprKind, Literal, operator};
use crate::value::{Key, Map, Val};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Constant lists and maps of a syntax tree.
#[derive(Debug, Default)]
pub(crate) struct Constants {
    values: HashMap<ExprId, Val<'static>>,
    /// Items of the lists on the right of an `in`, if all of them can be keys.
    sets: HashMap<ExprId, BTreeSet<Key>>,
}

impl Constants {
    pub(super) fn new(ast: &Ast) -> Constants {
        let mut constants = Constants::default();

        // The parts of an expression come before it.
        for id in ast.ids() {
            let value = match ast.kind(id) {
                ExprKind::List(elements) => constants.list(ast, elements),
                ExprKind::Map(entries) => constants.map(ast, entries),
                ExprKind::Call(call) if call.function == operator::IN => {
                    if let Some(list) = call.arguments.last()
                        && let Some(items) = set(ast, *list)
                    {
                        constants.sets.insert(*list, items);
                    }
                    None
                }
                _ => None,
            };
            if let Some(value) = value {
                constants.values.insert(id, value);
            }
        }
        constants
    }

    /// Value of a list or map, if it is constant.
    pub(crate) fn get(&self, id: ExprId) -> Option<&Val<'static>> {
        self.values.get(&id)
    }

    /// Items of the list on the right of an `in`, if it is constant and all of them can be keys.
    pub(crate) fn set(&self, list: ExprId) -> Option<&BTreeSet<Key>> {
        self.sets.get(&list)
    }

    fn part(&self, ast: &Ast, id: ExprId) -> Option<Val<'static>> {
        match ast.kind(id) {
            ExprKind::Literal(literal) => Some(Val::from(literal)),
            _ => self.get(id).cloned(),
        }
    }

    fn list(&self, ast: &Ast, elements: &[Element]) -> Option<Val<'static>> {
        let mut items = Vec::new();
        for element in elements {
            if element.optional {
                return None;
            }
            items.push(self.part(ast, element.value)?);
        }
        Some(Val::list(items))
    }

    /// Maps with a wrong or repeated key are not constant: their evaluation reports the error.
    fn map(&self, ast: &Ast, entries: &[Entry]) -> Option<Val<'static>> {
        let mut made = BTreeMap::new();
        for entry in entries {
            let previous = made.insert(key(ast, entry.key)?, self.part(ast, entry.value)?);
            if entry.optional || previous.is_some() {
                return None;
            }
        }
        Some(Val::Map(Map::new(made)))
    }
}

/// Upstream: interpreter.maybeOptimizeSetMembership
fn set(ast: &Ast, list: ExprId) -> Option<BTreeSet<Key>> {
    let ExprKind::List(elements) = ast.kind(list) else { return None };
    elements.iter().map(|element| if element.optional { None } else { key(ast, element.value) }).collect()
}

fn key(ast: &Ast, id: ExprId) -> Option<Key> {
    match ast.kind(id) {
        ExprKind::Literal(Literal::Double(_)) => None,
        ExprKind::Literal(literal) => Key::of(&Val::from(literal)),
        _ => None,
    }
}

impl From<&Literal> for Val<'_> {
    fn from(literal: &Literal) -> Self {
        match literal {
            Literal::Null => Val::Null,
            Literal::Bool(flag) => Val::Bool(*flag),
            Literal::Int(number) => Val::Int(*number),
            Literal::Uint(number) => Val::Uint(*number),
            Literal::Double(number) => Val::Double(*number),
            Literal::String(text) => Val::String(text.clone()),
            Literal::Bytes(bytes) => Val::Bytes(bytes.clone()),
        }
    }
}
