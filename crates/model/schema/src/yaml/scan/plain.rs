//! Plain scalars: text without quotes, over several lines if they are indented.

use super::Scanner;
use super::run::Run;
use crate::yaml::YamlError;
use std::borrow::Cow;

impl<'a> Scanner<'a> {
    pub(super) fn scan_plain_scalar(&mut self) -> Result<Cow<'a, str>, YamlError> {
        let indent = self.indent + 1;
        let mut run = Run::new(self.cursor.text, self.cursor.mark.offset);
        let mut end = self.cursor.mark.offset;
        let mut after_break = false;

        while !self.cursor.is_document_indicator() && self.cursor.byte(0) != b'#' {
            let start = self.cursor.mark.offset;
            self.skip_plain_word();
            if self.cursor.mark.offset > start {
                // The gap before this word is folded if it has a line break, and else kept as it is.
                if after_break {
                    run.fold();
                } else {
                    run.take(end, start);
                }
                after_break = false;
                end = self.cursor.mark.offset;
                run.take(start, end);
            }

            if !self.cursor.is_blank() && !self.cursor.is_break() {
                break;
            }
            after_break |= self.skip_plain_gap(indent, &mut run)?;
            if self.in_block() && self.cursor.mark.column.cast_signed() < indent {
                break;
            }
        }

        if after_break {
            self.simple_key_allowed = true;
        }
        Ok(run.finish())
    }

    /// Skips the scalar up to the next space or line break.
    fn skip_plain_word(&mut self) {
        let block = self.in_block();
        while !self.cursor.is_gap(0) {
            match self.cursor.byte(0) {
                b':' if self.cursor.is_gap(1) => return,
                b',' | b'?' | b'[' | b']' | b'{' | b'}' if !block => return,
                _ => self.cursor.skip(),
            }
        }
    }

    /// Skips spaces and line breaks, which belong to the scalar only if more text follows. Returns whether there was a
    /// line break.
    fn skip_plain_gap(&mut self, indent: isize, run: &mut Run<'a>) -> Result<bool, YamlError> {
        let mut after_break = false;
        loop {
            if self.cursor.is_break() {
                run.note_break(self.cursor.take_break(), after_break);
                after_break = true;
            } else if !self.cursor.is_blank() {
                return Ok(after_break);
            } else if after_break
                && self.cursor.byte(0) == b'\t'
                && self.cursor.mark.column.cast_signed() < indent
            {
                return Err(self.error("found a tab character that violates indentation"));
            } else {
                self.cursor.skip();
            }
        }
    }
}
