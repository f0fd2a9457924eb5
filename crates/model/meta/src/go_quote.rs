//! Quotes text as Go does.

/// `text` in quotes as Go's `%q` prints it: printable characters unchanged, the others escaped.
pub fn go_quote(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\u{7}' => out.push_str("\\a"),
            '\u{8}' => out.push_str("\\b"),
            '\u{b}' => out.push_str("\\v"),
            '\u{c}' => out.push_str("\\f"),
            c if u32::from(c) < 0x20 || c == '\u{7f}' => out.push_str(&format!("\\x{:02x}", u32::from(c))),
            c if !is_printable(c) => escape_unicode(c, &mut out),
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

/// Whether Go prints a character unescaped: letters, marks, numbers, punctuation, symbols and the ASCII space.
pub fn is_printable(c: char) -> bool {
    if c.is_ascii() {
        return matches!(c, ' '..='~');
    }

    // Rust's Debug escapes the same categories, and also a combining mark at the start of a text, so a letter goes
    // first.
    let mut text = [b'a'; 5];
    let end = 1 + c.encode_utf8(&mut text[1..]).len();
    let is_escaped = |text: &str| text.escape_debug().count() > 2;
    std::str::from_utf8(&text[..end]).is_ok_and(|text| !is_escaped(text))
}

fn escape_unicode(c: char, out: &mut String) {
    let code = u32::from(c);
    let escape = if code < 0x10000 { format!("\\u{code:04x}") } else { format!("\\U{code:08x}") };
    out.push_str(&escape);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_match_go() {
        assert_eq!(go_quote("a\"b\\\n\u{1}é"), "\"a\\\"b\\\\\\n\\x01é\"");
        assert_eq!(
            go_quote("'e\u{301}\u{a0}\u{200b}\u{2060}\u{1f600}"),
            "\"'e\u{301}\\u00a0\\u200b\\u2060\u{1f600}\""
        );
    }
}
