//! Named formats that texts are validated with.
//!
//! Upstream: library.Format

use crate::declarations::Declaration;
use crate::eval::{EvalError, Evaluated};
use crate::value::{Extension, NamedFormat, Val};
use pintle_meta::time::Time;
use pintle_meta::url::Url;
use pintle_meta::{names, strfmt};

const fn named(name: &'static str, pattern_length: u64, validate: fn(&str) -> Vec<String>) -> NamedFormat {
    NamedFormat { name, pattern_length, validate }
}

/// Formats by the name in `format.NAME()`.
static FORMATS: [(&str, NamedFormat); 13] = [
    ("dns1123Label", named("DNS1123Label", 30, |text| names::name_is_dns_label(text, false))),
    ("dns1123Subdomain", named("DNS1123Subdomain", 60, |text| names::name_is_dns_subdomain(text, false))),
    ("dns1035Label", named("DNS1035Label", 30, |text| names::name_is_dns1035_label(text, false))),
    ("qualifiedName", named("QualifiedName", 60, names::qualified_name)),
    ("dns1123LabelPrefix", named("DNS1123LabelPrefix", 30, |text| names::name_is_dns_label(text, true))),
    (
        "dns1123SubdomainPrefix",
        named("DNS1123SubdomainPrefix", 60, |text| names::name_is_dns_subdomain(text, true)),
    ),
    ("dns1035LabelPrefix", named("DNS1035LabelPrefix", 30, |text| names::name_is_dns1035_label(text, true))),
    ("labelValue", named("LabelValue", 40, names::label_value)),
    ("uri", named("URI", 1103, |text| Url::parse_request_uri(text).err().into_iter().collect())),
    (
        "uuid",
        named("uuid", 70, |text| {
            errors_unless(strfmt::is_uuid(text, None), "does not match the UUID format")
        }),
    ),
    ("byte", named("byte", 84, |text| errors_unless(strfmt::is_base64(text), "invalid base64"))),
    ("date", named("date", 71, |text| errors_unless(Time::parse_date(text).is_ok(), "invalid date"))),
    ("datetime", named("datetime", 71, |text| errors_unless(strfmt::is_date_time(text), "invalid datetime"))),
];

fn errors_unless(is_valid: bool, message: &str) -> Vec<String> {
    if is_valid { Vec::new() } else { vec![message.to_owned()] }
}

/// Function that returns a format.
macro_rules! constant {
    ($name:literal) => {
        (concat!("format.", $name), concat!("format.", $name, "(): NamedFormat"), |_, _| {
            find($name).ok_or(EvalError::NoOverload)
        })
    };
}

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        constant!("dns1123Label"),
        constant!("dns1123Subdomain"),
        constant!("dns1035Label"),
        constant!("qualifiedName"),
        constant!("dns1123LabelPrefix"),
        constant!("dns1123SubdomainPrefix"),
        constant!("dns1035LabelPrefix"),
        constant!("labelValue"),
        constant!("uri"),
        constant!("uuid"),
        constant!("byte"),
        constant!("date"),
        constant!("datetime"),
        ("format-named", "format.named(string): optional(NamedFormat)", |_, values| match values {
            [Val::String(name)] => Ok(find(name).map_or(Val::Optional(None), Val::some)),
            _ => Err(EvalError::NoOverload),
        }),
        ("format-validate", "NamedFormat.validate(string): optional(list(string))", validate),
    ]
}

fn find<'a>(name: &str) -> Option<Val<'a>> {
    let found = FORMATS.iter().find(|(known, _)| *known == name);
    found.map(|(_, format)| Val::extension(Extension::Format(format)))
}

fn validate<'a>(_: &crate::eval::Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [Val::Extension(value), Val::String(text)] = values else { return Err(EvalError::NoOverload) };
    let Extension::Format(format) = &**value else { return Err(EvalError::NoOverload) };

    let errors = (format.validate)(text);
    if errors.is_empty() {
        return Ok(Val::Optional(None));
    }
    Ok(Val::some(Val::list(errors.into_iter().map(Val::string).collect())))
}
