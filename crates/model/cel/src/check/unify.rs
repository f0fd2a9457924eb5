//! Whether a type fits another one, and what the type variables in both must be for that.

use crate::types::Type;
use pintle_meta::Str;
use std::cell::Cell;
use std::collections::HashMap;
use std::sync::Arc;

/// Parts of a type. Macros can double the parts of a type in each step, so there has to be a limit.
const PARTS_MAX: usize = 1_000;
/// Steps of a check for each node of the syntax tree. Usual expressions need a few dozen.
const STEPS_PER_NODE: usize = 512;
/// Further steps of a check, for short expressions with large types.
const STEPS_MIN: usize = 10_000;
/// Steps to copy a part of a type, which takes memory as long as the program exists.
const COPY: usize = 32;

/// Types of the type variables that are known so far.
#[derive(Debug)]
pub(super) struct Substitutions {
    known: HashMap<Str, Type>,
    /// Previous values of the variables that the current assignment has changed.
    undo: Vec<(Str, Option<Type>)>,
    /// Steps that are left. Without any, all results are invalid.
    steps: Cell<usize>,
}

impl Substitutions {
    /// No known variables, and the steps to check a syntax tree with this number of nodes.
    pub(super) fn new(nodes: usize) -> Substitutions {
        let steps = Cell::new(STEPS_MIN + nodes * STEPS_PER_NODE);
        Substitutions { known: HashMap::new(), undo: Vec::new(), steps }
    }

    pub(super) fn set(&mut self, variable: &str, ty: Type) {
        let previous = self.known.insert(variable.into(), ty);
        self.undo.push((variable.into(), previous));
    }

    fn get(&self, ty: &Type) -> Option<&Type> {
        match ty {
            Type::Variable(name) => self.known.get(name),
            _ => None,
        }
    }

    /// Counts a step. False if none are left.
    fn step(&self) -> bool {
        let left = self.steps.get();
        self.steps.set(left.saturating_sub(1));
        left > 0
    }

    /// Whether the check was stopped, because it took too long.
    pub(super) fn is_exhausted(&self) -> bool {
        self.steps.get() == 0
    }

    /// Whether a type, with known variables replaced, does not have too many parts.
    pub(super) fn is_small(&self, ty: &Type) -> bool {
        let mut parts_left = PARTS_MAX;
        self.count(ty, &mut parts_left)
    }

    fn count(&self, ty: &Type, left: &mut usize) -> bool {
        *left = left.saturating_sub(1);
        if *left == 0 || !self.step() {
            return false;
        }

        match ty {
            Type::Variable(_) => self.get(ty).is_none_or(|known| self.count(known, left)),
            Type::List(item) | Type::Nullable(item) | Type::Type(Some(item)) => self.count(item, left),
            Type::Map(key, value) => self.count(key, left) && self.count(value, left),
            Type::Abstract(_, parameters) => parameters.iter().all(|ty| self.count(ty, left)),
            _ => true,
        }
    }

    /// Whether a value of type `from` can be used where `to` is expected. Binds type variables only if it can.
    pub(super) fn is_assignable(&mut self, from: &Type, to: &Type) -> bool {
        self.is_assignable_list(std::slice::from_ref(from), std::slice::from_ref(to))
    }

    /// [`Substitutions::is_assignable`] for arguments.
    pub(super) fn is_assignable_list(&mut self, from: &[Type], to: &[Type]) -> bool {
        self.undo.clear();
        if self.internal_is_assignable_list(from, to) {
            return true;
        }

        while let Some((variable, previous)) = self.undo.pop() {
            match previous {
                Some(previous) => self.known.insert(variable, previous),
                None => self.known.remove(&variable),
            };
        }
        false
    }

    /// The type with known variables replaced. Unknown ones become `dyn` at the end of the check.
    pub(super) fn substitute(&self, ty: &Type, is_final: bool) -> Type {
        self.replaced(ty, is_final).unwrap_or_else(|| ty.clone())
    }

    /// The type with known variables replaced. `None` if there are none in it.
    fn replaced(&self, ty: &Type, is_final: bool) -> Option<Type> {
        if !self.step() {
            return Some(Type::Dyn);
        }

        let replaced = self.with_replaced_parts(ty, is_final)?;
        if !matches!(ty, Type::Variable(_)) {
            self.steps.set(self.steps.get().saturating_sub(COPY));
        }
        Some(replaced)
    }

    fn with_replaced_parts(&self, ty: &Type, is_final: bool) -> Option<Type> {
        match ty {
            Type::Variable(_) => match self.get(ty) {
                Some(known) => Some(self.substitute(known, is_final)),
                None => is_final.then_some(Type::Dyn),
            },
            Type::List(item) => self.replaced(item, is_final).map(Type::list),
            Type::Map(key, value) => {
                let new_key = self.replaced(key, is_final);
                let new_value = self.replaced(value, is_final);
                if new_key.is_none() && new_value.is_none() {
                    return None;
                }

                let part = |new: Option<Type>, old: &Arc<Type>| new.map_or_else(|| Arc::clone(old), Arc::new);
                Some(Type::Map(part(new_key, key), part(new_value, value)))
            }
            Type::Type(Some(inner)) => {
                self.replaced(inner, is_final).map(|inner| Type::Type(Some(Arc::new(inner))))
            }
            Type::Abstract(name, parameters) => {
                let replaced: Vec<_> = parameters.iter().map(|ty| self.replaced(ty, is_final)).collect();
                if replaced.iter().all(Option::is_none) {
                    return None;
                }

                let pairs = replaced.into_iter().zip(parameters.iter());
                let parameters = pairs.map(|(new, old)| new.unwrap_or_else(|| old.clone())).collect();
                Some(Type::Abstract(name.clone(), parameters))
            }
            _ => None,
        }
    }

