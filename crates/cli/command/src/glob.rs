//! Patterns of names, in the syntax of Go: `*`, `?`, `[a-z]`, `[^a-z]`, and `\` before a literal character.

use std::path::{Path, PathBuf};
use std::str::Chars;

/// Existing paths that match, sorted. Directories that can't be read have none.
///
/// Upstream: filepath.Glob
pub fn expand(pattern: &str) -> Vec<PathBuf> {
    let mut paths = vec![PathBuf::new()];
    for component in Path::new(pattern).components() {
        let pattern = component.as_os_str().to_string_lossy();
        paths = paths.iter().flat_map(|directory| matching_entries(directory, &pattern)).collect();
    }

    paths.retain(|path| path.exists());
    paths.sort();
    paths
}

fn matching_entries(directory: &Path, pattern: &str) -> Vec<PathBuf> {
    if !pattern.contains(['*', '?', '[', '\\']) {
        return vec![directory.join(pattern)];
    }

    let Ok(entries) = Path::new(".").join(directory).read_dir() else { return Vec::new() };
    let names = entries.flatten().map(|entry| entry.file_name());
    names.filter(|name| matches(pattern, &name.to_string_lossy())).map(|name| directory.join(name)).collect()
}

/// Whether the whole name matches. A malformed pattern matches nothing.
///
/// Upstream: filepath.Match
pub fn matches(pattern: &str, name: &str) -> bool {
    let mut pattern = pattern.chars();
    let mut name = name.chars();

    while let Some(token) = pattern.next() {
        if token == '*' {
            return matches_suffix(pattern.as_str().trim_start_matches('*'), name.as_str());
        }

        let Some(character) = name.next() else { return false };
        let is_match = match token {
            '?' => true,
            '[' => class_matches(&mut pattern, character) == Some(true),
            '\\' => pattern.next() == Some(character),
            literal => literal == character,
        };
        if !is_match {
            return false;
        }
    }
    name.next().is_none()
}

fn matches_suffix(pattern: &str, name: &str) -> bool {
    let mut starts = name.char_indices().map(|(start, _)| start).chain([name.len()]);
    starts.any(|start| matches(pattern, &name[start..]))
}

/// Consumes a class after its `[`. `None` if it has no end.
fn class_matches(pattern: &mut Chars<'_>, character: char) -> Option<bool> {
    let is_negated = skip(pattern, '^');

    let mut is_listed = false;
    while !skip(pattern, ']') {
        let first = next_literal(pattern)?;
        let last = if skip(pattern, '-') { next_literal(pattern)? } else { first };
        is_listed |= (first..=last).contains(&character);
    }
    Some(is_listed != is_negated)
}

fn next_literal(pattern: &mut Chars<'_>) -> Option<char> {
    skip(pattern, '\\');
    pattern.next()
}

/// Consumes the next character if it is `token`.
fn skip(pattern: &mut Chars<'_>, token: char) -> bool {
    let is_next = pattern.as_str().starts_with(token);
    if is_next {
        pattern.next();
    }
    is_next
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_names() {
        for (pattern, name) in
            [("write", "write"), ("w*e", "write"), ("*", ""), ("etcd*", "etcd"), ("r?ft", "raft")]
        {
            assert!(matches(pattern, name), "{pattern} {name}");
        }
        for (pattern, name) in [("write", "writer"), ("w*x", "write"), ("?", ""), ("", "a")] {
            assert!(!matches(pattern, name), "{pattern} {name}");
        }
    }

    #[test]
    fn classes_and_escapes_match_one_character() {
        for (pattern, name) in
            [("[a-cx]", "b"), ("[a-cx]", "x"), ("[^a]é", "bé"), (r"\*", "*"), (r"[\]]", "]")]
        {
            assert!(matches(pattern, name), "{pattern} {name}");
        }
        for (pattern, name) in [("[a-c]", "d"), ("[^a]", "a"), ("[a", "a"), (r"\*", "a"), (r"\", r"\")] {
            assert!(!matches(pattern, name), "{pattern} {name}");
        }
    }
}
