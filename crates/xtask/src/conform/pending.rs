//! List of pending cases, each with the feature that it requires.
//!
//! `pending.txt` has one case per line, followed by the feature. `done.txt` lists the implemented features, which no
//! case may require anymore. `README.md` beside them describes all features, as "- `name`: description".

use super::replay::case_names;
use crate::failure::Failure;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Required feature by case.
#[derive(Debug, Default)]
pub(super) struct Pending(BTreeMap<String, String>);

impl Pending {
    /// Path of the list, relative to the root of the repository.
    pub(super) const FILE: &'static str = "tests/conformance/pending.txt";

    /// Reads and validates the list.
    ///
    /// # Errors
    /// All invalid lines.
    pub(super) fn read(directory: &Path) -> Result<Pending, Failure> {
        let text = |name: &str| {
            let path = directory.join(name);
            std::fs::read_to_string(&path).map_err(|error| Failure::file(&path, error))
        };
        Pending::parse(&text("pending.txt")?, &text("README.md")?, &text("done.txt")?)
    }

    fn parse(list: &str, readme: &str, done: &str) -> Result<Pending, Failure> {
        let capabilities: BTreeSet<_> = readme.lines().filter_map(capability).collect();
        let done: BTreeSet<_> = content(done).map(str::trim).collect();
        let mut pending = Pending::default();
        let mut wrong = Vec::new();
        for line in content(list) {
            let mut words = line.split_whitespace();
            let (Some(case), Some(waits_for), None) = (words.next(), words.next(), words.next()) else {
                wrong.push(format!("`{line}` is not a case and a feature"));
                continue;
            };
            if !capabilities.contains(waits_for) {
                wrong.push(format!("{case} requires {waits_for}, which is not in README.md"));
            }
            if done.contains(waits_for) {
                wrong.push(format!("{case} requires {waits_for}, which is implemented"));
            }
            if pending.0.insert(case.to_owned(), waits_for.to_owned()).is_some() {
                wrong.push(format!("{case} is listed twice"));
            }
        }
        pending.or_wrong(wrong)
    }

    /// Checks that all cases of the list exist.
    ///
    /// # Errors
    /// The unknown cases.
    pub(super) fn check_names(&self, shared: &Path) -> Result<(), Failure> {
        let areas: BTreeSet<_> = self.0.keys().filter_map(|case| case.split('/').next()).collect();
        let mut known = BTreeSet::new();
        for area in areas {
            known.extend(case_names(shared, area)?);
        }
        let unknown = self.0.keys().filter(|case| !known.contains(*case));
        Pending::default().or_wrong(unknown.map(|case| format!("{case}: no such case")).collect()).map(|_| ())
    }

    /// Whether the case is pending.
    pub(super) fn contains(&self, case: &str) -> bool {
        self.0.contains_key(case)
    }

    /// Number of pending cases of an area.
    pub(super) fn count(&self, area: &str) -> usize {
        self.0.keys().filter(|case| case.split('/').next() == Some(area)).count()
    }

    fn or_wrong(self, wrong: Vec<String>) -> Result<Pending, Failure> {
        let named = |line: String| format!("{}: {line}", Pending::FILE);
        if wrong.is_empty() {
            return Ok(self);
        }
        Err(Failure::Found(wrong.into_iter().map(named).collect::<Vec<_>>().join("\n")))
    }
}

fn content(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with('#'))
}

fn capability(line: &str) -> Option<&str> {
    line.strip_prefix("- `")?.split_once("`: ").map(|(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    const README: &str = "# Heading\n- `rbac`: who may do what\n- `audit`: who did what\n";

    #[test]
    fn pending_cases_are_parsed() {
        let pending = Pending::parse("# waiting\nauth/a   rbac\n\nauth/b audit\n", README, "").unwrap();
        assert!(pending.contains("auth/a") && !pending.contains("auth/c"));
        assert_eq!((pending.count("auth"), pending.count("audit")), (2, 0));
    }

    #[test]
    fn all_invalid_lines_are_reported() {
        let list = "auth/a\nauth/b magic\nauth/c audit\nauth/d rbac\nauth/d rbac\n";
        let error = Pending::parse(list, README, "audit\n").unwrap_err().to_string();
        let lines: Vec<_> = error.lines().collect();
        assert_eq!(
            lines,
            [
                "tests/conformance/pending.txt: `auth/a` is not a case and a feature",
                "tests/conformance/pending.txt: auth/b requires magic, which is not in README.md",
                "tests/conformance/pending.txt: auth/c requires audit, which is implemented",
                "tests/conformance/pending.txt: auth/d is listed twice",
            ]
        );
    }
}
