//! Splits the text of an expression into tokens.

use super::token::{Kind, Token};

/// Reads one token after the other.
#[derive(Debug)]
pub(super) struct Lexer {
    text: Vec<char>,
    index: usize,
}

/// Text that no token begins with: its first code point, and the one that fits nothing.
#[derive(Debug, PartialEq)]
pub(super) struct Unrecognized {
    pub(super) start: u32,
    pub(super) text: String,
}

impl Lexer {
    pub(super) fn new(text: &str) -> Lexer {
        Lexer { text: text.chars().collect(), index: 0 }
    }

    pub(super) fn text(&self, start: u32, end: u32) -> String {
        self.text[start as usize..end as usize].iter().collect()
    }

    /// Next token. After the last one this returns [`Kind::End`] forever.
    pub(super) fn next(&mut self) -> Result<Token, Unrecognized> {
        self.skip_space_and_comments();
        let start = self.index;
        if start == self.text.len() {
            return Ok(Token { kind: Kind::End, start: start as u32, end: start as u32 });
        }

        match self.scan(start) {
            Ok((kind, end)) => {
                self.index = end;
                Ok(Token { kind, start: start as u32, end: end as u32 })
            }
            Err(failed) => {
                self.index = (failed + 1).min(self.text.len());
                Err(Unrecognized { start: start as u32, text: self.text[start..self.index].iter().collect() })
            }
        }
    }

    fn skip_space_and_comments(&mut self) {
        loop {
            match self.char(self.index) {
                Some('\t' | ' ' | '\r' | '\n' | '\u{c}') => self.index += 1,
                Some('/') if self.char(self.index + 1) == Some('/') => {
                    self.index = self.end_of(self.index, |c| c != '\n');
                }
                _ => return,
            }
        }
    }

    /// Longest token at `start` and its end, or the index of the first character that fits no token.
    fn scan(&self, start: usize) -> Result<(Kind, usize), usize> {
        let next = self.char(start + 1);
        let single = |kind| Ok((kind, start + 1));
        let with_equals =
            |alone, both| if next == Some('=') { Ok((both, start + 2)) } else { Ok((alone, start + 1)) };
        let doubled = |c, kind| if next == Some(c) { Ok((kind, start + 2)) } else { Err(start + 1) };

        match self.text[start] {
            '=' => doubled('=', Kind::Equals),
            '&' => doubled('&', Kind::And),
            '|' => doubled('|', Kind::Or),
            '!' => with_equals(Kind::Not, Kind::NotEquals),
            '<' => with_equals(Kind::Less, Kind::LessEquals),
            '>' => with_equals(Kind::Greater, Kind::GreaterEquals),
            '[' => single(Kind::LeftBracket),
            ']' => single(Kind::RightBracket),
            '{' => single(Kind::LeftBrace),
            '}' => single(Kind::RightBrace),
            '(' => single(Kind::LeftParenthesis),
            ')' => single(Kind::RightParenthesis),
            '.' if next.is_some_and(|c| c.is_ascii_digit()) => Ok((Kind::Float, self.fraction(start))),
            '.' => single(Kind::Dot),
            ',' => single(Kind::Comma),
            '-' => single(Kind::Minus),
            '?' => single(Kind::Question),
            ':' => single(Kind::Colon),
            '+' => single(Kind::Plus),
            '*' => single(Kind::Star),
            '/' => single(Kind::Slash),
            '%' => single(Kind::Percent),
            '"' | '\'' => Ok((Kind::String, self.string(start, false)?)),
            '`' => self.escaped_identifier(start),
            '0'..='9' => Ok(self.number(start)),
            'a'..='z' | 'A'..='Z' | '_' => {
                Ok(self.prefixed_string(start).unwrap_or_else(|| self.word(start)))
            }
            _ => Err(start),
        }
    }

    fn char(&self, index: usize) -> Option<char> {
        self.text.get(index).copied()
    }

    /// Index of the first character from `from` that is not `allowed`.
    fn end_of(&self, from: usize, allowed: impl Fn(char) -> bool) -> usize {
        self.text[from..].iter().position(|c| !allowed(*c)).map_or(self.text.len(), |length| from + length)
    }

    fn number(&self, start: usize) -> (Kind, usize) {
        let is_hex = self.text[start] == '0'
            && self.char(start + 1) == Some('x')
            && self.char(start + 2).is_some_and(|c| c.is_ascii_hexdigit());
        let end = if is_hex {
            self.end_of(start + 2, |c| c.is_ascii_hexdigit())
        } else {
            self.end_of(start, |c| c.is_ascii_digit())
        };

        if matches!(self.char(end), Some('u' | 'U')) {
            return (Kind::Uint, end + 1);
        }

        let is_fraction =
            self.char(end) == Some('.') && self.char(end + 1).is_some_and(|c| c.is_ascii_digit());
        let float_end = if is_fraction { self.fraction(end) } else { self.exponent(end) };
        if is_hex || float_end == end { (Kind::Int, end) } else { (Kind::Float, float_end) }
    }

    /// End of the digits after a dot, and of an exponent.
    fn fraction(&self, dot: usize) -> usize {
        self.exponent(self.end_of(dot + 1, |c| c.is_ascii_digit()))
    }

    fn exponent(&self, index: usize) -> usize {
        if !matches!(self.char(index), Some('e' | 'E')) {
            return index;
        }

        let has_sign = matches!(self.char(index + 1), Some('+' | '-'));
        let digits = index + 1 + usize::from(has_sign);
        let end = self.end_of(digits.min(self.text.len()), |c| c.is_ascii_digit());
        if end > digits { end } else { index }
    }

