//! Completion indexes of an indexed Job as text: `0,2-4`, in ascending order.

use pintle_meta::field::go_quote;

/// Number of indexes in the text, or kube-apiserver's error.
pub(super) fn count(text: &str, completions: i64) -> Result<i64, String> {
    if text.is_empty() {
        return Ok(0);
    }

    let mut total = 0;
    let mut last_index = None;
    for interval in text.split(',') {
        let (first, last) = parse_index_interval(interval, completions)?;
        if let Some(previous) = last_index
            && previous >= first
        {
            return Err(not_increasing(previous, first));
        }
        total += last - first + 1;
        last_index = Some(last);
    }
    Ok(total)
}

/// First index that both texts have. Invalid parts are ignored.
pub(super) fn first_overlap(completed: &str, failed: &str, completions: i64) -> Option<i64> {
    // Both are in ascending order, so one pass over each is enough.
    let mut failed = intervals(failed, completions).peekable();
    for (first, last) in intervals(completed, completions) {
        while failed.peek().is_some_and(|(_, failed_last)| *failed_last < first) {
            failed.next();
        }
        if let Some((failed_first, _)) = failed.peek()
            && *failed_first <= last
        {
            return Some(first.max(*failed_first));
        }
    }
    None
}

fn intervals(text: &str, completions: i64) -> impl Iterator<Item = (i64, i64)> {
    text.split(',').filter_map(move |part| parse_index_interval(part, completions).ok())
}

/// First and last index of `2` or `2-4`.
fn parse_index_interval(text: &str, completions: i64) -> Result<(i64, i64), String> {
    let mut limits = text.split('-');
    let first = limits.next().unwrap_or_default();
    let last = limits.next();
    if limits.next().is_some() {
        return Err(format!(
            "the fragment {} violates the requirement that an index interval can have at most two parts separated by '-'",
            go_quote(text)
        ));
    }

    let first = parse_index(first, completions)?;
    let Some(last) = last else { return Ok((first, first)) };
    let last = parse_index(last, completions)?;
    if first >= last { Err(not_increasing(first, last)) } else { Ok((first, last)) }
}

fn parse_index(text: &str, completions: i64) -> Result<i64, String> {
    match text.parse() {
        Err(_) => Err(format!("cannot convert string to integer for index: {}", go_quote(text))),
        Ok(index) if index >= completions => Err(format!("too large index: {}", go_quote(text))),
        Ok(index) => Ok(index),
    }
}

fn not_increasing(previous: i64, current: i64) -> String {
    format!("non-increasing order, previous: {previous}, current: {current}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_ascending_indexes() {
        for (text, wanted) in [
            ("", Ok(0)),
            ("0,2-4", Ok(4)),
            ("9", Ok(1)),
            ("10", Err("too large index: \"10\"")),
            ("1-10", Err("too large index: \"10\"")),
            ("1,x", Err("cannot convert string to integer for index: \"x\"")),
            ("1,1", Err("non-increasing order, previous: 1, current: 1")),
            ("0-3,2", Err("non-increasing order, previous: 3, current: 2")),
            ("4-4", Err("non-increasing order, previous: 4, current: 4")),
            (
                "1-2-3",
                Err(
                    "the fragment \"1-2-3\" violates the requirement that an index interval can have at most two parts separated by '-'",
                ),
            ),
        ] {
            assert_eq!(count(text, 10), wanted.map_err(str::to_owned), "{text:?}");
        }
    }

    #[test]
    fn finds_first_common_index() {
        for (completed, failed, wanted) in [
            ("0,2-4", "1,5", None),
            ("0,2-4", "1,3-9", Some(3)),
            ("1,3-9", "0,2-4", Some(3)),
            ("x,2", "2", Some(2)),
            ("", "2", None),
        ] {
            assert_eq!(first_overlap(completed, failed, 10), wanted, "{completed:?} {failed:?}");
        }
    }
}
