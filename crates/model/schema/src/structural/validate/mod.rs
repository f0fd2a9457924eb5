//! Validation of values by kube-openapi's validator, with its messages and its order.
//!
//! Members are validated in their order, which is that of their names; upstream's order is random.

mod alternatives;
mod containers;
mod scalars;

use super::Scope;
use super::correlation::Changes;
use super::defaults::{TooManyDefaults, too_many_defaults};
use super::format::Format;
use super::schema::{Constraints, SchemaType, Structural};
use crate::validation::{ErrorList, FieldValue, error_size};
use pintle_meta::evaluation::{Budget, Shortage};
use pintle_meta::field::FieldErrorKind;
use pintle_meta::{FieldError, KubernetesVersion, UngatedChange, Value};
use std::collections::HashSet;
use std::fmt;

/// Limit of checks, each of which compares one value with one schema. Long texts count several times. Real objects
/// need less than a thousandth.
const CHECKS_MAX: u64 = 20_000_000;

/// Checks that take as long as making an error.
const ERROR_CHECKS: u64 = 8;

/// Bytes of an error that take as long to write as one check.
const ERROR_BYTES_PER_CHECK: usize = 16;

/// Bytes of all errors, also of alternatives that are dropped later.
const ERROR_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Errors of the values of an object. With `old`, errors in values that have not changed are dropped. With
/// [`Scope::Status`], only the status is validated. Formats that `min_compatibility` lacks are ignored.
///
/// Upstream: apiserver/validation.ValidateCustomResource, apiserver/validation.ValidateCustomResourceUpdate
pub fn validate_values(
    schema: &Structural,
    object: &Value,
    old: Option<&Value>,
    scope: Scope,
    min_compatibility: KubernetesVersion,
    budget: Budget<'_>,
    errors: &mut ErrorList,
) {
    let purpose = Purpose::Object { min_compatibility };
    match scope {
        // Decoding cannot report this error.
        Scope::Object if too_many_defaults(schema, object) => {
            errors.push(FieldError::new(FieldErrorKind::Internal, "<nil>", TooManyDefaults.to_string()));
        }
        Scope::Object => run(schema, object, old, &String::new, purpose, budget, errors),
        Scope::Status => {
            let (Some(status), Some(schema)) = (object.get("status"), schema.property("status")) else {
                return;
            };
            let old_status = old.and_then(|old| old.get("status"));
            run(schema, status, old_status, &|| "status".to_owned(), purpose, budget, errors);
        }
    }
}

/// Number of checks that are left for one object, or for all defaults of a CRD.
#[derive(Debug)]
pub struct Checks(u64);

impl Default for Checks {
    fn default() -> Checks {
        Checks(CHECKS_MAX)
    }
}

/// Errors of the default of a schema, which is at `field`. The defaults of a CRD share `checks`.
///
/// Upstream: apiserver/schema/defaulting.validate
pub fn default_errors(
    schema: &Structural,
    field: &FieldValue<'_>,
    checks: &mut Checks,
    budget: Budget<'_>,
    errors: &mut ErrorList,
) {
    if checks.0 > 0 {
        run(schema, &schema.default, None, &|| field.path(), Purpose::Default(checks), budget, errors);
    }
}

/// What a validated value is.
enum Purpose<'a> {
    /// An object, or its status.
    Object { min_compatibility: KubernetesVersion },
    /// A default, with the checks that all defaults of its CRD share.
    Default(&'a mut Checks),
}

fn run(
    schema: &Structural,
    value: &Value,
    old: Option<&Value>,
    prefix: &dyn Fn() -> String,
    purpose: Purpose<'_>,
    budget: Budget<'_>,
    errors: &mut ErrorList,
) {
    let (shared_checks, min_compatibility) = match purpose {
        Purpose::Object { min_compatibility } => (None, min_compatibility),
        Purpose::Default(checks) => (Some(checks), KubernetesVersion::NEWEST),
    };
    let mut validator = Validator {
        prefix,
        of_default: shared_checks.is_some(),
        min_compatibility,
        checks_ranges: UngatedChange::NumbersHaveRangeOfFormat.applies(errors.version()),
        checks_left: shared_checks.as_ref().map_or(CHECKS_MAX, |checks| checks.0),
        budget,
        shortage: None,
        bytes_left: ERROR_BYTES_MAX,
        changes: Changes::default(),
    };
    let outcome = validator.validate(schema, value, old, &Path::Root);
    if let Some(checks) = shared_checks {
        checks.0 = validator.checks_left;
    }

    let root_path = || Path::Root.below(&prefix());
    if validator.checks_left == 0 {
        let detail = match validator.shortage {
            Some(shortage) => shortage.to_string(),
            None => format!(
                "validation stopped after {CHECKS_MAX} checks; use a smaller object or a simpler schema"
            ),
        };
        errors.push(FieldError::new(FieldErrorKind::Internal, root_path(), detail));
        return;
    }

    if outcome.errors.is_empty() && !outcome.is_valid {
        errors.push(FieldError::new(FieldErrorKind::Internal, root_path(), "the object has too many errors"));
    }

    let mut seen = HashSet::new();
    let is_new = |error: &FieldError| seen.insert((error.path.clone(), error.detail.clone()));
    errors.extend(outcome.errors.into_iter().filter(is_new));
}

