//! `%YAML` and `%TAG` lines.

use super::{Scanner, TokenKind};
use crate::yaml::YamlError;
use std::borrow::Cow;

impl<'a> Scanner<'a> {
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
