//! Compiles regular expressions that are literals, and finds literals that would fail in each evaluation: durations,
//! times, regular expressions, texts for `format`, and lists and maps with mixed types.
//!
//! A check that is added here, or made stricter, must skip stored expressions: an earlier release has accepted them.
//!
//! Upstream: cel.ValidateDurationLiterals, ValidateTimestampLiterals, ValidateRegexLiterals,
//! ValidateHomogeneousAggregateLiterals

use super::Checked;
use crate::ast::{Ast, ExprId, ExprKind, Literal};
use crate::source::Issue;
use crate::types::Type;
use pintle_meta::{Str, regexp};
use std::collections::HashMap;
use std::sync::Arc;

/// Regular expressions that are literals, compiled once.
#[derive(Debug, Default)]
pub(crate) struct Patterns(HashMap<Str, Arc<regexp::Program>>);

impl Patterns {
    /// Compiles those in a syntax tree. Malformed ones are left out: [`check`] or the evaluation reports them.
    pub(super) fn new(ast: &Ast) -> Patterns {
        let mut patterns = HashMap::new();
        for id in ast.ids() {
            if let ExprKind::Call(call) = ast.kind(id)
                && let Some(ExprKind::Literal(Literal::String(text))) = call.pattern().map(|id| ast.kind(id))
                && let Ok(pattern) = regexp::compile(text)
            {
                patterns.insert(text.clone(), Arc::new(pattern));
            }
        }
        Patterns(patterns)
    }

    /// Compiled regular expression, if it is a literal.
    pub(crate) fn get(&self, text: &str) -> Option<&Arc<regexp::Program>> {
        self.0.get(text)
    }
}

pub(super) fn check(checked: &Checked) -> Vec<Issue> {
    let mut issues = Vec::new();
    let ast = &checked.ast;
    let mut report = |id: ExprId, message: String| {
        issues.push(Issue { position: Some(ast.position(id)), message });
    };

    for id in ast.ids() {
        let ExprKind::Call(call) = ast.kind(id) else { continue };
        let Some(argument) = call.arguments.first() else { continue };

        if call.function == "format"
            && let (Some(ExprKind::Literal(Literal::String(text))), ExprKind::List(values)) =
                (call.target.map(|target| ast.kind(target)), ast.kind(*argument))
            && values.iter().all(|value| !value.optional)
        {
            let subject = |index: usize, clause: char| {
                let value = values[index].value;
                let checks_parts = clause == 's' && !checked.is_stored;
                let part = if checks_parts { unprintable(checked, value).unwrap_or(value) } else { value };
                (part, checked.ty(part))
            };
            if let Some((culprit, message)) = crate::library::format::check(text, values.len(), subject) {
                report(culprit.unwrap_or(id), message);
            }
        }

        // The checks of types that every release has had apply to stored expressions too, because an update can change
        // the types of their variables.
        if checked.is_stored {
            continue;
        }

        let is_valid = match (call.function.as_str(), ast.kind(*argument)) {
            ("duration" | "timestamp", ExprKind::Literal(_)) => checked.constants.get(id).is_some(),
            // In `matches(text, pattern)`, cel-go checks the text.
            ("matches", ExprKind::Literal(Literal::String(text))) => {
                checked.patterns.get(text).is_some() || regexp::compile(text).is_ok()
            }
            _ => continue,
        };
        if !is_valid {
            report(*argument, format!("invalid {} argument", call.function));
        }
    }

    check_homogeneous_aggregates(checked, ast.root, &mut report);
    issues
}

/// First part of an expression that `%s` does not accept, also inside literal lists and maps.
///
/// Upstream: cel-go/ext.stringFormatChecker.verifyString
fn unprintable(checked: &Checked, id: ExprId) -> Option<ExprId> {
    if !crate::library::format::is_printable(checked.ty(id)) {
        return Some(id);
    }

    let search = |part: ExprId| unprintable(checked, part);
    match checked.ast.kind(id) {
        ExprKind::List(elements) => elements.iter().map(|element| element.value).find_map(search),
        ExprKind::Map(entries) => entries.iter().flat_map(|entry| [entry.key, entry.value]).find_map(search),
        _ => None,
    }
}

/// Reports lists and maps whose elements differ in their types. Arguments of `format` may.
fn check_homogeneous_aggregates(checked: &Checked, root: ExprId, report: &mut impl FnMut(ExprId, String)) {
    // Macros use some expressions twice. Each is reported once.
    let mut seen = vec![false; checked.ast.len()];
    let mut pending = vec![root];
    while let Some(id) = pending.pop() {
        if seen[id.index()] {
            continue;
        }
        seen[id.index()] = true;

        match checked.ast.kind(id) {
            ExprKind::Missing | ExprKind::Literal(_) | ExprKind::Ident(_) => {}
            ExprKind::Select { operand, .. } => pending.push(*operand),
            ExprKind::Call(call) => {
                if call.function != "format" {
                    pending.extend(call.arguments.iter().chain(&call.target));
                }
            }
            ExprKind::List(elements) => {
                let items = elements.iter().map(|element| (element.value, element.optional));
                check_same_type(checked, items, true, report);
                pending.extend(elements.iter().map(|element| element.value));
            }
            ExprKind::Map(entries) => {
                let keys = entries.iter().map(|entry| (entry.key, false));
                let values = entries.iter().map(|entry| (entry.value, entry.optional));
                check_same_type(checked, keys, false, report);
                check_same_type(checked, values, false, report);
                pending.extend(entries.iter().flat_map(|entry| [entry.key, entry.value]));
            }
            ExprKind::Object { fields, .. } => pending.extend(fields.iter().map(|field| field.value)),
            ExprKind::Comprehension(comprehension) => {
                let parts = [
                    comprehension.range,
                    comprehension.initial,
                    comprehension.condition,
                    comprehension.step,
                    comprehension.result,
                ];
                pending.extend(parts);
            }
        }
    }
}

/// Reports the elements whose type is not that of the first one. Each element comes with whether it is optional.
fn check_same_type(
    checked: &Checked,
    elements: impl Iterator<Item = (ExprId, bool)>,
    only_first: bool,
    report: &mut impl FnMut(ExprId, String),
) {
    let mut common: Option<&Type> = None;
    for (id, is_optional) in elements {
        let ty = checked.ty(id);
        let ty = if is_optional { ty.as_optional().unwrap_or(ty) } else { ty };
        match common {
            None => common = Some(ty),
            Some(common) if !common.is_same(ty) => {
                report(id, format!("expected type '{common}' but found '{ty}'"));
                if only_first {
                    return;
                }
            }
            Some(_) => {}
        }
    }
}
