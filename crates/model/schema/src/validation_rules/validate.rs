//! Evaluation of the rules of a schema on an object.

use super::compile::{CompiledRule, OLD_SELF, SELF, compile};
use super::declared_type::declared_type;
use super::timer::{RuleWork, timed};
use crate::structural::{Changes, OldItems, PathStack, PathStep, SchemaType, Structural, push_member};
use crate::validation::{ErrorList, error_size};
use pintle_cel::{
    Compatibility, DeclaredKind, DeclaredType, EvalError, ParsedBytes, Program, Val, Variables, escape,
};
use pintle_meta::evaluation::Budget;
use pintle_meta::field::{FieldErrorKind, go_quote};
use pintle_meta::{FieldError, KubernetesVersion, Str, Value};
use std::sync::Arc;

/// Highest cost of all rules of one object.
///
/// Upstream: celconfig.RuntimeCELCostBudget
const COST_MAX: u64 = 10_000_000;
/// Bytes of the longest message that an expression may return.
const MESSAGE_MAX: usize = 5 * 1024;
const OUT_OF_BUDGET: &str =
    "failed due to running out of cost budget, no further validation rules will be run";

/// Steps for one object that have no cost: values that are visited, rules that are started, and errors.
const STEPS_MAX: usize = 20_000_000;
/// Bytes of an error that are written in one step.
const BYTES_PER_STEP: usize = 16;

/// What the rules of one object, or of all defaults of a schema, may still use.
#[derive(Clone, Copy, Debug)]
pub struct CostBudget {
    cost: u64,
    /// 0 after any limit has stopped the rules.
    steps: usize,
}

impl Default for CostBudget {
    fn default() -> CostBudget {
        CostBudget { cost: COST_MAX, steps: STEPS_MAX }
    }
}

impl CostBudget {
    /// What is left after the more expensive one of two validations.
    #[must_use]
    pub fn least(self, other: CostBudget) -> CostBudget {
        CostBudget { cost: self.cost.min(other.cost), steps: self.steps.min(other.steps) }
    }
}

/// Compiled rules of a schema and of those below it.
#[derive(Debug)]
pub struct ValidationRules {
    schema: Arc<Structural>,
    /// `None` if expressions cannot use the values.
    ty: Option<DeclaredType>,
    rules: Vec<CompiledRule>,
    /// Whether there are rules that cannot be compiled because they have no type, as in the `items` of an object.
    has_untyped_rules: bool,
    items: Option<Box<ValidationRules>>,
    values: Option<Box<ValidationRules>>,
    properties: Vec<(Str, ValidationRules)>,
    all_of: Vec<ValidationRules>,
}

impl ValidationRules {
    /// Compiles the rules of a version of a custom resource. `None` if there are none.
    ///
    /// Upstream: schema/cel.NewValidator
    pub fn compile(schema: &Arc<Structural>) -> Option<ValidationRules> {
        if !schema.has_rules {
            return None;
        }
        timed(RuleWork::Compilation, || ValidationRules::of_value(schema, true, &Compatibility::stored()))
    }

    /// Compiles the rules of a schema in a version of a custom resource. `is_resource` is whether its values have
    /// metadata. `None` if there are no rules.
    pub fn of_value(
        schema: &Arc<Structural>,
        is_resource: bool,
        compatibility: &Compatibility,
    ) -> Option<ValidationRules> {
        if !schema.has_rules {
            return None;
        }
        compile_node(schema, schema, declared_type(schema, is_resource).as_ref(), compatibility)
    }

