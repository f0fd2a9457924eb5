//! Errors about one field of an object, with the messages of k8s.io/apimachinery's field package.

pub use crate::go_quote::{go_quote, is_printable};
use crate::value::{Value, to_json};
use std::collections::HashSet;
use std::fmt;

/// The kind of a field's error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldErrorKind {
    /// A referenced object does not exist.
    NotFound,
    /// A required value is missing.
    Required,
    /// A value occurs twice where it must be unique.
    Duplicate,
    /// A malformed or out-of-range value.
    Invalid,
    /// The value is not one of the allowed ones.
    NotSupported,
    /// The value is valid in general but not in this situation.
    Forbidden,
    /// Longer than allowed.
    TooLong,
    /// More items than allowed.
    TooMany,
    /// The check itself failed.
    Internal,
    /// A value of the wrong type.
    TypeInvalid,
}

impl FieldErrorKind {
    /// The machine-readable reason in `details.causes`.
    pub fn reason(self) -> &'static str {
        match self {
            FieldErrorKind::NotFound => "FieldValueNotFound",
            FieldErrorKind::Required => "FieldValueRequired",
            FieldErrorKind::Duplicate => "FieldValueDuplicate",
            FieldErrorKind::Invalid => "FieldValueInvalid",
            FieldErrorKind::NotSupported => "FieldValueNotSupported",
            FieldErrorKind::Forbidden => "FieldValueForbidden",
            FieldErrorKind::TooLong => "FieldValueTooLong",
            FieldErrorKind::TooMany => "FieldValueTooMany",
            FieldErrorKind::Internal => "InternalError",
            FieldErrorKind::TypeInvalid => "FieldValueTypeInvalid",
        }
    }

    fn description(self) -> &'static str {
        match self {
            FieldErrorKind::NotFound => "Not found",
            FieldErrorKind::Required => "Required value",
            FieldErrorKind::Duplicate => "Duplicate value",
            FieldErrorKind::Invalid | FieldErrorKind::TypeInvalid => "Invalid value",
            FieldErrorKind::NotSupported => "Unsupported value",
            FieldErrorKind::Forbidden => "Forbidden",
            FieldErrorKind::TooLong => "Too long",
            FieldErrorKind::TooMany => "Too many",
            FieldErrorKind::Internal => "Internal error",
        }
    }

    /// Whether the message contains the invalid value.
    fn shows_value(self) -> bool {
        !matches!(
            self,
            FieldErrorKind::Required
                | FieldErrorKind::Forbidden
                | FieldErrorKind::TooLong
                | FieldErrorKind::Internal
        )
    }
}

/// An error about one field.
#[derive(Clone, Debug, PartialEq)]
pub struct FieldError {
    /// The kind of the error.
    pub kind: FieldErrorKind,
    /// The path of the field, such as `spec.containers[0].name`. An empty path prints as `[]`, like Go's nil path.
    pub path: String,
    /// The invalid value as the message prints it, or `None` to leave it out.
    pub shown: Option<String>,
    /// A description of what would be valid.
    pub detail: String,
}

/// Number as Go's `%v` prints a float: with an exponent below 1e-4 and from 1e6 on.
pub fn go_float(number: impl fmt::Display + fmt::LowerExp) -> String {
    let text = format!("{number:e}");
    let Some((digits, exponent)) = text.split_once('e') else { return text };
    match exponent.parse::<i32>() {
        Ok(exponent @ ..-4) => format!("{digits}e-{:02}", exponent.unsigned_abs()),
        Ok(exponent @ 6..) => format!("{digits}e+{exponent:02}"),
        _ => format!("{number}"),
    }
}

/// Joins errors as Go prints an aggregate: a single one as it is, several in brackets, and equal ones only once.
pub fn aggregate(errors: impl IntoIterator<Item = impl ToString>) -> String {
    let texts: Vec<String> = errors.into_iter().map(|error| error.to_string()).collect();

    // A set, because a selector or an object can have a hundred thousand errors.
    let mut seen = HashSet::new();
    let unique: Vec<&str> = texts.iter().map(String::as_str).filter(|text| seen.insert(*text)).collect();

    match unique.as_slice() {
        [only] => (*only).to_owned(),
        many => format!("[{}]", many.join(", ")),
    }
}

impl FieldError {
    /// An error that does not print the value.
    pub fn new(kind: FieldErrorKind, path: impl Into<String>, detail: impl Into<String>) -> FieldError {
        FieldError { kind, path: path.into(), shown: None, detail: detail.into() }
    }

    /// The error of a missing value.
    pub fn required(path: impl Into<String>, detail: impl Into<String>) -> FieldError {
        FieldError::new(FieldErrorKind::Required, path, detail)
    }

