//! `x-kubernetes-validations`: everything in rules but their expressions.

use super::{has, text};
use pintle_cel::DeclaredType;
use pintle_meta::Value;
use pintle_schema::structural::Structural;
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::validation_rules::normalize_field_path;
use std::cell::LazyCell;

/// Values of `reason`, sorted.
const REASONS: [&str; 4] =
    ["FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired"];

/// How often a part of an invalid schema is compiled, only to find further errors in the field paths of
/// rules.
const COMPILATIONS_MAX: usize = 16;

/// Schema in a CRD, with those above it.
#[derive(Clone, Copy, Debug)]
pub(super) struct SchemaNode<'a> {
    /// The schema and its path.
    pub(super) field: &'a FieldValue<'a>,
    /// The compiled schema; `None` if the CRD has errors, and inside of `allOf`, `anyOf`, `oneOf` and `not`.
    pub(super) compiled: Option<&'a Structural>,
    /// Type of the values in the rules above, if it is not that of their own schema: in the type and metadata of an
    /// object.
    pub(super) inherited_type: Option<&'a DeclaredType>,
    /// Whether no object, list or map contains the value.
    pub(super) is_root: bool,
    /// Highest number of values that an object can have for this schema; `None` if a list or map above has no
    /// limit.
    pub(super) max_cardinality: Option<u64>,
    /// The highest list above whose items cannot be found in an old object: rules below it have no `oldSelf`.
    pub(super) uncorrelatable: Option<&'a FieldValue<'a>>,
}

impl<'a> SchemaNode<'a> {
    /// Schema without any above it.
    pub(super) fn root(field: &'a FieldValue<'a>, compiled: Option<&'a Structural>) -> SchemaNode<'a> {
        SchemaNode {
            field,
            compiled,
            inherited_type: None,
            is_root: true,
            max_cardinality: Some(1),
            uncorrelatable: None,
        }
    }

    /// Schema of a value that is directly in a value of this schema.
    pub(super) fn below<'b>(
        &'b self,
        field: &'b FieldValue<'b>,
        compiled: Option<&'b Structural>,
    ) -> SchemaNode<'b>
    where
        'a: 'b,
    {
        SchemaNode {
            field,
            compiled,
            inherited_type: None,
            is_root: false,
            max_cardinality: self.max_cardinality_below(),
            uncorrelatable: self.uncorrelatable,
        }
    }

    /// See upstream: apiextensions.CELSchemaContext.childContext, apiextensions.extractMaxElements
    fn max_cardinality_below(&self) -> Option<u64> {
        let limit = |name: &str| {
            let limit = self.field.value().get(name).and_then(Value::as_int)?;
            Some(u64::try_from(limit).unwrap_or_default())
        };

        let max_elements = match text(self.field, "type") {
            "object" if has(self.field, "additionalProperties") => limit("maxProperties")?,
            "array" => limit("maxItems")?,
            _ => 1,
        };
        Some(self.max_cardinality?.saturating_mul(max_elements))
    }
}

/// Everything in rules but their expressions. `rules_above` is the number of schemas above this one that have
/// rules.
///
/// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinitionOpenAPISchema
pub(super) fn validate_rules(node: &SchemaNode<'_>, rules_above: usize, errors: &mut ErrorList) {
    let rules = node.field.get("x-kubernetes-validations");
    // Only for schemas that are not compiled yet. Those that do not compile have other errors.
    let compiled = LazyCell::new(|| {
        if rules_above < COMPILATIONS_MAX { Structural::compile(node.field.value()).ok() } else { None }
    });

    for rule in rules.items() {
        if errors.is_full() {
            return;
        }

        let expression = rule.get("rule");
        let message = rule.get("message");
        let has_expression = !is_blank(&expression);
        let has_message = !is_blank(&message);
        if !has_expression {
            errors.push(expression.required("rule is not specified"));
        } else if !message.is_empty() && !has_message {
            errors.push(message.invalid("must be non-empty if specified"));
        } else if has_line_break(message.text().trim()) {
            errors.push(message.invalid("must not contain line breaks"));
        } else if has_line_break(expression.text().trim()) && !has_message {
            errors.push(message.required("message must be specified if rule contains line breaks"));
        }

        let message_expression = rule.get("messageExpression");
        if !message_expression.is_empty() && is_blank(&message_expression) {
            errors.push(message_expression.required("messageExpression must be non-empty if specified"));
        }

        let reason = rule.get("reason");
        if reason.is_set() && !REASONS.contains(&reason.text()) {
            errors.push(reason.not_supported(&REASONS));
        }

        validate_field_path(&rule.get("fieldPath"), || node.compiled.or_else(|| compiled.as_deref()), errors);
    }
}

/// `schema` returns the schema of the rule; `None` if it does not compile.
fn validate_field_path<'a>(
    path: &FieldValue<'_>,
    schema: impl FnOnce() -> Option<&'a Structural>,
    errors: &mut ErrorList,
) {
    if path.is_empty() {
        return;
    }

    if is_blank(path) {
        errors.push(path.invalid("must be non-empty if specified"));
    }
    if has_line_break(path.text()) {
        errors.push(path.invalid("must not contain line breaks"));
    }
    if schema().is_some_and(|schema| normalize_field_path(path.text(), schema).is_err()) {
        errors.push(path.invalid("must be a valid path"));
    }
}

fn is_blank(field: &FieldValue<'_>) -> bool {
    field.text().trim().is_empty()
}

fn has_line_break(text: &str) -> bool {
    text.contains(['\n', '\r'])
}