    /// Errors of the rules that an object breaks. With `old`, the object that an update replaces, rules about values
    /// that have not changed only add warnings.
    pub fn validate<'a>(
        &'a self,
        object: &'a Value,
        old: Option<&'a Value>,
        budget: Budget<'a>,
        errors: &mut ErrorList,
    ) {
        timed(RuleWork::Evaluation, || {
            self.validate_within(CostBudget::default(), object, old, budget, errors)
        });
    }

    /// [`ValidationRules::validate`] with a cost budget that several values share. Returns the rest of it. No
    /// rules are evaluated after one of the values has got the error of a limit.
    pub fn validate_within<'a>(
        &'a self,
        left: CostBudget,
        object: &'a Value,
        old: Option<&'a Value>,
        budget: Budget<'a>,
        errors: &mut ErrorList,
    ) -> CostBudget {
        if left.steps == 0 {
            return left;
        }

        let parsed = &ParsedBytes::default();
        let mut walk =
            Walk { left, budget, parsed, path: PathStack::default(), changes: Changes::default(), errors };
        let current = old.map(|old| (&*self.schema, object, old));
        match walk.validate(self, object, old, Correlation { current, parent: None }) {
            Ok(()) => walk.left,
            Err(Exhausted) => CostBudget { cost: 0, steps: 0 },
        }
    }

    /// Rules of the items of a list, if they are compiled as a part of these.
    pub fn of_items(&self) -> Option<&ValidationRules> {
        self.items.as_deref().filter(|items| items.ty.is_some())
    }

    /// Rules of a property, if they are compiled as a part of these.
    pub fn of_property(&self, name: &str) -> Option<&ValidationRules> {
        let index = self.properties.binary_search_by(|(known, _)| known.as_str().cmp(name)).ok()?;
        Some(&self.properties[index].1)
    }

    /// Fields of the rules and message expressions that do not compile. `path` is the field of this schema.
    pub fn uncompiled(&self, path: &str) -> Vec<String> {
        let mut fields = Vec::new();
        if self.has_untyped_rules {
            fields.push(format!("{path}.x-kubernetes-validations"));
        }
        for (index, rule) in self.rules.iter().enumerate() {
            if matches!(rule.program, Some(Err(_))) {
                fields.push(format!("{path}.x-kubernetes-validations[{index}].rule"));
            }
            if matches!(rule.message_expression, Some(Err(_))) {
                fields.push(format!("{path}.x-kubernetes-validations[{index}].messageExpression"));
            }
        }

        if let Some(items) = &self.items {
            fields.extend(items.uncompiled(&format!("{path}.items")));
        }
        if let Some(values) = &self.values {
            fields.extend(values.uncompiled(&format!("{path}.additionalProperties")));
        }
        for (name, property) in &self.properties {
            fields.extend(property.uncompiled(&format!("{path}.properties[{name}]")));
        }
        for rules in &self.all_of {
            fields.extend(rules.uncompiled(&format!("{path}.allOf[*]")));
        }
        fields
    }

    /// What errors of expressions show instead of the value.
    fn type_name(&self) -> Value {
        Value::from(self.schema.ty.map_or("", SchemaType::name))
    }
}

/// Rules of `validation` for the values of `schema`: the same schema, or one of its `allOf`.
fn compile_node(
    validation: &Structural,
    schema: &Arc<Structural>,
    ty: Option<&DeclaredType>,
    compatibility: &Compatibility,
) -> Option<ValidationRules> {
    if !validation.has_rules {
        return None;
    }

    let rules: Vec<CompiledRule> = ty
        .map(|ty| compile(schema, &validation.rules, ty, compatibility.clone()).collect())
        .unwrap_or_default();
    let element = match ty.map(|ty| &ty.kind) {
        Some(DeclaredKind::List(element, _) | DeclaredKind::Map(element)) => Some(&**element),
        _ => None,
    };

    let compile_element = |validation: Option<&Arc<Structural>>, schema: Option<&Arc<Structural>>| {
        compile_node(validation?, schema?, element, compatibility).map(Box::new)
    };

    let property = |(name, validation): &(Str, Arc<Structural>)| {
        let schema = schema.property(name)?;
        // The rules in a field without a type are never evaluated.
        let rules = match (escape(name), ty.map(|ty| &ty.kind)) {
            (Some(escaped), Some(DeclaredKind::Object(object))) => {
                compile_node(validation, schema, Some(&object.field(&escaped)?.ty), compatibility)
            }
            (Some(_), _) => None,
            // Other rules cannot name the field, but its own rules know its type.
            (None, _) => {
                let ty = declared_type(schema, schema.embedded_resource)?;
                compile_node(validation, schema, Some(&ty), compatibility)
            }
        };
        rules.map(|rules| (name.clone(), rules))
    };

    let all_of = validation.constraints.as_deref().map_or(&[][..], |constraints| &constraints.all_of);
    let compiled = ValidationRules {
        schema: Arc::clone(schema),
        ty: ty.cloned(),
        rules,
        has_untyped_rules: ty.is_none() && !validation.rules.is_empty(),
        items: compile_element(validation.items.as_ref(), schema.items.as_ref()),
        values: compile_element(validation.values(), schema.values()),
        properties: validation.properties.iter().filter_map(property).collect(),
        all_of: all_of
            .iter()
            .filter_map(|validation| compile_node(validation, schema, ty, compatibility))
            .collect(),
    };

    let is_empty = validation.rules.is_empty()
        && compiled.items.is_none()
        && compiled.values.is_none()
        && compiled.properties.is_empty()
        && compiled.all_of.is_empty();
    if is_empty { None } else { Some(compiled) }
}

