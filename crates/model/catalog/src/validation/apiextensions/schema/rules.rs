//! `x-kubernetes-validations`: the fields of rules, and their CEL expressions, whose syntax, types and estimated cost
//! of evaluation are checked.

use super::{has, text};
use crate::validation::field_rules::optional_enum;
use pintle_cel::{Compatibility, DeclaredType};
use pintle_meta::field::FieldErrorKind;
use pintle_meta::{FieldError, Value};
use pintle_schema::structural::Structural;
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::validation_rules::{CompiledRule, compile, declared_type, normalize_field_path};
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
    max_cardinality: Option<u64>,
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

        optional_enum(&rule.get("reason"), &REASONS, errors);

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

/// Highest estimated cost of an expression.
const EXPRESSION_COST_MAX: u64 = 10_000_000;
/// Highest estimated cost of all expressions in a schema.
const SCHEMA_COST_MAX: u64 = 100_000_000;
/// Expressions that the error about the cost of a schema names.
const NAMED_MAX: usize = 4;
/// Bytes of the largest request.
const REQUEST_MAX: u64 = 3 * 1024 * 1024;

/// Errors and costs of the expressions in a schema.
#[derive(Debug)]
pub(super) struct Expressions {
    /// Whether an update does not change the schema. Its expressions may cost more than new ones.
    is_unchanged: bool,
    compatibility: Compatibility,
    errors: ErrorList,
    cost: u64,
    /// Cost and path of the most expensive expressions.
    most_expensive: Vec<(u64, String)>,
}

impl Expressions {
    /// No expressions yet.
    pub(super) fn new(is_unchanged: bool, compatibility: Compatibility) -> Expressions {
        Expressions {
            is_unchanged,
            compatibility,
            errors: ErrorList::new(),
            cost: 0,
            most_expensive: Vec::new(),
        }
    }

    /// Compiles the expressions of a schema that has no other errors.
    ///
    /// Upstream: apiextensions-apiserver/apis/apiextensions.ValidateCustomResourceDefinitionOpenAPISchema
    pub(super) fn check(&mut self, node: &SchemaNode<'_>) {
        let Some(schema) = node.compiled else { return };
        if self.errors.is_full() {
            return;
        }

        let rules = node.field.get("x-kubernetes-validations");
        let is_resource = node.is_root || schema.embedded_resource;
        let Some(ty) = node.inherited_type.cloned().or_else(|| declared_type(schema, is_resource)) else {
            let detail = "internal error: failed to construct type information for x-kubernetes-validations rules: unable to convert structural schema to CEL declarations";
            self.errors.push(FieldError::new(FieldErrorKind::Internal, rules.path(), detail));
            return;
        };

        // Without limits above, as many values as fit in a request.
        let max_cardinality = node.max_cardinality.unwrap_or(REQUEST_MAX / ty.min_size.saturating_add(1));
        let compiled_rules = compile(schema, &schema.rules, &ty, self.compatibility.clone());
        for (rule, compiled) in rules.items().zip(compiled_rules) {
            let cost = compiled.max_cost.saturating_mul(max_cardinality);
            self.observe_cost(&rule.get("rule"), "estimated rule cost", cost);
            self.validate_rule(&rule, &compiled);
            self.validate_old_self(node, &rule, &compiled);
            if self.errors.is_full() {
                return;
            }
        }
    }

    fn validate_rule(&mut self, rule: &FieldValue<'_>, compiled: &CompiledRule) {
        // Errors of expressions show the whole rule.
        if let Some(Err(error)) = &compiled.program {
            self.errors.push(rule.reported_at(&rule.get("rule")).invalid(error.as_str()));
        }

        let message = rule.get("messageExpression");
        match &compiled.message_expression {
            Some(Err(error)) => self.errors.push(rule.reported_at(&message).invalid(error.as_str())),
            Some(Ok(_)) => {
                self.observe_cost(&message, "estimated messageExpression cost", compiled.message_max_cost);
            }
            None => {}
        }
    }

    fn validate_old_self(&mut self, node: &SchemaNode<'_>, rule: &FieldValue<'_>, compiled: &CompiledRule) {
        let optional_old_self = rule.get("optionalOldSelf");
        match node.uncorrelatable {
            Some(list) if compiled.uses_old_self => self.errors.push(rule.get("rule").invalid(format!(
                "oldSelf cannot be used on the uncorrelatable portion of the schema within {}",
                list.path()
            ))),
            _ if !compiled.uses_old_self && optional_old_self.is_set() => {
                self.errors.push(optional_old_self.invalid("may not be set if oldSelf is not used in rule"));
            }
            _ => {}
        }
    }

    /// Adds the cost of an expression.
    ///
    /// See upstream: apiextensions.TotalCost.ObserveExpressionCost
    fn observe_cost(&mut self, expression: &FieldValue<'_>, name: &str, cost: u64) {
        if cost > EXPRESSION_COST_MAX && !self.is_unchanged {
            self.errors.push(expression.forbidden(cost_error_message(name, cost, EXPRESSION_COST_MAX)));
        }

        self.cost = self.cost.saturating_add(cost);
        let is_among_most_expensive =
            self.most_expensive.get(NAMED_MAX - 1).is_none_or(|(least, _)| cost > *least);
        // An expression that uses less than 1% of the schema's limit is not worth naming in the error.
        if cost >= SCHEMA_COST_MAX / 100 && is_among_most_expensive {
            self.most_expensive.push((cost, expression.path()));
            self.most_expensive.sort_by_key(|(cost, _)| std::cmp::Reverse(*cost));
            self.most_expensive.truncate(NAMED_MAX);
        }
    }

    /// Adds all errors, and those about the cost of the whole schema.
    pub(super) fn finish(self, schema: &FieldValue<'_>, errors: &mut ErrorList) {
        errors.extend(self.errors);
        // An earlier release may have estimated less for the same schema.
        if self.cost <= SCHEMA_COST_MAX || self.is_unchanged {
            return;
        }

        for (_, path) in self.most_expensive {
            let detail =
                "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema";
            errors.push(FieldError::forbidden(path, detail));
        }
        let name = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema";
        errors.push(schema.forbidden(cost_error_message(name, self.cost, SCHEMA_COST_MAX)));
    }
}

/// See upstream: apiextensions.getCostErrorMessage
fn cost_error_message(name: &str, cost: u64, limit: u64) -> String {
    let factor = cost as f64 / limit as f64;
    let factor = if factor > 100.0 {
        "more than 100x".to_owned()
    } else if factor < 1.5 {
        format!("{factor:.6}x")
    } else {
        format!("{factor:.1}x")
    };
    format!(
        "{name} exceeds budget by factor of {factor} (try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)"
    )
}
