//! CEL expressions in the rules of a schema: syntax, types, and the estimated cost of evaluating them.

use super::rules::SchemaNode;
use pintle_cel::Compatibility;
use pintle_meta::FieldError;
use pintle_meta::field::FieldErrorKind;
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::validation_rules::{CompiledRule, compile, declared_type};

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
        if self.cost <= SCHEMA_COST_MAX {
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
