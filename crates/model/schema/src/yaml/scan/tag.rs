//! Anchors, aliases and tags, and the directives `%YAML` and `%TAG`.

use super::cursor::is_word;
use super::{Scanner, TokenKind};
use crate::yaml::YamlError;
use std::borrow::Cow;

impl<'a> Scanner<'a> {
    /// Reads `&name` or `*name`.
    pub(super) fn scan_anchor(&mut self) -> Result<TokenKind<'a>, YamlError> {
        let is_alias = self.cursor.byte(0) == b'*';
        self.cursor.skip();
        let name = self.cursor.take_word();

        let ended = self.cursor.is_gap(0)
            || matches!(self.cursor.byte(0), b'?' | b':' | b',' | b']' | b'}' | b'%' | b'@' | b'`');
        if name.is_empty() || !ended {
            return Err(self.error("did not find expected alphabetic or numeric character"));
        }
        Ok(if is_alias { TokenKind::Alias(name) } else { TokenKind::Anchor(name) })
    }

    /// Reads `!<uri>`, `!suffix`, `!handle!suffix` or `!`.
    pub(super) fn scan_tag(&mut self) -> Result<TokenKind<'a>, YamlError> {
        let (handle, suffix) = if self.cursor.byte(1) == b'<' {
            self.cursor.skip_many(2);
            let suffix = self.scan_tag_uri("")?;
            if self.cursor.byte(0) != b'>' {
                return Err(self.error("did not find the expected '>'"));
            }
            self.cursor.skip();
            ("", suffix)
        } else {
            let handle = self.scan_tag_handle(false)?;
            if handle.len() > 1 && handle.ends_with('!') {
                (handle, self.scan_tag_uri("")?)
            } else {
                // This is not a handle but the start of the suffix. A single `!` is a valid tag.
                let suffix = self.scan_tag_uri(handle)?;
                if suffix.is_empty() { ("", Cow::Borrowed("!")) } else { ("!", suffix) }
            }
        };

        if !self.cursor.is_gap(0) {
            return Err(self.error("did not find expected whitespace or line break"));
        }
        Ok(TokenKind::Tag { handle: Cow::Borrowed(handle), suffix })
    }

    /// Reads `!`, `!word` or `!word!`. In a directive, `!word` is an error.
    pub(super) fn scan_tag_handle(&mut self, directive: bool) -> Result<&'a str, YamlError> {
        let start = self.cursor.mark.offset;
        if self.cursor.byte(0) != b'!' {
            return Err(self.error("did not find expected '!'"));
        }

        self.cursor.skip();
        let word = self.cursor.take_word();
        if self.cursor.byte(0) == b'!' {
            self.cursor.skip();
        } else if directive && !word.is_empty() {
            return Err(self.error("did not find expected '!'"));
        }
        Ok(&self.cursor.text[start..self.cursor.mark.offset])
    }

    /// Reads the characters of a URI, and prepends `head` without its `!`.
    pub(super) fn scan_tag_uri(&mut self, head: &str) -> Result<Cow<'a, str>, YamlError> {
        let mut uri = head.get(1..).unwrap_or_default().as_bytes().to_vec();
        let start = self.cursor.mark.offset;
        while is_uri(self.cursor.byte(0)) {
            if self.cursor.byte(0) == b'%' {
                self.scan_uri_escapes(&mut uri)?;
            } else {
                uri.push(self.cursor.byte(0));
                self.cursor.skip();
            }
        }

        if head.is_empty() && self.cursor.mark.offset == start {
            return Err(self.error("did not find expected tag URI"));
        }
        Ok(Cow::Owned(String::from_utf8_lossy(&uri).into_owned()))
    }

    /// Reads the `%xx` of one character.
    fn scan_uri_escapes(&mut self, uri: &mut Vec<u8>) -> Result<(), YamlError> {
        let mut octets_left = None;
        while octets_left != Some(0) {
            let digit = |ahead: usize| char::from(self.cursor.byte(ahead)).to_digit(16);
            let octet = match (self.cursor.byte(0), digit(1), digit(2)) {
                (b'%', Some(high), Some(low)) => u8::try_from(high << 4 | low).unwrap_or(u8::MAX),
                _ => return Err(self.error("did not find URI escaped octet")),
            };

            octets_left = Some(match (octets_left, octet) {
                (None, 0x00..=0x7f) => 0,
                (None, 0xc0..=0xdf) => 1,
                (None, 0xe0..=0xef) => 2,
                (None, 0xf0..=0xf7) => 3,
                (None, _) => return Err(self.error("found an incorrect leading UTF-8 octet")),
                (Some(count), 0x80..=0xbf) => count - 1,
                (Some(_), _) => return Err(self.error("found an incorrect trailing UTF-8 octet")),
            });
            uri.push(octet);
            self.cursor.skip_many(3);
        }
        Ok(())
    }

    pub(super) fn scan_directive(&mut self) -> Result<TokenKind<'a>, YamlError> {
        self.cursor.skip();
        let name = self.cursor.take_word();
        if name.is_empty() {
            return Err(self.error("could not find expected directive name"));
        }
        if !self.cursor.is_gap(0) {
            return Err(self.error("found unexpected non-alphabetical character"));
        }

        let kind = match name {
            "YAML" => self.scan_version_directive_value()?,
            "TAG" => self.scan_tag_directive_value()?,
            _ => return Err(self.error("found unknown directive name")),
        };
        self.finish_line()?;
        Ok(kind)
    }

    /// Skips the rest of a line, which may only have blanks and a comment.
    pub(super) fn finish_line(&mut self) -> Result<(), YamlError> {
        self.cursor.skip_blanks();
        self.cursor.skip_comment();
        if !self.cursor.is_line_end() {
            return Err(self.error("did not find expected comment or line break"));
        }

        self.cursor.take_break();
        Ok(())
    }

    fn scan_version_directive_value(&mut self) -> Result<TokenKind<'a>, YamlError> {
        self.cursor.skip_blanks();
        let major = self.scan_version_directive_number()?;
        if self.cursor.byte(0) != b'.' {
            return Err(self.error("did not find expected digit or '.' character"));
        }

        self.cursor.skip();
        let minor = self.scan_version_directive_number()?;
        Ok(TokenKind::VersionDirective { major, minor })
    }

    fn scan_version_directive_number(&mut self) -> Result<u8, YamlError> {
        let mut number = 0;
        let mut length = 0;
        while let digit @ b'0'..=b'9' = self.cursor.byte(0) {
            length += 1;
            if length > 2 {
                return Err(self.error("found extremely long version number"));
            }
            number = number * 10 + (digit - b'0');
            self.cursor.skip();
        }

        if length == 0 {
            return Err(self.error("did not find expected version number"));
        }
        Ok(number)
    }

    fn scan_tag_directive_value(&mut self) -> Result<TokenKind<'a>, YamlError> {
        self.cursor.skip_blanks();
        let handle = self.scan_tag_handle(true)?;
        if !self.cursor.is_blank() {
            return Err(self.error("did not find expected whitespace"));
        }

        self.cursor.skip_blanks();
        let prefix = self.scan_tag_uri("")?;
        if !self.cursor.is_gap(0) {
            return Err(self.error("did not find expected whitespace or line break"));
        }
        Ok(TokenKind::TagDirective { handle: Cow::Borrowed(handle), prefix })
    }
}

fn is_uri(byte: u8) -> bool {
    is_word(byte) || b";/?:@&=+$,.!~*'()[]%".contains(&byte)
}
