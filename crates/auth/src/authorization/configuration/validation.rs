//! Validation of an AuthorizationConfiguration.

use super::{mode, nanos};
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

/// Checks the authorizers. Returns the match conditions of each.
///
/// Upstream: validation.ValidateAuthorizationConfiguration
///
/// # Errors
/// All errors of the authorizers.
pub(super) fn validate(authorizers: &[Value]) -> Result<Vec<Vec<Arc<Program>>>, Vec<FieldError>> {
    let (mut errors, mut conditions) = (Vec::new(), Vec::new());
    if authorizers.is_empty() {
        errors.push(FieldError::required("authorizers", "at least one authorization mode must be defined"));
    }
    let (mut types, mut names) = (Vec::new(), Vec::new());
    for (at, entry) in authorizers.iter().enumerate() {
        let path = |field: &str| format!("authorizers[{at}].{field}");
        let (type_name, name) = (entry.text_at(&["type"]), entry.text_at(&["name"]));
        if type_name.is_empty() {
            errors.push(FieldError::required(path("type"), ""));
            continue;
        }
        let Some(mode) = mode(type_name) else {
            let known = AuthorizationMode::ALL.map(AuthorizationMode::name);
            errors.push(FieldError::not_supported(path("type"), &type_name.into(), &known));
            continue;
        };
        if types.contains(&mode) && mode != AuthorizationMode::Webhook {
            errors.push(FieldError::duplicate(path("type"), &type_name.into()));
            continue;
        }
        types.push(mode);
        let invalid = dns1123_subdomain(name);
        if name.is_empty() {
            errors.push(FieldError::required(path("name"), ""));
        } else if names.contains(&name) {
            errors.push(FieldError::duplicate(path("name"), &name.into()));
        } else if !invalid.is_empty() {
            let detail = format!("authorizer name is invalid: {}", invalid.join(", "));
            errors.push(FieldError::invalid(path("name"), &name.into(), detail));
        }
        names.push(name);
        let settings = entry.get("webhook").filter(|webhook| !webhook.is_null());
        conditions.push(match (mode, settings) {
            (AuthorizationMode::Webhook, Some(settings)) => webhook(settings, &path, &mut errors),
            (AuthorizationMode::Webhook, None) => {
                errors.push(FieldError::required(path("webhook"), "required when type=Webhook"));
                Vec::new()
            }
            (_, Some(_)) => {
                let detail = "may only be specified when type=Webhook";
                errors.push(FieldError::invalid(path("webhook"), &"non-null".into(), detail));
                Vec::new()
            }
            (_, None) => Vec::new(),
        });
    }
    if errors.is_empty() { Ok(conditions) } else { Err(errors) }
}

/// Errors of names, which only webhooks can choose, and of missing types.
///
/// Upstream: authorizer.LoadAndValidateData
pub(super) fn names_and_types(authorizers: &[Value], required: &[AuthorizationMode]) -> Vec<String> {
    let built_in = |entry: &&Value| entry.text_at(&["type"]) != AuthorizationMode::Webhook.name();
    let mut errors = Vec::new();
    for entry in authorizers.iter().filter(built_in) {
        let (mode, name) = (entry.text_at(&["type"]), entry.text_at(&["name"]));
        let expected = mode.to_lowercase();
        if name != expected {
            errors.push(format!("expected name {expected} for authorizer {mode} instead of {name}"));
        }
    }
    let is_there =
        |mode: &AuthorizationMode| authorizers.iter().any(|entry| entry.text_at(&["type"]) == mode.name());
    let mut missing: Vec<&str> =
        required.iter().filter(|mode| !is_there(mode)).map(|mode| mode.name()).collect();
    missing.sort_unstable();
    if !missing.is_empty() {
        errors.push(format!("missing required types: [{}]", missing.join(" ")));
    }
    errors
}

