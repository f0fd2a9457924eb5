//! Parses IP addresses and networks as Go's package netip does: without leading zeros, and with its messages.

use crate::go_quote::go_quote;
use crate::net::{Cidr, parse_exact_ip};
use std::net::IpAddr;

/// Parses an address, and the zone after its `%`, which is "" if there is none.
///
/// Upstream: netip.ParseAddr
///
/// # Errors
/// Go's message: `ParseAddr("1.2.3"): IPv4 address too short`.
pub fn parse_address(text: &str) -> Result<(IpAddr, &str), String> {
    let (address, zone) = text.split_once('%').unwrap_or((text, ""));
    let separator = text.chars().find(|c| matches!(c, '.' | ':' | '%'));
    let (reason, at) = match (separator, parse_exact_ip(address)) {
        (Some(':'), _) if zone.is_empty() && address != text => ("zone must be a non-empty string", ""),
        (Some(':'), Some(address)) => return Ok((address, zone)),
        (Some(':'), None) => ipv6_error(address),
        (Some('.'), Some(parsed)) if address == text => return Ok((parsed, "")),
        (Some('.'), _) => ipv4_error(text),
        (Some(_), _) => ("missing IPv6 address", ""),
        (None, _) => ("unable to parse IP", ""),
    };

    let at = if at.is_empty() { String::new() } else { format!(" (at {})", go_quote(at)) };
    Err(format!("ParseAddr({}): {reason}{at}", go_quote(text)))
}

/// Parses an address with the length of its prefix.
///
/// Upstream: netip.ParsePrefix
///
/// # Errors
/// Go's message: `netip.ParsePrefix("1.2.3.4"): no '/'`.
pub fn parse_prefix(text: &str) -> Result<Cidr, String> {
    let failed = |reason: &str| format!("netip.ParsePrefix({}): {reason}", go_quote(text));
    let (address, bits) = text.rsplit_once('/').ok_or_else(|| failed("no '/'"))?;
    let (address, zone) = parse_address(address).map_err(|error| failed(&error))?;
    if !zone.is_empty() {
        return Err(failed("IPv6 zones cannot be present in a prefix"));
    }

    let length = bits.parse::<i64>().ok().filter(|length| *length >= 0 && length.to_string() == bits);
    let length = length.ok_or_else(|| failed(&format!("bad bits after slash: {}", go_quote(bits))))?;
    match u8::try_from(length) {
        Ok(prefix) if prefix <= 32 || (address.is_ipv6() && prefix <= 128) => Ok(Cidr { address, prefix }),
        _ => Err(failed("prefix length out of range")),
    }
}

/// Why a text that was rejected is no address, and the rest of it from where that was found.
fn ipv4_error(text: &str) -> (&'static str, &str) {
    let mut value = 0;
    let mut digits = 0;
    let mut dots = 0;

    for (at, c) in text.char_indices() {
        match c.to_digit(10) {
            Some(_) if digits == 1 && value == 0 => return ("IPv4 field has octet with leading zero", ""),
            Some(digit) if value * 10 + digit > 255 => return ("IPv4 field has value >255", ""),
            Some(digit) => {
                value = value * 10 + digit;
                digits += 1;
            }
            None if c != '.' => return ("unexpected character", &text[at..]),
            None if digits == 0 || at + 1 == text.len() => {
                return ("IPv4 field must have at least one digit", &text[at..]);
            }
            None if dots == 3 => return ("IPv4 address too long", ""),
            None => {
                value = 0;
                digits = 0;
                dots += 1;
            }
        }
    }
    ("IPv4 address too short", "")
}

/// The same for IPv6.
fn ipv6_error(text: &str) -> (&'static str, &str) {
    let mut has_gap = text.starts_with("::");
    let mut rest = text.strip_prefix("::").unwrap_or(text);
    let mut groups = 0;

    while groups < 8 && !rest.is_empty() {
        let (digits, after) =
            rest.split_at(rest.find(|c: char| !c.is_ascii_hexdigit()).unwrap_or(rest.len()));
        groups += 1;
        rest = match after.as_bytes() {
            _ if digits.len() > 4 => return ("each group must have 4 or less digits", rest),
            _ if digits.is_empty() => {
                return ("each colon-separated field must have at least one digit", rest);
            }
            [b'.', ..] if !has_gap && groups != 7 => {
                return ("embedded IPv4 address must replace the final 2 fields of the address", rest);
            }
            [b'.', ..] if groups > 7 => {
                return ("too many hex fields to fit an embedded IPv4 at the end of the address", rest);
            }
            [b'.', ..] => return ipv4_error(rest),
            [] => after,
            [b':'] => return ("colon must be followed by more characters", after),
            [b':', b':', ..] if has_gap => return ("multiple :: in address", &after[1..]),
            [b':', b':', ..] => {
                has_gap = true;
                &after[2..]
            }
            [b':', ..] => &after[1..],
            _ => return ("unexpected character, want colon", after),
        };
    }

    match rest {
        "" if groups < 8 => ("address string too short", ""),
        "" => ("the :: must expand to at least one field of zeros", ""),
        rest => ("trailing garbage after address", rest),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ipv6_addresses_have_zones() {
        assert_eq!(parse_address("fe80::1%eth0").unwrap().1, "eth0");
        for (text, error) in [
            ("fe80::1%", "zone must be a non-empty string"),
            ("10.0.0.1%eth0", "unexpected character (at \"%eth0\")"),
            ("%eth0", "missing IPv6 address"),
        ] {
            assert_eq!(parse_address(text).unwrap_err(), format!("ParseAddr({text:?}): {error}"));
        }
    }

    #[test]
    fn lengths_of_prefixes_are_plain_numbers() {
        assert_eq!(parse_prefix("::1/128").unwrap().prefix, 128);
        assert!(parse_prefix("10.0.0.0/33").unwrap_err().ends_with("prefix length out of range"));
        assert!(parse_prefix("10.0.0.0/08").unwrap_err().ends_with("bad bits after slash: \"08\""));
    }
}
