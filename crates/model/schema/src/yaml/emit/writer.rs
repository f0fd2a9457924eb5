//! Output of the emitter, and the position in its last line.

const INDENT_STEP: usize = 2;
/// Column after which a line of words is folded.
const WIDTH: usize = 80;

#[derive(Debug)]
pub(super) struct Writer {
    bytes: Vec<u8>,
    /// In characters.
    column: usize,
    /// `None` around the document.
    indent: Option<usize>,
    /// Whether the output is empty or ends with a space.
    after_blank: bool,
    /// Whether the current line has only indentation and `-`, `?` or `:`.
    line_start: bool,
}

impl Writer {
    pub(super) fn new() -> Writer {
        Writer {
            bytes: Vec::with_capacity(512),
            column: 0,
            indent: None,
            after_blank: true,
            line_start: true,
        }
    }

    /// Everything, with a line break at the end.
    pub(super) fn finish(mut self) -> Vec<u8> {
        self.indent = None;
        self.indent();
        self.bytes
    }

    pub(super) fn at_line_start(&self) -> bool {
        self.line_start
    }

    pub(super) fn is_wide(&self) -> bool {
        self.column > WIDTH
    }

    /// Indents for a collection, unless it is `indentless`, and returns the previous indentation.
    pub(super) fn increase_indent(&mut self, indentless: bool) -> Option<usize> {
        let outer = self.indent;
        self.indent = match outer {
            None => Some(0),
            Some(indent) if indentless => Some(indent),
            Some(indent) => Some(indent + INDENT_STEP),
        };
        outer
    }

    /// Indents for the further lines of a scalar.
    pub(super) fn increase_indent_for_scalar(&mut self) -> Option<usize> {
        let outer = self.indent;
        self.indent = Some(outer.unwrap_or(0) + INDENT_STEP);
        outer
    }

    pub(super) fn restore_indent(&mut self, outer: Option<usize>) {
        self.indent = outer;
    }

    /// Writes the indentation, on a new line unless the current one has nothing else.
    pub(super) fn indent(&mut self) {
        let indent = self.indent.unwrap_or(0);
        if !self.line_start || self.column > indent || (self.column == indent && !self.after_blank) {
            self.line_break();
        }

        let blanks = indent.saturating_sub(self.column);
        self.bytes.extend(std::iter::repeat_n(b' ', blanks));
        self.column += blanks;
        self.after_blank = true;
        self.line_start = true;
    }

    /// Writes `-`, `?` or `:` at the start of a line, or the mark that a scalar starts with.
    pub(super) fn indicator(&mut self, mark: &str, keeps_line_start: bool) {
        self.separate();
        self.put(mark);
        self.after_blank = false;
        self.line_start &= keeps_line_start;
    }

    /// Writes the `:` after a key.
    pub(super) fn colon(&mut self) {
        self.close(":");
    }

    /// Writes an empty collection.
    pub(super) fn empty(&mut self, brackets: &str) {
        self.indicator(brackets, false);
    }

    /// Writes an indicator without a space before it.
    pub(super) fn close(&mut self, mark: &str) {
        self.put(mark);
        self.end_scalar();
    }

    /// Writes a space before a word unless there is one.
    pub(super) fn separate(&mut self) {
        if !self.after_blank {
            self.put(" ");
        }
    }

    /// Ends a word or a quoted scalar.
    pub(super) fn end_scalar(&mut self) {
        self.after_blank = false;
        self.line_start = false;
    }

    /// Writes text without line breaks.
    pub(super) fn put(&mut self, text: &str) {
        self.bytes.extend_from_slice(text.as_bytes());
        self.column += text.chars().count();
    }

    pub(super) fn put_char(&mut self, c: char) {
        self.put(c.encode_utf8(&mut [0; 4]));
    }

    /// Like [`Writer::put_char`], but within a scalar: the line is not empty any more.
    pub(super) fn put_text(&mut self, c: char) {
        self.put_char(c);
        self.line_start = false;
    }

    /// Writes a line break of a scalar without normalizing it.
    pub(super) fn put_break(&mut self, c: char) {
        self.put_char(c);
        self.column = 0;
        self.line_start = true;
    }

    pub(super) fn line_break(&mut self) {
        self.bytes.push(b'\n');
        self.column = 0;
    }

    /// Starts the lines of a literal scalar.
    pub(super) fn start_lines(&mut self) {
        self.line_break();
        self.after_blank = true;
        self.line_start = true;
    }
}
