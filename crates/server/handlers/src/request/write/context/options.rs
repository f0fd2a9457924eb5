//! Options of create, update and patch requests, decoded from the query and validated in kube-apiserver's
//! order.

use pintle_admission::{Attributes, OperationOptions};
use pintle_context::Query;
use pintle_meta::{FieldError, List, Map, Status, Value};
use pintle_schema::validation::object_meta::field_manager_errors;

/// Handling of unknown and duplicate fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum FieldValidation {
    /// Accept them.
    Ignore,
    /// Accept them with a warning.
    #[default]
    Warn,
    /// Reject the request.
    Strict,
}

/// Options of a create, update or patch.
#[derive(Clone, Debug, Default)]
pub(crate) struct WriteOptions {
    /// Run all stages, but store nothing.
    pub dry_run: bool,
    /// `fieldValidation`; `Warn` if it is not set.
    pub field_validation: FieldValidation,
}

/// Type of the options, which error messages contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OptionsKind {
    /// POST.
    Create,
    /// PUT.
    Update,
    /// PATCH other than server-side apply.
    Patch,
    /// PATCH for server-side apply.
    Apply,
}

impl WriteOptions {
    /// Reads the options of a request.
    ///
    /// # Errors
    /// 422 with kube-apiserver's message.
    pub(crate) fn read(query: &Query, kind: OptionsKind) -> Result<WriteOptions, Status> {
        let dry_run: Vec<&str> = query.all("dryRun").collect();
        let manager = query.first("fieldManager").unwrap_or_default();

        let mut errors = Vec::new();
        if kind == OptionsKind::Patch && query.flag_if_given("force").is_some() {
            errors.push(FieldError::forbidden("force", "may not be specified for non-apply patch"));
        }
        if kind == OptionsKind::Apply && manager.is_empty() {
            errors.push(FieldError::required("fieldManager", "is required for apply patch"));
        }
        errors.extend(field_manager_errors(manager, || "fieldManager".to_owned()));
        errors.extend(dry_run_error(&dry_run));

        let validation = query.first("fieldValidation").unwrap_or_default();
        let field_validation = match validation {
            "" | "Warn" => FieldValidation::Warn,
            "Ignore" => FieldValidation::Ignore,
            "Strict" => FieldValidation::Strict,
            other => {
                let allowed = ["", "Ignore", "Strict", "Warn"];
                errors.push(FieldError::not_supported("fieldValidation", &Value::from(other), &allowed));
                FieldValidation::Warn
            }
        };

        if !errors.is_empty() {
            return Err(Status::invalid("meta.k8s.io", kind.name(), "", &errors));
        }
        Ok(WriteOptions { dry_run: !dry_run.is_empty(), field_validation })
    }
}

/// A patch is a create or an update for admission, and so are its options.
impl OperationOptions for super::WriteContext {
    fn document(&self, attributes: &Attributes<'_>) -> Value {
        let kind = if attributes.is_create() { OptionsKind::Create } else { OptionsKind::Update };
        let given = |name: &'static str| {
            (name, self.query.first(name).filter(|text| !text.is_empty()).map(Value::from))
        };
        options_document(
            kind.name(),
            [dry_run_member(attributes), given("fieldManager"), given("fieldValidation")],
        )
    }
}

/// Options of this kind with those of `members` that have a value.
pub(crate) fn options_document<const N: usize>(kind: &str, members: [(&str, Option<Value>); N]) -> Value {
    let mut options = Map::new();
    options.insert("kind", kind);
    options.insert("apiVersion", "meta.k8s.io/v1");

    for (name, value) in members {
        if let Some(value) = value {
            options.insert(name, value);
        }
    }
    Value::Map(options)
}

/// The member `dryRun` of all options.
pub(crate) fn dry_run_member(attributes: &Attributes<'_>) -> (&'static str, Option<Value>) {
    ("dryRun", if attributes.is_dry_run { Some(Value::from_iter(["All".into()])) } else { None })
}

impl OptionsKind {
    fn name(self) -> &'static str {
        match self {
            OptionsKind::Create => "CreateOptions",
            OptionsKind::Update => "UpdateOptions",
            OptionsKind::Patch | OptionsKind::Apply => "PatchOptions",
        }
    }
}

/// Error for a `dryRun` other than `All`.
pub(crate) fn dry_run_error(values: &[&str]) -> Option<FieldError> {
    if values.iter().all(|value| *value == "All") {
        return None;
    }
    let list: List = values.iter().map(|value| Value::from(*value)).collect();
    Some(FieldError::not_supported("dryRun", &Value::List(list), &["All"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_options_are_rejected() {
        let read = |query: &str, kind| WriteOptions::read(&Query::parse(query), kind);
        assert!(read("dryRun=All&dryRun=All", OptionsKind::Create).unwrap().dry_run);

        let status = read("dryRun=all", OptionsKind::Create).unwrap_err();
        let message = "CreateOptions.meta.k8s.io \"\" is invalid: dryRun: Unsupported value: [\"all\"]: supported values: \"All\"";
        assert_eq!(status.message, message);

        assert_eq!(read("force=true", OptionsKind::Patch).unwrap_err().code, 422);
        assert_eq!(read("fieldManager=a%0Ab", OptionsKind::Update).unwrap_err().code, 422);
    }
}
