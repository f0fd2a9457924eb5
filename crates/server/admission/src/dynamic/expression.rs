//! Evaluation of the expressions of policies and webhooks: their variables, their budget, and match
//! conditions.
//!
//! Upstream: cel.evaluationActivation, cel.compositionContext, matchconditions.Matcher

use super::context::{AdmissionContext, VersionedAttributes};
use super::metrics::{ConditionMetrics, ErrorType};
use pintle_catalog::admission_expressions::{Compiler, Purpose, VARIABLE_PREFIX};
use pintle_cel::{CALL_COST_MAX, EvalError, Extension, Map, Program, ResourceAttributes, Val, Variables};
use pintle_meta::evaluation::Budget;
use pintle_meta::field::aggregate;
use pintle_meta::{Status, Str, Value};
use std::cell::{Cell, RefCell};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::time::Instant;

/// Cost of all validations of a policy, of all its audit annotations, or of one mutation.
///
/// Upstream: celconfig.RuntimeCELCostBudget
pub(super) const BUDGET: u64 = 10_000_000;
/// Upstream: celconfig.RuntimeCELCostBudgetMatchConditions
const CONDITIONS_BUDGET: u64 = 2_500_000;
/// Maximum length of a chain of variables of which each reads the one before. Their evaluations share the
/// stack.
const VARIABLE_DEPTH_MAX: usize = 32;

/// Expression of a stored object. It may not compile, if another server has accepted it.
#[derive(Debug)]
pub(super) struct Expression(pub(super) Result<Program, String>);

/// Expression that does not compile.
#[derive(Debug)]
pub struct CompileError {
    /// Its field, such as `spec.validations[0].expression`.
    pub field: String,
    /// Text of the compiler, which quotes the expression.
    pub reason: String,
}

/// The expressions have cost more than their budget.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("validation failed due to running out of cost budget, no further validation rules will be run")]
pub(super) struct OutOfBudget;

/// Why an expression has no value. Unlike after [`OutOfBudget`], the next one can run.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExpressionError {
    #[error("compilation error: {0}")]
    Compile(String),
    #[error("expression '{text}' resulted in error: {error}")]
    Evaluate { text: String, error: EvalError },
}

/// Why match conditions are neither true nor false.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConditionsError {
    #[error(transparent)]
    OutOfBudget(#[from] OutOfBudget),
    #[error("{}", aggregate(.0))]
    Failed(Vec<ExpressionError>),
}

/// What the expressions of one policy or webhook can read.
#[derive(Clone, Copy)]
pub(super) struct Inputs<'a> {
    pub(super) context: &'a AdmissionContext<'a>,
    pub(super) versioned: &'a VersionedAttributes,
    pub(super) params: &'a Value,
    pub(super) namespace: &'a Value,
    pub(super) variables: &'a [(Str, Expression)],
    pub(super) has_authorizer: bool,
    pub(super) is_condition: bool,
}

/// Evaluation of several expressions, which share a cost budget and the values of variables.
pub(super) struct Evaluation<'a> {
    inputs: Inputs<'a>,
    cost_max: u64,
    pub(super) budget: Budget<'a>,
    spent: Cell<u64>,
    /// The part of `spent` that kube-apiserver counts, too.
    cost: Cell<u64>,
    /// Values of the variables that were read, by their position.
    values: RefCell<Vec<(usize, Result<Val<'a>, EvalError>)>>,
    /// Positions of the variables that are being computed, innermost last.
    computing: RefCell<Vec<usize>>,
}

impl ExpressionError {
    pub(super) fn error_type(&self) -> ErrorType {
        match self {
            ExpressionError::Compile(_) => ErrorType::Compile,
            ExpressionError::Evaluate { .. } => ErrorType::Invalid,
        }
    }
}

impl ConditionsError {
    /// Upstream looks at the start of the message, which is a bracket for several errors.
    pub(super) fn error_type(&self) -> ErrorType {
        match self {
            ConditionsError::OutOfBudget(_) => ErrorType::OutOfBudget,
            ConditionsError::Failed(errors) if errors.len() == 1 => errors[0].error_type(),
            ConditionsError::Failed(_) => ErrorType::Invalid,
        }
    }
}

impl Expression {
    pub(super) fn new(compiler: &Compiler, text: &str, purpose: Purpose) -> Expression {
        Expression(compiler.compile(text, purpose))
    }

