//! Words that expressions cannot use as names.

const RESERVED: [&str; 21] = [
    "true",
    "false",
    "null",
    "in",
    "as",
    "break",
    "const",
    "continue",
    "else",
    "for",
    "function",
    "if",
    "import",
    "let",
    "loop",
    "package",
    "namespace",
    "return",
    "var",
    "void",
    "while",
];

/// Whether a word is a literal, an operator, or reserved by the language, so that no variable can have this name.
pub fn is_reserved(word: &str) -> bool {
    RESERVED.contains(&word)
}
