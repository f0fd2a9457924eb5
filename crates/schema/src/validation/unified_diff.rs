//! Differences of texts in the format of `diff -u`.
//!
//! The matching lines depend on the algorithm, and clients see the result. So this is the algorithm of Python's
//! difflib, which kube-apiserver uses too.

use std::collections::HashMap;
use std::ops::Range;

/// Unchanged lines around each change.
const CONTEXT: usize = 3;
/// Texts with at least this number of lines ignore lines that are very frequent.
const LONG: usize = 200;
/// Longer texts are compared at their ends only: the time to find matching lines grows with the square of their number.
const LINES_MAX: usize = 20_000;

/// Changed lines in hunks; empty if there are none.
pub(super) fn unified(old: &[String], new: &[String]) -> String {
    let mut text = String::new();
    for hunk in hunks(&blocks(old, new), old.len(), new.len()) {
        let first = &hunk[0];
        let last = &hunk[hunk.len() - 1];
        let ranges = [first.old.start..last.old.end, first.new.start..last.new.end].map(range_text);
        text.push_str(&format!("@@ -{} +{} @@\n", ranges[0], ranges[1]));
        for part in &hunk {
            let mut add = |sign: char, lines: &[String]| {
                lines.iter().for_each(|line| text.push_str(&format!("{sign}{line}\n")));
            };
            if part.is_kept {
                add(' ', &old[part.old.clone()]);
            } else {
                add('-', &old[part.old.clone()]);
                add('+', &new[part.new.clone()]);
            }
        }
    }
    text
}

/// Lines that stayed, or gave way to others.
#[derive(Clone, Debug)]
struct Part {
    is_kept: bool,
    old: Range<usize>,
    new: Range<usize>,
}

/// Lines that are the same in both: where they begin, and how many there are.
type Block = (usize, usize, usize);

fn range_text(range: Range<usize>) -> String {
    match range.len() {
        0 => format!("{},0", range.start),
        1 => (range.start + 1).to_string(),
        len => format!("{},{len}", range.start + 1),
    }
}

/// The parts with changes and some lines around them; changes that are close to each other together.
fn hunks(blocks: &[Block], old_len: usize, new_len: usize) -> Vec<Vec<Part>> {
    let mut hunks = Vec::new();
    let mut hunk = Vec::new();
    let mut old_at = 0;
    let mut new_at = 0;
    for (old, new, len) in blocks.iter().copied().chain([(old_len, new_len, 0)]) {
        if old_at < old || new_at < new {
            hunk.push(Part { is_kept: false, old: old_at..old, new: new_at..new });
        }
        (old_at, new_at) = (old + len, new + len);
        let is_last = old_at == old_len && new_at == new_len;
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

/// All lines that are the same in both, in order.
fn blocks(old: &[String], new: &[String]) -> Vec<Block> {
    if old.len().max(new.len()) > LINES_MAX {
        return ends(old, new);
    }
    let places = places(new);
    let mut found = Vec::new();
    let mut open = vec![(0..old.len(), 0..new.len())];
    while let Some((in_old, in_new)) = open.pop() {
        let (old_at, new_at, len) = longest(old, new, &places, &in_old, &in_new);
        if len > 0 {
            found.push((old_at, new_at, len));
            open.push((in_old.start..old_at, in_new.start..new_at));
            open.push((old_at + len..in_old.end, new_at + len..in_new.end));
        }
    }
    found.sort_unstable();
    joined(found)
}

/// Blocks that follow each other in both texts are one.
fn joined(blocks: Vec<Block>) -> Vec<Block> {
    let mut all: Vec<Block> = Vec::new();
    for (old, new, len) in blocks {
        match all.last_mut() {
            Some(last) if last.0 + last.2 == old && last.1 + last.2 == new => last.2 += len,
            _ => all.push((old, new, len)),
        }
    }
    all
}

/// Common start and end of both texts.
fn ends(old: &[String], new: &[String]) -> Vec<Block> {
    let begin = old.iter().zip(new).take_while(|(old, new)| old == new).count();
    let rest = &old[begin..];
    let new_rest = &new[begin..];
    let end = rest.iter().rev().zip(new_rest.iter().rev()).take_while(|(old, new)| old == new).count();
    let blocks = [(0, 0, begin), (old.len() - end, new.len() - end, end)];
    blocks.into_iter().filter(|(.., len)| *len > 0).collect()
}

/// Lines with their positions. In a long text, frequent lines are left out.
fn places(text: &[String]) -> HashMap<&str, Vec<usize>> {
    let mut places: HashMap<&str, Vec<usize>> = HashMap::new();
    for (at, line) in text.iter().enumerate() {
        places.entry(line).or_default().push(at);
    }
    if text.len() >= LONG {
        places.retain(|_, places| places.len() <= text.len() / 100 + 1);
    }
    places
}

/// The longest run of lines that is in both ranges; the first one of several.
fn longest(
    old: &[String],
    new: &[String],
    places: &HashMap<&str, Vec<usize>>,
    in_old: &Range<usize>,
    in_new: &Range<usize>,
) -> Block {
    let mut old_at = in_old.start;
    let mut new_at = in_new.start;
    let mut len = 0;
    // How long the run is that ends at each line of `new`, up to the line of `old` before this one.
    let mut runs: HashMap<usize, usize> = HashMap::new();
    for at in in_old.clone() {
        let mut longer = HashMap::new();
        let same = places.get(old[at].as_str()).map_or(&[][..], Vec::as_slice);
        for field in same.iter().copied().filter(|field| in_new.contains(field)) {
            let run =
                1 + field.checked_sub(1).and_then(|before| runs.get(&before)).copied().unwrap_or_default();
            longer.insert(field, run);
            if run > len {
                (old_at, new_at, len) = (at + 1 - run, field + 1 - run, run);
            }
        }
        runs = longer;
    }
    // Lines that were left out can also be equal.
    while old_at > in_old.start && new_at > in_new.start && old[old_at - 1] == new[new_at - 1] {
        (old_at, new_at, len) = (old_at - 1, new_at - 1, len + 1);
    }
    while old_at + len < in_old.end && new_at + len < in_new.end && old[old_at + len] == new[new_at + len] {
        len += 1;
    }
    (old_at, new_at, len)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(old: &str, new: &str, wanted: &str) {
        let lines = |text: &str| text.split_terminator(' ').map(str::to_owned).collect::<Vec<String>>();
        assert_eq!(unified(&lines(old), &lines(new)).replace('\n', " "), wanted, "{old} / {new}");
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
            unified(&lines("a"), &lines("b")),
            "@@ -19998,4 +19998,4 @@\n 19997\n 19998\n 19999\n-a\n+b\n"
        );
    }
}
