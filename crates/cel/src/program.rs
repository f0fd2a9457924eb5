//! Compiled expressions.

use crate::ast::{Call, ExprKind, Literal, operator};
use crate::check::Checked;
use crate::cost::estimate::{self, CostEstimate, SizeOf};
use crate::eval::{EvalError, Evaluation, Variables};
use crate::types::Type;
use crate::value::Val;

/// Highest cost of one evaluation.
///
/// Upstream: celconfig.PerCallLimit
pub const CALL_COST_MAX: u64 = 1_000_000;

/// Compiled expression. It can be evaluated by several threads at once.
#[derive(Debug)]
pub struct Program {
    text: Box<str>,
    pub(crate) checked: Checked,
}

impl Program {
    pub(crate) fn new(text: &str, checked: Checked) -> Program {
        Program { text: text.into(), checked }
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

    /// Type of the result.
    pub fn ty(&self) -> &Type {
        self.checked.ty(self.checked.ast.root)
    }

    /// Estimates the cost of an evaluation. `sizes` knows how large variables and their parts can be.
    pub fn estimate_cost(&self, sizes: &dyn SizeOf) -> CostEstimate {
        estimate::estimate(&self.checked, sizes)
    }

    /// Evaluates the expression, and subtracts the cost from `budget`.
    ///
    /// # Errors
    /// If the expression fails, or the cost exceeds the budget or [`CALL_COST_MAX`].
    pub fn evaluate<'a>(
        &'a self,
        variables: &dyn Variables<'a>,
        budget: &mut u64,
    ) -> Result<Val<'a>, EvalError> {
        let (result, cost) = Evaluation::run(self, variables, (*budget).min(CALL_COST_MAX));
        *budget = budget.saturating_sub(cost);
        result
    }
}

/// Programs of one environment are equal if their texts are.
impl PartialEq for Program {
    fn eq(&self, other: &Program) -> bool {
        self.text == other.text
    }
}

impl Eq for Program {}
