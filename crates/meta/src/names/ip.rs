//! IP addresses in fields. New fields require the canonical form, fields older than that rule accept others too.

use crate::go_quote::go_quote;
use crate::net::{parse_exact_ip, parse_ip};
use std::net::IpAddr;

/// Checks an address in canonical form (RFC 5952). IPv4-mapped IPv6 is invalid.
pub fn ip_address(text: &str) -> Vec<String> {
    let errors = legacy_ip_address(text);
    if !errors.is_empty() {
        return errors;
    }

    match parse_ip(text).map(|address| address.to_string()) {
        Some(canonical) if canonical != text => not_canonical(&canonical),
        _ => Vec::new(),
    }
}

/// Checks an address in any form without leading zeros. IPv4-mapped IPv6 is invalid.
pub fn legacy_ip_address(text: &str) -> Vec<String> {
    let detail = match parse_exact_ip(text) {
        Some(address) if is_mapped(address) => "must not be an IPv4-mapped IPv6 address",
        Some(_) => return Vec::new(),
        None if parse_ip(text).is_some() => "must not have leading 0s",
        None => "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)",
    };
    vec![detail.to_owned()]
}

/// The warning for an address in a non-standard form in an older field at `path`.
pub fn ip_address_warning(path: &str, text: &str) -> Option<String> {
    let address = parse_ip(text)?;
    let quoted = go_quote(text);
    if parse_exact_ip(text).is_none_or(is_mapped) {
        let canonical = go_quote(&address.to_canonical().to_string());
        return Some(format!("{path}: non-standard IP address {quoted} is invalid: use {canonical}"));
    }

    let canonical = address.to_string();
    if canonical == text {
        return None;
    }
    let canonical = go_quote(&canonical);
    Some(format!("{path}: IPv6 address {quoted} should be in RFC 5952 canonical format ({canonical})"))
}

/// Whether this is an IPv4-mapped IPv6 address, which some software treats as IPv4 and some as IPv6.
pub(super) fn is_mapped(address: IpAddr) -> bool {
    address.is_ipv6() && address.to_canonical().is_ipv4()
}

pub(super) fn not_canonical(canonical: &str) -> Vec<String> {
    vec![format!("must be in canonical form ({})", go_quote(canonical))]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_errors_match_kubernetes() {
        let unparsable = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
        for (text, detail) in [
            ("10.9.8.7", ""),
            ("2001:db8::ffff", ""),
            ("", unparsable),
            ("1.2.3", unparsable),
            ("1.2.3.256", unparsable),
            ("fe80::1%eth0", unparsable),
            ("01.2.3.4", "must not have leading 0s"),
            ("1.2.3.00", "must not have leading 0s"),
            ("00001::", "must not have leading 0s"),
            ("::ffff:1.2.3.4", "must not be an IPv4-mapped IPv6 address"),
            ("2001:DB8::1", "must be in canonical form (\"2001:db8::1\")"),
            ("0:0:0:0:0:0:0:1", "must be in canonical form (\"::1\")"),
        ] {
            assert_eq!(ip_address(text).first().map_or("", String::as_str), detail, "{text:?}");
        }
        assert!(legacy_ip_address("2001:DB8::1").is_empty());
    }

    #[test]
    fn non_standard_forms_cause_warnings() {
        for (text, warning) in [
            ("1.2.3.4", None),
            ("::1", None),
            ("nothing", None),
            ("01.2.3.4", Some("f: non-standard IP address \"01.2.3.4\" is invalid: use \"1.2.3.4\"")),
            (
                "::ffff:1.2.3.4",
                Some("f: non-standard IP address \"::ffff:1.2.3.4\" is invalid: use \"1.2.3.4\""),
            ),
            ("::0", Some("f: IPv6 address \"::0\" should be in RFC 5952 canonical format (\"::\")")),
        ] {
            assert_eq!(ip_address_warning("f", text).as_deref(), warning);
        }
    }
}