    fn word(&self, start: usize) -> (Kind, usize) {
        let end = self.end_of(start, |c| c.is_ascii_alphanumeric() || c == '_');
        let kind = match self.text[start..end] {
            ['i', 'n'] => Kind::In,
            ['t', 'r', 'u', 'e'] => Kind::True,
            ['f', 'a', 'l', 's', 'e'] => Kind::False,
            ['n', 'u', 'l', 'l'] => Kind::Null,
            _ => Kind::Identifier,
        };
        (kind, end)
    }

    /// String with one of the prefixes `r`, `b`, `br`. If it is malformed, the prefix is an identifier.
    fn prefixed_string(&self, start: usize) -> Option<(Kind, usize)> {
        let is_bytes = matches!(self.text[start], 'b' | 'B');
        let after_b = start + usize::from(is_bytes);
        let is_raw = matches!(self.char(after_b), Some('r' | 'R'));
        let quote = after_b + usize::from(is_raw);
        if quote == start || !matches!(self.char(quote), Some('"' | '\'')) {
            return None;
        }

        let end = self.string(quote, is_raw).ok()?;
        Some((if is_bytes { Kind::Bytes } else { Kind::String }, end))
    }

    /// End of the string whose first quote is at `start`.
    fn string(&self, start: usize, raw: bool) -> Result<usize, usize> {
        let quote = self.text[start];
        let is_triple = |index: usize| (0..3).all(|offset| self.char(index + offset) == Some(quote));
        if is_triple(start) {
            // If the end of the long string is missing, its first two quotes are an empty string.
            let mut index = start + 3;
            while index < self.text.len() {
                if is_triple(index) {
                    return Ok(index + 3);
                }
                index = match self.text[index] {
                    '\\' if !raw => match self.escape(index) {
                        Ok(next) => next,
                        Err(_) => break,
                    },
                    _ => index + 1,
                };
            }
            return Ok(start + 2);
        }

        let mut index = start + 1;
        loop {
            index = match self.char(index) {
                Some(c) if c == quote => return Ok(index + 1),
                None | Some('\n' | '\r') => return Err(index),
                Some('\\') if !raw => self.escape(index)?,
                Some(_) => index + 1,
            };
        }
    }

    /// End of the escape sequence at `index`.
    fn escape(&self, index: usize) -> Result<usize, usize> {
        let digits = |count: usize, radix: u32| {
            let end = index + 2 + count;
            let is_digit = |digit: usize| self.char(digit).is_some_and(|c| c.is_digit(radix));
            match (index + 2..end).find(|digit| !is_digit(*digit)) {
                Some(invalid) => Err(invalid),
                None => Ok(end),
            }
        };

        match self.char(index + 1) {
            Some('a' | 'b' | 'f' | 'n' | 'r' | 't' | 'v' | '"' | '\'' | '\\' | '?' | '`') => Ok(index + 2),
            Some('x' | 'X') => digits(2, 16),
            Some('u') => digits(4, 16),
            Some('U') => digits(8, 16),
            Some('0'..='3') => digits(2, 8),
            _ => Err(index + 1),
        }
    }

    fn escaped_identifier(&self, start: usize) -> Result<(Kind, usize), usize> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-' | '/' | ' ');
        let end = self.end_of(start + 1, is_allowed);
        if end > start + 1 && self.char(end) == Some('`') {
            Ok((Kind::EscapedIdentifier, end + 1))
        } else {
            Err(end)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tokens(text: &str) -> Vec<Result<(Kind, String), String>> {
        let mut lexer = Lexer::new(text);
        let mut found = Vec::new();
        loop {
            match lexer.next() {
                Ok(Token { kind: Kind::End, .. }) => return found,
                Ok(token) => found.push(Ok((token.kind, lexer.text(token.start, token.end)))),
                Err(unrecognized) => found.push(Err(unrecognized.text)),
            }
        }
    }

    #[test]
    fn the_longest_token_wins() {
        let token = |kind, text: &str| Ok((kind, text.to_owned()));
        assert_eq!(tokens("1.5e3u"), [token(Kind::Float, "1.5e3"), token(Kind::Identifier, "u")]);
        assert_eq!(tokens("1e"), [token(Kind::Int, "1"), token(Kind::Identifier, "e")]);
        assert_eq!(tokens("0xfU // rest"), [token(Kind::Uint, "0xfU")]);
        assert_eq!(tokens("0x"), [token(Kind::Int, "0"), token(Kind::Identifier, "x")]);
        assert_eq!(tokens(r#"""" a"b """"#), [token(Kind::String, r#"""" a"b """"#)]);
        assert_eq!(tokens(r#"br'\'"#), [token(Kind::Bytes, r#"br'\'"#)]);
        assert_eq!(tokens("`a.b/c`"), [token(Kind::EscapedIdentifier, "`a.b/c`")]);
        assert_eq!(tokens("in inner"), [token(Kind::In, "in"), token(Kind::Identifier, "inner")]);
    }

    #[test]
    fn unrecognized_text_ends_with_the_character_that_fits_nothing() {
        assert_eq!(tokens("| "), [Err("| ".to_owned())]);
        assert_eq!(tokens("$"), [Err("$".to_owned())]);
        assert_eq!(tokens(r#""\xFh""#), [Err(r#""\xFh"#.to_owned()), Err("\"".to_owned())]);
        assert_eq!(tokens("'''x"), [Ok((Kind::String, "''".to_owned())), Err("'x".to_owned())]);
    }
}
