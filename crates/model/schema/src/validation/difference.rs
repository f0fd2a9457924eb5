//! Comparison of two field values: whether they are equal, and their difference as text.

use super::FieldValue;
use super::go_value::Shape;
use crate::types::{Special, Type};
use pintle_meta::value::{to_json, write_json_string};
use pintle_meta::{Map, Quantity, Value};
use std::collections::HashMap;
use std::ops::Range;

impl FieldValue<'_> {
    /// Whether the values are equal. The unit of quantities does not matter, and an empty list equals a missing one.
    pub fn is_equal(&self, old: &FieldValue<'_>) -> bool {
        self.value() == old.value() || same(self.shape(), self.value(), old.value())
    }

    /// Difference in the format of kube-apiserver's errors: changed lines with context.
    pub fn difference(&self, old: &FieldValue<'_>) -> String {
        unified_diff(&lines(&old.go_value()), &lines(&self.go_value()))
    }
}

fn same(shape: Option<Shape<'_>>, a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Map(a), Value::Map(b)) => a.shares(b) || (covers(shape, a, b) && adds_nothing(shape, a, b)),
        (Value::List(a), Value::List(b)) => {
            let item = shape.and_then(Shape::item);
            a.shares(b) || (a.len() == b.len() && a.iter().zip(b.iter()).all(|(a, b)| same(item, a, b)))
        }
        (Value::Null, other) | (other, Value::Null) => {
            let is_collection = matches!(shape, Some(Shape::Other(Type::List(_) | Type::Map(_))));
            other.is_null() || (is_collection && other.is_empty())
        }
        (a, b) => a == b || is_same_amount(shape, a, b),
    }
}

/// Whether `b` has all members of `a` with equal values.
fn covers(shape: Option<Shape<'_>>, a: &Map, b: &Map) -> bool {
    let shape_of = |key: &str| shape.and_then(|shape| shape.member(key));
    a.iter().all(|(key, value)| same(shape_of(key), value, b.get(key).unwrap_or(&Value::Null)))
}

/// Whether `b` has no members that `a` lacks.
fn adds_nothing(shape: Option<Shape<'_>>, a: &Map, b: &Map) -> bool {
    let shape_of = |key: &str| shape.and_then(|shape| shape.member(key));
    let mut added = b.iter().filter(|(key, _)| !a.contains_key(key));
    added.all(|(key, value)| same(shape_of(key), &Value::Null, value))
}

fn is_same_amount(shape: Option<Shape<'_>>, a: &Value, b: &Value) -> bool {
    matches!(shape, Some(Shape::Other(Type::Special(Special::Quantity))))
        && matches!((Quantity::from_value(a), Quantity::from_value(b)), (Ok(a), Ok(b)) if a == b)
}

/// Indented JSON, split into lines.
fn lines(value: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    write_lines(value, 0, String::new(), "", &mut lines);
    lines
}

/// `prefix` is the text before the value, `suffix` the text after it.
fn write_lines(value: &Value, depth: usize, prefix: String, suffix: &str, lines: &mut Vec<String>) {
    let line = |text: &str| format!("{:depth$}{text}{suffix}", "");
    let comma = |index: usize, len: usize| if index + 1 < len { "," } else { "" };

    match value {
        Value::Map(map) if !map.is_empty() => {
            lines.push(format!("{:depth$}{prefix}{{", ""));
            for (index, (key, value)) in map.iter().enumerate() {
                let mut name = Vec::new();
                write_json_string(key, &mut name);
                let prefix = format!("{}: ", String::from_utf8_lossy(&name));
                write_lines(value, depth + 1, prefix, comma(index, map.len()), lines);
            }
            lines.push(line("}"));
        }
        Value::List(list) if !list.is_empty() => {
            lines.push(format!("{:depth$}{prefix}[", ""));
            for (index, value) in list.iter().enumerate() {
                write_lines(value, depth + 1, String::new(), comma(index, list.len()), lines);
            }
            lines.push(line("]"));
        }
        other => lines.push(line(&format!("{prefix}{}", String::from_utf8_lossy(&to_json(other))))),
    }
}

/// Unchanged lines around each change.
const CONTEXT: usize = 3;
/// Texts with at least this number of lines ignore lines that are very frequent.
const LONG: usize = 200;
/// Longer texts are compared at their ends only: the time to find matching lines grows with the square of their number.
const LINES_MAX: usize = 20_000;

