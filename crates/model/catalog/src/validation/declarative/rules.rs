//! Declarative rules as data, and their evaluation.
//!
//! The formats of the tag `+k8s:format` have other messages than their handwritten counterparts.

use super::{unique, validate_minimum, validate_union};
use pintle_meta::field::FieldErrorKind;
use pintle_meta::{FieldError, Value, names};
use pintle_schema::validation::{ErrorList, FieldValue};

/// A `+k8s:` tag of a field, or the way to the tags of its parts. If one of the first five fails, the others are
/// skipped. They are also skipped for a field that is not set.
#[derive(Clone, Copy, Debug)]
pub(in crate::validation) enum Rule {
    /// Not Go's zero value.
    Required,
    /// Set, perhaps to the zero value.
    RequiredPointer,
    /// Not changed by an update.
    Immutable,
    /// Set or cleared by an update, but not changed.
    NoModify,
    /// At most so many items.
    MaxItems(usize),
    /// Rules of the field with this path.
    Field(&'static str, &'static [Rule]),
    /// Rules of each item of a list.
    EachItem(&'static [Rule]),
    /// Rules of each value of a map.
    EachValue(&'static [Rule]),
    /// Name rule of each key of a map.
    EachKey(fn(&str) -> Vec<String>),
    /// Items that differ in these keys; see [`unique`].
    Unique(&'static str),
    /// Exactly one of these fields.
    Union(&'static [&'static str]),
    /// A field, and the only `type` of its struct that allows it.
    OnlyInMode(&'static str, &'static str),
    /// A field, and the `type` of its struct that needs it.
    RequiredInMode(&'static str, &'static str),
    /// One of these texts, which are sorted.
    Enum(&'static [&'static str]),
    /// Name rule.
    Format(fn(&str) -> Vec<String>),
    /// At least this number.
    Minimum(i64),
    /// At most so many bytes.
    MaxBytes(usize),
    /// At most so many characters.
    MaxLength(usize),
    /// Any other rule.
    Custom(fn(&FieldValue<'_>, &mut ErrorList)),
}

/// Validates `field`, unless it equals `old`. Items of lists and values of maps always count as new.
pub(in crate::validation) fn validate_rules(
    field: &FieldValue<'_>,
    old: Option<&FieldValue<'_>>,
    rules: &[Rule],
    errors: &mut ErrorList,
) {
    if errors.is_full() || old.is_some_and(|old| field.is_equal(old)) {
        return;
    }

    let mut has_failed = false;
    for error in rules.iter().filter_map(|rule| rule.short_circuit_error(field, old)) {
        errors.push(error);
        has_failed = true;
    }
    if has_failed || !field.is_set() {
        return;
    }

    let old = old.filter(|old| old.is_set());
    for rule in rules {
        rule.validate(field, old, errors);
    }
}

impl Rule {
    /// `old` differs from `field`.
    fn short_circuit_error(self, field: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Option<FieldError> {
        let changed = |detail: &str| FieldError::invalid(field.path(), &Value::Null, detail);
        match self {
            Rule::Required if field.is_empty() => Some(field.required("")),
            Rule::RequiredPointer if !field.is_set() => Some(field.required("")),
            Rule::Immutable if old.is_some() => Some(changed("field is immutable")),
            Rule::NoModify if field.is_set() && old.is_some_and(|old| old.is_set()) => {
                Some(changed("field cannot be modified once set"))
            }
            Rule::MaxItems(max) if field.len() > max => Some(field.too_many(max)),
            _ => None,
        }
    }

    fn validate(self, field: &FieldValue<'_>, old: Option<&FieldValue<'_>>, errors: &mut ErrorList) {
        let is_mode = |mode: &str| field.value().text_at(&["type"]) == mode;
        match self {
            Rule::Field(path, rules) => {
                let old_member = old.map(|old| old.get(path));
                validate_rules(&field.get(path), old_member.as_ref(), rules, errors);
            }
            Rule::EachItem(rules) => {
                field.items().for_each(|item| validate_rules(&item, None, rules, errors))
            }
            Rule::EachValue(rules) => {
                field.entries().for_each(|(_, value)| validate_rules(&value, None, rules, errors));
            }
            Rule::EachKey(format) => {
                for (key, _) in field.entries() {
                    Rule::Format(format).validate(&field.with_value(&Value::from(key)), None, errors);
                }
            }
            Rule::Unique(keys) => unique(field, keys, errors),
            Rule::Union(members) => validate_union(field, members, errors),
            Rule::OnlyInMode(member, mode) if field.get(member).is_set() && !is_mode(mode) => {
                errors.push(field.get(member).forbidden(""));
            }
            Rule::RequiredInMode(member, mode) if !field.get(member).is_set() && is_mode(mode) => {
                errors.push(field.get(member).required(""));
            }
            Rule::Enum(allowed) if !allowed.contains(&field.text()) => {
                errors.push(field.not_supported(allowed))
            }
            Rule::Format(format) => errors.extend(field.each_invalid(in_bytes(format(field.text())))),
            Rule::Minimum(min) => validate_minimum(field, min, errors),
            Rule::MaxBytes(max) if field.byte_len() > max => errors.push(field.too_long(max)),
            Rule::MaxLength(max) if field.text().chars().count() > max => {
                let detail = format!("may not be more than {max} characters");
                errors.push(FieldError::new(FieldErrorKind::TooLong, field.path(), detail));
            }
            Rule::Custom(validate) => validate(field, errors),
            _ => {}
        }
    }
}

/// Messages of a name rule as declarative rules have them: a maximal length is in bytes.
fn in_bytes(mut messages: Vec<String>) -> Vec<String> {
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
