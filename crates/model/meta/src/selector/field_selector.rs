//! A field selector: conditions `field=value`, `field==value` and `field!=value`, which an object must all meet.
//!
//! In values, a backslash escapes `\`, `,` and `=`. Each kind defines which fields exist: it renames or rejects them
//! with [`FieldSelector::transform`].

use crate::value::Str;
use std::fmt;

/// One condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldRequirement {
    /// Name of the field, such as `metadata.name`.
    pub field: Str,
    /// Whether the field must not have the value.
    pub negated: bool,
    /// The value, unescaped.
    pub value: Str,
}

impl FieldRequirement {
    /// Whether the field may have this text.
    pub fn allows(&self, text: &str) -> bool {
        let is_equal = text == self.value.as_str();
        is_equal != self.negated
    }
}

/// Conditions that an object must all meet, sorted by their text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldSelector {
    requirements: Vec<FieldRequirement>,
}

impl FieldSelector {
    /// A selector that matches all objects.
    pub fn everything() -> FieldSelector {
        FieldSelector::default()
    }

    /// The same selector with one more condition.
    #[must_use]
    pub fn and_equal(mut self, field: impl Into<Str>, value: impl Into<Str>) -> FieldSelector {
        self.requirements.push(FieldRequirement { field: field.into(), negated: false, value: value.into() });
        self
    }

    /// Parses a `fieldSelector` parameter.
    ///
    /// # Errors
    /// Kubernetes' message.
    pub fn parse(text: &str) -> Result<FieldSelector, String> {
        let mut terms = split_terms(text);
        terms.sort_unstable();

        let mut requirements = Vec::new();
        for term in terms.into_iter().filter(|term| !term.is_empty()) {
            let Some((field, negated, value)) = split_term(term) else {
                return Err(format!("invalid selector: '{text}'; can't understand '{term}'"));
            };
            let value = unescape(value)?;
            // Upstream: fields.hasTerm.Transform, which parsing ends with.
            if !(field.is_empty() && value.is_empty()) {
                requirements.push(FieldRequirement { field: field.into(), negated, value });
            }
        }
        Ok(FieldSelector { requirements })
    }

    /// Whether the selector matches all objects.
    pub fn is_everything(&self) -> bool {
        self.requirements.is_empty()
    }

    /// The conditions.
    pub fn requirements(&self) -> &[FieldRequirement] {
        &self.requirements
    }

    /// Whether an object meets all conditions. `text_of` returns the text of a field, which is empty for absent fields.
    pub fn matches<T: AsRef<str>>(&self, mut text_of: impl FnMut(&str) -> T) -> bool {
        let Ok(matches) = self.try_matches(|field| Ok::<T, std::convert::Infallible>(text_of(field)));
        matches
    }

