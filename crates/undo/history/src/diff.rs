//! The change of an object as a diff of YAML.

use pintle_meta::value::parse;
use pintle_schema::yaml;
use similar::{ChangeTag, TextDiff};
use std::collections::BTreeSet;
use std::time::Duration;

/// Time after which a diff is finished without looking for the shortest one.
const SEARCH_MAX: Duration = Duration::from_millis(5);
/// Lines of both sides up to which the search is always short. Such a diff does not depend on the load.
const SMALL_LINES_MAX: usize = 400;

/// Lines that begin with `+`, `-` or a space. `before` and `after` are JSON, and have only the parts that
/// differ.
pub fn lines(before: &[u8], after: &[u8]) -> Vec<String> {
    let before = as_yaml(before);
    let after = as_yaml(after);
    let old_lines = comparable(&before, &after);
    let new_lines = comparable(&after, &before);

    let mut config = TextDiff::configure();
    if old_lines.len() + new_lines.len() > SMALL_LINES_MAX {
        config.timeout(SEARCH_MAX);
    }

    let diff = config.diff_slices(&old_lines, &new_lines);
    let lines = diff.iter_all_changes().map(|change| {
        let sign = match change.tag() {
            ChangeTag::Equal => ' ',
            ChangeTag::Delete => '-',
            ChangeTag::Insert => '+',
        };
        format!("{sign} {}", change.value())
    });
    lines.collect()
}

/// JSON that nests too deeply to be parsed stays as it is.
fn as_yaml(json: &[u8]) -> String {
    let text = match parse(json) {
        Ok(value) => yaml::emit(&value),
        Err(_) => json.to_vec(),
    };
    String::from_utf8_lossy(&text).into_owned()
}

/// Lines of `text`. A map that has changed members only in `other` is empty here, but is no change itself.
fn comparable<'a>(text: &'a str, other: &str) -> Vec<&'a str> {
    let other_lines: BTreeSet<&str> = other.lines().collect();
    let opened =
        |line: &'a str| line.strip_suffix(" {}").filter(|key| other_lines.contains(key)).unwrap_or(line);
    text.lines().filter(|line| *line != "{}").map(opened).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parents_of_changed_members_are_context() {
        let before = br#"{"metadata":{},"spec":{"replicas":1}}"#;
        let after = br#"{"metadata":{"labels":{"a":"b"}},"spec":{"replicas":2},"status":{}}"#;
        assert_eq!(
            lines(before, after),
            [
                "  metadata:",
                "+   labels:",
                "+     a: b",
                "  spec:",
                "-   replicas: 1",
                "+   replicas: 2",
                "+ status: {}"
            ]
        );
        assert_eq!(lines(b"{}", br#"{"a":1}"#), ["+ a: 1"]);
    }
}
