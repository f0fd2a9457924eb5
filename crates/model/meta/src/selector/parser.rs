//! The grammar of label selectors: requirements joined by commas.
//!
//! `key`, `!key`, `key in (a,b)`, `key notin (a)`, `key=a`, `key==a`, `key!=a`, `key>1`, `key<1`. `in` and `notin` are
//! operators only after a key.
//!
//! The lexer splits the text into tokens. As in Kubernetes, a zero byte ends a word, and a zero byte at the start of a
//! token ends the selector.

use super::requirement::{LabelOperator, LabelRequirement, key_error};
use crate::value::Str;
use std::collections::BTreeSet;

/// Parses the requirements of `text`, in the order in which they are written.
pub(super) fn parse(text: &str) -> Result<Vec<LabelRequirement>, String> {
    let mut parser = Parser { tokens: tokens(text), at: 0 };
    let mut requirements = Vec::new();

    loop {
        match parser.peek() {
            (Token::Word | Token::Not, _) => {
                let requirement = parser
                    .requirement()
                    .map_err(|reason| format!("unable to parse requirement: {reason}"))?;
                requirements.push(requirement);

                match parser.take() {
                    (Token::End, _) => return Ok(requirements),
                    (Token::Comma, _) => parser.expect_another()?,
                    (_, found) => {
                        return Err(format!("found '{found}', expected: ',' or 'end of string'"));
                    }
                }
            }
            (Token::End, _) => return Ok(requirements),
            (_, found) => {
                return Err(format!("found '{found}', expected: !, identifier, or 'end of string'"));
            }
        }
    }
}

struct Parser<'a> {
    tokens: Vec<(Token, &'a str)>,
    at: usize,
}

impl<'a> Parser<'a> {
    /// The next token, with `in` and `notin` read as words.
    fn peek(&self) -> (Token, &'a str) {
        match self.peek_operator() {
            (Token::In | Token::NotIn, text) => (Token::Word, text),
            token => token,
        }
    }

    fn peek_operator(&self) -> (Token, &'a str) {
        self.tokens.get(self.at).copied().unwrap_or((Token::End, ""))
    }

    fn take(&mut self) -> (Token, &'a str) {
        let token = self.peek();
        self.at += 1;
        token
    }

    fn expect_another(&self) -> Result<(), String> {
        match self.peek() {
            (Token::Word | Token::Not, _) => Ok(()),
            (_, found) => Err(format!("found '{found}', expected: identifier after ','")),
        }
    }

    fn requirement(&mut self) -> Result<LabelRequirement, String> {
        let (mut token, mut key) = self.take();
        let negated = token == Token::Not;
        if negated {
            (token, key) = self.take();
        }

        if token != Token::Word {
            return Err(format!("found '{key}', expected: identifier"));
        }

        // Kubernetes has no path here and prints `<nil>`.
        if let Some(error) = key_error("<nil>", key) {
            return Err(error.to_string());
        }

        if negated {
            return LabelRequirement::new(key, LabelOperator::DoesNotExist, Vec::new());
        }
        if matches!(self.peek().0, Token::End | Token::Comma) {
            return LabelRequirement::new(key, LabelOperator::Exists, Vec::new());
        }

        let operator = self.operator()?;
        let values = match operator {
            LabelOperator::In | LabelOperator::NotIn => self.value_set()?,
            _ => BTreeSet::from([self.exact_value()?]),
        };
        LabelRequirement::new(key, operator, values.into_iter().map(Str::from).collect())
    }

    fn operator(&mut self) -> Result<LabelOperator, String> {
        let (token, found) = self.peek_operator();
        self.at += 1;
        match token {
            Token::In => Ok(LabelOperator::In),
            Token::NotIn => Ok(LabelOperator::NotIn),
            Token::Equals => Ok(LabelOperator::Equals),
            Token::DoubleEquals => Ok(LabelOperator::DoubleEquals),
            Token::NotEquals => Ok(LabelOperator::NotEquals),
            Token::Greater => Ok(LabelOperator::GreaterThan),
            Token::Less => Ok(LabelOperator::LessThan),
            _ => Err(format!("found '{found}', expected: in, notin, =, ==, !=, gt, lt")),
        }
    }

