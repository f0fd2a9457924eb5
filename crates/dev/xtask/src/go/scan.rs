//! Splits a Go file into tokens, so that two files that differ only in comments and layout have the same ones.

use super::tokens::{Class, Token};
use pintle_meta::Str;
use std::collections::HashMap;

/// Operators of several characters, each before those that it begins with.
const OPERATORS: [&str; 25] = [
    ":=", "!=", "==", "&&", "||", "...", "++", "--", "<-", "<=", ">=", "<<=", ">>=", "&^=", "<<", ">>", "&^",
    "+=", "-=", "*=", "/=", "%=", "&=", "|=", "^=",
];
/// Keywords after which a statement goes on in the next line.
const OPEN_KEYWORDS: [&str; 21] = [
    "case",
    "chan",
    "const",
    "default",
    "defer",
    "else",
    "for",
    "func",
    "go",
    "goto",
    "if",
    "import",
    "interface",
    "map",
    "package",
    "range",
    "select",
    "struct",
    "switch",
    "type",
    "var",
];

/// Comments such as `// +optional`, without the `+`, by the line below their block of comments.
pub(super) type Markers = HashMap<u32, Vec<Str>>;

/// Line and description of an error.
type SyntaxError = (u32, &'static str);

/// Tokens and markers of a file. Semicolons are inserted as Go does; those and commas before a closing bracket are
/// dropped.
pub(super) fn scan(text: &str) -> Result<(Vec<Token>, Markers), SyntaxError> {
    let mut scanner = Scanner { text, line: 1, ..Scanner::default() };
    while scanner.at < text.len() {
        scanner.step()?;
    }
    match scanner.open.pop() {
        Some((_, line)) => Err((line, "this bracket is not closed")),
        None => Ok((scanner.tokens, scanner.markers)),
    }
}

#[derive(Default)]
struct Scanner<'a> {
    text: &'a str,
    at: usize,
    line: u32,
    tokens: Vec<Token>,
    markers: Markers,
    /// Closing brackets that are expected, with the lines of the opening ones.
    open: Vec<(u8, u32)>,
}

impl Scanner<'_> {
    fn step(&mut self) -> Result<(), SyntaxError> {
        let rest = &self.text.as_bytes()[self.at..];
        match rest {
            [b' ' | b'\t' | b'\r', ..] => self.at += 1,
            [b'\n', ..] => {
                self.end_statement();
                self.at += 1;
                self.line += 1;
            }
            [b'/', b'/', ..] => self.line_comment(),
            [b'/', b'*', ..] => {
                let length = self.length_until(2, "*/")?;
                let lines = line_ends(&rest[..length]);
                if lines > 0 {
                    self.end_statement();
                }
                self.at += length;
                self.line += lines;
            }
            [b'`', ..] => {
                let length = self.length_until(1, "`")?;
                self.push(Class::Literal, length);
                self.line += line_ends(&rest[..length]);
            }
            [b'"' | b'\'', ..] => {
                let length = quoted_length(rest).ok_or((self.line, "this string is not closed"))?;
                self.push(Class::Literal, length);
            }
            [b'(', ..] => self.open_bracket(b')'),
            [b'[', ..] => self.open_bracket(b']'),
            [b'{', ..] => self.open_bracket(b'}'),
            [bracket @ (b')' | b']' | b'}'), ..] => self.close_bracket(*bracket)?,
            [b'0'..=b'9', ..] => self.push(Class::Literal, word_length(rest)),
            [b'a'..=b'z' | b'A'..=b'Z' | b'_' | 0x80..=0xff, ..] => self.push(Class::Name, word_length(rest)),
            [_, b'=' | b'&' | b'|' | b'.' | b'+' | b'-' | b'<' | b'>' | b'^', ..] => {
                let operator = OPERATORS.iter().find(|operator| rest.starts_with(operator.as_bytes()));
                self.push(Class::Operator, operator.map_or(1, |operator| operator.len()));
            }
            _ => self.push(Class::Operator, 1),
        }
        Ok(())
    }

    fn push(&mut self, class: Class, length: usize) {
        let text = Str::from(&self.text[self.at..self.at + length]);
        self.tokens.push(Token { class, text, line: self.line });
        self.at += length;
    }

    /// Length of a raw string or comment whose first `opening` bytes open it.
    fn length_until(&self, opening: usize, end: &str) -> Result<usize, SyntaxError> {
        let found = self.text[self.at + opening..].find(end);
        Ok(opening + found.ok_or((self.line, "this string or comment is not closed"))? + end.len())
    }

    fn line_comment(&mut self) {
        let rest = &self.text[self.at..];
        let comment = &rest[..rest.find('\n').unwrap_or(rest.len())];
        let follows_code = !self.text[..self.at].rsplit('\n').next().unwrap_or_default().trim().is_empty();
        self.at += comment.len();
        if follows_code {
            return;
        }

        // The markers of the block move down with each of its lines.
        let mut markers = self.markers.remove(&self.line).unwrap_or_default();
        if let Some(marker) = comment[2..].trim().strip_prefix('+') {
            markers.push(Str::from(marker));
        }
        if !markers.is_empty() {
            self.markers.insert(self.line + 1, markers);
        }
    }

    fn end_statement(&mut self) {
        let can_end = self.tokens.last().is_some_and(|last| match last.class {
            Class::Name => !OPEN_KEYWORDS.contains(&last.text.as_str()),
            Class::Literal | Class::Close => true,
            Class::Open => false,
            Class::Operator => last.is("++") || last.is("--"),
        });
        if can_end {
            self.tokens.push(Token { class: Class::Operator, text: Str::from(";"), line: self.line });
        }
    }

    fn open_bracket(&mut self, closing: u8) {
        self.open.push((closing, self.line));
        self.push(Class::Open, 1);
    }

    fn close_bracket(&mut self, bracket: u8) -> Result<(), SyntaxError> {
        if self.open.pop().is_none_or(|(expected, _)| expected != bracket) {
            return Err((self.line, "this bracket closes nothing"));
        }
        self.tokens.pop_if(|last| last.is(";") || last.is(","));
        self.push(Class::Close, 1);
        Ok(())
    }
}

