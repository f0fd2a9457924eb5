//! Validation of an AuthorizationConfiguration.

use super::{ConfigurationError, nanos, parse_mode};
use crate::authorization::webhook::match_conditions;
use pintle_cel::Program;
use pintle_config::AuthorizationMode;
use pintle_meta::field::FieldError;
use pintle_meta::names::dns1123_subdomain;
use pintle_meta::{Value, time};
use std::path::Path;
use std::sync::Arc;

/// Maximum timeout of a webhook, in nanoseconds.
const TIMEOUT_MAX: i64 = 30_000_000_000;
/// Maximum number of match conditions of a webhook.
const CONDITIONS_MAX: usize = 64;

/// Checks the authorizers. Returns the match conditions of each, or all errors.
///
/// Upstream: validation.ValidateAuthorizationConfiguration
pub(super) fn validate(authorizers: &[Value]) -> Result<Vec<Vec<Arc<Program>>>, ConfigurationError> {
    let mut errors = Vec::new();
    if authorizers.is_empty() {
        errors.push(FieldError::required("authorizers", "at least one authorization mode must be defined"));
    }

    let mut seen_modes = Vec::new();
    let mut seen_names = Vec::new();
    let mut conditions = Vec::new();
    for (index, entry) in authorizers.iter().enumerate() {
        let path = format!("authorizers[{index}]");

        let mode = match validate_type(entry.text_at(&["type"]), &seen_modes, &path) {
            Ok(mode) => mode,
            Err(error) => {
                errors.push(error);
                continue;
            }
        };
        seen_modes.push(mode);

        let name = entry.text_at(&["name"]);
        validate_name(name, &seen_names, &path, &mut errors);
        seen_names.push(name);

        conditions.push(validate_settings(mode, &entry["webhook"], &path, &mut errors));
    }

    if errors.is_empty() { Ok(conditions) } else { Err(ConfigurationError::Invalid(errors)) }
}

/// Checks the names, which only webhooks can choose, and that no required type is missing.
///
/// Upstream: authorizer.LoadAndValidateData
pub(super) fn validate_names_and_types(
    authorizers: &[Value],
    required: &[AuthorizationMode],
) -> Result<(), ConfigurationError> {
    let mut errors = Vec::new();
    for entry in authorizers {
        let mode = entry.text_at(&["type"]);
        let name = entry.text_at(&["name"]);
        let expected = mode.to_lowercase();
        if mode != AuthorizationMode::Webhook.name() && name != expected {
            errors.push(format!("expected name {expected} for authorizer {mode} instead of {name}"));
        }
    }

    let has_type = |mode: &str| authorizers.iter().any(|entry| entry.text_at(&["type"]) == mode);
    let mut missing: Vec<&str> =
        required.iter().map(|mode| mode.name()).filter(|mode| !has_type(mode)).collect();
    missing.sort_unstable();
    if !missing.is_empty() {
        errors.push(format!("missing required types: [{}]", missing.join(" ")));
    }

    if errors.is_empty() { Ok(()) } else { Err(ConfigurationError::NamesAndTypes(errors)) }
}

fn validate_type(
    name: &str,
    seen: &[AuthorizationMode],
    path: &str,
) -> Result<AuthorizationMode, FieldError> {
    let path = format!("{path}.type");
    if name.is_empty() {
        return Err(FieldError::required(path, ""));
    }

    let Some(mode) = parse_mode(name) else {
        let known = AuthorizationMode::ALL.map(AuthorizationMode::name);
        return Err(FieldError::not_supported(path, &name.into(), &known));
    };

    if mode != AuthorizationMode::Webhook && seen.contains(&mode) {
        return Err(FieldError::duplicate(path, &name.into()));
    }
    Ok(mode)
}

fn validate_name(name: &str, seen: &[&str], path: &str, errors: &mut Vec<FieldError>) {
    let path = format!("{path}.name");
    let problems = dns1123_subdomain(name);

    if name.is_empty() {
        errors.push(FieldError::required(path, ""));
    } else if seen.contains(&name) {
        errors.push(FieldError::duplicate(path, &name.into()));
    } else if !problems.is_empty() {
        let detail = format!("authorizer name is invalid: {}", problems.join(", "));
        errors.push(FieldError::invalid(path, &name.into(), detail));
    }
}

/// Checks the field `webhook`, which only webhooks have. Returns its match conditions.
fn validate_settings(
    mode: AuthorizationMode,
    webhook: &Value,
    path: &str,
    errors: &mut Vec<FieldError>,
) -> Vec<Arc<Program>> {
    if mode != AuthorizationMode::Webhook {
        if !webhook.is_null() {
            let detail = "may only be specified when type=Webhook";
            errors.push(FieldError::invalid(format!("{path}.webhook"), &"non-null".into(), detail));
        }
        return Vec::new();
    }

    if webhook.is_null() {
        errors.push(FieldError::required(format!("{path}.webhook"), "required when type=Webhook"));
        return Vec::new();
    }
    validate_webhook(webhook, path, errors)
}