/// Differences of texts in the format of `diff -u`: changed lines in hunks; empty if there are none.
///
/// The matching lines depend on the algorithm, and clients see the result. So this is the algorithm of Python's
/// difflib, which kube-apiserver uses too.
fn unified_diff(old: &[String], new: &[String]) -> String {
    let mut text = String::new();
    for hunk in hunks(&matching_blocks(old, new), old.len(), new.len()) {
        let first = &hunk[0];
        let last = &hunk[hunk.len() - 1];
        let old_range = format_range(first.old.start..last.old.end);
        let new_range = format_range(first.new.start..last.new.end);
        text.push_str(&format!("@@ -{old_range} +{new_range} @@\n"));

        for part in &hunk {
            if part.is_kept {
                push_lines(' ', &old[part.old.clone()], &mut text);
            } else {
                push_lines('-', &old[part.old.clone()], &mut text);
                push_lines('+', &new[part.new.clone()], &mut text);
            }
        }
    }
    text
}

/// Lines that are kept, or replaced by others.
#[derive(Clone, Debug)]
struct Part {
    is_kept: bool,
    old: Range<usize>,
    new: Range<usize>,
}

/// Run of lines that is in both texts: where it begins in each, and its length.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Match {
    old: usize,
    new: usize,
    len: usize,
}

fn push_lines(sign: char, lines: &[String], text: &mut String) {
    for line in lines {
        text.push_str(&format!("{sign}{line}\n"));
    }
}

fn format_range(range: Range<usize>) -> String {
    match range.len() {
        0 => format!("{},0", range.start),
        1 => (range.start + 1).to_string(),
        len => format!("{},{len}", range.start + 1),
    }
}

/// Changes with the lines around them. Changes that are close to each other share a hunk.
fn hunks(blocks: &[Match], old_len: usize, new_len: usize) -> Vec<Vec<Part>> {
    let mut hunks = Vec::new();
    let mut hunk = Vec::new();
    let mut old_end = 0;
    let mut new_end = 0;

    // An empty match at the end closes a change that comes after the last real one.
    let sentinel = Match { old: old_len, new: new_len, len: 0 };
    for Match { old, new, len } in blocks.iter().copied().chain([sentinel]) {
        if old_end < old || new_end < new {
            hunk.push(Part { is_kept: false, old: old_end..old, new: new_end..new });
        }
        old_end = old + len;
        new_end = new + len;

        let is_last = old_end == old_len && new_end == new_len;
        let kept = |from: usize, to: usize| Part {
            is_kept: true,
            old: old + from..old + to,
            new: new + from..new + to,
        };
        if hunk.is_empty() {
            hunk.push(kept(len.saturating_sub(CONTEXT), len));
        } else if is_last || len > 2 * CONTEXT {
            hunk.push(kept(0, len.min(CONTEXT)));
            hunks.push(std::mem::take(&mut hunk));
            if !is_last {
                hunk.push(kept(len - CONTEXT, len));
            }
        } else {
            hunk.push(kept(0, len));
        }

        if is_last {
            break;
        }
    }

    hunks.retain(|hunk| hunk.iter().any(|part| !part.is_kept));
    hunks
}

/// All lines that are the same in both texts, in order.
fn matching_blocks(old: &[String], new: &[String]) -> Vec<Match> {
    if old.len().max(new.len()) > LINES_MAX {
        return common_ends(old, new);
    }

    let positions = line_positions(new);
    let mut matched = Vec::new();
    let mut pending = vec![(0..old.len(), 0..new.len())];
    while let Some((in_old, in_new)) = pending.pop() {
        let longest = find_longest_match(old, new, &positions, &in_old, &in_new);
        if longest.len > 0 {
            matched.push(longest);
            pending.push((in_old.start..longest.old, in_new.start..longest.new));
            pending.push((longest.old + longest.len..in_old.end, longest.new + longest.len..in_new.end));
        }
    }

    matched.sort_unstable();
    join_adjacent(matched)
}

/// Joins the blocks that follow each other in both texts.
fn join_adjacent(blocks: Vec<Match>) -> Vec<Match> {
    let mut joined: Vec<Match> = Vec::new();
    for block in blocks {
        match joined.last_mut() {
            Some(last) if last.old + last.len == block.old && last.new + last.len == block.new => {
                last.len += block.len;
            }
            _ => joined.push(block),
        }
    }
    joined
}