    /// Parses `(a,b)`. `()` contains the empty text, and so does an empty position between commas.
    fn value_set(&mut self) -> Result<BTreeSet<&'a str>, String> {
        match self.take() {
            (Token::Open, _) => {}
            (_, found) => return Err(format!("found '{found}' expected: '('")),
        }

        match self.peek() {
            (Token::Word | Token::Comma, _) => {}
            (Token::Closed, _) => {
                self.at += 1;
                return Ok(BTreeSet::from([""]));
            }
            (_, found) => return Err(format!("found '{found}', expected: ',', ')' or identifier")),
        }

        let mut values = BTreeSet::new();
        loop {
            match self.take() {
                (Token::Word, value) => {
                    values.insert(value);
                    match self.peek() {
                        (Token::Comma, _) => {}
                        (Token::Closed, _) => break,
                        (_, found) => return Err(format!("found '{found}', expected: ',' or ')'")),
                    }
                }
                (Token::Comma, _) => {
                    if values.is_empty() {
                        values.insert("");
                    }
                    match self.peek().0 {
                        Token::Closed => {
                            values.insert("");
                            break;
                        }
                        Token::Comma => {
                            self.at += 1;
                            values.insert("");
                        }
                        _ => {}
                    }
                }
                (_, found) => return Err(format!("found '{found}', expected: ',', or identifier")),
            }
        }

        // The closing parenthesis has only been peeked at.
        self.at += 1;
        Ok(values)
    }

    /// Parses a value, which is empty if the requirement ends here.
    fn exact_value(&mut self) -> Result<&'a str, String> {
        if matches!(self.peek().0, Token::End | Token::Comma) {
            return Ok("");
        }
        match self.take() {
            (Token::Word, value) => Ok(value),
            (_, found) => Err(format!("found '{found}', expected: identifier")),
        }
    }
}

/// The kind of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Token {
    End,
    Closed,
    Comma,
    Not,
    DoubleEquals,
    Equals,
    Greater,
    Word,
    In,
    Less,
    NotEquals,
    NotIn,
    Open,
}

/// The tokens of `text` with their spelling. The last one is always [`Token::End`].
fn tokens(text: &str) -> Vec<(Token, &str)> {
    let mut lexer = Lexer { text, at: 0 };
    let mut tokens = Vec::new();
    loop {
        let token = lexer.next();
        tokens.push(token);
        if token.0 == Token::End {
            return tokens;
        }
    }
}

struct Lexer<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Lexer<'a> {
    fn next(&mut self) -> (Token, &'a str) {
        while self.peek().is_some_and(is_space) {
            self.at += 1;
        }
        match self.peek() {
            None | Some(0) => (Token::End, ""),
            Some(byte) if is_special(byte) => self.symbol(),
            Some(_) => self.word(),
        }
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    /// Reads the longest operator, which has one or two bytes.
    fn symbol(&mut self) -> (Token, &'a str) {
        let rest = &self.text[self.at..];
        let (token, length) = match rest.as_bytes() {
            [b'=', b'=', ..] => (Token::DoubleEquals, 2),
            [b'!', b'=', ..] => (Token::NotEquals, 2),
            [b'=', ..] => (Token::Equals, 1),
            [b'!', ..] => (Token::Not, 1),
            [b'>', ..] => (Token::Greater, 1),
            [b'<', ..] => (Token::Less, 1),
            [b'(', ..] => (Token::Open, 1),
            [b',', ..] => (Token::Comma, 1),
            _ => (Token::Closed, 1),
        };

        self.at += length;
        self.skip_zero();
        (token, &rest[..length])
    }

    fn word(&mut self) -> (Token, &'a str) {
        let rest = &self.text[self.at..];
        let length = rest
            .bytes()
            .position(|byte| byte == 0 || is_special(byte) || is_space(byte))
            .unwrap_or(rest.len());
        self.at += length;
        self.skip_zero();

        let word = &rest[..length];
        let token = match word {
            "in" => Token::In,
            "notin" => Token::NotIn,
            _ => Token::Word,
        };
        (token, word)
    }

    fn skip_zero(&mut self) {
        if self.peek() == Some(0) {
            self.at += 1;
        }
    }
}

fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\r' | b'\n')
}

fn is_special(byte: u8) -> bool {
    matches!(byte, b'=' | b'!' | b'(' | b')' | b',' | b'>' | b'<')
}
