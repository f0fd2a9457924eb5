//! CSV reader that behaves like Go's `encoding/csv` with `FieldsPerRecord = -1`: white space is part of a
//! field, empty lines are skipped, a misplaced quote is an error, and records may differ in length.

/// Syntax error and its position. Lines and columns start at 1; columns count bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("parse error on line {line}, column {column}: {problem}")]
pub(super) struct ParseError {
    line: usize,
    column: usize,
    problem: &'static str,
}

const BARE_QUOTE: &str = "bare \" in non-quoted-field";
const QUOTE: &str = "extraneous or missing \" in quoted-field";

/// Iterator over the records of a text. Ends after the first error.
#[derive(Debug)]
pub(super) struct Records {
    /// Text with `\r\n` replaced by `\n`.
    text: Vec<u8>,
    /// Index of the next byte of `text`.
    position: usize,
}

impl Records {
    pub(super) fn of(bytes: &[u8]) -> Records {
        let mut text = Vec::with_capacity(bytes.len());
        for (index, byte) in bytes.iter().enumerate() {
            // The last line may lack its `\n`.
            let ends_line = matches!(bytes.get(index + 1), Some(b'\n') | None);
            if *byte == b'\r' && ends_line {
                continue;
            }
            text.push(*byte);
        }

        Records { text, position: 0 }
    }

    fn peek(&self) -> Option<u8> {
        self.text.get(self.position).copied()
    }

    fn read_record(&mut self) -> Result<Vec<Vec<u8>>, ParseError> {
        let mut fields = Vec::new();
        loop {
            let field = if self.peek() == Some(b'"') { self.read_quoted()? } else { self.read_plain()? };
            fields.push(field);

            let separator = self.peek();
            self.position += 1;
            if separator != Some(b',') {
                return Ok(fields);
            }
        }
    }

    /// Reads an unquoted field, up to the next comma or line end.
    fn read_plain(&mut self) -> Result<Vec<u8>, ParseError> {
        let rest = &self.text[self.position..];
        let length = rest.iter().position(|byte| matches!(byte, b',' | b'\n')).unwrap_or(rest.len());
        let field = &rest[..length];

        if let Some(quote) = field.iter().position(|byte| *byte == b'"') {
            return Err(self.error(self.position + quote, BARE_QUOTE));
        }

        self.position += length;
        Ok(field.to_vec())
    }

    /// Reads a quoted field, which may contain commas, line ends and doubled quotes.
    fn read_quoted(&mut self) -> Result<Vec<u8>, ParseError> {
        // The opening quote.
        self.position += 1;

        let mut field = Vec::new();
        loop {
            let rest = &self.text[self.position..];
            let Some(length) = rest.iter().position(|byte| *byte == b'"') else {
                // For an unclosed quote, Go reports the column after the last byte.
                let last = self.error(self.text.len() - 1, QUOTE);
                return Err(ParseError { column: last.column + 1, ..last });
            };
            field.extend_from_slice(&rest[..length]);
            self.position += length + 1;

            match self.peek() {
                Some(b'"') => {
                    field.push(b'"');
                    self.position += 1;
                }
                Some(b',' | b'\n') | None => return Ok(field),
                Some(_) => return Err(self.error(self.position - 1, QUOTE)),
            }
        }
    }

    fn error(&self, position: usize, problem: &'static str) -> ParseError {
        let before = &self.text[..position];
        let line_start = before.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;

        ParseError { line, column: position - line_start + 1, problem }
    }
}

impl Iterator for Records {
    type Item = Result<Vec<Vec<u8>>, ParseError>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.peek() == Some(b'\n') {
            self.position += 1;
        }
        if self.position >= self.text.len() {
            return None;
        }

        let record = self.read_record();
        if record.is_err() {
            self.position = self.text.len();
        }
        Some(record)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Vec<Vec<String>>, String> {
        let strings = |record: Vec<Vec<u8>>| {
            record.into_iter().map(|field| String::from_utf8(field).unwrap()).collect::<Vec<_>>()
        };

        Records::of(text.as_bytes())
            .map(|record| record.map(strings).map_err(|error| error.to_string()))
            .collect()
    }

    #[test]
    fn records_match_go_encoding_csv() {
        let cases: [(&str, &[&[&str]]); 12] = [
            ("a,b,c\n", &[&["a", "b", "c"]]),
            ("\n\r\n\na,b\n\n", &[&["a", "b"]]),
            (" a , b", &[&[" a ", " b"]]),
            ("a,\"b,c\"\n", &[&["a", "b,c"]]),
            ("a,\"x \"\"y\"\"\"\n", &[&["a", "x \"y\""]]),
            ("\"two\r\nlines\",b\r\n", &[&["two\nlines", "b"]]),
            ("a,b\r", &[&["a", "b"]]),
            ("a\rb,c\r\r\n", &[&["a\rb", "c\r"]]),
            ("a,\nb", &[&["a", ""], &["b"]]),
            (",,,", &[&["", "", "", ""]]),
            (" \n", &[&[" "]]),
            ("#a,\"\"", &[&["#a", ""]]),
        ];

        for (text, records) in cases {
            assert_eq!(read(text).unwrap(), records, "{text:?}");
        }

        assert_eq!(read(""), Ok(vec![]));
    }

    #[test]
    fn misplaced_quotes_are_errors() {
        for (text, location, problem) in [
            ("a,b\"c\n", "line 1, column 4", BARE_QUOTE),
            ("a\nb, \"c\"\n", "line 2, column 4", BARE_QUOTE),
            ("a,\"b\"c\n", "line 1, column 5", QUOTE),
            ("a,\"b\" ,c\n", "line 1, column 5", QUOTE),
            ("\"a\nb\"c\n", "line 2, column 2", QUOTE),
            ("\"a\nb", "line 2, column 2", QUOTE),
            ("a,\"", "line 1, column 4", QUOTE),
        ] {
            assert_eq!(read(text), Err(format!("parse error on {location}: {problem}")), "{text:?}");
        }
    }
}
