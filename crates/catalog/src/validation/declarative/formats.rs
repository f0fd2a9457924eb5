//! Formats of the tag `+k8s:format`. They have other messages than their handwritten counterparts.

use pintle_meta::{Value, names};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Messages of a name rule as declarative rules have them: a maximal length is in bytes.
pub(super) fn in_bytes(mut messages: Vec<String>) -> Vec<String> {
    for message in messages.iter_mut().filter(|message| message.starts_with("must be no more than")) {
        *message = message.replace("characters", "bytes");
    }
    messages
}

/// DNS subdomain in any case.
///
/// See upstream: content.IsDNS1123SubdomainCaseless
pub(in crate::validation) fn driver_name_errors(name: &str) -> Vec<String> {
    let any_case = |message: String| {
        message
            .replace("a lowercase RFC 1123", "an RFC 1123")
            .replace("lower case alphanumeric", "alphanumeric")
            .replace("'example.com'", "'Example.com'")
    };
    names::dns1123_subdomain(&name.to_ascii_lowercase()).into_iter().map(any_case).collect()
}

/// DNS subdomains that slashes separate.
///
/// See upstream: validate.ResourcePoolName
pub(in crate::validation) fn validate_pool_name(name: &FieldValue<'_>, errors: &mut ErrorList) {
    if name.byte_len() > names::SUBDOMAIN_MAX {
        errors.push(name.too_long(names::SUBDOMAIN_MAX));
    }

    for (index, segment) in name.text().split('/').enumerate() {
        if errors.is_full() {
            return;
        }
        if segment.is_empty() {
            errors.push(name.invalid(format!("segment {index}: must not be empty")));
            continue;
        }
        for message in names::dns1123_subdomain(segment) {
            errors.push(name.with_value(&segment.into()).invalid(format!("segment {index}: {message}")));
        }
    }
}

/// See upstream: validate.UUID
pub(super) fn validate_uuid(uuid: &FieldValue<'_>, errors: &mut ErrorList) {
    let has_groups = uuid.text().split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let is_hexadecimal = uuid.text().bytes().all(|byte| matches!(byte, b'-' | b'0'..=b'9' | b'a'..=b'f'));
    if !has_groups || !is_hexadecimal {
        errors.push(uuid.invalid("must be a lowercase UUID in 8-4-4-4-12 format"));
    }
}

/// See upstream: validate.ExtendedResourceName
pub(super) fn validate_extended_resource_name(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let name = field.text();
    if !name.contains('/') {
        errors.push(field.invalid("a name must be a domain-prefixed path, such as 'example.com/my-prop'"));
    } else if name.contains("kubernetes.io/") {
        errors.push(field.invalid(r#"must not have "kubernetes.io/" domain"#));
    }

    if name.starts_with("requests.") {
        errors.push(field.invalid(r#"must not have "requests." prefix"#));
    }
    errors.extend(field.each_invalid(names::qualified_name(&format!("requests.{name}"))));
}

/// Name of a device's attribute with its domain.
///
/// See upstream: validate.ResourceFullyQualifiedName
pub(super) fn validate_fully_qualified_name(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let Some((domain, id)) = field.text().split_once('/') else {
        validate_identifier(field, errors);
        errors.push(field.invalid("a fully qualified name must be a domain and a name separated by a slash"));
        return;
    };
    if id.contains('/') {
        // kube-apiserver accepts names with several slashes.
        return;
    }

    validate_prefix(&field.with_value(&Value::from(domain)), errors);
    if id.is_empty() {
        errors.push(field.with_value(&Value::from("")).invalid("name must not be empty"));
    } else {
        validate_identifier(&field.with_value(&Value::from(id)), errors);
    }
}

fn validate_prefix(domain: &FieldValue<'_>, errors: &mut ErrorList) {
    if domain.is_empty() {
        errors.push(domain.invalid("prefix must not be empty"));
        return;
    }

    if domain.byte_len() > names::LABEL_MAX {
        errors.push(domain.too_long(names::LABEL_MAX));
    }
    for message in in_bytes(names::dns1123_subdomain(domain.text())) {
        errors.push(domain.invalid(format!("prefix: {message}")));
    }
}

fn validate_identifier(id: &FieldValue<'_>, errors: &mut ErrorList) {
    const ID_MAX: usize = 32;

    if id.byte_len() > ID_MAX {
        errors.push(id.too_long(ID_MAX));
    }
    errors.extend(id.each_invalid(names::c_identifier(id.text())));
}
