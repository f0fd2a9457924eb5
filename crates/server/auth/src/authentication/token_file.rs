//! Static token file (`--token-auth-file`): CSV records of `token,user,uid,"group1,group2"`.
//!
//! The CSV reader behaves like Go's `encoding/csv` with `FieldsPerRecord = -1`: white space is part of a field, empty
//! lines are skipped, a misplaced quote is an error, and records may differ in length. A record that kube-apiserver
//! reads differently than its author, such as a header or a comment, is an error.
//!
//! Upstream: tokenfile.NewCSV

use super::{TokenAuthenticator, TokenError, TokenUser};
use futures_util::future::BoxFuture;
use pintle_identity::User;
use std::collections::HashMap;
use std::path::{Path, PathBuf};

/// Maximum number of tokens in a file.
const TOKENS_MAX: usize = 100_000;

/// Titles of the first two columns of a header, in lower case and without separators.
const TOKEN_TITLES: [&str; 7] =
    ["token", "tokens", "bearertoken", "authtoken", "accesstoken", "password", "secret"];
const USER_TITLES: [&str; 5] = ["user", "users", "username", "name", "login"];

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
    #[error("is invalid in line {line}: {mistake}")]
    Record { line: usize, mistake: Mistake },
}

/// Why a record would not have the effect that its author expects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Mistake {
    #[error(
        "`#` begins no comment, and would be a part of a valid token; delete the line, or put the token in quotes"
    )]
    Comment,
    #[error("a header would be a user with a valid token; delete the line")]
    Header,
    #[error("a carriage return does not end a record; use LF or CRLF line ends")]
    CarriageReturn,
    #[error("the record continues on further lines; check its quotes")]
    SeveralLines,
    #[error("the record has more than 4 columns; put its groups in quotes")]
    FurtherColumns,
    #[error("spaces around a value would be a part of it; write token,user,uid,\"group1,group2\"")]
    Spaces,
    #[error("the token is empty; set it, or delete the line")]
    NoToken,
    #[error("an earlier line has the same token with another user or other groups; delete one of the lines")]
    Duplicate,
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
        let tokens = read(&bytes).map_err(failed)?;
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

fn read(bytes: &[u8]) -> Result<HashMap<Vec<u8>, User>, Problem> {
    let mut tokens = HashMap::new();
    let mut records = Records::of(bytes);
    for record in 1.. {
        let start = records.skip_empty_lines();
        let is_comment = records.text[start..].iter().find(|byte| !b" \t".contains(byte)) == Some(&b'#');
        let Some(columns) = records.next() else { break };
        let refused = |mistake| Problem::Record { line: records.line_at(start), mistake };
        if is_comment {
            return Err(refused(Mistake::Comment));
        }

        let columns = columns?;
        let [token, name, uid, further @ ..] = &columns[..] else {
            return Err(Problem::Columns { columns: columns.len(), record });
        };
        // Spreadsheets write an empty row as commas.
        if columns.iter().all(Vec::is_empty) {
            continue;
        }

        let groups = further.first().map(|column| groups(column)).unwrap_or_default();
        let user = User { name: text(name), uid: text(uid), groups, extra: Vec::new(), impersonator: None };
        check_columns(&columns).and_then(|()| check_values(token, &user)).map_err(refused)?;
        if *tokens.entry(token.clone()).or_insert_with(|| user.clone()) != user {
            return Err(refused(Mistake::Duplicate));
        }

        if tokens.len() > TOKENS_MAX {
            return Err(Problem::TooMany);
        }
    }
    Ok(tokens)
}

/// As in kube-apiserver, an empty column is one group with the name "".
fn groups(column: &[u8]) -> Vec<String> {
    text(column).split(',').map(str::to_owned).collect()
}

fn text(column: &[u8]) -> String {
    String::from_utf8_lossy(column).into_owned()
}

/// Checks that a record has not swallowed other records or groups.
fn check_columns(columns: &[Vec<u8>]) -> Result<(), Mistake> {
    if columns.iter().any(|column| column.contains(&b'\r')) {
        return Err(Mistake::CarriageReturn);
    }
    if columns.iter().any(|column| column.contains(&b'\n')) {
        return Err(Mistake::SeveralLines);
    }
    if columns.iter().skip(4).any(|column| !column.is_empty()) {
        return Err(Mistake::FurtherColumns);
    }
    Ok(())
}

fn check_values(token: &[u8], user: &User) -> Result<(), Mistake> {
    let token = text(token);
    let is_title = |value: &str, titles: &[&str]| {
        let letters = value.to_ascii_lowercase().replace([' ', '_', '-', '<', '>'], "");
        titles.contains(&letters.as_str())
    };

    if token.is_empty() {
        return Err(Mistake::NoToken);
    }
    if is_title(&token, &TOKEN_TITLES) && is_title(&user.name, &USER_TITLES) {
        return Err(Mistake::Header);
    }
    // No right depends on the UID.
    if [&token, &user.name].into_iter().chain(&user.groups).any(|value| value.trim() != value) {
        return Err(Mistake::Spaces);
    }
    Ok(())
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

    /// Returns the position of the next record, or the end of the text.
    fn skip_empty_lines(&mut self) -> usize {
        while self.peek() == Some(b'\n') {
            self.position += 1;
        }
        self.position.min(self.text.len())
    }

    fn line_at(&self, position: usize) -> usize {
        self.text[..position].iter().filter(|byte| **byte == b'\n').count() + 1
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

        ParseError { line: self.line_at(position), column: position - line_start + 1, problem }
    }
}

impl Iterator for Records {
    type Item = Result<Vec<Vec<u8>>, ParseError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.skip_empty_lines() == self.text.len() {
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
        read(text.as_bytes()).map(TokenFile).map_err(|problem| problem.to_string())
    }

    #[test]
    fn records_have_user_and_groups() {
        let text = "\nt1,bob,u1,\"dev,ops\"\nt2,eve,u2 \nt3,joe,u3,dev,\n,,,\nt4,ann,u4,\nt2,eve,u2 \n\"#t6\",\"Doe, J.\",u6\ntoken,tim,u7";
        let file = file(text).unwrap();

        for (token, name, groups) in [
            ("t1", "bob", &["dev", "ops"][..]),
            ("t2", "eve", &[]),
            ("#t6", "Doe, J.", &[]),
            ("token", "tim", &[]),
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
    fn record_that_would_be_misread_rejects_the_file() {
        for (record, expected) in [
            ("#t1,bob,u1", Mistake::Comment),
            ("  # The \"dev\" team", Mistake::Comment),
            ("token,user,uid,groups", Mistake::Header),
            ("Bearer Token, User_Name, UID", Mistake::Header),
            ("t1,bob,u1\rt2,eve,u2\r", Mistake::CarriageReturn),
            ("t1,bob,u1,\"dev\nt2,eve,u2,ops\"", Mistake::SeveralLines),
            ("t1,bob,u1,dev,ops", Mistake::FurtherColumns),
            ("t1 ,bob,u1", Mistake::Spaces),
            ("t1, bob,u1", Mistake::Spaces),
            ("t1,bob,u1,\"dev, system:masters\"", Mistake::Spaces),
            (",bob,u1", Mistake::NoToken),
            ("t0,bob,u1", Mistake::Duplicate),
            ("t0,ann,u0,system:masters", Mistake::Duplicate),
        ] {
            let found = file(&format!("t0,ann,u0\r\n\n{record}\n")).unwrap_err();
            assert_eq!(found, format!("is invalid in line 3: {expected}"), "{record:?}");
        }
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