/// Common start and end of both texts.
fn common_ends(old: &[String], new: &[String]) -> Vec<Match> {
    let prefix = old.iter().zip(new).take_while(|(old, new)| old == new).count();
    let old_rest = old[prefix..].iter().rev();
    let new_rest = new[prefix..].iter().rev();
    let suffix = old_rest.zip(new_rest).take_while(|(old, new)| old == new).count();

    let start = Match { old: 0, new: 0, len: prefix };
    let end = Match { old: old.len() - suffix, new: new.len() - suffix, len: suffix };
    [start, end].into_iter().filter(|block| block.len > 0).collect()
}

/// Lines with their positions. In a long text, frequent lines are left out.
fn line_positions(text: &[String]) -> HashMap<&str, Vec<usize>> {
    let mut positions: HashMap<&str, Vec<usize>> = HashMap::new();
    for (index, line) in text.iter().enumerate() {
        positions.entry(line).or_default().push(index);
    }

    if text.len() >= LONG {
        positions.retain(|_, indexes| indexes.len() <= text.len() / 100 + 1);
    }
    positions
}

/// The longest run of lines that is in both ranges; the first one of several.
fn find_longest_match(
    old: &[String],
    new: &[String],
    positions: &HashMap<&str, Vec<usize>>,
    in_old: &Range<usize>,
    in_new: &Range<usize>,
) -> Match {
    let mut best = Match { old: in_old.start, new: in_new.start, len: 0 };

    // For each line of `new`, the length of the run that ends there and at the previous line of `old`.
    let mut runs: HashMap<usize, usize> = HashMap::new();
    for old_index in in_old.clone() {
        let mut next_runs = HashMap::new();
        let equal_lines = positions.get(old[old_index].as_str()).map_or(&[][..], Vec::as_slice);
        for new_index in equal_lines.iter().copied().filter(|index| in_new.contains(index)) {
            let previous = new_index.checked_sub(1).and_then(|index| runs.get(&index));
            let len = previous.copied().unwrap_or_default() + 1;
            next_runs.insert(new_index, len);
            if len > best.len {
                best = Match { old: old_index + 1 - len, new: new_index + 1 - len, len };
            }
        }
        runs = next_runs;
    }

    // The frequent lines that `positions` leaves out can extend the match at both ends.
    while best.old > in_old.start && best.new > in_new.start && old[best.old - 1] == new[best.new - 1] {
        best = Match { old: best.old - 1, new: best.new - 1, len: best.len + 1 };
    }
    while best.old + best.len < in_old.end
        && best.new + best.len < in_new.end
        && old[best.old + best.len] == new[best.new + best.len]
    {
        best.len += 1;
    }
    best
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn splits_json_into_lines() {
        let value = parse(br#"{"a":[1,{"b":"<"}],"c":{},"d":null}"#).unwrap();
        let expected = [
            "{",
            " \"a\": [",
            "  1,",
            "  {",
            "   \"b\": \"\\u003c\"",
            "  }",
            " ],",
            " \"c\": {},",
            " \"d\": null",
            "}",
        ];
        assert_eq!(lines(&value), expected);
    }

    fn check(old: &str, new: &str, expected: &str) {
        let lines = |text: &str| text.split_terminator(' ').map(str::to_owned).collect::<Vec<String>>();
        assert_eq!(unified_diff(&lines(old), &lines(new)).replace('\n', " "), expected, "{old} / {new}");
    }

    #[test]
    fn hunks_have_context_lines() {
        check("a b c", "a b c", "");
        check("", "a", "@@ -0,0 +1 @@ +a ");
        check("a", "", "@@ -1 +0,0 @@ -a ");
        check("1 2 3 4 5 6", "1 2 3 4 x 6", "@@ -2,5 +2,5 @@  2  3  4 -5 +x  6 ");
        check(
            "x 2 3 4 5 6 7 8 y",
            "1 2 3 4 5 6 7 8 9",
            "@@ -1,4 +1,4 @@ -x +1  2  3  4 @@ -6,4 +6,4 @@  6  7  8 -y +9 ",
        );
        check("x 2 3 4 5 6 7 y", "1 2 3 4 5 6 7 9", "@@ -1,8 +1,8 @@ -x +1  2  3  4  5  6  7 -y +9 ");
        check("a a b", "a b b", "@@ -1,3 +1,3 @@ -a  a  b +b ");
    }

    #[test]
    fn long_texts_are_compared_in_bounded_time() {
        let lines = |last: &str| {
            let many = (0..LINES_MAX).map(|line| line.to_string());
            many.chain([last.to_owned()]).collect::<Vec<String>>()
        };
        assert_eq!(
            unified_diff(&lines("a"), &lines("b")),
            "@@ -19998,4 +19998,4 @@\n 19997\n 19998\n 19999\n-a\n+b\n"
        );
    }
}
