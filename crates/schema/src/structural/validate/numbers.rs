//! Bounds of numbers.

use super::outcome::Outcome;
use super::scalars::is_integer;
use super::{FieldErrorKind, Path, SchemaType, Structural, Validator};
use pintle_meta::Value;
use pintle_meta::field::go_float;
use std::cmp::Ordering;

/// Floats in the range of an `i64`.
const I64_RANGE: std::ops::Range<f64> = -9_223_372_036_854_775_808.0..9_223_372_036_854_775_808.0;

/// Type and format whose range limits a number and its bounds.
#[derive(Clone, Copy)]
struct Range<'a> {
    ty: Option<SchemaType>,
    format: &'a str,
}

impl Range<'_> {
    /// Whether the type can have this number.
    fn contains(self, number: f64) -> bool {
        match (self.ty, self.format) {
            (Some(SchemaType::Integer), "int32") => {
                number.fract() == 0.0 && (f64::from(i32::MIN)..=f64::from(i32::MAX)).contains(&number)
            }
            (Some(SchemaType::Integer), _) => number.fract() == 0.0 && I64_RANGE.contains(&number),
            (_, "float") => (number as f32).is_finite(),
            _ => true,
        }
    }

    /// Whether the type can have this value. Large integers are not exact as floating point numbers.
    fn contains_value(self, value: &Value) -> bool {
        match (value, self.ty, self.format) {
            (Value::Int(number), Some(SchemaType::Integer), "int32") => i32::try_from(*number).is_ok(),
            (Value::Int(_), ..) => true,
            (Value::Float(number), ..) => self.contains(*number),
            _ => false,
        }
    }
}

impl Validator<'_> {
    /// Upstream: validation/validate.numberValidator.Validate
    pub(super) fn validate_number(
        &mut self,
        schema: &Structural,
        value: &Value,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        let constraints = schema.constraints.as_deref();
        let ty = match self.types(schema) {
            [ty @ (SchemaType::Integer | SchemaType::Number)] => Some(*ty),
            _ => None,
        };
        let format = match (ty, constraints.map_or("", |constraints| constraints.format.as_str())) {
            (Some(SchemaType::Integer), format @ ("int32" | "int64")) => format,
            (Some(SchemaType::Number), format @ ("float" | "double")) => format,
            _ => "",
        };
        let range = Range { ty, format };

        let number = match value {
            Value::Int(number) => *number as f64,
            Value::Float(number) => *number,
            _ => return,
        };

        self.validate_range(range, range.contains_value(value), "Checked", path, outcome);
        let Some(constraints) = constraints else { return };

        if let Some(factor) = constraints.multiple_of {
            let exact = self.validate_range(range, range.contains(factor), "MultipleOf", path, outcome);
            self.validate_multiple_of(value, number, factor, exact, path, outcome);
        }

        if let Some(minimum) = constraints.minimum {
            let exact =
                self.validate_range(range, range.contains(minimum), "Minimum boundary", path, outcome);
            let relation =
                if constraints.exclusive_minimum { "greater than" } else { "greater than or equal to" };
            let comparison = Bound { value, number, bound: minimum, exact };
            let fits = |order: Ordering| order.is_gt() || (!constraints.exclusive_minimum && order.is_eq());
            self.validate_bound(&comparison, fits, relation, path, outcome);
        }

        if let Some(maximum) = constraints.maximum {
            let exact =
                self.validate_range(range, range.contains(maximum), "Maximum boundary", path, outcome);
            let relation = if constraints.exclusive_maximum { "less than" } else { "less than or equal to" };
            let comparison = Bound { value, number, bound: maximum, exact };
            let fits = |order: Ordering| order.is_lt() || (!constraints.exclusive_maximum && order.is_eq());
            self.validate_bound(&comparison, fits, relation, path, outcome);
        }
    }

    /// Adds an error if a number does not fit the type. Returns `fits`.
    ///
    /// Upstream: validation/validate.IsValueValidAgainstRange
    fn validate_range(
        &mut self,
        range: Range<'_>,
        fits: bool,
        subject: &str,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) -> bool {
        if !fits {
            let format = match range.format {
                "" => "(default format)".to_owned(),
                format => format!("with format {format}"),
            };
            let ty = range.ty.map_or("", SchemaType::name);
            let detail = format!("{subject} value must be of type {ty} {format} in {path}");
            self.error_without_path(outcome, detail);
        }
        fits
    }

    /// Upstream: validation/validate.MultipleOfNativeType, validation/validate.MultipleOf
    fn validate_multiple_of(
        &mut self,
        value: &Value,
        number: f64,
        factor: f64,
        exact: bool,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        let (fits, value_text, factor_text, is_positive) = match value {
            Value::Int(value) if exact => {
                let factor = to_int(factor);
                (factor > 0 && value % factor == 0, value.to_string(), factor.to_string(), factor > 0)
            }
            _ => {
                let quotient = if factor < 1.0 { 1.0 / factor * number } else { number / factor };
                (factor > 0.0 && is_integer(quotient), go_float(number), go_float(factor), factor > 0.0)
            }
        };

        if !is_positive {
            let detail = format!("factor MultipleOf declared for {path} must be positive: {factor_text}");
            self.error(outcome, FieldErrorKind::Invalid, path, Some(factor_text), detail);
        } else if !fits {
            let detail = format!("{path} in body should be a multiple of {factor_text}");
            self.error(outcome, FieldErrorKind::Invalid, path, Some(value_text), detail);
        }
    }

    /// Adds an error unless `fits` accepts the order of the number and its bound.
    ///
    /// Upstream: validation/validate.MaximumNativeType, validation/validate.MinimumNativeType
    fn validate_bound(
        &mut self,
        comparison: &Bound<'_>,
        fits: impl FnOnce(Ordering) -> bool,
        relation: &str,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        let (order, value_text, bound) = match comparison.value {
            Value::Int(value) if comparison.exact => {
                let bound = to_int(comparison.bound);
                (Some(value.cmp(&bound)), value.to_string(), bound.to_string())
            }
            _ => (
                comparison.number.partial_cmp(&comparison.bound),
                go_float(comparison.number),
                go_float(comparison.bound),
            ),
        };

        let fits = order.is_some_and(fits);
        if !fits {
            let detail = format!("{path} in body should be {relation} {bound}");
            self.error(outcome, FieldErrorKind::Invalid, path, Some(value_text), detail);
        }
    }
}

/// A number and its bound.
struct Bound<'a> {
    value: &'a Value,
    number: f64,
    bound: f64,
    /// Whether the type can have the bound, so that integers are compared without rounding.
    exact: bool,
}

/// Go's conversion of a float to an integer on amd64: the smallest integer if the float does not fit.
fn to_int(number: f64) -> i64 {
    if I64_RANGE.contains(&number) { number as i64 } else { i64::MIN }
}
