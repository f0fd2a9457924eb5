//! Mail addresses (RFC 5322) as Go's net/mail reads them: with a name, comments and groups.

use pintle_meta::net::parse_exact_ip;
use std::net::IpAddr;

/// Whether the text is a single address.
///
/// Upstream: net/mail.ParseAddress
pub(super) fn is_address(text: &str) -> bool {
    let mut parser = Parser { rest: text };
    parser
        .addresses(true)
        .is_some_and(|count| parser.skip_comments().is_some() && parser.rest.is_empty() && count == 1)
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
        self.consume('<').then_some(())?;
        self.address()?;
        self.consume('>').then_some(1)
    }

    fn group(&mut self) -> Option<usize> {
        self.skip_space();
        let mut count = 0;
        if self.consume(';') {
            self.skip_comments()?;
            return Some(count);
        }
        loop {
            count += self.addresses(false)?;
            self.skip_comments()?;
            if self.consume(';') {
                self.skip_comments()?;
                return Some(count);
            }
            self.consume(',').then_some(())?;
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
        parser.consume('@').then_some(())?;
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
            let found = match self.rest.as_bytes().first() {
                None => break,
                Some(b'"') => self.quoted().map(|_| ()),
                Some(_) => self.atom(false).filter(|word| !has_unknown_charset(word)).map(|_| ()),
            };
            if found.is_none() {
                break;
            }
            words += 1;
        }
        (words > 0 || self.rest.is_empty()).then_some(())
    }

    /// Quoted text; its length in characters.
    fn quoted(&mut self) -> Option<usize> {
        let mut escaped = false;
        let mut length = 0;
        for (at, letter) in self.rest.char_indices().skip(1) {
            match letter {
                letter if escaped => {
                    (is_visible(letter) || matches!(letter, ' ' | '\t')).then_some(())?;
                    (escaped, length) = (false, length + 1);
                }
                '"' => {
                    self.rest = &self.rest[at + 1..];
                    return Some(length);
                }
                '\\' => escaped = true,
                letter if is_visible(letter) || matches!(letter, ' ' | '\t') => length += 1,
                _ => return None,
            }
        }
        None
    }

    /// Word of letters and dots. `strict` is whether dots must separate something.
    fn atom(&mut self, strict: bool) -> Option<&'a str> {
        let is_part = |letter: char| is_visible(letter) && !"()<>[]:;@\\,\"".contains(letter);
        let end = self.rest.find(|letter| !is_part(letter)).unwrap_or(self.rest.len());
        let (atom, rest) = self.rest.split_at(end);
        if atom.is_empty() {
            return None;
        }
        self.rest = rest;
        let has_odd_dot = atom.starts_with('.') || atom.ends_with('.') || atom.contains("..");
        (!strict || !has_odd_dot).then_some(atom)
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
        for (at, letter) in self.rest.char_indices() {
            match letter {
                _ if escaped => escaped = false,
                '\\' => escaped = true,
                '(' => depth += 1,
                ')' => depth -= 1,
                _ => {}
            }
            if depth == 0 {
                self.rest = &self.rest[at + 1..];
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

    fn consume(&mut self, letter: char) -> bool {
        let behind = self.rest.strip_prefix(letter);
        self.rest = behind.unwrap_or(self.rest);
        behind.is_some()
    }
}

fn is_visible(letter: char) -> bool {
    matches!(letter, '!'..='~') || !letter.is_ascii()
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
