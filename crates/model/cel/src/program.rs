//! Compiled expressions.

use crate::ast::{Call, ExprKind, Literal, operator};
use crate::check::Checked;
use crate::cost::estimate::{self, CostEstimate, SizeOf};
use crate::eval::{EvalError, Evaluation, Variables};
use crate::types::Type;
use crate::value::Val;
use pintle_meta::KubernetesVersion;
use pintle_meta::evaluation::Budget;

/// Highest cost of one evaluation.
///
/// Upstream: celconfig.PerCallLimit
pub const CALL_COST_MAX: u64 = 1_000_000;

/// Beginning of the text of [`Program::constant_error`].
pub const INSTANTIATION_FAILED: &str = "program instantiation failed";

/// Compiled expression. It can be evaluated by several threads at once.
#[derive(Debug)]
pub struct Program {
    text: Box<str>,
    pub(crate) checked: Checked,
    /// Version whose estimates of costs apply.
    version: KubernetesVersion,
}

/// What an evaluation has used.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    /// Kubernetes' cost.
    pub cost: u64,
    /// Cost that the actual work counts for.
    pub cost_of_steps: u64,
    /// Whether the limit on the actual work stopped the evaluation. Kubernetes has no such limit.
    pub is_out_of_steps: bool,
}

impl Usage {
    /// What is subtracted from a budget.
    pub fn spent(self) -> u64 {
        self.cost.max(self.cost_of_steps)
    }
}

impl Program {
    pub(crate) fn new(text: &str, checked: Checked, version: KubernetesVersion) -> Program {
        Program { text: text.into(), checked, version }
    }

    /// Text of the expression.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Whether the expression reads a variable.
    pub fn uses(&self, variable: &str) -> bool {
        self.checked.variables().any(|name| name == variable)
    }

    /// Whether the expression selects a field of a variable, as `variable.field` or `variable.?field`.
    pub fn selects(&self, variable: &str, field: &str) -> bool {
        let ast = &self.checked.ast;
        let is_variable = |id| matches!(ast.kind(id), ExprKind::Ident(name) if name == variable);

        ast.ids().any(|id| match ast.kind(id) {
            ExprKind::Select { operand, field: name, .. } => name == field && is_variable(*operand),
            ExprKind::Call(Call { function, target: None, arguments })
                if function == operator::OPTIONAL_SELECT =>
            {
                let [operand, name] = arguments[..] else { return false };
                let is_field =
                    matches!(ast.kind(name), ExprKind::Literal(Literal::String(name)) if name == field);
                is_field && is_variable(operand)
            }
            _ => false,
        })
    }

    /// Error of a conversion of a constant, such as `int('x')`, or of a constant index or regular expression.
    /// Kubernetes computes these when it compiles an expression, and so rejects it. A stored expression has no such
    /// error, because an earlier release may have accepted it. It fails only if its evaluation reaches that part.
    ///
    /// Upstream: interpreter.maybeOptimizeConstUnary, interpreter.CompileRegexConstants
    pub fn constant_error(&self) -> Option<String> {
        self.instantiation_error().map(|error| format!("{INSTANTIATION_FAILED}: {error}"))
    }

    /// [`Program::constant_error`] without the words before the cause.
    pub fn instantiation_error(&self) -> Option<String> {
        if self.checked.is_stored {
            return None;
        }
        if let Some(error) = &self.checked.constants.error {
            return Some(error.to_string());
        }

        let checked = &self.checked;
        checked.ast.ids().find_map(|id| {
            let ExprKind::Call(call) = checked.ast.kind(id) else { return None };
            if matches!(call.function.as_str(), operator::INDEX | operator::OPTIONAL_INDEX) {
                let index = checked.constants.part(checked, *call.arguments.last()?)?;
                return index.check_index().err().map(|error| error.to_string());
            }

            let Val::String(pattern) = checked.constants.part(checked, call.pattern()?)? else { return None };
            if checked.patterns.get(&pattern).is_some() {
                return None;
            }
            pintle_meta::regexp::compile(&pattern).err().map(|error| error.to_string())
        })
    }

    /// Type of the result.
    pub fn ty(&self) -> &Type {
        self.checked.ty(self.checked.ast.root)
    }

    /// Estimates the cost of an evaluation. `sizes` knows how large variables and their parts can be.
    pub fn estimate_cost(&self, sizes: &dyn SizeOf) -> CostEstimate {
        estimate::estimate(&self.checked, sizes, self.version)
    }

    /// Evaluates the expression with [`Budget::UNLIMITED`], and subtracts the cost from `cost_left`. If the evaluation takes
    /// far more work than Kubernetes' costs assume, that work is subtracted instead.
    ///
    /// # Errors
    /// If the expression fails, or the cost exceeds `cost_left` or [`CALL_COST_MAX`].
    pub fn evaluate<'a>(
        &'a self,
        variables: &dyn Variables<'a>,
        cost_left: &mut u64,
    ) -> Result<Val<'a>, EvalError> {
        let (result, usage) = self.evaluate_within(variables, *cost_left, Budget::UNLIMITED);
        *cost_left = cost_left.saturating_sub(usage.spent());
        result
    }

    /// Evaluates the expression with a cost of at most `limit` and [`CALL_COST_MAX`].
    pub fn evaluate_within<'a>(
        &'a self,
        variables: &dyn Variables<'a>,
        limit: u64,
        budget: Budget<'a>,
    ) -> (Result<Val<'a>, EvalError>, Usage) {
        Evaluation::run(self, variables, limit.min(CALL_COST_MAX), budget)
    }
}

/// Programs of one environment are equal if their texts are.
impl PartialEq for Program {
    fn eq(&self, other: &Program) -> bool {
        self.text == other.text
    }
}

impl Eq for Program {}
