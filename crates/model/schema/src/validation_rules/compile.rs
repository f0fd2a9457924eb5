//! Compilation of the rules of one schema, and of their paths to its fields: `.spec.name` or `.spec['a.b']`.

use crate::structural::{Structural, push_member};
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

/// Why a path does not lead to a field of the schema.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct FieldPathError(String);

impl From<&str> for FieldPathError {
    fn from(text: &str) -> FieldPathError {
        FieldPathError(text.to_owned())
    }
}

/// Checks a path, and returns it in the form of errors.
///
/// # Errors
/// If the path is malformed, or the schema has no such field.
pub fn normalize_field_path(text: &str, schema: &Structural) -> Result<String, FieldPathError> {
    find_field(text, schema).map(|(path, _)| path)
}

/// Field at a path: the path in the form of errors, and the schema of the field.
///
/// Upstream: schema/cel.ValidFieldPath
///
/// # Errors
/// If the path is malformed, or the schema has no such field.
pub fn find_field<'a>(
    text: &str,
    schema: &'a Structural,
) -> Result<(String, &'a Structural), FieldPathError> {
    const END: &str = "unexpected end of JSON path";
    let mut path = String::new();
    let mut rest = text;
    let mut schema = schema;

    while let Some(token) = next_token(&mut rest) {
        let name = match token {
            "[" => {
                let quoted = next_token(&mut rest).ok_or(END)?;
                let inner = quoted.strip_prefix('\'').and_then(|inner| inner.strip_suffix('\''));
                let inner = inner.ok_or_else(|| {
                    FieldPathError(format!("expected single quoted string but got {quoted}"))
                })?;
                unescape_single_quote(inner)?
            }
            "." => next_token(&mut rest).ok_or(END)?.to_owned(),
            other => return Err(FieldPathError(format!("expected [ or . but got: {other}"))),
        };

        let is_property = !schema.properties.is_empty();
        let child = if is_property { schema.property(&name) } else { schema.values() };
        schema = child.ok_or("does not refer to a valid field")?;

        if is_property {
            push_member(&mut path, &name);
        } else {
            path.push_str(&format!("[{name}]"));
        }

        if token == "[" {
            match next_token(&mut rest).ok_or(END)? {
                "]" => {}
                other => return Err(FieldPathError(format!("expected ] but got {other}"))),
            }
        }
    }
    Ok((path, schema))
}

/// A dot, a bracket, a quoted text, or the text up to one of them.
fn next_token<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let text = *rest;
    let end = match text.chars().next()? {
        '.' | '[' | ']' => 1,
        '\'' => {
            let is_end = |(index, _): &(usize, &str)| *index > 0 && !text[..*index].ends_with('\\');
            text.match_indices('\'').find(is_end).map_or(text.len(), |(index, _)| index + 1)
        }
        _ => text.find(['.', '[', ']']).unwrap_or(text.len()),
    };

    let (token, after) = text.split_at(end);
    *rest = after;
    Some(token)
}

/// Upstream: schema/cel.unescapeSingleQuote
fn unescape_single_quote(text: &str) -> Result<String, FieldPathError> {
    let mut result = String::with_capacity(text.len());
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        if character != '\\' {
            result.push(character);
            continue;
        }

        result.push(match characters.next() {
            Some('a') => '\u{7}',
            Some('b') => '\u{8}',
            Some('f') => '\u{c}',
            Some('n') => '\n',
            Some('r') => '\r',
            Some('t') => '\t',
            Some('v') => '\u{b}',
            Some(same @ ('\'' | '\\')) => same,
            Some(other) => {
                return Err(FieldPathError(format!("invalid string literal: invalid escape char \\{other}")));
            }
            None => '\\',
        });
    }
    Ok(result)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn finds_properties_and_keys() {
        let schema = br#"{"type":"object","properties":{"a":{"type":"object","additionalProperties":{"type":"string"}},
            "b.c":{"type":"integer"}}}"#;
        let schema = Structural::compile(&parse(schema).unwrap()).unwrap();
        for (text, path) in [
            (".a['x.y']", Ok("a[x.y]")),
            (".a.x", Ok("a[x]")),
            ("['b.c']", Ok("b.c")),
            (r".a['it\'s']", Ok("a[it's]")),
            (".b", Err("does not refer to a valid field")),
            (".a.x.y", Err("does not refer to a valid field")),
            ("a.b", Err("expected [ or . but got: a")),
            (".", Err("unexpected end of JSON path")),
            (".a[0]", Err("expected single quoted string but got 0")),
            (".a['x'", Err("unexpected end of JSON path")),
            (r".a['\d']", Err(r"invalid string literal: invalid escape char \d")),
        ] {
            let normalized = normalize_field_path(text, &schema).map_err(|error| error.to_string());
            assert_eq!(normalized, path.map(str::to_owned).map_err(str::to_owned), "{text}");
        }
    }
}
