//! Parsers of flag values in the syntax of Go and pflag.

use pintle_command::go_syntax;
use pintle_config::NamedCertificate;

/// Integer in Go's syntax, with the prefixes 0x, 0o or 0, 0b, and `_` between digits.
pub(crate) fn int(text: &str) -> Option<i64> {
    let (negative, digits) = match text.as_bytes().first()? {
        b'-' => (true, &text[1..]),
        b'+' => (false, &text[1..]),
        _ => (false, text),
    };

    let lower = digits.to_ascii_lowercase();
    let (radix, digits) = match lower.as_bytes() {
        [b'0', b'x', ..] => (16, &lower[2..]),
        [b'0', b'b', ..] => (2, &lower[2..]),
        [b'0', b'o', ..] => (8, &lower[2..]),
        [b'0', _, ..] => (8, &lower[1..]),
        _ => (10, lower.as_str()),
    };

    let digits = digits.replace('_', "");
    // `from_str_radix` would accept a second sign.
    if !digits.chars().all(|digit| digit.is_digit(radix)) {
        return None;
    }
    let size = i128::from_str_radix(&digits, radix).ok()?;
    i64::try_from(if negative { -size } else { size }).ok()
}

/// One line of CSV. Quoted values may contain commas; a quote within quotes is doubled.
pub(crate) fn list(text: &str) -> Option<Vec<String>> {
    if text.is_empty() {
        return Some(Vec::new());
    }

    let mut values = Vec::new();
    let mut rest = text;
    loop {
        let (value, after) = if rest.starts_with('"') { quoted(rest)? } else { plain(rest)? };
        values.push(value);
        match after.strip_prefix(',') {
            Some(more) => rest = more,
            None => return after.is_empty().then_some(values),
        }
    }
}

fn plain(text: &str) -> Option<(String, &str)> {
    let (value, after) = text.split_at(text.find(',').unwrap_or(text.len()));
    if value.contains(['"', '\n', '\r']) { None } else { Some((value.to_owned(), after)) }
}

fn quoted(text: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut rest = text.strip_prefix('"')?;
    loop {
        let end = rest.find('"')?;
        value.push_str(&rest[..end]);
        rest = &rest[end + 1..];
        match rest.strip_prefix('"') {
            Some(more) => {
                value.push('"');
                rest = more;
            }
            None => return Some((value, rest)),
        }
    }
}

/// Pairs `key=value,key=value` with CSV quoting. As in pflag, a single pair may have commas without quotes.
pub(crate) fn pairs(text: &str) -> Option<Vec<(String, String)>> {
    let is_single = text.matches('=').count() == 1;
    let pairs = if is_single { vec![text.trim_matches('"').to_owned()] } else { list(text)? };

    let split = |pair: &String| pair.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned()));
    pairs.iter().map(split).collect()
}

/// Feature gate: component ("" is the default one), name, enabled.
pub(crate) type Gate = (String, String, bool);

/// Feature gates: `Gate=true,component:Gate=false`.
pub(crate) fn gates(text: &str) -> Option<Vec<Gate>> {
    let pairs = text.split(',').filter(|pair| !pair.is_empty());
    let gate = |pair: &str| {
        let (component, rest) = pair.split_once(':').unwrap_or(("", pair));
        let (name, is_enabled) = rest.split_once('=')?;
        Some((component.trim().to_owned(), name.trim().to_owned(), go_syntax::bool(is_enabled.trim())?))
    };
    pairs.map(gate).collect()
}

/// Pairs `key=value,key`; a missing value is "".
pub(crate) fn switches(text: &str) -> Vec<(String, String)> {
    let pairs = text.split(',').filter(|pair| !pair.is_empty());
    let split = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    split.map(|(key, value)| (key.trim().to_owned(), value.trim().to_owned())).collect()
}

/// Port range `from-to`, `from+size` or a single port; returns the first and the last port. `0-0` is the empty range.
pub(crate) fn port_range(text: &str) -> Option<(u16, u16)> {
    let text = text.trim();
    let port = |digits: &str| digits.trim().parse::<u16>().ok();
    let (first, last) = if let Some((first, last)) = text.split_once('-') {
        (port(first)?, port(last)?)
    } else if let Some((first, more)) = text.split_once('+') {
        let first = port(first)?;
        (first, first.checked_add(port(more)?)?)
    } else {
        (port(text)?, port(text)?)
    };
    (first <= last).then_some((first, last))
}

/// Certificate and key files, and the names for which they are used: `certificate,key` or `certificate,key:name,...`.
pub(crate) fn named_certificate(text: &str) -> Option<NamedCertificate> {
    let (files, names) = text.split_once(':').unwrap_or((text, ""));
    let files: Vec<&str> = files.split(',').map(str::trim).collect();
    let [certificate, key] = files[..] else { return None };
    if certificate.is_empty() || key.is_empty() {
        return None;
    }

    let names = names.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned);
    Some(NamedCertificate { certificate: certificate.into(), key: key.into(), names: names.collect() })
}

/// Whether the text is a klog `--vmodule` list: `file=N,...`.
pub(crate) fn pattern(text: &str) -> bool {
    text.split(',').filter(|pair| !pair.is_empty()).all(|pair| {
        pair.split_once('=').is_some_and(|(file, level)| !file.is_empty() && level.parse::<u32>().is_ok())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_in_go_syntax() {
        let cases =
            [("10", 10), ("0x1f", 31), ("017", 15), ("0b11", 3), ("0o17", 15), ("-0x10", -16), ("0", 0)];
        cases.iter().for_each(|(text, value)| assert_eq!(int(text), Some(*value), "{text}"));
        ["", "-", "+-1", "08", "0x", "1e3"].iter().for_each(|text| assert_eq!(int(text), None, "{text}"));
    }

    #[test]
    fn lists_in_csv_syntax() {
        let cases: [(&str, &[&str]); 5] = [
            ("a,b", &["a", "b"]),
            ("\"a,b\",c", &["a,b", "c"]),
            ("\"say \"\"hi\"\"\"", &["say \"hi\""]),
            ("a,,b,", &["a", "", "b", ""]),
            (" a, b", &[" a", " b"]),
        ];
        for (text, values) in cases {
            assert_eq!(list(text).unwrap(), values);
        }
        ["\"a", "a\"b", "\"a\"b,c"].iter().for_each(|text| assert_eq!(list(text), None, "{text}"));
    }

    #[test]
    fn port_ranges_and_pairs() {
        assert_eq!(port_range("30000-32767"), Some((30000, 32767)));
        assert_eq!(port_range("30000+2767"), Some((30000, 32767)));
        assert_eq!(port_range("65535+1"), None);
        let pairs = [("api/all".to_owned(), "true".to_owned()), ("x/v1".to_owned(), String::new())];
        assert_eq!(switches("api/all=true, x/v1"), pairs);
    }
}