    /// Like [`matches`](Self::matches), for fields that may be unreadable.
    ///
    /// # Errors
    /// The first error of `text_of`.
    pub fn try_matches<T: AsRef<str>, E>(
        &self,
        mut text_of: impl FnMut(&str) -> Result<T, E>,
    ) -> Result<bool, E> {
        for term in &self.requirements {
            if !term.allows(text_of(&term.field)?.as_ref()) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The only value that `field` may have, if a condition requires one.
    pub fn exact(&self, field: &str) -> Option<&str> {
        let term = self.requirements.iter().find(|term| !term.negated && term.field == field)?;
        Some(&term.value)
    }

    /// The same selector with each field and value replaced by the result of `convert`. A condition whose field and
    /// value both become empty is removed.
    ///
    /// # Errors
    /// The first error of `convert`.
    pub fn transform<E>(
        &self,
        mut convert: impl FnMut(&str, &str) -> Result<(Str, Str), E>,
    ) -> Result<FieldSelector, E> {
        let mut requirements = Vec::with_capacity(self.requirements.len());
        for term in &self.requirements {
            let (field, value) = convert(&term.field, &term.value)?;
            if !(field.is_empty() && value.is_empty()) {
                requirements.push(FieldRequirement { field, negated: term.negated, value });
            }
        }
        Ok(FieldSelector { requirements })
    }
}

/// Splits `text` at the commas that are not escaped.
fn split_terms(text: &str) -> Vec<&str> {
    let mut terms = Vec::new();
    let mut start = 0;
    let mut escaped = false;
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b',' => {
                terms.push(&text[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    terms.push(&text[start..]);
    terms
}

/// Splits a condition at the first operator into the field, whether it is negated, and the escaped value.
fn split_term(term: &str) -> Option<(&str, bool, &str)> {
    let bytes = term.as_bytes();
    let at = bytes.iter().position(|byte| *byte == b'=')?;
    if at > 0 && bytes[at - 1] == b'!' {
        return Some((&term[..at - 1], true, &term[at + 1..]));
    }

    let value = &term[at + 1..];
    Some((&term[..at], false, value.strip_prefix('=').unwrap_or(value)))
}

fn unescape(value: &str) -> Result<Str, String> {
    if !value.contains(['\\', ',', '=']) {
        return Ok(Str::from(value));
    }

    let mut out = Str::new();
    let mut characters = value.chars();
    while let Some(c) = characters.next() {
        match c {
            '\\' => match characters.next() {
                Some(escaped @ ('\\' | ',' | '=')) => out.push(escaped),
                other => {
                    let other = other.map(String::from).unwrap_or_default();
                    return Err(format!("invalid field selector: invalid escape sequence: \\{other}"));
                }
            },
            // Kubernetes prints the number of the character here.
            ',' | '=' => {
                let number = u32::from(c);
                return Err(format!("invalid field selector: unescaped character in value: {number}"));
            }
            c => out.push(c),
        }
    }
    Ok(out)
}

/// Escapes `\`, `,` and `=` in `value`.
pub fn escape_field_value(value: &str) -> String {
    let mut out = String::with_capacity(value.len());
    for c in value.chars() {
        if matches!(c, '\\' | ',' | '=') {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

/// Prints the canonical form: sorted conditions, with `==` written as `=`.
impl fmt::Display for FieldSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, term) in self.requirements.iter().enumerate() {
            let comma = if at > 0 { "," } else { "" };
            let operator = if term.negated { "!=" } else { "=" };
            write!(f, "{comma}{}{operator}{}", term.field, escape_field_value(&term.value))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::random::Rng;

    #[test]
    fn printing_is_canonical() {
        for (text, canonical) in [
            ("", ""),
            (",,", ""),
            ("b=1,a!=2", "a!=2,b=1"),
            ("a==1", "a=1"),
            (r"a=x\,y\=z\\", r"a=x\,y\=z\\"),
            ("a!b=c", "a!b=c"),
            ("a=", "a="),
            // A condition without a field and a value is ignored.
            ("=,!=,a=1", "a=1"),
            ("=a", "=a"),
        ] {
            assert_eq!(FieldSelector::parse(text).unwrap().to_string(), canonical, "{text:?}");
        }
    }

    #[test]
    fn errors_match_kubernetes() {
        for (text, error) in [
            ("metadata.name", "invalid selector: 'metadata.name'; can't understand 'metadata.name'"),
            ("b=1,a>2", "invalid selector: 'b=1,a>2'; can't understand 'a>2'"),
            (r"a=\x", r"invalid field selector: invalid escape sequence: \x"),
            ("a=\\", "invalid field selector: invalid escape sequence: \\"),
            ("a=b=c", "invalid field selector: unescaped character in value: 61"),
            ("a===c", "invalid field selector: unescaped character in value: 61"),
        ] {
            assert_eq!(FieldSelector::parse(text).unwrap_err(), error, "{text:?}");
        }
    }

    #[test]
    fn all_terms_must_hold() {
        let text_of = |field: &str| match field {
            "metadata.name" => "a",
            "spec.nodeName" => "n,1",
            _ => "",
        };
        for (text, matches) in [
            ("", true),
            ("metadata.name=a", true),
            ("metadata.name!=a", false),
            (r"spec.nodeName=n\,1,metadata.name=a", true),
            ("status.phase=", true),
            ("status.phase!=,metadata.name=a", false),
        ] {
            assert_eq!(FieldSelector::parse(text).unwrap().matches(text_of), matches, "{text:?}");
        }
    }

    #[test]
    fn fields_can_be_renamed_or_rejected() {
        let rename = |field: &str, value: &str| match field {
            "name" => Ok((Str::from("metadata.name"), Str::from(value))),
            "drop" => Ok((Str::new(), Str::new())),
            _ => Err(format!("field label not supported: {field}")),
        };
        let selector = FieldSelector::parse("name=a,drop=x").unwrap().transform(rename).unwrap();
        assert_eq!(selector.to_string(), "metadata.name=a");
        assert_eq!(selector.exact("metadata.name"), Some("a"));
        assert_eq!(
            FieldSelector::parse("odd=a").unwrap().transform(rename).unwrap_err(),
            "field label not supported: odd"
        );
    }

    #[test]
    fn printed_selectors_can_be_parsed() {
        let alphabet = ['a', '\\', ',', '=', '!', 'é'];
        let mut rng = Rng::new(1);

        for turn in 0..20_000_usize {
            let text: String = (0..turn % 10).map(|_| rng.choose(&alphabet)).collect();
            if let Ok(selector) = FieldSelector::parse(&text) {
                let reparsed = FieldSelector::parse(&selector.to_string()).unwrap();
                assert_eq!(reparsed.requirements().len(), selector.requirements().len(), "{text:?}");
            }
        }
    }
}
