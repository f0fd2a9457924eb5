//! Warnings for the client, in `Warning: 299 - "..."` response headers.

use http::{HeaderMap, HeaderValue, header};
use parking_lot::Mutex;

/// Maximum length of all warnings of a response before they are truncated, in characters.
const TEXT_MAX: usize = 4 * 1024;
/// Length to which each warning is truncated then, in characters.
const TRUNCATED_MAX: usize = 256;

/// Distinct warnings of one request, in order. Shared by its stages.
#[derive(Debug, Default)]
pub struct Warnings(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    texts: Vec<String>,
    /// Length of all texts in characters, after truncation if `is_truncating`.
    length: usize,
    is_truncating: bool,
}

impl Warnings {
    /// Adds a warning. Drops it if the truncated warnings have reached the maximum length.
    pub fn add(&self, text: impl Into<String>) {
        let text = text.into();
        let mut state = self.0.lock();
        let is_full = state.is_truncating && state.length >= TEXT_MAX;
        if text.is_empty() || is_full || state.texts.contains(&text) {
            return;
        }

        state.length += state.measure(&text);
        state.texts.push(text);

        if !state.is_truncating && state.length > TEXT_MAX {
            state.is_truncating = true;
            state.length = state.texts.iter().map(|text| state.measure(text)).sum();
        }
    }

    /// The warnings so far.
    pub fn texts(&self) -> Vec<String> {
        self.0.lock().texts.clone()
    }

    /// Adds the warnings to the response headers.
    pub fn write(&self, headers: &mut HeaderMap) {
        let state = self.0.lock();
        for text in &state.texts {
            let text = if state.is_truncating { truncated(text) } else { text };
            // A header can't have control characters. kube-apiserver drops these warnings, too.
            if text.chars().any(char::is_control) {
                continue;
            }

            if let Ok(value) = HeaderValue::from_bytes(quoted(text).as_bytes()) {
                headers.append(header::WARNING, value);
            }
        }
    }
}

impl State {
    fn measure(&self, text: &str) -> usize {
        if self.is_truncating { truncated(text).chars().count() } else { text.chars().count() }
    }
}

fn quoted(text: &str) -> String {
    let mut out = String::from("299 - \"");
    for c in text.chars() {
        if matches!(c, '"' | '\\') {
            out.push('\\');
        }
        out.push(c);
    }
    out.push('"');
    out
}

fn truncated(text: &str) -> &str {
    text.char_indices().nth(TRUNCATED_MAX).map_or(text, |(end, _)| &text[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_are_distinct_and_quoted() {
        let warnings = Warnings::default();
        warnings.add("unknown field \"a\"");
        warnings.add("unknown field \"a\"");

        let mut headers = HeaderMap::new();
        warnings.write(&mut headers);
        let all: Vec<_> = headers.get_all(header::WARNING).iter().collect();
        assert_eq!(all, ["299 - \"unknown field \\\"a\\\"\""]);

        warnings.add("two\nlines");
        let mut headers = HeaderMap::new();
        warnings.write(&mut headers);
        assert_eq!(headers.len(), 1);
    }

    #[test]
    fn long_warnings_are_truncated_then_dropped() {
        let written = |warnings: &Warnings| {
            let mut headers = HeaderMap::new();
            warnings.write(&mut headers);
            let lengths = headers.get_all(header::WARNING).iter().map(|value| value.len() - 8);
            lengths.collect::<Vec<_>>()
        };

        let warnings = Warnings::default();
        let long = |n: char| String::from(n) + &"x".repeat(2047);
        warnings.add(long('a'));
        warnings.add(long('b'));
        assert_eq!(written(&warnings), [2048, 2048]);

        warnings.add("c");
        assert_eq!(written(&warnings), [256, 256, 1]);

        for n in 0..100 {
            warnings.add(format!("{n}{}", "x".repeat(500)));
        }
        assert_eq!(written(&warnings).iter().sum::<usize>(), 2 * 256 + 1 + 14 * 256);
    }
}
