//! Lines of several releases as one text. A line that not all of them have ends with `since=RELEASE`,
//! `before=RELEASE` or both, so that [`KubernetesVersion::select_line`] gives each release its own lines again.

use pintle_meta::KubernetesVersion;
use std::{fmt, mem};

/// Lines of one struct, resource or table in the releases that have it.
#[derive(Default)]
pub(super) struct Merged {
    lines: Vec<Line>,
    /// Release that was added last.
    oldest: Option<KubernetesVersion>,
}

struct Line {
    text: String,
    since: Option<KubernetesVersion>,
    before: Option<KubernetesVersion>,
}

impl Merged {
    /// Adds the lines of a release that is older than those added so far.
    pub(super) fn add(&mut self, text: &str, release: KubernetesVersion) {
        let boundary = self.oldest.replace(release);
        let only_newer = |line: Line| Line { since: line.since.or(boundary), ..line };
        let mut newer = mem::take(&mut self.lines);

        for text in text.lines() {
            match newer.iter().position(|line| line.since.is_none() && line.text == text) {
                Some(index) => {
                    self.lines.extend(newer.drain(..index).map(only_newer));
                    self.lines.push(newer.remove(0));
                }
                None => self.lines.push(Line { text: text.to_owned(), since: None, before: boundary }),
            }
        }
        self.lines.extend(newer.into_iter().map(only_newer));
    }
}

impl fmt::Display for Merged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.lines {
            f.write_str(&line.text)?;
            if let Some(since) = line.since {
                write!(f, " since={since}")?;
            }
            if let Some(before) = line.before {
                write!(f, " before={before}")?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_release_gets_its_own_lines_back() {
        let releases = [(38, "a\nd\nb\n"), (37, "a\nb\nc\nd\n"), (36, "e\na\nd\n")];
        let mut merged = Merged::default();
        for (minor, text) in releases {
            merged.add(text, KubernetesVersion::new(minor));
        }

        let merged = merged.to_string();
        assert!(merged.contains("\na\n") && merged.contains("\nc since=1.37 before=1.38\n"), "{merged}");
        for (minor, text) in releases {
            let selected = merged.lines().filter_map(|line| KubernetesVersion::new(minor).select_line(line));
            assert_eq!(Vec::from_iter(selected), Vec::from_iter(text.lines()), "1.{minor}");
        }
    }
}
