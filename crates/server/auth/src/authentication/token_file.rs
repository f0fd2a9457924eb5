//! Static token file (`--token-auth-file`): CSV records of `token,user,uid,"group1,group2"`.
//!
//! The CSV reader behaves like Go's `encoding/csv` with `FieldsPerRecord = -1`: white space is part of a field, empty
//! lines are skipped, a misplaced quote is an error, and records may differ in length.
//!
//! Upstream: tokenfile.NewCSV

use super::{TokenAuthenticator, TokenError, TokenUser};
use futures_util::future::BoxFuture;
use pintle_config::warn_ignored;
use pintle_identity::User;
use std::collections::HashMap;
use std::path::{Path, PathBuf};

/// Maximum number of tokens in a file.
const TOKENS_MAX: usize = 100_000;

/// Users by token.
#[derive(Default)]
pub struct TokenFile(HashMap<Vec<u8>, User>);

/// Error in a token file. Contains the position, never a token.
#[derive(Debug, thiserror::Error)]
#[error("token file '{}' {problem}", path.display())]
pub struct TokenFileError {
    path: PathBuf,
    problem: Problem,
}

#[derive(Debug, thiserror::Error)]
enum Problem {
    #[error("cannot be read: {0}")]
    Unreadable(#[from] std::io::Error),
    #[error("is not CSV: {0}")]
    NotCsv(#[from] ParseError),
    #[error("must have at least 3 columns (token, user name, user uid), found {columns} in record {record}")]
    Columns { columns: usize, record: usize },
    #[error("has more than {TOKENS_MAX} tokens")]
    TooMany,
}

impl TokenFile {
    /// Loads a token file.
    ///
    /// # Errors
    /// [`TokenFileError`] for the first invalid record. No token of the file is accepted then.
    pub fn load(path: &Path) -> Result<TokenFile, TokenFileError> {
        let failed = |problem| TokenFileError { path: path.to_owned(), problem };

        let bytes = pintle_input::file::read_text_or_bytes(path)
            .map_err(|error| failed(Problem::Unreadable(error)))?;
        let tokens = read(&bytes, path).map_err(failed)?;
        Ok(TokenFile(tokens))
    }

    /// One token that is in no file.
    pub fn of(token: &str, user: User) -> TokenFile {
        TokenFile(HashMap::from([(token.as_bytes().to_vec(), user)]))
    }

    fn user(&self, token: &[u8]) -> Option<User> {
        self.0.get(token).cloned()
    }
}

impl TokenAuthenticator for TokenFile {
    fn name(&self) -> &'static str {
        "static token file"
    }

    fn authenticate<'a>(
        &'a self,
        token: &'a str,
        _: &'a [String],
    ) -> BoxFuture<'a, Result<Option<TokenUser>, TokenError>> {
        let found =
            self.user(token.as_bytes()).map(|user| TokenUser { user: user.into(), ..TokenUser::default() });
        Box::pin(std::future::ready(Ok(found)))
    }
}

fn read(bytes: &[u8], path: &Path) -> Result<HashMap<Vec<u8>, User>, Problem> {
    let mut tokens = HashMap::new();
    for (record, columns) in (1..).zip(Records::of(bytes)) {
        let columns = columns?;
        let [token, name, uid, ..] = &columns[..] else {
            return Err(Problem::Columns { columns: columns.len(), record });
        };

        if let Some(mistake) = likely_mistake(&columns) {
            warn_ignored(path, &format!("record {record} {mistake}"));
        }
        if token.is_empty() {
            tracing::warn!(
                file = %path.display(), record,
                "token file record has an empty token; ignoring the record"
            );
            continue;
        }

        let groups = columns.get(3).map(|column| groups(column)).unwrap_or_default();
        let user = User { name: text(name), uid: text(uid), groups, extra: Vec::new(), impersonator: None };
        let replaced = tokens.insert(token.clone(), user);
        if replaced.is_some() {
            tracing::warn!(
                file = %path.display(), record,
                "token file has a duplicate token; using the last record"
            );
        }

        if tokens.len() > TOKENS_MAX {
            return Err(Problem::TooMany);
        }
    }
    Ok(tokens)
}

/// As in kube-apiserver, white space is part of a group name, and an empty column is one group with the name
/// "".
fn groups(column: &[u8]) -> Vec<String> {
    text(column).split(',').map(str::to_owned).collect()
}

fn text(column: &[u8]) -> String {
    String::from_utf8_lossy(column).into_owned()
}

