//! Constants: names of types, conversions of constants, and lists and maps of them. Kubernetes computes them when
//! it compiles an expression, so they have no cost.
//!
//! Upstream: interpreter.decOptimize

use super::{Checked, Reference};
use crate::ast::{Element, Entry, ExprId, ExprKind, Literal};
use crate::eval::{Context, EvalError, dispatch};
use crate::program::CALL_COST_MAX;
use crate::value::{Key, Map, Val};
use pintle_meta::evaluation::Budget;
use std::collections::{BTreeMap, BTreeSet, HashMap};

const CONVERSIONS: [&str; 10] =
    ["bool", "bytes", "double", "duration", "dyn", "int", "string", "timestamp", "type", "uint"];

/// Constants of a syntax tree, other than its literals.
#[derive(Debug, Default)]
pub(crate) struct Constants {
    /// Value of each node.
    values: Vec<Option<Val<'static>>>,
    /// Constant lists on the right of an `in`, by the id of the operator.
    sets: HashMap<ExprId, Set>,
    /// Error of the first conversion that fails.
    pub(crate) error: Option<EvalError>,
}

/// Items of a list of numbers, strings or booleans.
#[derive(Debug, Default)]
pub(crate) struct Set {
    keys: BTreeSet<Key>,
    /// Bit patterns of the doubles that cannot be a [`Key`].
    fractions: BTreeSet<u64>,
}

impl Constants {
    pub(super) fn new(checked: &Checked) -> Constants {
        let mut constants = Constants::default();
        let context = Context::new(&checked.patterns, CALL_COST_MAX, Budget::UNLIMITED);

        // Ids are in parse order, so the operands of an expression are folded before it.
        for id in checked.ast.ids() {
            let value = match (checked.ast.kind(id), checked.reference(id)) {
                (ExprKind::Ident(_) | ExprKind::Select { .. }, Some(Reference::Type(ty))) => {
                    Some(Val::Type(ty.clone()))
                }
                (ExprKind::List(elements), _) => constants.fold_list(checked, elements),
                (ExprKind::Map(entries), _) => constants.fold_map(checked, entries),
                (ExprKind::Call(call), Some(Reference::Function { name, overloads, .. })) => {
                    match (&call.arguments[..], &overloads[..]) {
                        ([_, list], [only]) if only.id == "in_list" => {
                            constants.optimize_set_membership(checked, id, *list)
                        }
                        ([argument], _) if CONVERSIONS.contains(&name.as_str()) => {
                            let argument = constants.converted_part(checked, *argument);
                            let converted =
                                argument.map(|value| dispatch(name, overloads, &[value], &context));
                            converted.and_then(|converted| constants.unless_failed(converted))
                        }
                        _ => None,
                    }
                }
                _ => None,
            };
            constants.values.push(value);
        }

        constants
    }

    /// Value of an expression, if it is constant.
    pub(crate) fn get(&self, id: ExprId) -> Option<&Val<'static>> {
        self.values.get(id.index())?.as_ref()
    }

    /// Items of the list of an `in`, if it is searched without cost.
    pub(crate) fn set(&self, id: ExprId) -> Option<&Set> {
        self.sets.get(&id)
    }

    /// Value of an expression, if it is a literal or constant.
    pub(crate) fn part(&self, checked: &Checked, id: ExprId) -> Option<Val<'static>> {
        match checked.ast.kind(id) {
            ExprKind::Literal(literal) => Some(Val::from(literal)),
            _ => self.get(id).cloned(),
        }
    }

    /// [`Constants::part`] for the argument of a conversion. A text is not kept, because each of many nested
    /// conversions makes a copy.
    fn converted_part(&mut self, checked: &Checked, id: ExprId) -> Option<Val<'static>> {
        let value = self.part(checked, id)?;
        if value.bytes() > 0 {
            self.values[id.index()] = None;
        }
        Some(value)
    }

    fn unless_failed(&mut self, value: Result<Val<'static>, EvalError>) -> Option<Val<'static>> {
        match value {
            Ok(value) => Some(value),
            Err(error) => {
                self.error.get_or_insert(error);
                None
            }
        }
    }

    fn fold_list(&self, checked: &Checked, elements: &[Element]) -> Option<Val<'static>> {
        let mut items = Vec::new();
        for element in elements {
            if element.optional {
                return None;
            }
            items.push(self.part(checked, element.value)?);
        }
        Some(Val::list(items))
    }

    /// Maps with a wrong key are not constant: their evaluation reports the error.
    fn fold_map(&self, checked: &Checked, entries: &[Entry]) -> Option<Val<'static>> {
        let mut constant_entries = BTreeMap::new();
        for entry in entries {
            if entry.optional {
                return None;
            }

            let key = Key::of(&self.part(checked, entry.key)?)?;
            let value = self.part(checked, entry.value)?;
            constant_entries.insert(key, value);
        }
        Some(Val::Map(Map::new(constant_entries)))
    }

    /// Prepares the search in a constant list. In an empty one, the result is constant.
    ///
    /// Upstream: interpreter.maybeOptimizeSetMembership
    fn optimize_set_membership(
        &mut self,
        checked: &Checked,
        id: ExprId,
        list: ExprId,
    ) -> Option<Val<'static>> {
        let Val::List(list) = self.part(checked, list)? else { return None };
        if list.is_empty() {
            return Some(Val::Bool(false));
        }

        let mut set = Set::default();
        for item in list.iter().flatten() {
            match (Key::of(&item), item) {
                (Some(key), _) => set.keys.insert(key),
                (None, Val::Double(number)) => set.fractions.insert(number.to_bits()),
                (None, _) => return None,
            };
        }

        self.sets.insert(id, set);
        None
    }
}

impl Set {
    pub(crate) fn contains(&self, value: &Val<'_>) -> bool {
        match (Key::of(value), value) {
            (Some(key), _) => self.keys.contains(&key),
            (None, Val::Double(number)) => !number.is_nan() && self.fractions.contains(&number.to_bits()),
            (None, _) => false,
        }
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

#[cfg(test)]
mod tests {
    use crate::Environment;

    #[test]
    fn nested_conversions_keep_only_their_result() {
        let program = Environment::kubernetes().compile("string(bytes(string(bytes('a'))))").unwrap();
        assert_eq!(program.checked.constants.values.iter().flatten().count(), 1);
    }
}