/// Old value that belongs to a value, and the nearest one above it.
#[derive(Clone, Copy, Default)]
struct Correlation<'a> {
    current: Option<(&'a Structural, &'a Value, &'a Value)>,
    parent: Option<(&'a Structural, &'a Value, &'a Value)>,
}

/// Why an expression has no value.
enum Failure {
    /// The cost budget of the object is used up.
    OutOfCost,
    /// The expression has failed, or has exceeded the limit of one evaluation.
    Error(EvalError),
}

/// A limit is reached: no further rules are evaluated.
struct Exhausted;

struct Walk<'a, 'e> {
    left: CostBudget,
    budget: Budget<'a>,
    parsed: &'a ParsedBytes,
    /// Path of the current value.
    path: PathStack<'a>,
    changes: Changes<'a>,
    errors: &'e mut ErrorList,
}

/// Variables of a rule.
struct Scope<'a> {
    this: Result<Val<'a>, EvalError>,
    old: Option<Result<Val<'a>, EvalError>>,
    version: KubernetesVersion,
    parsed: &'a ParsedBytes,
}

impl<'a> Variables<'a> for Scope<'a> {
    fn get(&self, name: &str) -> Option<Result<Val<'a>, EvalError>> {
        match name {
            SELF => Some(self.this.clone()),
            OLD_SELF => self.old.clone(),
            _ => None,
        }
    }

    fn version(&self) -> KubernetesVersion {
        self.version
    }

    fn parsed_bytes(&self) -> Option<&'a ParsedBytes> {
        Some(self.parsed)
    }
}

