//! Status of a PodCertificateRequest: it changes once, to Issued, Denied or Failed.

use super::issued;
use pintle_meta::FieldError;
use pintle_schema::validation::{ErrorList, FieldValue, validate_conditions};

const OUTCOMES: [&str; 3] = ["Issued", "Denied", "Failed"];

/// Fields that only an issued request has.
const CERTIFICATE_FIELDS: [&str; 4] = ["certificateChain", "notBefore", "beginRefreshAt", "notAfter"];

/// Upstream: certificates.ValidatePodCertificateRequestStatusUpdate
pub(super) fn validate_status_update(
    request: &FieldValue<'_>,
    old: &FieldValue<'_>,
    now_unix_seconds: i64,
    errors: &mut ErrorList,
) {
    let status = request.get("status");
    let old_status = old.get("status");

    let errors_before = errors.len();
    validate_single_outcome(&status.get("conditions"), errors);
    validate_conditions(&status.get("conditions"), errors);
    if errors.len() > errors_before {
        return;
    }

    let has_changed = !status.is_equal(&old_status);
    let has_certificate = CERTIFICATE_FIELDS.iter().any(|member| !status.get(member).is_empty());
    let detail = match (outcome(&old_status), outcome(&status)) {
        (Some(_), _) if has_changed => "immutable after PodCertificateRequest is issued, denied, or failed",
        (None, Some("Issued")) => {
            issued::validate_certificate(request, now_unix_seconds, errors);
            return;
        }
        (None, Some(_)) if has_certificate => {
            "non-condition status fields must be empty when denying or failing the PodCertificateRequest"
        }
        (None, None) if has_changed => {
            r#"status is immutable unless transitioning to "Issued", "Denied", or "Failed""#
        }
        _ => return,
    };
    errors.push(status.invalid_without_value(detail));
}

/// At most one condition, which is true.
fn validate_single_outcome(conditions: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut has_outcome = false;
    for (index, condition) in conditions.list().iter().enumerate() {
        // kube-apiserver has a dot before the index.
        let path = |member: &str| format!("{}.[{index}].{member}", conditions.path());
        let ty = &condition["type"];
        if !OUTCOMES.contains(&condition.text_at(&["type"])) {
            errors.push(FieldError::not_supported(path("type"), ty, &OUTCOMES));
            continue;
        }

        if has_outcome {
            let detail = r#"There may be at most one condition with type "Issued", "Denied", or "Failed""#;
            errors.push(FieldError::invalid(path("type"), ty, detail));
        }
        has_outcome = true;
        if condition.text_at(&["status"]) != "True" {
            errors.push(FieldError::not_supported(path("status"), &condition["status"], &["True"]));
        }
    }
}

fn outcome<'a>(status: &FieldValue<'a>) -> Option<&'a str> {
    let conditions = status.value().items_at(&["conditions"]).iter();
    let true_conditions = conditions.filter(|condition| condition.text_at(&["status"]) == "True");
    true_conditions.map(|condition| condition.text_at(&["type"])).find(|ty| OUTCOMES.contains(ty))
}
