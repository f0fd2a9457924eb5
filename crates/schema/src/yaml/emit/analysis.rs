//! Which styles a text can be written in so that it reads back the same.

/// Properties of a text that decide its style.
#[derive(Clone, Copy, Debug)]
pub(super) struct Analysis {
    pub(super) multiline: bool,
    pub(super) plain_allowed: bool,
    pub(super) single_quoted_allowed: bool,
    pub(super) literal_allowed: bool,
}

/// Analyzes `text` in one pass.
pub(super) fn analyze_scalar(text: &str) -> Analysis {
    if text.is_empty() {
        return Analysis {
            multiline: false,
            plain_allowed: true,
            single_quoted_allowed: true,
            literal_allowed: false,
        };
    }

    let mut indicators = text.starts_with("---") || text.starts_with("...");
    let mut line_breaks = false;
    let mut special_characters = false;
    let mut break_space = false;
    let mut space_break = false;
    let mut previous = None;
    let mut preceded_by_whitespace = true;
    let mut rest = text.chars();

    while let Some(c) = rest.next() {
        let followed_by_whitespace =
            rest.as_str().chars().next().is_none_or(|next| matches!(next, ' ' | '\t'));
        indicators |= match c {
            '#' => preceded_by_whitespace,
            ':' => followed_by_whitespace,
            '-' | '?' => previous.is_none() && followed_by_whitespace,
            ',' | '[' | ']' | '{' | '}' | '&' | '*' | '!' | '|' | '>' | '\'' | '"' | '%' | '@' | '`' => {
                previous.is_none()
            }
            _ => false,
        };

        special_characters |= !is_printable(c);
        line_breaks |= is_break(c);
        break_space |= c == ' ' && previous.is_some_and(is_break);
        space_break |= is_break(c) && previous == Some(' ');
        preceded_by_whitespace = c == ' ' || c == '\t' || is_break(c) || c == '\0';
        previous = Some(c);
    }

    let is_space_or_break = |c: char| c == ' ' || is_break(c);
    let has_outer_whitespace = text.starts_with(is_space_or_break) || text.ends_with(is_space_or_break);
    let quoted_only = space_break || special_characters;
    Analysis {
        multiline: line_breaks,
        plain_allowed: !(has_outer_whitespace || break_space || line_breaks || indicators || quoted_only),
        single_quoted_allowed: !(break_space || quoted_only),
        literal_allowed: !(text.ends_with(' ') || quoted_only),
    }
}

/// Whether YAML 1.1 treats `c` as a line break.
pub(super) fn is_break(c: char) -> bool {
    matches!(c, '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}')
}

/// Whether go-yaml prints `c` as it is. It does so for nothing beyond U+FFFF.
pub(super) fn is_printable(c: char) -> bool {
    matches!(c, '\n' | ' '..='~' | '\u{a0}'..='\u{fefe}' | '\u{ff00}'..='\u{fffd}')
}
