//! IP addresses in fields. New fields require the canonical form, fields older than that rule accept others too.
//!
//! Ranges of IP addresses are networks (`10.9.8.0/24`), or addresses with the prefix length of their network.

use crate::go_quote::go_quote;
use crate::net::{Cidr, parse_exact_ip, parse_ip};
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
fn is_mapped(address: IpAddr) -> bool {
    address.is_ipv6() && address.to_canonical().is_ipv4()
}

fn not_canonical(canonical: &str) -> Vec<String> {
    vec![format!("must be in canonical form ({})", go_quote(canonical))]
}

/// Checks a network in canonical form (RFC 5952). IPv4-mapped IPv6 is invalid.
pub fn cidr(text: &str) -> Vec<String> {
    let errors = legacy_cidr(text);
    if !errors.is_empty() {
        return errors;
    }

    match Cidr::parse(text).map(|cidr| cidr.to_string()) {
        Some(canonical) if canonical != text => not_canonical(&canonical),
        _ => Vec::new(),
    }
}

/// Checks a network in any form without leading zeros. IPv4-mapped IPv6 is invalid.
pub fn legacy_cidr(text: &str) -> Vec<String> {
    let detail = match Cidr::parse(text) {
        None => "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)",
        Some(_) if !is_exact(text) => "must not have leading 0s in IP or prefix length",
        Some(cidr) if is_mapped(cidr.address) => "must not have an IPv4-mapped IPv6 address",
        Some(cidr) if cidr != cidr.network() => "must not have bits set beyond the prefix length",
        Some(_) => return Vec::new(),
    };
    vec![detail.to_owned()]
}

/// Checks an address with the prefix length of its network (`10.9.8.7/24`), in canonical form.
pub fn interface_address(text: &str) -> Vec<String> {
    let Some(cidr) = Cidr::parse(text) else {
        return vec!["must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)".to_owned()];
    };

    let address = cidr.address.to_canonical();
    // Kubernetes subtracts these bits from any prefix longer than an IPv4 address, even if the result is negative.
    let mapped_bits = if address.is_ipv4() && cidr.prefix > 32 { 96 } else { 0 };
    let canonical = format!("{address}/{}", i32::from(cidr.prefix) - mapped_bits);
    if canonical == text { Vec::new() } else { not_canonical(&canonical) }
}

/// The warnings for a range in a non-standard form in an older field at `path`.
pub fn cidr_warnings(path: &str, text: &str) -> Vec<String> {
    let Some(cidr) = Cidr::parse(text) else { return Vec::new() };
    let quoted = go_quote(text);
    let network = cidr.network();
    let canonical = go_quote(&network.to_canonical().to_string());

    let mut warnings = Vec::new();
    if cidr != network {
        let bits = if cidr.address.is_ipv4() { 32 } else { 128 };
        let single_address = go_quote(&format!("{}/{bits}", cidr.address.to_canonical()));
        warnings.push(format!(
            "{path}: CIDR value {quoted} is ambiguous in this context (should be {canonical} or {single_address}?)"
        ));
    }

    if !is_exact(text) || is_mapped(cidr.address) {
        warnings.push(format!("{path}: non-standard CIDR value {quoted} is invalid: use {canonical}"));
    }

    if warnings.is_empty() && cidr.to_string() != text {
        warnings.push(format!(
            "{path}: IPv6 CIDR value {quoted} should be in RFC 5952 canonical format ({canonical})"
        ));
    }
    warnings
}

/// Whether the address and the prefix length have no leading zeros.
fn is_exact(text: &str) -> bool {
    text.split_once('/').is_some_and(|(address, prefix)| {
        parse_exact_ip(address).is_some() && (prefix.len() == 1 || !prefix.starts_with('0'))
    })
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

    #[test]
    fn network_errors_match_kubernetes() {
        let unparsable = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
        for (text, detail) in [
            ("10.9.8.0/24", ""),
            ("10.9.8.7/32", ""),
            ("2001:db8::/64", ""),
            ("::/0", ""),
            ("", unparsable),
            ("10.9.8.0", unparsable),
            ("10.9.8.0/33", unparsable),
            ("010.9.8.0/24", "must not have leading 0s in IP or prefix length"),
            ("10.9.8.0/024", "must not have leading 0s in IP or prefix length"),
            ("::ffff:10.9.8.0/120", "must not have an IPv4-mapped IPv6 address"),
            ("10.9.8.7/24", "must not have bits set beyond the prefix length"),
            ("2001:DB8::/64", "must be in canonical form (\"2001:db8::/64\")"),
        ] {
            assert_eq!(cidr(text).first().map_or("", String::as_str), detail, "{text:?}");
        }
        assert!(legacy_cidr("2001:DB8::/64").is_empty());
    }

    #[test]
    fn interface_address_errors_match_kubernetes() {
        let unparsable = "must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)";
        for (text, detail) in [
            ("10.9.8.7/24", ""),
            ("2001:db8::1/64", ""),
            ("10.9.8.7", unparsable),
            ("010.9.8.7/24", "must be in canonical form (\"10.9.8.7/24\")"),
            ("::ffff:10.9.8.7/120", "must be in canonical form (\"10.9.8.7/24\")"),
        ] {
            assert_eq!(interface_address(text).first().map_or("", String::as_str), detail, "{text:?}");
        }
    }

    #[test]
    fn non_standard_ranges_cause_warnings() {
        for (text, warnings) in [
            ("10.9.8.0/24", &[][..]),
            ("::/0", &[]),
            (
                "10.9.8.7/24",
                &[
                    "f: CIDR value \"10.9.8.7/24\" is ambiguous in this context (should be \"10.9.8.0/24\" or \"10.9.8.7/32\"?)",
                ],
            ),
            (
                "::ffff:10.9.8.0/120",
                &["f: non-standard CIDR value \"::ffff:10.9.8.0/120\" is invalid: use \"10.9.8.0/24\""],
            ),
            (
                "2001:DB8::/64",
                &[
                    "f: IPv6 CIDR value \"2001:DB8::/64\" should be in RFC 5952 canonical format (\"2001:db8::/64\")",
                ],
            ),
        ] {
            assert_eq!(cidr_warnings("f", text), warnings);
        }
    }
}
