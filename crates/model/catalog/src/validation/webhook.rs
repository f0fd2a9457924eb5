//! What admission and conversion webhooks have in common: WebhookClientConfig, which is a URL or a reference to a Service,
//! and the versions of the reviews that they accept.

use pintle_meta::url::Url;
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Versions of AdmissionReview and ConversionReview that the server sends.
pub(super) const REVIEW_VERSIONS: [&str; 2] = ["v1", "v1beta1"];

/// Versions of reviews that a webhook accepts.
pub(super) fn validate_review_versions(
    versions: &FieldValue<'_>,
    requires_known: bool,
    errors: &mut ErrorList,
) {
    let mut seen = Lookup::new();
    for (version, value) in versions.items().zip(versions.list()) {
        if seen.add(value.as_str().unwrap_or_default()) {
            errors.extend(version.each_invalid(names::dns1035_label(version.text())));
        } else {
            errors.push(version.invalid("duplicate version"));
        }
    }

    if requires_known && !has_known_review(versions.value()) {
        errors.push(versions.invalid(format!("must include at least one of {}", REVIEW_VERSIONS.join(", "))));
    }
}

/// Whether the server sends one of these versions.
pub(super) fn has_known_review(versions: &Value) -> bool {
    let is_known = |version: &Value| REVIEW_VERSIONS.contains(&version.as_str().unwrap_or_default());
    versions.as_list().is_some_and(|versions| versions.iter().any(is_known))
}

/// Client configuration: exactly one of `url` and `service`.
pub(super) fn validate_client_config(config: &FieldValue<'_>, errors: &mut ErrorList) {
    let url = config.get("url");
    let service = config.get("service");
    match (url.is_set(), service.is_set()) {
        (true, false) => validate_webhook_url(&url, errors),
        (false, true) => validate_webhook_service(&service, errors),
        _ => errors.push(config.required("exactly one of url or service is required")),
    }
}

fn validate_webhook_url(field: &FieldValue<'_>, errors: &mut ErrorList) {
    const FORM: &str = "; desired format: https://host[/path]";
    let url = match Url::parse(field.text()) {
        Ok(url) => url,
        Err(error) => {
            errors.push(field.required(format!("url must be a valid URL: {error}{FORM}")));
            return;
        }
    };

    let mut reject =
        |part: &str, detail: String| errors.push(field.with_value(&Value::from(part)).invalid(detail));
    if url.scheme != "https" {
        reject(&url.scheme, format!("'https' is the only allowed URL scheme{FORM}"));
    }
    if url.host.is_empty() {
        reject("", format!("host must be specified{FORM}"));
    }
    if let Some(user) = &url.user {
        reject(user, "user information is not permitted in the URL".to_owned());
    }
    if !url.fragment.is_empty() {
        reject(&url.fragment, "fragments are not permitted in the URL".to_owned());
    }
    if !url.query.is_empty() {
        reject(&url.query, "query parameters are not permitted in the URL".to_owned());
    }
}

fn validate_webhook_service(service: &FieldValue<'_>, errors: &mut ErrorList) {
    // kube-apiserver reports a missing namespace as a missing name, and the other way round.
    for (missing, reported) in [("namespace", "name"), ("name", "namespace")] {
        if service.get(missing).is_empty() {
            errors.push(service.get(reported).required(""));
        }
    }

    let port = service.get("port");
    if !names::port_number(port.int()).is_empty() {
        errors.push(port.invalid("port is not valid: must be between 1 and 65535, inclusive"));
    }

    validate_url_path(&service.get("path"), errors);
}

/// URL path whose segments are DNS subdomains.
fn validate_url_path(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let text = field.text();
    if matches!(text, "" | "/") {
        return;
    }
    if text == "//" {
        errors.push(field.invalid("segment[0] may not be empty"));
        return;
    }

    if !text.starts_with('/') {
        errors.push(field.invalid("must start with a '/'"));
    }

    // kube-apiserver skips the first character even if it is not a slash.
    let rest = text.char_indices().nth(1).map_or("", |(at, _)| &text[at..]);
    let segments = rest.strip_suffix('/').unwrap_or(rest).split('/');
    for (index, segment) in segments.enumerate() {
        if segment.is_empty() {
            errors.push(field.invalid(format!("segment[{index}] may not be empty")));
            continue;
        }
        let messages = names::dns1123_subdomain(segment).into_iter();
        errors.extend(messages.map(|message| field.invalid(format!("segment[{index}]: {message}"))));
    }
}