struct Validator<'a> {
    /// Returns the path of the value that is validated. Messages do not contain it.
    prefix: &'a dyn Fn() -> String,
    /// Whether the value is a default: kube-apiserver validates these with all formats, and without int-or-string.
    of_default: bool,
    /// Only the formats of this Kubernetes version are checked.
    min_compatibility: KubernetesVersion,
    /// Whether numbers must be in the range of their type and format.
    checks_ranges: bool,
    /// 0 after validation has stopped.
    checks_left: u64,
    budget: Budget<'a>,
    /// Set if that is why validation has stopped.
    shortage: Option<Shortage>,
    bytes_left: usize,
    changes: Changes<'a>,
}

impl<'a> Validator<'a> {
    /// Upstream: validation/validate.SchemaValidator.Validate, apiserver/validation.ratchetingValueValidator.Validate
    fn validate(
        &mut self,
        schema: &Structural,
        value: &'a Value,
        old: Option<&'a Value>,
        path: &Path<'_>,
    ) -> Outcome {
        if !self.count(1) {
            return Outcome::default();
        }

        let outcome = self.validate_keywords(schema, value, old, path);
        // Ratcheting: an update may keep an invalid value as it is.
        match old {
            Some(old) if !outcome.is_valid && self.changes.is_unchanged(schema, value, old) => {
                Outcome { matches: outcome.matches, ..Outcome::default() }
            }
            _ => outcome,
        }
    }

    fn validate_keywords(
        &mut self,
        schema: &Structural,
        value: &'a Value,
        old: Option<&'a Value>,
        path: &Path<'_>,
    ) -> Outcome {
        let constraints = schema.constraints.as_deref();
        let mut outcome = Outcome::default();

        self.validate_type(schema, value, path, &mut outcome);
        if value.is_null() {
            if let Some(constraints) = constraints {
                self.validate_enum(constraints, value, path, &mut outcome);
            }
            return outcome;
        }

        if let Some(constraints) = constraints {
            self.validate_alternatives(constraints, value, path, &mut outcome);
        }

        // The sums are those of upstream, which counts validators that apply, some of them twice.
        outcome.matches += 4;
        match value.plain() {
            Value::String(text) => {
                outcome.matches += 1;
                if let Some(constraints) = constraints {
                    self.validate_string(constraints, text, path, &mut outcome);
                }
            }
            Value::Int(_) | Value::Float(_) => {
                outcome.matches += 2;
                // Also without constraints: integers have a range.
                self.validate_number(schema, value, path, &mut outcome);
            }
            Value::List(list) => {
                outcome.matches += 2;
                self.validate_list(schema, list, old, path, &mut outcome);
            }
            _ => {}
        }

        if let Some(constraints) = constraints {
            self.validate_enum(constraints, value, path, &mut outcome);
        }
        if let Value::Map(map) = value {
            outcome.matches += 1;
            self.validate_object(schema, map, old, path, &mut outcome);
        }
        outcome
    }

    /// Counts checks; false if validation has stopped.
    fn count(&mut self, checks: u64) -> bool {
        if let Err(shortage) = self.budget.spend(checks.saturating_mul(scalars::STEPS_PER_CHECK)) {
            self.stop(shortage);
        }
        self.checks_left = self.checks_left.saturating_sub(checks);
        self.checks_left > 0
    }

    /// The outcome no longer counts after this, so no alternative and no ratcheting can hide the shortage.
    fn stop(&mut self, shortage: Shortage) {
        self.shortage = Some(shortage);
        self.checks_left = 0;
    }

