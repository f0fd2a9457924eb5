//! Position in the text, and classes of characters.

use std::cell::Cell;

/// Position: in bytes, in characters, and as line and column, all from 0.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Mark {
    pub(super) offset: usize,
    pub(super) index: usize,
    pub(super) line: usize,
    pub(super) column: usize,
}

/// Walks over text. The end reads as NUL, which no text holds.
#[derive(Debug)]
pub(super) struct Cursor<'a> {
    pub(super) text: &'a str,
    pub(super) mark: Mark,
    /// Whether the scanner has looked beyond the end, where a decoding error can be.
    pub(super) looked_past_end: Cell<bool>,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(text: &'a str) -> Cursor<'a> {
        Cursor { text, mark: Mark::default(), looked_past_end: Cell::new(false) }
    }

    /// The byte `ahead` bytes after the position.
    pub(super) fn byte(&self, ahead: usize) -> u8 {
        match self.text.as_bytes().get(self.mark.offset + ahead) {
            Some(byte) => *byte,
            None => {
                self.looked_past_end.set(true);
                0
            }
        }
    }

    pub(super) fn is_end(&self) -> bool {
        self.byte(0) == 0
    }

    /// Space or tab.
    pub(super) fn is_blank(&self) -> bool {
        is_blank(self.byte(0))
    }

    pub(super) fn is_break(&self) -> bool {
        self.break_width(0) > 0
    }

    /// A line break or the end.
    pub(super) fn is_line_end(&self) -> bool {
        self.is_break() || self.is_end()
    }

    /// Whether there is a space, a line break or the end after `ahead` bytes.
    pub(super) fn is_gap(&self, ahead: usize) -> bool {
        let byte = self.byte(ahead);
        is_blank(byte) || byte == 0 || self.break_width(ahead) > 0
    }

    /// Length of the line break after `ahead` bytes; 0 if there is none.
    pub(super) fn break_width(&self, ahead: usize) -> usize {
        match self.byte(ahead) {
            b'\n' => 1,
            b'\r' if self.byte(ahead + 1) == b'\n' => 2,
            b'\r' => 1,
            0xc2 if self.byte(ahead + 1) == 0x85 => 2,
            0xe2 if self.byte(ahead + 1) == 0x80 && matches!(self.byte(ahead + 2), 0xa8 | 0xa9) => 3,
            _ => 0,
        }
    }

    /// Whether `---` or `...` is alone at the start of a line here.
    pub(super) fn is_document_indicator(&self) -> bool {
        self.mark.column == 0
            && matches!((self.byte(0), self.byte(1), self.byte(2)), (b'-', b'-', b'-') | (b'.', b'.', b'.'))
            && self.is_gap(3)
    }

    /// Whether a byte order mark is at the start of a line here.
    pub(super) fn is_byte_order_mark(&self) -> bool {
        self.mark.column == 0 && self.text[self.mark.offset..].starts_with('\u{feff}')
    }

    /// Skips a character that is not a line break.
    pub(super) fn skip(&mut self) {
        let width = match self.byte(0) {
            0 => return,
            0xf0.. => 4,
            0xe0.. => 3,
            0xc0.. => 2,
            _ => 1,
        };
        self.mark.offset += width;
        self.mark.index += 1;
        self.mark.column += 1;
    }

    /// Skips `count` characters.
    pub(super) fn skip_many(&mut self, count: usize) {
        for _ in 0..count {
            self.skip();
        }
    }

    /// Skips spaces and tabs.
    pub(super) fn skip_blanks(&mut self) {
        while self.is_blank() {
            self.skip();
        }
    }

    /// Skips a comment, if there is one, up to the end of the line.
    pub(super) fn skip_comment(&mut self) {
        if self.byte(0) == b'#' {
            while !self.is_line_end() {
                self.skip();
            }
        }
    }

    /// Skips a line break and returns its normalized form.
    pub(super) fn take_break(&mut self) -> &'static str {
        let width = self.break_width(0);
        let normalized = match (width, self.byte(2)) {
            (0, _) => return "",
            (3, 0xa8) => "\u{2028}",
            (3, _) => "\u{2029}",
            _ => "\n",
        };

        self.mark.index += if self.byte(0) == b'\r' { width } else { 1 };
        self.mark.offset += width;
        self.mark.line += 1;
        self.mark.column = 0;
        normalized
    }

    /// Skips letters, digits, `-` and `_`, and returns them.
    pub(super) fn take_word(&mut self) -> &'a str {
        let start = self.mark.offset;
        while is_word(self.byte(0)) {
            self.skip();
        }
        &self.text[start..self.mark.offset]
    }
}

pub(super) fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t')
}

pub(super) fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')
}
