//! Types, enums, texts, and the bounds of numbers.

use super::{Constraints, FieldErrorKind, Format, Outcome, Path, SchemaType, Structural, Validator};
use pintle_meta::field::{go_float, go_quote};
use pintle_meta::regexp::{Program, SearchError};
use pintle_meta::value::to_json;
use pintle_meta::{FieldError, Value};
use std::cmp::Ordering;

/// Characters of a text that cost as much as one check.
const TEXT_PER_CHECK: usize = 64;

/// Characters of a text with a format that cost as much as one check.
const FORMATTED_PER_CHECK: usize = 4;

/// Steps of a search with a pattern that cost as much as one check.
pub(super) const STEPS_PER_CHECK: u64 = 16;

impl<'a> Validator<'a> {
    /// Upstream: validation/validate.typeValidator.Validate
    pub(super) fn validate_type(
        &mut self,
        schema: &Structural,
        value: &Value,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        let types = self.types(schema);
        let format = schema.constraints.as_deref().map_or("", |constraints| self.format(constraints));
        let has = |ty: SchemaType| types.contains(&ty);
        let names = || types.iter().map(|ty| ty.name()).collect::<Vec<_>>().join(",");

        let (actual_type, actual_format) = match value {
            Value::Null => {
                if types.is_empty() || schema.nullable {
                    outcome.matches += 1;
                } else {
                    self.wrong_type(outcome, path, &names(), "null");
                }
                return;
            }
            Value::Bool(_) => (SchemaType::Boolean, ""),
            Value::Int(_) => (SchemaType::Integer, "int64"),
            Value::Float(_) | Value::Number(_) => (SchemaType::Number, "float64"),
            Value::String(_) | Value::Lossy(_) => (SchemaType::String, ""),
            Value::List(_) => (SchemaType::Array, ""),
            Value::Map(_) => (SchemaType::Object, ""),
        };

        if types.is_empty() && format.is_empty() {
            return;
        }
        outcome.matches += 1;

        let is_float_int =
            matches!(value, Value::Float(number) if is_integer(*number)) && has(SchemaType::Integer);
        let is_int_float = actual_type == SchemaType::Integer && has(SchemaType::Number);
        let fits = has(actual_type) || is_float_int || is_int_float;
        let has_text_format = matches!(value, Value::String(_) | Value::List(_)) && !format.is_empty();

        if has_text_format && !has(SchemaType::Number) && !has(SchemaType::Integer) {
            // The format is checked instead; upstream accepts any list here.
            outcome.matches += 1;
        } else if !has_text_format && !format.is_empty() && !fits && actual_format != format {
            self.wrong_type(outcome, path, format, actual_format);
        } else if fits {
            outcome.matches += 1;
        } else {
            self.wrong_type(outcome, path, &names(), actual_type.name());
        }
    }

    /// Adds the error of a value that is not of the `expected` type or format.
    fn wrong_type(&mut self, outcome: &mut Outcome, path: &Path<'_>, expected: &str, actual: &str) {
        let shown = go_quote(actual);
        let detail = format!("{path} in body must be of type {expected}: {shown}");
        self.error(outcome, FieldErrorKind::TypeInvalid, path, Some(shown), detail);
    }

    /// Length, pattern and format. Only the first error of length and pattern counts.
    ///
    /// Upstream: validation/validate.stringValidator.Validate, validation/validate.formatValidator.Validate
    pub(super) fn validate_string(
        &mut self,
        constraints: &Constraints,
        text: &str,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        self.count((text.len() / TEXT_PER_CHECK) as u64);

        let length = || super::length(text.chars().count());
        let shown = || Some(go_quote(text));
        if let Some(max_length) = constraints.max_length.filter(|max_length| length() > *max_length) {
            let unit = if max_length == 1 { "byte" } else { "bytes" };
            let detail = match max_length {
                0.. => format!("may not be more than {max_length} {unit}"),
                _ => "value is too long".to_owned(),
            };
            self.error(outcome, FieldErrorKind::TooLong, path, None, detail);
        } else if let Some(min_length) = constraints.min_length.filter(|min_length| length() < *min_length) {
            let detail = format!("{path} in body should be at least {min_length} chars long");
            self.error(outcome, FieldErrorKind::Invalid, path, shown(), detail);
        } else if let Some(pattern) = &constraints.pattern {
            let source = pattern.source();
            let detail = match pattern.program().map(|program| self.is_match(program, text)) {
                Ok(true) => None,
                Ok(false) => Some(format!("{path} in body should match '{source}'")),
                Err(error) => {
                    Some(format!("{path} in body should match '{source}, but pattern is invalid: {error}'"))
                }
            };
            if let Some(detail) = detail {
                self.error(outcome, FieldErrorKind::Invalid, path, shown(), detail);
            }
        }

        let name = self.format(constraints);
        let Some(format) = Format::parse(name) else { return };
        outcome.matches += 1;
        self.count((text.len() / FORMATTED_PER_CHECK) as u64);
        if !format.accepts(text) {
            self.wrong_type(outcome, path, name, text);
        }
    }

    /// Whether a pattern matches. False if the search uses up the checks or the budget, which fails the whole validation.
    fn is_match(&mut self, pattern: &Program, text: &str) -> bool {
        let steps = self.checks_left * STEPS_PER_CHECK;
        let mut steps_left = steps;
        let found = pattern.is_match(text, &mut steps_left, self.budget);
        self.count((steps - steps_left) / STEPS_PER_CHECK);
        match found {
            Ok(is_match) => is_match,
            Err(SearchError::OutOfSteps) => false,
            Err(SearchError::Shortage(shortage)) => {
                self.stop(shortage);
                false
            }
        }
    }

    /// Upstream: validation/validate.basicCommonValidator.Validate
    pub(super) fn validate_enum(
        &mut self,
        constraints: &Constraints,
        value: &Value,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        let allowed = &constraints.allowed;
        self.count(allowed.len() as u64 / 8);
        if allowed.is_empty() {
            return;
        }
        if !value.is_null() && allowed.iter().any(|allowed| is_same(value, allowed)) {
            return;
        }

        let quoted = allowed.iter().map(|value| match value {
            Value::String(text) => go_quote(text),
            other => go_quote(&String::from_utf8_lossy(&to_json(other))),
        });
        let shown = FieldError::invalid("", value, "").shown.unwrap_or_default();
        let detail = format!("supported values: {}", quoted.collect::<Vec<_>>().join(", "));
        self.error(outcome, FieldErrorKind::NotSupported, path, Some(shown), detail);
    }
}

/// Whether a value is one that an enum has. Numbers are compared after a conversion to the type in the enum.
fn is_same(value: &Value, allowed: &Value) -> bool {
    match (value, allowed) {
        (Value::Int(value), Value::Float(allowed)) => *value as f64 == *allowed,
        (Value::Float(value), Value::Int(allowed)) => *value as i64 == *allowed,
        (value, allowed) => value == allowed,
    }
}

/// Whether a number counts as an integer in JSON.
///
/// Upstream: swag.IsFloat64AJSONInteger
fn is_integer(number: f64) -> bool {
    const MAX: f64 = 9_007_199_254_740_991.0;
    let rounded = number.round();
    number.abs() <= MAX && (number == rounded || (number - rounded).abs() < 1e-9 * rounded.abs())
}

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
            [ty @ (SchemaType::Integer | SchemaType::Number)] if self.checks_ranges => Some(*ty),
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