    fn has_stopped(&self) -> bool {
        self.checks_left == 0
    }

    /// Adds an error at `path`. `shown` is the value that the error shows.
    fn error(
        &mut self,
        outcome: &mut Outcome,
        kind: FieldErrorKind,
        path: &Path<'_>,
        shown: Option<String>,
        detail: String,
    ) {
        let field_path = path.below(&(self.prefix)());
        self.push(outcome, FieldError { kind, path: field_path, shown, detail });
    }

    /// Adds an error without a path, as upstream does for alternatives.
    fn error_without_path(&mut self, outcome: &mut Outcome, detail: String) {
        let field_path = Path::Root.below(&(self.prefix)());
        self.push(outcome, FieldError::invalid(field_path, &"".into(), detail));
    }

    fn push(&mut self, outcome: &mut Outcome, error: FieldError) {
        outcome.is_valid = false;

        let size = error_size(&error);
        // An error takes longer than a check.
        self.count(ERROR_CHECKS + (size / ERROR_BYTES_PER_CHECK) as u64);
        if size <= self.bytes_left {
            self.bytes_left -= size;
            outcome.errors.push(error);
        }
    }

    /// Types that a value may have.
    fn types(&self, schema: &Structural) -> &'static [SchemaType] {
        if schema.int_or_string && !self.of_default {
            return &[SchemaType::Integer, SchemaType::String];
        }
        match schema.ty {
            None => &[],
            Some(SchemaType::Array) => &[SchemaType::Array],
            Some(SchemaType::Boolean) => &[SchemaType::Boolean],
            Some(SchemaType::Integer) => &[SchemaType::Integer],
            Some(SchemaType::Number) => &[SchemaType::Number],
            Some(SchemaType::Object) => &[SchemaType::Object],
            Some(SchemaType::String) => &[SchemaType::String],
        }
    }

    /// Format by which a value is checked, or "".
    fn format<'b>(&self, constraints: &'b Constraints) -> &'b str {
        let is_known = match constraints.checked_format {
            Some(Format::Number) => self.checks_ranges,
            Some(format) => format.exists_in(self.min_compatibility),
            None => false,
        };
        let is_checked = self.of_default || is_known;
        if is_checked { &constraints.format } else { "" }
    }
}

fn length(length: usize) -> i64 {
    i64::try_from(length).unwrap_or(i64::MAX)
}

/// Errors of a value, and how much of a schema it matches.
#[derive(Debug)]
struct Outcome {
    /// Errors in order. Some are missing if there are too many.
    errors: Vec<FieldError>,
    /// Whether there was no error.
    is_valid: bool,
    /// Number of checks that applied. Of several alternatives that fail, the errors of the one with the highest
    /// number are returned.
    matches: u64,
}

impl Default for Outcome {
    fn default() -> Outcome {
        Outcome { errors: Vec::new(), is_valid: true, matches: 0 }
    }
}

impl Outcome {
    /// Adds the result of a part of the value, or of another schema.
    fn merge(&mut self, mut other: Outcome) {
        if self.errors.is_empty() {
            self.errors = other.errors;
        } else {
            self.errors.append(&mut other.errors);
        }
        self.is_valid &= other.is_valid;
        self.matches += other.matches;
    }
}

/// Path from the validated value, as kube-openapi's messages show it. Paths are on the stack and only become text for
/// errors.
#[derive(Debug)]
pub(super) enum Path<'a> {
    /// The validated value.
    Root,
    /// Property of an object.
    Member(&'a Path<'a>, &'a str),
    /// Value of a map.
    Key(&'a Path<'a>, &'a str),
    /// Item of a list.
    Index(&'a Path<'a>, usize),
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Path::Root => Ok(()),
            Path::Member(Path::Root, name) => f.write_str(name),
            Path::Member(parent, name) | Path::Key(parent, name) => write!(f, "{parent}.{name}"),
            Path::Index(parent, index) => write!(f, "{parent}[{index}]"),
        }
    }
}

impl Path<'_> {
    /// Field path below `prefix`, which may be empty.
    fn below(&self, prefix: &str) -> String {
        let path = self.to_string();
        match (prefix, path.strip_prefix('.').unwrap_or(&path)) {
            ("", "") => "<nil>".to_owned(),
            ("", path) => path.to_owned(),
            (prefix, "") => prefix.to_owned(),
            (prefix, path) => format!("{prefix}.{path}"),
        }
    }
}
