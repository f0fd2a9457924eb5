//! Values of literals.

use super::token::Kind;
use crate::ast::Literal;
use std::str::Chars;

/// Value of a literal token.
pub(super) fn literal_value(kind: Kind, text: &str, is_negative: bool) -> Result<Literal, &'static str> {
    let sign = if is_negative { "-" } else { "" };
    match kind {
        Kind::True => Ok(Literal::Bool(true)),
        Kind::False => Ok(Literal::Bool(false)),
        Kind::Int => {
            let (digits, radix) = split_radix(text);
            i64::from_str_radix(&format!("{sign}{digits}"), radix)
                .map(Literal::Int)
                .map_err(|_| "invalid int literal")
        }
        Kind::Uint => {
            let (digits, radix) = split_radix(text.trim_end_matches(['u', 'U']));
            u64::from_str_radix(digits, radix).map(Literal::Uint).map_err(|_| "invalid uint literal")
        }
        Kind::Float => match format!("{sign}{text}").parse::<f64>() {
            Ok(number) if number.is_finite() => Ok(Literal::Double(number)),
            _ => Err("invalid double literal"),
        },
        Kind::String => {
            let bytes = unquote(text, false)?;
            String::from_utf8(bytes).map(|text| Literal::String(text.into())).map_err(|_| INVALID)
        }
        Kind::Bytes => unquote(&text[1..], true).map(|bytes| Literal::Bytes(bytes.into())),
        _ => Ok(Literal::Null),
    }
}

/// Digits of an integer without the prefix `0x`, and their radix.
fn split_radix(text: &str) -> (&str, u32) {
    match text.strip_prefix("0x") {
        Some(digits) => (digits, 16),
        None => (text, 10),
    }
}

const INVALID: &str = "unable to unescape string";

/// Content of a string literal. Line ends become `\n`.
fn unquote(text: &str, is_bytes: bool) -> Result<Vec<u8>, &'static str> {
    let is_raw = text.starts_with(['r', 'R']);
    let text = text.trim_start_matches(['r', 'R']).replace("\r\n", "\n").replace('\r', "\n");
    let is_triple_quoted = text.len() >= 6 && (text.starts_with("'''") || text.starts_with("\"\"\""));
    let quotes = if is_triple_quoted { 3 } else { 1 };
    let content = text.get(quotes..text.len() - quotes).ok_or(INVALID)?;
    if is_raw || !content.contains('\\') {
        return Ok(content.as_bytes().to_vec());
    }

    let mut bytes = Vec::with_capacity(content.len());
    let mut chars = content.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            bytes.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
            continue;
        }

        let (code, is_byte) = escape(&mut chars, is_bytes)?;
        if is_byte {
            bytes.push(code as u8);
        } else {
            let c = char::from_u32(code).ok_or("invalid unicode code point")?;
            bytes.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
        }
    }
    Ok(bytes)
}

/// Code of an escape sequence, and whether it is a byte and not a character.
fn escape(chars: &mut Chars<'_>, is_bytes: bool) -> Result<(u32, bool), &'static str> {
    let first = chars.next().ok_or(INVALID)?;
    let simple = match first {
        'a' => 7,
        'b' => 8,
        'f' => 12,
        'n' => 10,
        'r' => 13,
        't' => 9,
        'v' => 11,
        '\\' | '\'' | '"' | '`' | '?' => first as u32,
        'x' | 'X' => return Ok((digits(chars, 2, 16)?, is_bytes)),
        'u' if !is_bytes => return Ok((digits(chars, 4, 16)?, false)),
        'U' if !is_bytes => return Ok((digits(chars, 8, 16)?, false)),
        '0'..='3' => return Ok(((first as u32 - '0' as u32) * 64 + digits(chars, 2, 8)?, is_bytes)),
        _ => return Err(INVALID),
    };
    Ok((simple, false))
}

fn digits(chars: &mut Chars<'_>, count: usize, radix: u32) -> Result<u32, &'static str> {
    (0..count).try_fold(0u32, |code, _| {
        let digit = chars.next().and_then(|c| c.to_digit(radix)).ok_or(INVALID)?;
        Ok(code.wrapping_mul(radix) + digit)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_unescaped() {
        let string = |text: &str| match literal_value(Kind::String, text, false) {
            Ok(Literal::String(text)) => Ok(text.to_string()),
            Ok(other) => panic!("{other:?}"),
            Err(message) => Err(message),
        };

        assert_eq!(string(r#""\xC3\u263A\303\n\`""#), Ok("\u{c3}\u{263a}\u{c3}\n`".to_owned()));
        assert_eq!(string(r"r'\n'"), Ok(r"\n".to_owned()));
        assert_eq!(string("'''a'\r\nb'''"), Ok("a'\nb".to_owned()));
        assert_eq!(string(r"'\udead'"), Err("invalid unicode code point"));
        assert_eq!(
            literal_value(Kind::Bytes, r"b'\xC3\303é'", false),
            Ok(Literal::Bytes([0xc3, 0xc3, 0xc3, 0xa9].into()))
        );
        assert_eq!(literal_value(Kind::Bytes, r"b'\u00e9'", false), Err(INVALID));
    }

    #[test]
    fn numbers_have_a_range() {
        assert_eq!(literal_value(Kind::Int, "9223372036854775808", true), Ok(Literal::Int(i64::MIN)));
        assert_eq!(literal_value(Kind::Int, "9223372036854775808", false), Err("invalid int literal"));
        assert_eq!(literal_value(Kind::Uint, "0xffu", false), Ok(Literal::Uint(255)));
        assert_eq!(literal_value(Kind::Float, "1.99e90000009", false), Err("invalid double literal"));
    }
}
