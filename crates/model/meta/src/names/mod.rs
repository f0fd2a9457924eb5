//! The rules for names, labels and keys (k8s.io/apimachinery's validation). Each check returns a list of messages.
//!
//! An empty list means that the text is valid. The messages quote Kubernetes' regular expressions because clients show
//! them. The checks do not use them: they are loops that look at each byte once. Kubernetes has these rules in two
//! packages that differ in one word: the rules of labels count "bytes", the others "characters".
//!
//! Each rule for names of objects checks either a whole name or a prefix to which a suffix will be added.

mod ascii;
mod dns;
mod ip;
mod keys;
mod labels;

pub use dns::{
    dns1035_label, dns1123_label, dns1123_subdomain, dns1123_subdomain_with_underscore,
    fully_qualified_domain_name, fully_qualified_name, wildcard_dns1123_subdomain,
};
pub use ip::{
    cidr, cidr_warnings, interface_address, ip_address, ip_address_warning, legacy_cidr, legacy_ip_address,
};
pub use keys::{
    c_identifier, config_map_key, domain_prefixed_path, http_header_name, percent, port_name, port_number,
    relaxed_env_var_name,
};
pub use labels::{label_value, qualified_name};
use std::borrow::Cow;

/// Maximum length of a DNS label in bytes.
pub const LABEL_MAX: usize = 63;
/// Maximum length of a DNS subdomain in bytes.
pub const SUBDOMAIN_MAX: usize = 253;

/// The message for text that does not match: the rule, examples, and Kubernetes' regular expression.
pub fn regex_message(rule: &str, regex: &str, examples: &[&str]) -> String {
    if examples.is_empty() {
        return format!("{rule} (regex used for validation is '{regex}')");
    }
    let examples: Vec<String> = examples.iter().map(|example| format!("'{example}', ")).collect();
    format!("{rule} (e.g. {}regex used for validation is '{regex}')", examples.join(" or "))
}

/// The message for text that is too long.
pub fn max_len_message(max: usize) -> String {
    format!("must be no more than {max} characters")
}

/// The message for a number outside a range.
pub fn range_message(low: i64, high: i64) -> String {
    format!("must be between {low} and {high}, inclusive")
}

/// Checks a name, or a `generateName` when `prefix` is set.
pub type NameRule = fn(name: &str, prefix: bool) -> Vec<String>;

/// A DNS subdomain, which is the rule of most kinds.
pub fn name_is_dns_subdomain(name: &str, prefix: bool) -> Vec<String> {
    dns1123_subdomain(&masked(name, prefix))
}

/// A DNS label, which is the rule of namespaces.
pub fn name_is_dns_label(name: &str, prefix: bool) -> Vec<String> {
    dns1123_label(&masked(name, prefix))
}

/// A DNS label that starts with a letter.
pub fn name_is_dns1035_label(name: &str, prefix: bool) -> Vec<String> {
    dns1035_label(&masked(name, prefix))
}

/// Checks that a name can be a segment of a URL path, as every name must be. Does not check the length.
pub fn path_segment_name(name: &str) -> Vec<String> {
    if matches!(name, "." | "..") {
        return vec![format!("may not be '{name}'")];
    }
    path_segment_prefix(name)
}

/// A segment of a URL path, which is the rule that all kinds have besides their own.
pub fn name_is_path_segment(name: &str, prefix: bool) -> Vec<String> {
    if prefix { path_segment_prefix(name) } else { path_segment_name(name) }
}

/// Checks a prefix of a path segment.
pub fn path_segment_prefix(name: &str) -> Vec<String> {
    let mut errors = Vec::new();
    for illegal in [b'/', b'%'] {
        if name.as_bytes().contains(&illegal) {
            errors.push(format!("may not contain '{}'", char::from(illegal)));
        }
    }
    errors
}

/// Replaces a trailing dash of `name`, and the byte before it, by a letter that may be the last one, because the
/// generated suffix follows it. A name that no rule accepts is returned unchanged.
pub fn mask_trailing_dash(name: &str) -> Cow<'_, str> {
    let Some(rest) = name.strip_suffix('-') else { return Cow::Borrowed(name) };
    match rest.len().checked_sub(1).and_then(|end| rest.get(..end)) {
        Some(front) => Cow::Owned(format!("{front}a")),
        None => Cow::Borrowed(name),
    }
}

fn masked(name: &str, prefix: bool) -> Cow<'_, str> {
    if prefix { mask_trailing_dash(name) } else { Cow::Borrowed(name) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::random::Rng;

    #[test]
    fn no_rule_panics_on_random_text() {
        let alphabet = ['a', 'Z', '0', '-', '_', '.', '/', '%', '*', '=', ':', ' ', 'é', '\0'];
        let mut rng = Rng::new(1);

        for turn in 0..20_000 {
            let text: String = (0..turn % 9).map(|_| rng.choose(&alphabet)).collect();

            for rule in [
                dns1035_label,
                dns1123_label,
                dns1123_subdomain,
                dns1123_subdomain_with_underscore,
                wildcard_dns1123_subdomain,
                c_identifier,
                config_map_key,
                http_header_name,
                percent,
                port_name,
                relaxed_env_var_name,
                label_value,
                qualified_name,
                path_segment_name,
                path_segment_prefix,
                ip_address,
                cidr,
                interface_address,
            ] {
                rule(&text);
            }
            for rule in [fully_qualified_name, fully_qualified_domain_name] {
                rule("f", &text);
            }
            ip_address_warning("f", &text);
            cidr_warnings("f", &text);
            domain_prefixed_path("f", &text);
            name_is_dns_subdomain(&text, true);
        }
    }

    #[test]
    fn a_prefix_may_end_in_a_dash() {
        for (name, prefix, valid) in [
            ("a-", true, true),
            ("a-", false, false),
            ("a--", true, true),
            ("a.-", true, true),
            ("-", true, false),
            ("A-", true, true),
            ("AB-", true, false),
            ("é-", true, false),
        ] {
            assert_eq!(name_is_dns_subdomain(name, prefix).is_empty(), valid, "{name:?}");
        }
        assert!(name_is_dns_label("a.b", false).contains(&"must not contain dots".to_owned()));
        assert!(name_is_dns1035_label("ab-", true).is_empty());
    }

    #[test]
    fn path_segments_reject_unsafe_characters() {
        assert_eq!(path_segment_name(".."), ["may not be '..'"]);
        assert_eq!(path_segment_name("a/%"), ["may not contain '/'", "may not contain '%'"]);
        assert!(path_segment_name("system:node a").is_empty());
        assert!(path_segment_prefix("..").is_empty());
    }
}