/// Returns the match conditions. As in kube-apiserver, the paths of the errors omit `webhook`.
///
/// Upstream: validation.ValidateWebhookConfiguration
fn validate_webhook(webhook: &Value, path: &str, errors: &mut Vec<FieldError>) -> Vec<Arc<Program>> {
    validate_durations(webhook, path, errors);
    validate_choice(webhook, "subjectAccessReviewVersion", &["v1", "v1beta1"], path, errors);

    let conditions = webhook.items_at(&["matchConditions"]);
    let version_field = "matchConditionSubjectAccessReviewVersion";
    if !webhook.text_at(&[version_field]).is_empty() {
        validate_choice(webhook, version_field, &["v1"], path, errors);
    } else if !conditions.is_empty() {
        let detail = "required if match conditions are specified";
        errors.push(FieldError::required(format!("{path}.{version_field}"), detail));
    }

    validate_choice(webhook, "failurePolicy", &["NoOpinion", "Deny"], path, errors);
    validate_connection(&webhook["connectionInfo"], &format!("{path}.connectionInfo"), errors);
    validate_match_conditions(conditions, &format!("{path}.matchConditions"), errors)
}

fn validate_durations(webhook: &Value, path: &str, errors: &mut Vec<FieldError>) {
    let shown = |nanos| Value::from(time::Duration::from_nanos(nanos).to_string());

    let timeout = nanos(webhook, "timeout");
    if timeout == 0 {
        errors.push(FieldError::required(format!("{path}.timeout"), ""));
    } else if !(0..=TIMEOUT_MAX).contains(&timeout) {
        let detail = "must be > 0s and <= 30s";
        errors.push(FieldError::invalid(format!("{path}.timeout"), &shown(timeout), detail));
    }

    for field in ["authorizedTTL", "unauthorizedTTL"] {
        let ttl = nanos(webhook, field);
        if ttl < 0 {
            errors.push(FieldError::invalid(format!("{path}.{field}"), &shown(ttl), "must be > 0s"));
        }
    }
}

/// Checks a required field with these allowed values.
fn validate_choice(webhook: &Value, field: &str, allowed: &[&str], path: &str, errors: &mut Vec<FieldError>) {
    let value = webhook.text_at(&[field]);
    if value.is_empty() {
        errors.push(FieldError::required(format!("{path}.{field}"), ""));
    } else if !allowed.contains(&value) {
        errors.push(FieldError::not_supported(format!("{path}.{field}"), &value.into(), allowed));
    }
}

fn validate_connection(connection: &Value, path: &str, errors: &mut Vec<FieldError>) {
    let type_path = format!("{path}.type");
    let file_path = format!("{path}.kubeConfigFile");
    let file = &connection["kubeConfigFile"];

    match connection.text_at(&["type"]) {
        "" => errors.push(FieldError::required(type_path, "")),
        // kube-apiserver passes the validation and panics.
        "InClusterConfig" => {
            errors.push(FieldError::forbidden(type_path, "an API server can not use InClusterConfig"));
            if !file.is_null() {
                errors.push(FieldError::invalid(file_path, file, "can only be set when type=KubeConfigFile"));
            }
        }
        "KubeConfigFile" => {
            let name = file.as_str().unwrap_or_default();
            if name.is_empty() {
                errors.push(FieldError::required(file_path, ""));
            } else if let Some(detail) = file_problem(Path::new(name)) {
                errors.push(FieldError::invalid(file_path, file, detail));
            }
        }
        other => {
            // kube-apiserver prints its Go struct.
            let shown = Value::from([("Type", other.into()), ("KubeConfigFile", file.clone())]);
            let allowed = ["InClusterConfig", "KubeConfigFile"];
            errors.push(FieldError::not_supported(type_path, &shown, &allowed));
        }
    }
}

/// Why a path can't be that of a kubeconfig file.
fn file_problem(file: &Path) -> Option<String> {
    if !file.is_absolute() {
        return Some("must be an absolute path".to_owned());
    }

    match std::fs::metadata(file) {
        Ok(metadata) if metadata.is_file() => None,
        Ok(_) => Some("must be a regular file".to_owned()),
        Err(error) => Some(format!("error loading file: {error}")),
    }
}

/// Upstream: validation.compileMatchConditions
fn validate_match_conditions(
    conditions: &[Value],
    path: &str,
    errors: &mut Vec<FieldError>,
) -> Vec<Arc<Program>> {
    if conditions.len() > CONDITIONS_MAX {
        errors.push(FieldError::too_many(path, conditions.len(), CONDITIONS_MAX));
        return Vec::new();
    }

    let mut seen = Vec::new();
    let mut programs = Vec::new();
    for (index, condition) in conditions.iter().enumerate() {
        let path = format!("{path}[{index}].expression");
        let expression = condition.text_at(&["expression"]);

        if expression.trim().is_empty() {
            errors.push(FieldError::required(path, ""));
        } else if seen.contains(&expression) {
            errors.push(FieldError::duplicate(path, &expression.into()));
        } else {
            seen.push(expression);
            match match_conditions::compile(expression) {
                Ok(program) => programs.push(program),
                Err(error) => errors.push(FieldError::invalid(path, &expression.into(), error.to_string())),
            }
        }
    }
    programs
}
