//! The value of `--revisions`.

use std::fmt;
use std::ops::RangeInclusive;

/// Revisions, as `8812,8820-8831`. It has at least one, and none is 0.
#[derive(Clone, Debug)]
pub(super) struct Revisions(Vec<RangeInclusive<u64>>);

impl Revisions {
    pub(super) fn parse(text: &str) -> Result<Revisions, &'static str> {
        let range = |part: &str| {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            let range = first.trim().parse().ok()?..=last.trim().parse().ok()?;
            (*range.start() > 0 && !range.is_empty()).then_some(range)
        };
        let ranges: Option<Vec<_>> = text.split(',').map(range).collect();
        ranges
            .map(Revisions)
            .ok_or("expected revisions as `pintle history` prints them, such as 8812,8820-8831")
    }

    pub(super) fn contains(&self, revision: u64) -> bool {
        self.0.iter().any(|range| range.contains(&revision))
    }

    pub(super) fn first(&self) -> u64 {
        self.0.iter().map(|range| *range.start()).min().expect("it has at least one")
    }

    pub(super) fn last(&self) -> u64 {
        self.0.iter().map(|range| *range.end()).max().expect("it has at least one")
    }
}

impl fmt::Display for Revisions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |range: &RangeInclusive<u64>| match (range.start(), range.end()) {
            (first, last) if first == last => first.to_string(),
            (first, last) => format!("{first}-{last}"),
        };
        f.write_str(&Vec::from_iter(self.0.iter().map(text)).join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_has_single_revisions_and_ranges_in_any_order() {
        let revisions = Revisions::parse("20-22, 7").unwrap();
        assert_eq!(Vec::from_iter((0..30).filter(|revision| revisions.contains(*revision))), [7, 20, 21, 22]);
        assert_eq!((revisions.first(), revisions.last()), (7, 22));

        for invalid in ["", "0", "7,", "9-7", "-7", "revision=7"] {
            assert!(Revisions::parse(invalid).is_err(), "{invalid}");
        }
    }
}