impl<'a> Walk<'a, '_> {
    /// Upstream: schema/cel.Validator.validate
    fn validate(
        &mut self,
        rules: &'a ValidationRules,
        value: &'a Value,
        old: Option<&'a Value>,
        correlation: Correlation<'a>,
    ) -> Result<(), Exhausted> {
        if value.is_null() {
            return Ok(());
        }

        self.spend(1 + rules.rules.len())?;
        self.validate_expressions(rules, value, old.filter(|old| !old.is_null()), correlation)?;

        // As in upstream, `allOf` does not get the correlation of the value itself.
        for all_of in &rules.all_of {
            self.validate(all_of, value, old, Correlation { current: None, parent: correlation.parent })?;
        }

        match value {
            Value::List(items) => {
                let Some(item_rules) = &rules.items else { return Ok(()) };
                let old_items =
                    OldItems::new(&rules.schema, old.and_then(Value::as_list).map_or(&[], |old| old));
                for (index, item) in items.iter().enumerate() {
                    let old = old_items.get(item);
                    self.path.push(PathStep::Index(index));
                    self.validate(item_rules, item, old, correlation.below(&item_rules.schema, item, old))?;
                    self.path.pop();
                }
            }
            Value::Map(map) => {
                for (key, value) in map.iter() {
                    let property = rules.of_property(key);
                    if property.is_none() && rules.values.is_none() {
                        continue;
                    }

                    let old = old.and_then(|old| old.get(key));
                    if let Some(value_rules) = &rules.values {
                        let correlation = correlation.below(&value_rules.schema, value, old);
                        self.path.push(PathStep::Key(key));
                        self.validate(value_rules, value, old, correlation)?;
                        self.path.pop();
                    }
                    if let Some(property) = property {
                        // Both objects were converted to the same version, so a change of these two cannot be seen.
                        let is_type_meta =
                            correlation.parent.is_none() && matches!(key.as_str(), "apiVersion" | "kind");
                        let correlation = if is_type_meta {
                            Correlation::default()
                        } else {
                            correlation.below(&property.schema, value, old)
                        };
                        self.path.push(PathStep::Member(key));
                        self.validate(property, value, old, correlation)?;
                        self.path.pop();
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn spend(&mut self, steps: usize) -> Result<(), Exhausted> {
        self.left.steps = self.left.steps.saturating_sub(steps);
        if self.left.steps > 0 {
            return Ok(());
        }

        let detail =
            format!("validation rules stopped after {STEPS_MAX} steps; use a smaller object or fewer rules");
        self.errors.push(FieldError::new(FieldErrorKind::Internal, "<nil>", detail));
        Err(Exhausted)
    }

    /// Path of an error about the current value, or about the field at `field_path` in it.
    fn error_path(&self, field_path: &str) -> String {
        let mut path = self.path.text();
        if !field_path.is_empty() {
            push_member(&mut path, field_path);
        }
        if path.is_empty() { "<nil>".to_owned() } else { path }
    }

    fn report(&mut self, error: FieldError) -> Result<(), Exhausted> {
        self.errors.push(error);
        if self.errors.is_full() { Err(Exhausted) } else { Ok(()) }
    }

    /// Reports a rule that cannot be evaluated.
    fn report_failure(&mut self, rules: &ValidationRules, detail: String) -> Result<(), Exhausted> {
        self.report(FieldError::invalid(self.error_path(""), &rules.type_name(), detail))
    }

    /// Upstream: schema/cel.Validator.validateExpressions
    fn validate_expressions(
        &mut self,
        rules: &'a ValidationRules,
        value: &'a Value,
        old: Option<&'a Value>,
        correlation: Correlation<'a>,
    ) -> Result<(), Exhausted> {
        if rules.has_untyped_rules {
            let detail =
                "rule compiler initialization error: failed to convert to declType for CEL validation rules";
            return self.report_failure(rules, detail.to_owned());
        }
        if rules.rules.is_empty() {
            return Ok(());
        }
        let Some(ty) = &rules.ty else { return Ok(()) };
        if self.left.cost == 0 {
            self.report_failure(rules, format!("validation {OUT_OF_BUDGET}"))?;
            return Err(Exhausted);
        }

        // A message expression only gets the old value if a rule beside it reads that, and never as an optional one.
        let has_transition_rule = rules.rules.iter().any(|rule| rule.uses_old_self);
        let (version, parsed) = (self.errors.version(), self.parsed);
        let read = |value: &'a Value| ty.read(value, Some(parsed));
        let old_value = if has_transition_rule { old.map(read) } else { None };
        let strict = Scope { version, parsed, this: read(value), old: old_value.clone() };
        let optional = match old_value {
            None => Ok(Val::Optional(None)),
            Some(old) => old.map(|old| Val::Optional(Some(Arc::new(old)))),
        };
        let optional = Scope { version, parsed, this: strict.this.clone(), old: Some(optional) };

        for rule in &rules.rules {
            let program = match &rule.program {
                None => continue,
                Some(Ok(program)) => program,
                Some(Err(error)) => {
                    self.report_failure(rules, format!("rule compile error: {error}"))?;
                    continue;
                }
            };

            let is_optional = rule.optional_old_self == Some(true);
            if rule.uses_old_self && old.is_none() && !is_optional {
                continue;
            }

            let scope = if is_optional { &optional } else { &strict };
            let name = if rule.message.is_empty() { &rule.text } else { &rule.message };
            match self.evaluate(program, scope) {
                Ok(Val::Bool(true)) => {}
                Ok(_) => self.report_violation(rules, rule, value, &strict, correlation)?,
                Err(Failure::OutOfCost) => {
                    self.report_failure(rules, format!("validation {OUT_OF_BUDGET}"))?;
                    return Err(Exhausted);
                }
                Err(Failure::Error(error @ EvalError::CostLimit)) => {
                    let detail = format!(
                        "'{error}': no further validation rules will be run due to call cost exceeds limit for rule: \
                         {name}"
                    );
                    self.report_failure(rules, detail)?;
                    return Err(Exhausted);
                }
                Err(Failure::Error(EvalError::Shortage(shortage))) => {
                    self.report_failure(rules, shortage.to_string())?;
                    return Err(Exhausted);
                }
                Err(Failure::Error(error)) if error.is_no_overload() => {
                    let detail = format!(
                        "'{error}': call arguments did not match a supported operator, function or macro signature \
                         for rule: {name}"
                    );
                    self.report_failure(rules, detail)?;
                }
                Err(Failure::Error(error)) => {
                    self.report_failure(rules, format!("{error} evaluating rule: {name}"))?
                }
            }
        }
        Ok(())
    }

    /// Evaluates an expression, and subtracts its cost from the cost budget.
    fn evaluate(&mut self, program: &'a Program, scope: &Scope<'a>) -> Result<Val<'a>, Failure> {
        let cost_left = self.left.cost;
        let (result, usage) = program.evaluate_within(scope, cost_left, self.budget);
        self.left.cost = cost_left.saturating_sub(usage.spent());
        match result {
            Err(EvalError::CostLimit) if usage.spent() >= cost_left => Err(Failure::OutOfCost),
            result => result.map_err(Failure::Error),
        }
    }

    /// Reports a rule that the value breaks.
    fn report_violation(
        &mut self,
        rules: &ValidationRules,
        rule: &'a CompiledRule,
        value: &'a Value,
        scope: &Scope<'a>,
        correlation: Correlation<'a>,
    ) -> Result<(), Exhausted> {
        let path = self.error_path(&rule.field_path);
        let message = match &rule.message_expression {
            Some(Ok(program)) => self.eval_message_expression(program, scope),
            _ => Ok(None),
        };

        let (detail, outcome) = match message {
            Ok(Some(message)) => (message, Ok(())),
            Ok(None) if rule.message.is_empty() => (format!("failed rule: {}", rule.text), Ok(())),
            Ok(None) => (rule.message.to_string(), Ok(())),
            Err(message) => (message, Err(Exhausted)),
        };

        let kind = match rule.reason.as_str() {
            "FieldValueForbidden" => FieldErrorKind::Forbidden,
            "FieldValueRequired" => FieldErrorKind::Required,
            "FieldValueDuplicate" => FieldErrorKind::Duplicate,
            _ => FieldErrorKind::Invalid,
        };
        let error = match (kind, value) {
            _ if outcome.is_err() => FieldError::invalid(path, &rules.type_name(), detail),
            (FieldErrorKind::Duplicate, Value::Map(_) | Value::List(_)) => FieldError::new(kind, path, ""),
            (FieldErrorKind::Forbidden | FieldErrorKind::Required, _)
            | (_, Value::Map(_) | Value::List(_)) => FieldError::new(kind, path, detail),
            (FieldErrorKind::Duplicate, _) => FieldError::duplicate(path, value),
            _ => FieldError::invalid(path, value, detail),
        };

        // Ratcheting: an unchanged value only gets a warning, unless the rule is a transition rule.
        let nearest = correlation.current.or(correlation.parent);
        let is_unchanged =
            nearest.is_some_and(|(schema, value, old)| self.changes.is_unchanged(schema, value, old));
        if is_unchanged && !rule.uses_old_self {
            let size = error_size(&error) + value.as_str().map_or(0, str::len);
            self.spend(size / BYTES_PER_STEP)?;
            self.errors.warn(error.to_string());
        } else {
            self.report(error)?;
        }
        outcome
    }

    /// Result of a message expression. `None` if it cannot be used, and an error text if a limit is reached.
    ///
    /// Upstream: schema/cel.evalMessageExpression
    fn eval_message_expression(
        &mut self,
        program: &'a Program,
        scope: &Scope<'a>,
    ) -> Result<Option<String>, String> {
        match self.evaluate(program, scope) {
            Ok(Val::String(text)) => {
                let text = text.trim();
                let is_usable = !text.is_empty() && text.len() <= MESSAGE_MAX && !text.contains('\n');
                if is_usable { Ok(Some(text.to_owned())) } else { Ok(None) }
            }
            Err(Failure::OutOfCost) => Err(format!("messageExpression evaluation {OUT_OF_BUDGET}")),
            Err(Failure::Error(EvalError::CostLimit)) => Err(format!(
                "no further validation rules will be run due to call cost exceeds limit for messageExpression: {}",
                go_quote(program.text())
            )),
            Err(Failure::Error(EvalError::Shortage(shortage))) => Err(shortage.to_string()),
            _ => Ok(None),
        }
    }
}

impl<'a> Correlation<'a> {
    /// Correlation of a part of the value.
    fn below(self, schema: &'a Structural, value: &'a Value, old: Option<&'a Value>) -> Correlation<'a> {
        if self.current.is_none() {
            return self;
        }
        Correlation { current: old.map(|old| (schema, value, old)), parent: self.current }
    }
}
