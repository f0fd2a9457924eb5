//! Tokens, and sets of them.

use std::fmt::{self, Write as _};
use std::ops::BitOr;

/// Kind of a token. The order is that of the expected tokens in errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Kind {
    End,
    Equals,
    NotEquals,
    In,
    Less,
    LessEquals,
    GreaterEquals,
    Greater,
    And,
    Or,
    LeftBracket,
    RightBracket,
    LeftBrace,
    RightBrace,
    LeftParenthesis,
    RightParenthesis,
    Dot,
    Comma,
    Minus,
    Not,
    Question,
    Colon,
    Plus,
    Star,
    Slash,
    Percent,
    True,
    False,
    Null,
    Float,
    Int,
    Uint,
    String,
    Bytes,
    Identifier,
    /// Identifier in backticks.
    EscapedIdentifier,
}

/// Names in errors, in the order of [`Kind`].
const NAMES: [&str; 36] = [
    "<EOF>",
    "'=='",
    "'!='",
    "'in'",
    "'<'",
    "'<='",
    "'>='",
    "'>'",
    "'&&'",
    "'||'",
    "'['",
    "']'",
    "'{'",
    "'}'",
    "'('",
    "')'",
    "'.'",
    "','",
    "'-'",
    "'!'",
    "'?'",
    "':'",
    "'+'",
    "'*'",
    "'/'",
    "'%'",
    "'true'",
    "'false'",
    "'null'",
    "NUM_FLOAT",
    "NUM_INT",
    "NUM_UINT",
    "STRING",
    "BYTES",
    "IDENTIFIER",
    "ESC_IDENTIFIER",
];

/// Token: a range of code points.
#[derive(Clone, Copy, Debug)]
pub(super) struct Token {
    pub(super) kind: Kind,
    pub(super) start: u32,
    pub(super) end: u32,
}

/// Set of tokens that can come next. It may contain the end of the current grammar rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TokenSet(u64);

impl TokenSet {
    pub(super) const RULE_END: TokenSet = TokenSet(1 << 63);

    pub(super) const fn of(kinds: &[Kind]) -> TokenSet {
        let mut bits = 0;
        let mut index = 0;
        while index < kinds.len() {
            bits |= 1 << kinds[index] as u64;
            index += 1;
        }
        TokenSet(bits)
    }

    pub(super) const fn and(self, other: TokenSet) -> TokenSet {
        TokenSet(self.0 | other.0)
    }

    pub(super) fn has(self, kind: Kind) -> bool {
        self.0 & 1 << kind as u64 != 0
    }

    pub(super) fn has_rule_end(self) -> bool {
        self.0 & TokenSet::RULE_END.0 != 0
    }

    pub(super) fn without_rule_end(self) -> TokenSet {
        TokenSet(self.0 & !TokenSet::RULE_END.0)
    }
}

impl BitOr for TokenSet {
    type Output = TokenSet;

    fn bitor(self, other: TokenSet) -> TokenSet {
        self.and(other)
    }
}

/// `','`, or `{',', ']'}` if there are several.
impl fmt::Display for TokenSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut names =
            NAMES.iter().enumerate().filter(|(index, _)| self.0 & 1 << index != 0).map(|(_, name)| *name);
        let first = names.next().unwrap_or_default();
        let Some(second) = names.next() else { return f.write_str(first) };

        write!(f, "{{{first}, {second}")?;
        names.try_for_each(|name| write!(f, ", {name}"))?;
        f.write_char('}')
    }
}
