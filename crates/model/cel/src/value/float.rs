//! Floating point numbers as Go prints and parses them.

/// Number as Go's `%g` prints it.
pub(crate) fn float_text(number: f64) -> String {
    if number.is_nan() {
        return "NaN".to_owned();
    }
    if number.is_infinite() {
        return if number > 0.0 { "+Inf" } else { "-Inf" }.to_owned();
    }

    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or_default();
    if (-4..6).contains(&exponent) {
        return number.to_string();
    }

    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{digits}e{sign}{:02}", exponent.abs())
}

/// Parses a decimal or hexadecimal number, infinity or NaN. Numbers that are too large are errors.
///
/// Upstream: strconv.ParseFloat
pub(crate) fn parse_float(text: &str) -> Option<f64> {
    let text = &without_underscores(text)?;
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let number = match unsigned.strip_prefix("0x").or_else(|| unsigned.strip_prefix("0X")) {
        Some(digits) if text.starts_with('-') => -parse_hexadecimal(digits)?,
        Some(digits) => parse_hexadecimal(digits)?,
        None => text.parse().ok()?,
    };

    let is_too_large = number.is_infinite() && text.contains(|c: char| c.is_ascii_digit());
    let is_signed_nan = number.is_nan() && unsigned.len() < text.len();
    if is_too_large || is_signed_nan { None } else { Some(number) }
}

/// `None` unless each underscore is between two digits, or follows `0x`.
fn without_underscores(text: &str) -> Option<String> {
    let is_hexadecimal = text.contains(['x', 'X']);
    let is_digit = |c: char| c.is_digit(if is_hexadecimal { 16 } else { 10 });
    for (index, _) in text.match_indices('_') {
        let follows_digit = text[..index].ends_with(|c: char| is_digit(c) || matches!(c, 'x' | 'X'));
        if !follows_digit || !text[index + 1..].starts_with(is_digit) {
            return None;
        }
    }
    Some(text.replace('_', ""))
}

/// Parses the text after `0x`, such as `1.8p-3`.
fn parse_hexadecimal(text: &str) -> Option<f64> {
    let (digits, exponent) = text.split_once(['p', 'P'])?;
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }

    let mut digits = whole.chars().chain(fraction.chars());
    let mantissa = digits.try_fold(0.0, |sum, digit| Some(sum * 16.0 + f64::from(digit.to_digit(16)?)))?;
    let exponent = f64::from(exponent.parse::<i32>().ok()?) - 4.0 * fraction.len() as f64;
    Some(if mantissa == 0.0 { 0.0 } else { mantissa * exponent.exp2() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_from_a_million_have_an_exponent() {
        for (number, text) in [
            (1.0, "1"),
            (-0.25, "-0.25"),
            (999_999.5, "999999.5"),
            (1e6, "1e+06"),
            (1_234_567.0, "1.234567e+06"),
            (1.5e-7, "1.5e-07"),
            (0.0001, "0.0001"),
        ] {
            assert_eq!(float_text(number), text);
        }
    }

    #[test]
    fn numbers_are_parsed_as_in_go() {
        for (text, number) in [("-0x1.8p1", -3.0), (".5e1", 5.0), ("1_0", 10.0), ("-Inf", f64::NEG_INFINITY)]
        {
            assert_eq!(parse_float(text), Some(number), "{text}");
        }
        for text in ["1e999", "-nan", "0x10", " 1", "1_"] {
            assert_eq!(parse_float(text), None, "{text}");
        }
    }
}