    /// The `matchConditions` of a webhook or of the spec of a policy.
    pub(super) fn conditions(compiler: &Compiler, holder: &Value) -> Vec<Expression> {
        let compile = |condition: &Value| {
            Expression::new(compiler, condition.text_at(&["expression"]), Purpose::Condition)
        };
        holder.items_at(&["matchConditions"]).iter().map(compile).collect()
    }

    /// Its error, if it does not compile.
    pub(super) fn error(&self, field: fmt::Arguments<'_>) -> Option<CompileError> {
        let reason = self.0.as_ref().err()?.clone();
        Some(CompileError { field: field.to_string(), reason })
    }

    /// Errors of the `matchConditions` in the field `holder`.
    pub(super) fn condition_errors(conditions: &[Expression], holder: &str) -> Vec<CompileError> {
        let mut errors = Vec::new();
        for (at, condition) in conditions.iter().enumerate() {
            errors.extend(condition.error(format_args!("{holder}.matchConditions[{at}].expression")));
        }
        errors
    }
}

impl<'a> Inputs<'a> {
    /// Inputs without parameters, namespace and variables.
    pub(super) fn new(context: &'a AdmissionContext<'a>, versioned: &'a VersionedAttributes) -> Inputs<'a> {
        Inputs {
            context,
            versioned,
            params: &Value::Null,
            namespace: &Value::Null,
            variables: &[],
            has_authorizer: true,
            is_condition: false,
        }
    }

    pub(super) fn evaluation(self, cost_max: u64, budget: Budget<'a>) -> Evaluation<'a> {
        Evaluation {
            inputs: self,
            cost_max,
            budget,
            spent: Cell::new(0),
            cost: Cell::new(0),
            values: RefCell::default(),
            computing: RefCell::default(),
        }
    }

    /// Whether all match conditions are true, or else their errors. One that is false outweighs others that fail. Each
    /// policy and webhook begins with this.
    ///
    /// # Errors
    /// 429 if the server has no capacity for the conditions.
    pub(super) async fn meets(
        self,
        conditions: &[Expression],
        metrics: &ConditionMetrics,
    ) -> Result<Result<bool, ConditionsError>, Status> {
        self.context.is_out_of_steps.store(false, Ordering::Relaxed);
        if conditions.is_empty() {
            return Ok(Ok(true));
        }

        let started = Instant::now();
        let evaluate = |budget: Budget<'_>| {
            let inputs = Inputs { namespace: &Value::Null, is_condition: true, ..self };
            let evaluation = inputs.evaluation(CONDITIONS_BUDGET, budget);
            let mut errors = Vec::new();
            for condition in conditions {
                match evaluation.run(condition)? {
                    Ok(Val::Bool(false)) => return Ok(false),
                    Ok(_) => {}
                    Err(error) => errors.push(error),
                }
            }
            if errors.is_empty() { Ok(true) } else { Err(ConditionsError::Failed(errors)) }
        };

        let outcome = self.context.with_decisions(evaluate).await?;
        metrics.evaluated(self.context.request.attributes.operation.name(), &outcome, started.elapsed());
        Ok(outcome)
    }
}

impl<'a> Evaluation<'a> {
    /// Value of an expression, or its error.
    pub(super) fn run(
        &self,
        expression: &'a Expression,
    ) -> Result<Result<Val<'a>, ExpressionError>, OutOfBudget> {
        let program = match &expression.0 {
            Ok(program) => program,
            Err(error) => return Ok(Err(ExpressionError::Compile(error.clone()))),
        };

        let value = self.evaluate(program);
        if self.spent.get() > self.cost_max {
            return Err(OutOfBudget);
        }
        Ok(value.map_err(|error| ExpressionError::Evaluate { text: program.text().to_owned(), error }))
    }

    /// Cost so far.
    pub(super) fn spent(&self) -> u64 {
        self.spent.get()
    }

    /// Kubernetes' cost so far, without the steps that it does not cover.
    pub(super) fn cost(&self) -> u64 {
        self.cost.get()
    }