/// Why a record, which is read as kube-apiserver reads it, does not have the effect that its author expects.
fn likely_mistake(columns: &[Vec<u8>]) -> Option<&'static str> {
    if columns.iter().any(|column| column.contains(&b'\r')) {
        return Some("contains a carriage return, which does not end a record; use LF or CRLF line ends");
    }
    if columns.iter().any(|column| column.contains(&b'\n')) {
        return Some("continues on further lines, which are no records; check its quotes");
    }
    if columns.len() > 4 {
        return Some("has more than 4 columns; put its groups in quotes");
    }
    let mut values = columns.iter().flat_map(|column| column.split(|byte| *byte == b','));
    if values.any(|value| value.trim_ascii() != value) {
        return Some(
            "has spaces around a value, which become a part of it; write it as token,user,uid,\"group1,group2\"",
        );
    }
    None
}

/// Prints the number of tokens, not the tokens.
impl std::fmt::Debug for TokenFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "TokenFile({} tokens)", self.0.len())
    }
}

/// Syntax error and its position. Lines and columns start at 1; columns count bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("parse error on line {line}, column {column}: {problem}")]
struct ParseError {
    line: usize,
    column: usize,
    problem: &'static str,
}

const BARE_QUOTE: &str = "bare \" in non-quoted-field";
const QUOTE: &str = "extraneous or missing \" in quoted-field";

/// Iterator over the records of a text. Ends after the first error.
#[derive(Debug)]
struct Records {
    /// Text with `\r\n` replaced by `\n`.
    text: Vec<u8>,
    /// Index of the next byte of `text`.
    position: usize,
}

impl Records {
    fn of(bytes: &[u8]) -> Records {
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

    fn file(text: &str) -> Result<TokenFile, String> {
        read(text.as_bytes(), Path::new("tokens.csv")).map(TokenFile).map_err(|problem| problem.to_string())
    }

    #[test]
    fn records_have_user_and_groups() {
        let text =
            "\nt1,bob,u1,\"dev,ops\"\nt2,eve,u2\nt3,joe,u3,dev,more\n,no,token\nt4,ann,u4,\nt2,last,u5\n";
        let file = file(text).unwrap();

        for (token, name, groups) in [
            ("t1", "bob", &["dev", "ops"][..]),
            ("t2", "last", &[]),
            ("t3", "joe", &["dev"]),
            ("t4", "ann", &[""]),
        ] {
            let user = file.user(token.as_bytes()).unwrap();
            assert_eq!(user.name, name);
            assert_eq!(user.groups, groups);
        }

        assert_eq!(file.user(b"t5").or(file.user(b"")), None);
    }

    #[test]
    fn records_that_are_partly_without_effect_are_recognized() {
        let mistake = |text: &str| likely_mistake(&Records::of(text.as_bytes()).next().unwrap().unwrap());

        assert_eq!(mistake("t1,bob,u1,\"dev,ops\"\r\n"), None);
        assert!(mistake("t1,bob,u1\rt2,eve,u2\r").unwrap().contains("carriage return"));
        assert!(mistake("t1,bob,u1,\"dev\nt2,eve,u2,ops\"\n").unwrap().contains("further lines"));
        assert!(mistake("t1,bob,u1,dev,ops\n").unwrap().contains("more than 4 columns"));
        assert!(mistake("t1, bob,u1\n").unwrap().contains("spaces around a value"));
        assert!(mistake("t1,bob,u1,\"dev, ops\"\n").unwrap().contains("spaces around a value"));
    }

    #[test]
    fn white_space_is_part_of_token_user_and_group() {
        let file = file(" t1, bob,u1 ,\"dev, system:masters\"\n").unwrap();

        let user = file.user(b" t1").unwrap();
        assert_eq!(user.name.as_str(), " bob");
        assert_eq!(user.uid.as_str(), "u1 ");
        assert_eq!(user.groups, ["dev", " system:masters"]);
        assert_eq!(file.user(b"t1"), None);
    }

    #[test]
    fn malformed_record_rejects_file_without_showing_tokens() {
        for (text, problem) in [
            (
                "t1,bob,u1\nt2,eve\n",
                "must have at least 3 columns (token, user name, user uid), found 2 in record 2",
            ),
            ("t1\n", "must have at least 3 columns (token, user name, user uid), found 1 in record 1"),
            (" \n", "must have at least 3 columns (token, user name, user uid), found 1 in record 1"),
            (
                "t1,bob,u1, \"dev,ops\"\n",
                "is not CSV: parse error on line 1, column 12: bare \" in non-quoted-field",
            ),
        ] {
            assert_eq!(file(text).unwrap_err(), problem, "{text:?}");
        }
    }

    fn read_records(text: &str) -> Result<Vec<Vec<String>>, String> {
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
            assert_eq!(read_records(text).unwrap(), records, "{text:?}");
        }

        assert_eq!(read_records(""), Ok(vec![]));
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
            assert_eq!(read_records(text), Err(format!("parse error on {location}: {problem}")), "{text:?}");
        }
    }
}
