//! Tokens, and the parts of calls and literals. The scanner guarantees that brackets are balanced.

use pintle_meta::Str;

/// Token of a Go file. Comments are not tokens.
#[derive(Clone, Debug)]
pub(crate) struct Token {
    pub(super) class: Class,
    /// Text as written; strings keep their quotes.
    pub(crate) text: Str,
    /// Line, from 1.
    pub(crate) line: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    /// Identifier or keyword.
    Name,
    /// String, rune or number.
    Literal,
    Open,
    Close,
    Operator,
}

impl Token {
    /// Whether it is written as `text`.
    pub(crate) fn is(&self, text: &str) -> bool {
        self.text == text
    }

    /// Whether it is an identifier or a keyword.
    pub(crate) fn is_name(&self) -> bool {
        self.class == Class::Name
    }

    /// Value of a string literal; `None` for other tokens, and for escapes other than `\"` and `\\`.
    pub(crate) fn string(&self) -> Option<String> {
        if let Some(raw) = self.text.strip_prefix('`') {
            return raw.strip_suffix('`').map(str::to_owned);
        }

        let mut letters = self.text.strip_prefix('"')?.strip_suffix('"')?.chars();
        let mut value = String::new();
        while let Some(letter) = letters.next() {
            value.push(match letter {
                '\\' => letters.next().filter(|escaped| matches!(escaped, '"' | '\\'))?,
                plain => plain,
            });
        }
        Some(value)
    }
}

/// Tokens between the bracket at `open` and its counterpart.
pub(crate) fn inside(tokens: &[Token], open: usize) -> &[Token] {
    let rest = &tokens[open + 1..];
    &rest[..position(rest, |token| token.class == Class::Close).unwrap_or(rest.len())]
}

/// Index of the first token outside brackets that is `wanted`.
pub(crate) fn position(tokens: &[Token], wanted: impl Fn(&Token) -> bool) -> Option<usize> {
    let mut depth = 0;
    for (at, token) in tokens.iter().enumerate() {
        if depth == 0 && wanted(token) {
            return Some(at);
        }
        match token.class {
            Class::Open => depth += 1,
            Class::Close => depth -= 1,
            _ => {}
        }
    }
    None
}

/// Parts before and after the first `separator` outside brackets.
pub(crate) fn split_once<'a>(tokens: &'a [Token], separator: &str) -> Option<(&'a [Token], &'a [Token])> {
    let at = position(tokens, |token| token.is(separator))?;
    Some((&tokens[..at], &tokens[at + 1..]))
}

/// Parts between the separators outside brackets, without empty ones.
pub(crate) fn split<'a>(mut tokens: &'a [Token], separator: &str) -> Vec<&'a [Token]> {
    let mut parts = Vec::new();
    while let Some((part, rest)) = split_once(tokens, separator) {
        parts.push(part);
        tokens = rest;
    }
    parts.push(tokens);
    parts.retain(|part| !part.is_empty());
    parts
}

/// Contents of each `bracket` that follows `name`: the arguments of calls, or the elements of literals.
pub(crate) fn bracketed<'a>(tokens: &'a [Token], name: &str, bracket: &str) -> Vec<&'a [Token]> {
    let opens = (1..tokens.len()).filter(|at| tokens[at - 1].is(name) && tokens[*at].is(bracket));
    opens.map(|open| inside(tokens, open)).collect()
}

/// Elements of the composite literal that `tokens` are, with or without its type.
pub(crate) fn elements(tokens: &[Token]) -> Option<Vec<&[Token]>> {
    let open = position(tokens, |token| token.is("{"))?;
    Some(split(inside(tokens, open), ","))
}

/// Value of `key` among the elements of a struct literal.
pub(crate) fn member<'a>(elements: &[&'a [Token]], key: &str) -> Option<&'a [Token]> {
    elements.iter().find_map(|element| match element {
        [name, colon, value @ ..] if name.is(key) && colon.is(":") => Some(value),
        _ => None,
    })
}

/// Whether one of the tokens is written as `text`.
pub(crate) fn contains(tokens: &[Token], text: &str) -> bool {
    tokens.iter().any(|token| token.is(text))
}

/// Tokens as text, with spaces only between words.
pub(crate) fn text(tokens: &[Token]) -> String {
    let mut text = String::new();
    let mut follows_word = false;
    for token in tokens {
        let is_word = matches!(token.class, Class::Name | Class::Literal);
        if is_word && follows_word {
            text.push(' ');
        }
        text.push_str(&token.text);
        follows_word = is_word;
    }
    text
}