    fn evaluate(&self, program: &'a Program) -> Result<Val<'a>, EvalError> {
        if self.spent.get() > self.cost_max {
            return Err(EvalError::CostLimit);
        }
        let (value, usage) = program.evaluate_within(self, CALL_COST_MAX, self.budget);

        // An expression that was stopped has cost more than its limit.
        let excess = if matches!(value, Err(EvalError::CostLimit)) { 1 } else { 0 };
        self.spent.set(self.spent.get() + usage.spent().min(CALL_COST_MAX) + excess);
        self.cost.set(self.cost.get() + usage.cost.min(CALL_COST_MAX) + excess);

        let steps_exceed_budget = self.spent.get() > self.cost_max && self.cost.get() <= self.cost_max;
        if usage.is_out_of_steps || steps_exceed_budget {
            self.inputs.context.is_out_of_steps.store(true, Ordering::Relaxed);
        }
        value
    }

    /// Variables that the running expression can read: those before it.
    fn visible(&self) -> &'a [(Str, Expression)] {
        let end = self.computing.borrow().last().copied().unwrap_or(self.inputs.variables.len());
        &self.inputs.variables[..end]
    }

    fn variable(&self, at: usize) -> Result<Val<'a>, EvalError> {
        if let Some((_, value)) = self.values.borrow().iter().find(|(position, _)| *position == at) {
            return value.clone();
        }

        let (name, expression) = &self.inputs.variables[at];
        let failed =
            |why: String| EvalError::Failed(format!("composited variable {name:?} fails to {why}").into());
        let program = expression.0.as_ref().map_err(|error| failed(format!("compile: {error}")))?;
        if self.computing.borrow().len() >= VARIABLE_DEPTH_MAX {
            return Err(failed(format!(
                "evaluate: more than {VARIABLE_DEPTH_MAX} variables depend on each other"
            )));
        }

        self.computing.borrow_mut().push(at);
        let value = self.evaluate(program).map_err(|error| failed(format!("evaluate: {error}")));
        self.computing.borrow_mut().pop();

        self.values.borrow_mut().push((at, value.clone()));
        value
    }

    fn request_resource(&self) -> ResourceAttributes {
        let context = self.inputs.context;
        let attributes = &context.request.attributes;
        ResourceAttributes {
            group: attributes.resource.group.to_string(),
            resource: attributes.resource.resource.to_string(),
            subresource: attributes.subresource.to_owned(),
            namespace: context.namespace.to_string(),
            name: context.name.to_string(),
            ..ResourceAttributes::default()
        }
    }
}

impl<'a> Variables<'a> for Evaluation<'a> {
    fn get(&self, name: &str) -> Option<Result<Val<'a>, EvalError>> {
        let Inputs { context, versioned, params, namespace, has_authorizer, .. } = self.inputs;
        let extension = |value| Val::Extension(Arc::new(value));

        let value = match name {
            "object" => Val::from_json(&versioned.object),
            "oldObject" => Val::from_json(&versioned.old),
            "params" => Val::from_json(params),
            "namespaceObject" => Val::from_json(namespace),
            "request" if self.inputs.is_condition => Val::from_json(context.condition_description(versioned)),
            "request" => Val::from_json(context.description(versioned)),
            "authorizer" if has_authorizer => extension(Extension::Authorizer(context.checks.authorizer())),
            "authorizer.requestResource" if has_authorizer => {
                extension(Extension::ResourceCheck(context.checks.authorizer(), self.request_resource()))
            }
            // For `has(variables.a)` and `variables.?a`, which fail if the variable does.
            "variables" => {
                let visible = self.visible().iter().enumerate();
                let values = visible.map(|(at, (name, _))| (name.clone(), self.variable(at)));
                Val::Map(Map::of_results(values.collect()))
            }
            _ => {
                let name = name.strip_prefix(VARIABLE_PREFIX)?;
                let at = self.visible().iter().rposition(|(visible, _)| visible == name)?;
                return Some(self.variable(at));
            }
        };
        Some(Ok(value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_failed_condition_has_its_own_error_type() {
        let compile = |text: &str| ExpressionError::Compile(text.to_owned());
        let evaluate = ExpressionError::Evaluate { text: "a".to_owned(), error: EvalError::CostLimit };

        for (error, error_type) in [
            (ConditionsError::OutOfBudget(OutOfBudget), ErrorType::OutOfBudget),
            (ConditionsError::Failed(vec![compile("a")]), ErrorType::Compile),
            (ConditionsError::Failed(vec![evaluate]), ErrorType::Invalid),
            (ConditionsError::Failed(vec![compile("a"), compile("b")]), ErrorType::Invalid),
        ] {
            assert_eq!(error.error_type(), error_type, "{error}");
        }
    }
}
