//! Why a text is no IP address or network, in the words of Go's package netip. Only called for texts that were rejected.

use pintle_meta::field::go_quote;
use pintle_meta::net::parse_exact_ip;

/// Upstream: netip.ParseAddr
pub(super) fn of_address(text: &str) -> String {
    let (why, at) = match text.chars().find(|c| matches!(c, '.' | ':')) {
        Some('.') => ipv4(text),
        Some(_) => ipv6(text),
        None => ("unable to parse IP", ""),
    };
    let at = if at.is_empty() { String::new() } else { format!(" (at {})", go_quote(at)) };
    format!("ParseAddr({}): {why}{at}", go_quote(text))
}

/// Upstream: netip.ParsePrefix
pub(super) fn of_network(text: &str) -> String {
    let why = match text.rsplit_once('/') {
        None => "no '/'".to_owned(),
        Some((address, _)) if address.contains('%') => "IPv6 zones cannot be present in a prefix".to_owned(),
        Some((address, _)) if parse_exact_ip(address).is_none() => of_address(address),
        Some((_, bits)) if bits.parse::<u32>().is_ok_and(|number| number.to_string() == bits) => {
            "prefix length out of range".to_owned()
        }
        Some((_, bits)) => format!("bad bits after slash: {}", go_quote(bits)),
    };
    format!("netip.ParsePrefix({}): {why}", go_quote(text))
}

/// The reason, and the rest of the text from where it was found.
fn ipv4(text: &str) -> (&'static str, &str) {
    let (mut value, mut digits, mut dots) = (0, 0, 0);
    for (at, c) in text.char_indices() {
        match c.to_digit(10) {
            Some(_) if digits == 1 && value == 0 => return ("IPv4 field has octet with leading zero", ""),
            Some(digit) if value * 10 + digit > 255 => return ("IPv4 field has value >255", ""),
            Some(digit) => (value, digits) = (value * 10 + digit, digits + 1),
            None if c != '.' => return ("unexpected character", &text[at..]),
            None if digits == 0 || at + 1 == text.len() => {
                return ("IPv4 field must have at least one digit", &text[at..]);
            }
            None if dots == 3 => return ("IPv4 address too long", ""),
            None => (value, digits, dots) = (0, 0, dots + 1),
        }
    }
    ("IPv4 address too short", "")
}

fn ipv6(text: &str) -> (&'static str, &str) {
    let mut has_gap = text.starts_with("::");
    let (mut rest, mut groups) = (text.strip_prefix("::").unwrap_or(text), 0);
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
            [b'.', ..] => return ipv4(rest),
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