fn line_ends(text: &[u8]) -> u32 {
    text.iter().map(|byte| u32::from(*byte == b'\n')).sum()
}

fn word_length(text: &[u8]) -> usize {
    let mut length = 0;
    while let [b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_' | 0x80..=0xff, ..] = text[length..] {
        length += 1;
    }
    length
}

/// Length of the string or rune at the start of `text`; `None` if it does not end in its line.
fn quoted_length(text: &[u8]) -> Option<usize> {
    let mut at = 1;
    loop {
        match *text.get(at)? {
            b'\n' => return None,
            b'\\' => at += 2,
            byte if byte == text[0] => return Some(at + 1),
            _ => at += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<Str> {
        scan(text).unwrap().0.into_iter().map(|token| token.text).collect()
    }

    #[test]
    fn comments_and_layout_are_not_tokens() {
        let spread = "func f(\n\ta int, // why\n) {\n\t/* } */ g(a,\n\t\t1,\n\t)\n}";
        assert_eq!(words(spread), words("func f(a int) { g(a, 1) }"));
    }

    #[test]
    fn strings_hide_comments_and_brackets() {
        assert_eq!(words(r#"x := "//\"{" + `/*` + '}'"#), ["x", ":=", r#""//\"{""#, "+", "`/*`", "+", "'}'"]);
    }

    #[test]
    fn line_end_after_return_ends_the_statement() {
        assert_ne!(words("{ return\nf() }"), words("{ return f() }"));
    }

    #[test]
    fn markers_belong_to_the_line_below_their_block() {
        let (_, markers) = scan("// +lost\n\n// +optional\n// Text.\na `\n` // +trailing\nb").unwrap();
        assert_eq!(markers[&5], ["optional"]);
        assert!(!markers.contains_key(&7), "{markers:?}");
    }

    #[test]
    fn errors_have_a_line() {
        for (text, line) in [("\nf(]", 2), ("{\n\n", 1), ("\n\n\"a\nb\"", 3), ("`\n`\n/* a", 3)] {
            assert_eq!(scan(text).unwrap_err().0, line, "{text:?}");
        }
    }
}