/// Checks the settings of a webhook. Returns its match conditions. The paths of the errors omit `webhook`.
///
/// Upstream: validation.ValidateWebhookConfiguration
fn webhook(
    webhook: &Value,
    path: &dyn Fn(&str) -> String,
    errors: &mut Vec<FieldError>,
) -> Vec<Arc<Program>> {
    let shown = |nanos| Value::from(time::Duration::from_nanos(nanos).to_string());
    match nanos(webhook, "timeout") {
        0 => errors.push(FieldError::required(path("timeout"), "")),
        timeout if !(0..=TIMEOUT_MAX).contains(&timeout) => {
            errors.push(FieldError::invalid(path("timeout"), &shown(timeout), "must be > 0s and <= 30s"));
        }
        _ => {}
    }
    for field in ["authorizedTTL", "unauthorizedTTL"] {
        let ttl = nanos(webhook, field);
        if ttl < 0 {
            errors.push(FieldError::invalid(path(field), &shown(ttl), "must be > 0s"));
        }
    }
    let conditions = webhook.items_at(&["matchConditions"]);
    choice(webhook, "subjectAccessReviewVersion", &["v1", "v1beta1"], Some(""), path, errors);
    let why = (!conditions.is_empty()).then_some("required if match conditions are specified");
    choice(webhook, "matchConditionSubjectAccessReviewVersion", &["v1"], why, path, errors);
    choice(webhook, "failurePolicy", &["NoOpinion", "Deny"], Some(""), path, errors);
    connection(webhook, path, errors);
    match_conditions(conditions, path, errors)
}

/// Checks a field with these allowed values. `required` is the detail of the error for an empty field, or `None` if it
/// may be empty.
fn choice(
    webhook: &Value,
    field: &str,
    allowed: &[&str],
    required: Option<&str>,
    path: &dyn Fn(&str) -> String,
    errors: &mut Vec<FieldError>,
) {
    let value = webhook.text_at(&[field]);
    if value.is_empty() {
        errors.extend(required.map(|why| FieldError::required(path(field), why)));
    } else if !allowed.contains(&value) {
        errors.push(FieldError::not_supported(path(field), &value.into(), allowed));
    }
}

fn connection(webhook: &Value, path: &dyn Fn(&str) -> String, errors: &mut Vec<FieldError>) {
    let (type_path, file_path) = (path("connectionInfo.type"), path("connectionInfo.kubeConfigFile"));
    let file = webhook.at(&["connectionInfo", "kubeConfigFile"]).filter(|file| !file.is_null());
    let invalid =
        |detail: &str| FieldError::invalid(file_path.as_str(), file.unwrap_or(&Value::Null), detail);
    match webhook.text_at(&["connectionInfo", "type"]) {
        "" => errors.push(FieldError::required(type_path, "")),
        // kube-apiserver passes the validation and panics.
        "InClusterConfig" => {
            errors.push(FieldError::forbidden(type_path, "an API server can not use InClusterConfig"));
            errors.extend(file.map(|_| invalid("can only be set when type=KubeConfigFile")));
        }
        "KubeConfigFile" => match file.and_then(Value::as_str).filter(|file| !file.is_empty()) {
            None => errors.push(FieldError::required(file_path, "")),
            Some(name) if !Path::new(name).is_absolute() => errors.push(invalid("must be an absolute path")),
            Some(name) => match std::fs::metadata(name) {
                Err(error) => errors.push(invalid(&format!("error loading file: {error}"))),
                Ok(found) if !found.is_file() => errors.push(invalid("must be a regular file")),
                Ok(_) => {}
            },
        },
        other => {
            let shown = Value::from([
                ("Type", other.into()),
                ("KubeConfigFile", file.cloned().unwrap_or(Value::Null)),
            ]);
            let allowed = ["InClusterConfig", "KubeConfigFile"];
            errors.push(FieldError::not_supported(type_path, &shown, &allowed));
        }
    }
}

/// Upstream: validation.compileMatchConditions
fn match_conditions(
    conditions: &[Value],
    path: &dyn Fn(&str) -> String,
    errors: &mut Vec<FieldError>,
) -> Vec<Arc<Program>> {
    if conditions.len() > CONDITIONS_MAX {
        errors.push(FieldError::too_many(path("matchConditions"), conditions.len(), CONDITIONS_MAX));
        return Vec::new();
    }
    let (mut seen, mut programs) = (Vec::new(), Vec::new());
    for (at, condition) in conditions.iter().enumerate() {
        let path = path(&format!("matchConditions[{at}].expression"));
        let expression = condition.text_at(&["expression"]);
        if expression.trim().is_empty() {
            errors.push(FieldError::required(path, ""));
        } else if seen.contains(&expression) {
            errors.push(FieldError::duplicate(path, &expression.into()));
        } else {
            seen.push(expression);
            match match_conditions::compile(expression) {
                Ok(program) => programs.push(program),
                Err(why) => errors.push(FieldError::invalid(path, &expression.into(), why)),
            }
        }
    }
    programs
}
