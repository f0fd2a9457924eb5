//! Mail addresses (RFC 5322) as Go's net/mail reads them: with a name, comments and groups.

use pintle_meta::net::parse_exact_ip;
use std::net::IpAddr;

/// Whether the text is a single address.
///
/// Upstream: net/mail.ParseAddress
pub(super) fn is_address(text: &str) -> bool {
    let mut parser = Parser { rest: text };
    parser.addresses(true) == Some(1) && parser.skip_comments().is_some() && parser.rest.is_empty()
}

/// Each method returns `None` for malformed text.
#[derive(Clone, Copy)]
struct Parser<'a> {
    rest: &'a str,
}

impl<'a> Parser<'a> {
    /// Number of addresses: one, or those of a group.
    fn addresses(&mut self, allows_group: bool) -> Option<usize> {
        self.skip_space();
        if self.address().is_some() {
            self.skip_space();
            if self.consume('(') {
                self.comment()?;
            }
            return Some(1);
        }

        if !self.rest.starts_with('<') {
            self.phrase()?;
        }
        self.skip_space();

        if allows_group && self.consume(':') {
            return self.group();
        }

        self.expect('<')?;
        self.address()?;
        self.expect('>')?;
        Some(1)
    }

    fn group(&mut self) -> Option<usize> {
        self.skip_space();
        if self.consume(';') {
            self.skip_comments()?;
            return Some(0);
        }

        let mut count = 0;
        loop {
            count += self.addresses(false)?;
            self.skip_comments()?;
            if self.consume(';') {
                self.skip_comments()?;
                return Some(count);
            }
            self.expect(',')?;
        }
    }

    /// `local@domain`. The position stays if there is none.
    fn address(&mut self) -> Option<()> {
        let mut parser = *self;
        parser.skip_space();
        if parser.rest.starts_with('"') {
            parser.quoted().filter(|length| *length > 0)?;
        } else {
            parser.atom(true)?;
        }

        parser.expect('@')?;
        parser.skip_space();
        if parser.consume('[') {
            parser.literal_address()?;
        } else {
            parser.atom(true)?;
        }

        *self = parser;
        Some(())
    }

    /// Display name: one or more words.
    fn phrase(&mut self) -> Option<()> {
        let mut words = 0;
        loop {
            if words > 0 {
                self.skip_comments()?;
            }
            self.skip_space();
            let is_word = match self.rest.as_bytes().first() {
                None => false,
                Some(b'"') => self.quoted().is_some(),
                Some(_) => self.atom(false).is_some_and(|word| !has_unknown_charset(word)),
            };
            if !is_word {
                break;
            }
            words += 1;
        }

        if words > 0 || self.rest.is_empty() { Some(()) } else { None }
    }

    /// Quoted text; its length in characters.
    fn quoted(&mut self) -> Option<usize> {
        let mut escaped = false;
        let mut length = 0;
        for (offset, character) in self.rest.char_indices().skip(1) {
            if !is_visible(character) && !matches!(character, ' ' | '\t') {
                return None;
            }

            match character {
                _ if escaped => {
                    escaped = false;
                    length += 1;
                }
                '"' => {
                    self.rest = &self.rest[offset + 1..];
                    return Some(length);
                }
                '\\' => escaped = true,
                _ => length += 1,
            }
        }
        None
    }

    /// Word of letters and dots. `strict` is whether dots must separate something.
    fn atom(&mut self, strict: bool) -> Option<&'a str> {
        let is_atom_text = |character: char| is_visible(character) && !"()<>[]:;@\\,\"".contains(character);
        let end = self.rest.find(|character| !is_atom_text(character)).unwrap_or(self.rest.len());
        let (atom, rest) = self.rest.split_at(end);
        if atom.is_empty() {
            return None;
        }

        self.rest = rest;
        let has_odd_dot = atom.starts_with('.') || atom.ends_with('.') || atom.contains("..");
        if strict && has_odd_dot { None } else { Some(atom) }
    }

    /// `IPv6:::1]` or `1.2.3.4]`.
    fn literal_address(&mut self) -> Option<()> {
        let (address, rest) = self.rest.split_once(']')?;
        self.rest = rest;
        match address.strip_prefix("IPv6:") {
            Some(address) => parse_exact_ip(address).map(|_| ()),
            None => match parse_exact_ip(address)? {
                IpAddr::V4(_) => Some(()),
                IpAddr::V6(address) => address.to_ipv4_mapped().map(|_| ()),
            },
        }
    }

    /// Comment whose opening bracket has been read.
    fn comment(&mut self) -> Option<()> {
        let mut depth = 1;
        let mut escaped = false;
        for (offset, character) in self.rest.char_indices() {
            match character {
                _ if escaped => escaped = false,
                '\\' => escaped = true,
                '(' => depth += 1,
                ')' => depth -= 1,
                _ => {}
            }
            if depth == 0 {
                self.rest = &self.rest[offset + 1..];
                return Some(());
            }
        }
        None
    }

    fn skip_comments(&mut self) -> Option<()> {
        self.skip_space();
        while self.consume('(') {
            self.comment()?;
            self.skip_space();
        }
        Some(())
    }

    fn skip_space(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\t']);
    }

    /// Skips `character`, and returns whether it was next.
    fn consume(&mut self, character: char) -> bool {
        self.expect(character).is_some()
    }

    /// Skips `character`, which must be next.
    fn expect(&mut self, character: char) -> Option<()> {
        self.rest = self.rest.strip_prefix(character)?;
        Some(())
    }
}

fn is_visible(character: char) -> bool {
    matches!(character, '!'..='~') || !character.is_ascii()
}

/// Whether a word is encoded (RFC 2047) in a character set that Go cannot read.
fn has_unknown_charset(word: &str) -> bool {
    let inner = word.strip_prefix("=?").and_then(|word| word.strip_suffix("?="));
    let Some((charset, encoded)) = inner.and_then(|inner| inner.split_once('?')) else { return false };
    let is_encoded = matches!(encoded.as_bytes(), [b'q' | b'Q' | b'b' | b'B', b'?', ..]);
    let known = ["utf-8", "iso-8859-1", "us-ascii"];
    is_encoded && !charset.is_empty() && !known.contains(&charset.to_ascii_lowercase().as_str())
}

#[cfg(test)]
mod tests {
    use super::is_address;

    #[test]
    fn accepts_what_go_accepts() {
        for text in [
            "a@b",
            " a.b@c.d ",
            "\"a b\"@c",
            "Joe <joe@c>",
            "\"J. D.\" <j@d>",
            "<a@b>",
            "a@b (comment (nested))",
            "a@[1.2.3.4]",
            "a@[IPv6:::1]",
            "é@ü",
            "group: a@b;",
            "=?utf-8?q?J=C3=B6rg?= <j@d>",
        ] {
            assert!(is_address(text), "{text:?}");
        }

        for text in [
            "",
            "a",
            "a@",
            "@b",
            "a b@c",
            ".a@b",
            "a..b@c",
            "a@b.",
            "Joe joe@c",
            "Joe <joe@c",
            "a@b, c@d",
            "group: a@b, c@d;",
            "group:;",
            "\"\"@c",
            "a@[::1]",
            "a@b (c",
            "=?x?q?a?= <j@d>",
        ] {
            assert!(!is_address(text), "{text:?}");
        }
    }
}
