//! One requirement of a label selector: a key, an operator and values.

use crate::field::{FieldError, FieldErrorKind};
use crate::names;
use crate::value::{Map, Str, Value};
use std::fmt;

/// How a label's value is compared with the values of a requirement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LabelOperator {
    /// The label has one of the values.
    In,
    /// The label is absent or has none of the values.
    NotIn,
    /// The label has the value, written `=`.
    Equals,
    /// The label has the value, written `==`.
    DoubleEquals,
    /// The label is absent or does not have the value.
    NotEquals,
    /// The label is an integer greater than the value.
    GreaterThan,
    /// The label is an integer less than the value.
    LessThan,
    /// The label is present.
    Exists,
    /// The label is absent.
    DoesNotExist,
}

impl LabelOperator {
    /// Kubernetes' name of the operator, which can differ from its spelling in a selector.
    pub fn as_str(self) -> &'static str {
        match self {
            LabelOperator::In => "in",
            LabelOperator::NotIn => "notin",
            LabelOperator::Equals => "=",
            LabelOperator::DoubleEquals => "==",
            LabelOperator::NotEquals => "!=",
            LabelOperator::GreaterThan => "gt",
            LabelOperator::LessThan => "lt",
            LabelOperator::Exists => "exists",
            LabelOperator::DoesNotExist => "!",
        }
    }
}

/// One requirement.
#[derive(Clone, Debug, PartialEq)]
pub struct LabelRequirement {
    key: Str,
    operator: LabelOperator,
    values: Vec<Str>,
    /// The same values, sorted for searching, because thousands of names may be compared with thousands of objects.
    sorted: Vec<Str>,
    /// The value of `>` and `<`, parsed once.
    bound: i64,
}

impl LabelRequirement {
    /// A requirement with these values, which keep their order.
    ///
    /// # Errors
    /// Kubernetes' message with all errors of the key, the number of values and the values.
    pub fn new(
        key: impl Into<Str>,
        operator: LabelOperator,
        values: Vec<Str>,
    ) -> Result<LabelRequirement, String> {
        let key = key.into();
        let mut errors: Vec<FieldError> = key_error("key", &key).into_iter().collect();
        errors.extend(count_error(operator, &values));

        let mut bound = 0;
        if matches!(operator, LabelOperator::GreaterThan | LabelOperator::LessThan) {
            for (at, value) in values.iter().enumerate() {
                match value.parse() {
                    Ok(number) => bound = number,
                    Err(_) => errors.push(FieldError::invalid(
                        format!("values[{at}]"),
                        &Value::String(value.clone()),
                        "for 'Gt', 'Lt' operators, the value must be an integer",
                    )),
                }
            }
        }

        errors.extend(values.iter().enumerate().filter_map(|(at, value)| value_error(&key, at, value)));
        if !errors.is_empty() {
            return Err(crate::field::aggregate(&errors));
        }

        let mut sorted = values.clone();
        sorted.sort_unstable();
        Ok(LabelRequirement { key, operator, values, sorted, bound })
    }

    /// The key of the label.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// The operator.
    pub fn operator(&self) -> LabelOperator {
        self.operator
    }

    /// The values, in the order in which they were given.
    pub fn values(&self) -> &[Str] {
        &self.values
    }

    /// Whether `labels` meet the requirement.
    pub fn matches(&self, labels: &Map) -> bool {
        self.admits(labels.get(&self.key).map(|value| value.as_str().unwrap_or_default()))
    }

    /// Whether a label with this value meets the requirement. `None` means that the label is absent.
    pub fn admits(&self, label: Option<&str>) -> bool {
        match self.operator {
            LabelOperator::In | LabelOperator::Equals | LabelOperator::DoubleEquals => {
                label.is_some_and(|text| self.has_value(text))
            }
            LabelOperator::NotIn | LabelOperator::NotEquals => label.is_none_or(|text| !self.has_value(text)),
            LabelOperator::Exists => label.is_some(),
            LabelOperator::DoesNotExist => label.is_none(),
            LabelOperator::GreaterThan => integer(label).is_some_and(|number| number > self.bound),
            LabelOperator::LessThan => integer(label).is_some_and(|number| number < self.bound),
        }
    }

    fn has_value(&self, text: &str) -> bool {
        self.sorted.binary_search_by(|value| value.as_str().cmp(text)).is_ok()
    }

    /// The only value that the label may have, or `None` when several values meet the requirement.
    pub(super) fn exact(&self) -> Option<&str> {
        use LabelOperator::{DoubleEquals, Equals, In};
        match (self.operator, self.values.as_slice()) {
            (Equals | DoubleEquals | In, [only]) => Some(only),
            _ => None,
        }
    }
}

fn integer(label: Option<&str>) -> Option<i64> {
    label?.parse().ok()
}

/// The error of a label key, if it is invalid.
pub(super) fn key_error(path: &str, key: &str) -> Option<FieldError> {
    let errors = names::qualified_name(key);
    if errors.is_empty() {
        return None;
    }
    Some(FieldError::invalid(path, &Value::from(key), errors.join("; ")))
}

fn value_error(key: &str, at: usize, value: &Str) -> Option<FieldError> {
    let errors = names::label_value(value);
    if errors.is_empty() {
        return None;
    }

    let path = format!("values[{at}][{key}]");
    Some(FieldError::invalid(path, &Value::String(value.clone()), errors.join("; ")))
}

/// The error of a wrong number of values.
fn count_error(operator: LabelOperator, values: &[Str]) -> Option<FieldError> {
    let (is_valid, detail) = match operator {
        LabelOperator::In | LabelOperator::NotIn => {
            (!values.is_empty(), "for 'in', 'notin' operators, values set can't be empty")
        }
        LabelOperator::Equals | LabelOperator::DoubleEquals | LabelOperator::NotEquals => {
            (values.len() == 1, "exact-match compatibility requires one single value")
        }
        LabelOperator::Exists | LabelOperator::DoesNotExist => {
            (values.is_empty(), "values set must be empty for exists and does not exist")
        }
        LabelOperator::GreaterThan | LabelOperator::LessThan => {
            (values.len() == 1, "for 'Gt', 'Lt' operators, exactly one value is required")
        }
    };
    if is_valid {
        return None;
    }

    let bad_value: Value = match values {
        [] => Value::Null,
        _ => values.iter().cloned().map(Value::String).collect(),
    };
    Some(FieldError::new(FieldErrorKind::Invalid, "values", detail).showing(&bad_value))
}

/// Prints it as in a selector, with sorted values.
impl fmt::Display for LabelRequirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = &self.key;
        let values = self.sorted.join(",");
        match self.operator {
            LabelOperator::Exists => write!(f, "{key}"),
            LabelOperator::DoesNotExist => write!(f, "!{key}"),
            LabelOperator::In => write!(f, "{key} in ({values})"),
            LabelOperator::NotIn => write!(f, "{key} notin ({values})"),
            LabelOperator::GreaterThan => write!(f, "{key}>{values}"),
            LabelOperator::LessThan => write!(f, "{key}<{values}"),
            exact => write!(f, "{key}{}{values}", exact.as_str()),
        }
    }
}
