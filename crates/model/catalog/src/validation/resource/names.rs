//! Names of devices, pools, attributes and capacities.

use crate::validation::field_rules::required_name;
use crate::validation::pod::validate_csi_driver_name;
use pintle_meta::field::go_quote;
use pintle_meta::{Value, names};
use pintle_schema::validation::{ErrorList, FieldValue};

/// Bytes of an identifier without its domain.
const ID_MAX: usize = 32;

/// DNS label.
pub(super) fn validate_label(field: &FieldValue<'_>, errors: &mut ErrorList) {
    errors.extend(field.each_invalid(names::dns1123_label(field.text())));
}

/// Map key that is a DNS label.
pub(super) fn validate_label_key(map: &FieldValue<'_>, key: &str, errors: &mut ErrorList) {
    validate_label(&map.with_value(&Value::from(key)), errors);
}

/// Required DNS subdomain.
pub(super) fn validate_subdomain(field: &FieldValue<'_>, errors: &mut ErrorList) {
    required_name(field, names::dns1123_subdomain, errors);
}

/// Pool name: DNS subdomains between slashes.
///
/// Upstream: resource.validatePoolName
pub(super) fn validate_pool_name(field: &FieldValue<'_>, errors: &mut ErrorList) {
    if field.is_empty() {
        errors.push(field.required(""));
        return;
    }

    if field.byte_len() > names::SUBDOMAIN_MAX {
        errors.push(field.too_long(names::SUBDOMAIN_MAX));
    }
    for part in field.text().split('/') {
        errors.extend(field.with_value(&Value::from(part)).each_invalid(names::dns1123_subdomain(part)));
    }
}

/// Key of an attribute or capacity: `model` or `gpu.example.com/model`.
///
/// Upstream: resource.validateQualifiedName
pub(super) fn validate_qualified_name(field: &FieldValue<'_>, name: &str, errors: &mut ErrorList) {
    let Some((domain, id)) = name.split_once('/') else {
        validate_c_identifier(field, name, errors);
        return;
    };
    if id.contains('/') {
        // kube-apiserver accepts names with several slashes.
        return;
    }

    let empty = Value::from("");
    if domain.is_empty() {
        errors.push(field.with_value(&empty).invalid("the domain must not be empty"));
    } else {
        validate_csi_driver_name(&field.with_value(&Value::from(domain)), errors);
    }

    if id.is_empty() {
        errors.push(field.with_value(&empty).invalid("the name must not be empty"));
    } else {
        validate_c_identifier(field, id, errors);
    }
}

/// Qualified name with a domain.
///
/// Upstream: resource.validateFullyQualifiedName
pub(super) fn validate_fully_qualified_name(field: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_qualified_name(field, field.text(), errors);
    if !field.text().contains('/') {
        errors.push(field.invalid("a fully qualified name must be a domain and a name separated by a slash"));
    }
}

/// Upstream: resource.validateCIdentifier
fn validate_c_identifier(field: &FieldValue<'_>, id: &str, errors: &mut ErrorList) {
    if id.len() > ID_MAX {
        errors.push(field.too_long(ID_MAX));
    }
    errors.extend(field.with_value(&Value::from(id)).each_invalid(names::c_identifier(id)));
}

/// UID in the canonical form of RFC 4122.
///
/// Upstream: resource.validateUID
pub(super) fn validate_uid(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let text = field.text();
    if let Err(message) = parse_uid(text) {
        errors.push(field.invalid(format!("error validating uid: {message}")));
    } else if text.len() != UID_LENGTH || text.bytes().any(|byte| byte.is_ascii_uppercase()) {
        errors.push(field.invalid(
            "uid must be in RFC 4122 normalized form, `xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx` with lowercase hexadecimal characters",
        ));
    }
}

const UID_LENGTH: usize = 36;

/// Forms that Go's uuid.Parse accepts: also with a URN prefix, in brackets, or without dashes.
fn parse_uid(text: &str) -> Result<(), String> {
    const FORMAT: &str = "invalid UUID format";
    const PREFIX: &[u8] = b"urn:uuid:";

    let bytes = text.as_bytes();
    let dashed = match bytes.len() {
        UID_LENGTH => bytes,
        32 if bytes.iter().all(u8::is_ascii_hexdigit) => return Ok(()),
        32 => return Err(FORMAT.to_owned()),
        38 => &bytes[1..=UID_LENGTH],
        45 if bytes[..PREFIX.len()].eq_ignore_ascii_case(PREFIX) => &bytes[PREFIX.len()..],
        45 => {
            let prefix = String::from_utf8_lossy(&bytes[..PREFIX.len()]);
            return Err(format!("invalid urn prefix: {}", go_quote(&prefix)));
        }
        length => return Err(format!("invalid UUID length: {length}")),
    };

    let is_valid_at = |(index, byte): (usize, &u8)| match index {
        8 | 13 | 18 | 23 => *byte == b'-',
        _ => byte.is_ascii_hexdigit(),
    };
    if dashed.iter().enumerate().all(is_valid_at) { Ok(()) } else { Err(FORMAT.to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::parse_uid;

    #[test]
    fn parses_uids_like_go() {
        const UID: &str = "0b1d6a4c-6b5e-4a8e-9d43-0f1f6f2d8c11";
        for valid in [
            UID.to_owned(),
            UID.to_uppercase(),
            format!("{{{UID}}}"),
            format!("URN:uuid:{UID}"),
            UID.replace('-', ""),
        ] {
            assert_eq!(parse_uid(&valid), Ok(()), "{valid}");
        }

        for (invalid, message) in [
            (String::new(), "invalid UUID length: 0"),
            ("x".to_owned(), "invalid UUID length: 1"),
            (UID.replace('-', "_"), "invalid UUID format"),
            (format!("urn:abcd:{UID}"), "invalid urn prefix: \"urn:abcd:\""),
        ] {
            assert_eq!(parse_uid(&invalid), Err(message.to_owned()), "{invalid}");
        }
    }
}