    /// The error of a value that is not allowed here.
    pub fn forbidden(path: impl Into<String>, detail: impl Into<String>) -> FieldError {
        FieldError::new(FieldErrorKind::Forbidden, path, detail)
    }

    /// The error of a malformed value.
    pub fn invalid(path: impl Into<String>, value: &Value, detail: impl Into<String>) -> FieldError {
        FieldError::new(FieldErrorKind::Invalid, path, detail).showing(value)
    }

    /// The error of a value that occurs twice.
    pub fn duplicate(path: impl Into<String>, value: &Value) -> FieldError {
        FieldError::new(FieldErrorKind::Duplicate, path, "").showing(value)
    }

    /// The error of a reference to an object that does not exist.
    pub fn not_found(path: impl Into<String>, value: &Value) -> FieldError {
        FieldError::new(FieldErrorKind::NotFound, path, "").showing(value)
    }

    /// The error of a value that is not in `allowed`. The message lists `allowed` in the given order.
    pub fn not_supported(path: impl Into<String>, value: &Value, allowed: &[&str]) -> FieldError {
        let quoted: Vec<String> = allowed.iter().map(|word| format!("{word:?}")).collect();
        let detail = if quoted.is_empty() {
            String::new()
        } else {
            format!("supported values: {}", quoted.join(", "))
        };
        FieldError::new(FieldErrorKind::NotSupported, path, detail).showing(value)
    }

    /// The error of a value longer than `max` bytes.
    pub fn too_long(path: impl Into<String>, max: usize) -> FieldError {
        let bytes = if max == 1 { "byte" } else { "bytes" };
        FieldError::new(FieldErrorKind::TooLong, path, format!("may not be more than {max} {bytes}"))
    }

    /// The error of `actual` items where only `max` are allowed.
    pub fn too_many(path: impl Into<String>, actual: usize, max: usize) -> FieldError {
        let items = if max == 1 { "item" } else { "items" };
        FieldError {
            shown: Some(actual.to_string()),
            ..FieldError::new(FieldErrorKind::TooMany, path, format!("must have at most {max} {items}"))
        }
    }

    /// The same error with `value` in its message: text in Go's quotes, anything else as Go prints it.
    #[must_use]
    pub fn showing(mut self, value: &Value) -> FieldError {
        self.shown = Some(match value.plain() {
            Value::Null => "null".to_owned(),
            Value::String(text) => go_quote(text),
            Value::Float(number) => go_float(*number),
            other => String::from_utf8_lossy(&to_json(other)).into_owned(),
        });
        self
    }

    /// The message without the path, as in `details.causes`.
    pub fn body(&self) -> String {
        let mut text = self.kind.description().to_owned();
        if self.kind.shows_value()
            && let Some(shown) = &self.shown
        {
            text = format!("{text}: {shown}");
        }
        if !self.detail.is_empty() {
            text = format!("{text}: {}", self.detail);
        }
        text
    }
}

impl fmt::Display for FieldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = if self.path.is_empty() { "[]" } else { self.path.as_str() };
        write!(f, "{path}: {}", self.body())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_match_kubernetes() {
        let unsupported = FieldError::not_supported("fieldValidation", &"bogus".into(), &["", "Ignore"]);
        assert_eq!(
            unsupported.to_string(),
            "fieldValidation: Unsupported value: \"bogus\": supported values: \"\", \"Ignore\""
        );

        assert_eq!(FieldError::too_long("", 5).to_string(), "[]: Too long: may not be more than 5 bytes");

        let invalid =
            FieldError::invalid("spec.replicas", &Value::Int(-1), "must be greater than or equal to 0");
        assert_eq!(
            invalid.to_string(),
            "spec.replicas: Invalid value: -1: must be greater than or equal to 0"
        );

        assert_eq!(FieldError::required("metadata.name", "").to_string(), "metadata.name: Required value");
    }

    #[test]
    fn floats_match_go() {
        for (number, text) in
            [(1.5, "1.5"), (1e6, "1e+06"), (999_999.5, "999999.5"), (1e-5, "1e-05"), (0.0, "0")]
        {
            assert_eq!(go_float(number), text);
        }
        assert_eq!(FieldError::duplicate("a", &Value::Float(2e7)).to_string(), "a: Duplicate value: 2e+07");
    }

    /// Comparing each error with all earlier ones would take minutes.
    #[test]
    fn equal_errors_are_printed_once() {
        let errors: Vec<FieldError> =
            (0..200_000).map(|number| FieldError::required(format!("a[{}]", number / 2), "")).collect();
        let text = aggregate(&errors);
        assert!(text.starts_with("[a[0]: Required value, a[1]: Required value, "));
        assert_eq!(text.matches("Required").count(), 100_000);
    }
}