    fn internal_is_assignable_list(&mut self, from: &[Type], to: &[Type]) -> bool {
        from.len() == to.len() && from.iter().zip(to).all(|(from, to)| self.internal_is_assignable(from, to))
    }

    fn internal_is_assignable(&mut self, from: &Type, to: &Type) -> bool {
        if !self.step() {
            return false;
        }

        if matches!(to, Type::Variable(_)) {
            let (is_valid, has_substitution) = self.is_valid_type_substitution(from, to);
            if is_valid {
                return true;
            }
            if has_substitution {
                return false;
            }
        }
        if matches!(from, Type::Variable(_)) {
            let (is_valid, _) = self.is_valid_type_substitution(to, from);
            return is_valid;
        }

        if from.is_dyn_or_error() || to.is_dyn_or_error() {
            return true;
        }
        match (from, to) {
            (Type::Null, other) | (other, Type::Null) => matches!(
                other,
                Type::Null
                    | Type::Abstract(..)
                    | Type::Object(_)
                    | Type::Duration
                    | Type::Timestamp
                    | Type::Nullable(_)
            ),
            (Type::Nullable(from), to) => self.internal_is_assignable(from, to),
            (from, Type::Nullable(to)) => self.internal_is_assignable(from, to),
            (Type::List(from), Type::List(to)) => self.internal_is_assignable(from, to),
            (Type::Map(from_key, from), Type::Map(to_key, to)) => {
                self.internal_is_assignable(from_key, to_key) && self.internal_is_assignable(from, to)
            }
            (Type::Type(_), Type::Type(_)) => true,
            (Type::Abstract(from_name, from), Type::Abstract(to_name, to)) => {
                from_name == to_name && self.internal_is_assignable_list(from, to)
            }
            _ => from == to,
        }
    }

    /// Whether `variable` can be `ty`, and whether it has a type already. It then gets the more general one.
    fn is_valid_type_substitution(&mut self, ty: &Type, variable: &Type) -> (bool, bool) {
        if ty == variable {
            return (true, true);
        }
        let Type::Variable(name) = variable else { return (false, false) };

        if let Some(known) = self.known.get(name).cloned() {
            if *ty == known {
                return (true, true);
            }
            if !self.internal_is_assignable(ty, &known) {
                return (false, true);
            }

            let general = most_general(ty, &known).clone();
            if self.not_referenced_in(variable, &general) {
                self.set(name, general);
            }
            return (true, true);
        }

        if self.not_referenced_in(variable, ty) {
            self.set(name, ty.clone());
            return (true, false);
        }
        (false, false)
    }

    /// Whether `variable` does not occur in `ty`: otherwise the type would contain itself.
    fn not_referenced_in(&self, variable: &Type, ty: &Type) -> bool {
        if variable == ty || !self.step() {
            return false;
        }

        match ty {
            Type::Variable(_) => self.get(ty).is_none_or(|known| self.not_referenced_in(variable, known)),
            Type::List(item) => self.not_referenced_in(variable, item),
            Type::Map(key, value) => {
                self.not_referenced_in(variable, key) && self.not_referenced_in(variable, value)
            }
            Type::Type(Some(inner)) => self.not_referenced_in(variable, inner),
            Type::Abstract(_, parameters) => parameters.iter().all(|ty| self.not_referenced_in(variable, ty)),
            _ => true,
        }
    }
}

/// The more general one of two types that fit each other.
pub(super) fn most_general<'a>(first: &'a Type, second: &'a Type) -> &'a Type {
    if *second == Type::Null || is_equal_or_less_specific(first, second) { first } else { second }
}

fn is_equal_or_less_specific(first: &Type, second: &Type) -> bool {
    let is_dyn_or_variable = |ty: &Type| ty.is_dyn() || matches!(ty, Type::Variable(_));
    if is_dyn_or_variable(first) {
        return true;
    }

    match (first, second) {
        (_, second) if is_dyn_or_variable(second) => false,
        (Type::List(first), Type::List(second)) => is_equal_or_less_specific(first, second),
        (Type::Map(first_key, first), Type::Map(second_key, second)) => {
            is_equal_or_less_specific(first_key, second_key) && is_equal_or_less_specific(first, second)
        }
        (Type::Type(_), Type::Type(_)) => true,
        (Type::Abstract(first_name, first), Type::Abstract(second_name, second)) => {
            let mut pairs = first.iter().zip(second.iter());
            first_name == second_name
                && first.len() == second.len()
                && pairs.all(|(first, second)| is_equal_or_less_specific(first, second))
        }
        _ => first == second,
    }
}
