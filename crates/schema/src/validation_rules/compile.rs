//! Compilation of the rules of one schema.

use super::field_path::normalize_field_path;
use crate::structural::Structural;
use pintle_cel::{Compatibility, DeclaredType, Environment, Program, Type};
use pintle_meta::{Str, Value};
use std::sync::Arc;

/// Variable with the value that has the rule.
pub(super) const SELF: &str = "self";
/// Variable with the value that an update replaces.
pub(super) const OLD_SELF: &str = "oldSelf";

/// Rule of `x-kubernetes-validations`.
#[derive(Clone, Debug)]
pub struct CompiledRule {
    /// The expression; an error text if it cannot be compiled; `None` if it is empty.
    pub program: Option<Result<Arc<Program>, String>>,
    /// Highest estimated cost of one evaluation.
    pub max_cost: u64,
    /// The message expression, or an error text.
    pub message_expression: Option<Result<Arc<Program>, String>>,
    /// Highest estimated cost of the message expression.
    pub message_max_cost: u64,
    /// Whether the rule reads the value that an update replaces.
    pub uses_old_self: bool,
    /// `optionalOldSelf`: the rule also runs if there is no old value.
    pub optional_old_self: Option<bool>,
    /// `rule` without surrounding space.
    pub text: Str,
    /// `message` without surrounding space.
    pub message: Str,
    /// `reason`, or "".
    pub reason: Str,
    /// `fieldPath` in the form of errors, or "".
    pub field_path: String,
}

/// Compiles the rules in `validations` for values of the type `ty`. The iterator is lazy.
///
/// Upstream: schema/cel.Compile
pub fn compile<'a>(
    schema: &'a Structural,
    validations: &'a [Value],
    ty: &'a DeclaredType,
    compatibility: Compatibility,
) -> impl Iterator<Item = CompiledRule> + 'a {
    let self_type = ty.ty_named("selfType".to_owned());
    let environment =
        Environment::kubernetes().with_compatibility(compatibility).with_variable(SELF, self_type.clone());
    let strict = environment.clone().with_variable(OLD_SELF, self_type.clone());
    let optional = environment.with_variable(OLD_SELF, Type::optional(self_type));

    validations.iter().map(move |rule| {
        let optional_old_self = rule.get("optionalOldSelf").and_then(Value::as_bool);
        let environment = if optional_old_self == Some(true) { &optional } else { &strict };
        compile_rule(schema, rule, optional_old_self, environment, ty)
    })
}

fn compile_rule(
    schema: &Structural,
    rule: &Value,
    optional_old_self: Option<bool>,
    environment: &Environment,
    ty: &DeclaredType,
) -> CompiledRule {
    let text = |key: &str| rule.text_at(&[key]);
    let mut compiled = CompiledRule {
        program: None,
        max_cost: 0,
        message_expression: None,
        message_max_cost: 0,
        uses_old_self: false,
        optional_old_self,
        text: text("rule").trim().into(),
        message: text("message").trim().into(),
        reason: text("reason").into(),
        field_path: String::new(),
    };

    if compiled.text.is_empty() {
        return compiled;
    }

    let program = compile_condition(text("rule"), environment);
    if let Ok(program) = &program {
        compiled.uses_old_self = program.uses(OLD_SELF);
        compiled.max_cost = program.estimate_cost(ty).max;

        if !text("messageExpression").is_empty() {
            let message = compile_message(text("messageExpression"), environment);
            compiled.message_max_cost = message.as_ref().map_or(0, |program| program.estimate_cost(ty).max);
            compiled.message_expression = Some(message);
        }
        if !text("fieldPath").is_empty() {
            compiled.field_path = normalize_field_path(text("fieldPath"), schema).unwrap_or_default();
        }
    }

    compiled.program = Some(program);
    compiled
}

fn compile_condition(source: &str, environment: &Environment) -> Result<Arc<Program>, String> {
    let program = environment.compile(source).map_err(|error| format!("compilation failed: {error}"))?;
    if *program.ty() != Type::Bool {
        return Err("cel expression must evaluate to a bool".to_owned());
    }

    match program.constant_error() {
        Some(error) => Err(error),
        None => Ok(Arc::new(program)),
    }
}

fn compile_message(source: &str, environment: &Environment) -> Result<Arc<Program>, String> {
    let program = environment
        .compile(source)
        .map_err(|error| format!("messageExpression compilation failed: {error}"))?;
    if *program.ty() != Type::String {
        return Err("messageExpression must evaluate to a string".to_owned());
    }

    match program.instantiation_error() {
        Some(error) => Err(format!("messageExpression instantiation failed: {error}")),
        None => Ok(Arc::new(program)),
    }
}
