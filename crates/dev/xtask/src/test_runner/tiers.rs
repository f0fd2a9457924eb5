//! Which tests a run selects. `tests/quick.txt` names the quick ones, and all others are the second tier.

use crate::failure::Failure;

const QUICK_LIST: &str = "tests/quick.txt";
const SHAPE_EXCEPTIONS: &str = "tests/shapes.txt";

/// Test programs that one call of cargo builds. Cargo selects the same targets in all packages of a call.
pub(crate) struct QuickBuild {
    packages: &'static [&'static str],
    pub(super) targets: &'static [&'static str],
}

/// The programs with quick tests. Each further one costs compilation time.
pub(crate) const QUICK_BUILDS: [QuickBuild; 2] = [
    QuickBuild {
        packages: &["tests", "raftstore", "watchcache"],
        targets: &[
            "--test=api",
            "--test=operations",
            "--bin=pintle-conform",
            "--test=integration",
            "--test=cache",
        ],
    },
    QuickBuild {
        packages: &["admission", "audit", "auth", "catalog", "encryption", "flowcontrol"],
        targets: &["--lib"],
    },
];

impl QuickBuild {
    /// Arguments for cargo. With `pintle-features`, it reuses the build of `cargo dev`.
    pub(crate) fn package_arguments(&self) -> Vec<String> {
        let names = self.packages.iter().chain(&["features"]);
        names.map(|name| format!("--package=pintle-{name}")).collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tier {
    Quick,
    Second,
    All,
}

/// One line of the list: the main file of a test program, and the beginning of the names of some of its tests.
#[derive(Debug)]
struct Pattern {
    source: String,
    prefix: String,
    /// Whether the line begins with `!`, which takes tests out of a module that an earlier line names.
    is_exception: bool,
    has_matched: bool,
}

/// The list of the quick tests.
#[derive(Debug)]
pub(super) struct QuickList(Vec<Pattern>);

impl QuickList {
    pub(super) fn read() -> Result<QuickList, Failure> {
        Ok(QuickList::parse(&crate::file::read_text(QUICK_LIST.as_ref())?))
    }

    /// Leaves out the tests that can't run in a shape.
    pub(super) fn without_exceptions_of(mut self, shape: &str) -> Result<QuickList, Failure> {
        // An exception may hide all tests of a line.
        self.0.iter_mut().for_each(|pattern| pattern.has_matched = true);

        let text = crate::file::read_text(SHAPE_EXCEPTIONS.as_ref())?;
        let lines = text.lines().filter_map(|line| match line.split_once(" @") {
            Some((test, only_in)) => (only_in == shape).then_some(test),
            None => Some(line),
        });
        self.0.extend(QuickList::parse(&Vec::from_iter(lines).join("\n")).0);
        Ok(self)
    }

    fn parse(text: &str) -> QuickList {
        let mut source = "";
        let mut patterns = Vec::new();
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
            if line.starts_with('[') {
                source = line.trim_matches(['[', ']']);
            } else {
                patterns.push(Pattern {
                    source: source.to_owned(),
                    prefix: line.trim_start_matches(['!', '*']).to_owned(),
                    is_exception: line.starts_with('!'),
                    has_matched: false,
                });
            }
        }
        QuickList(patterns)
    }

    /// Returns those tests of a program that are in `tier`, and notes which lines have matched.
    pub(super) fn select(&mut self, tier: Tier, source: &str, mut names: Vec<String>) -> Vec<String> {
        names.retain(|name| {
            let is_quick = self.note_match(source, name);
            match tier {
                Tier::Quick => is_quick,
                Tier::Second => !is_quick,
                Tier::All => true,
            }
        });
        names
    }

    /// Returns whether a test is quick. The last line that matches it decides.
    fn note_match(&mut self, source: &str, name: &str) -> bool {
        let found =
            self.0.iter_mut().rfind(|pattern| pattern.source == source && name.starts_with(&pattern.prefix));
        let Some(pattern) = found else { return false };
        pattern.has_matched = true;
        !pattern.is_exception
    }

    /// Fails if a line has selected nothing. A test that is renamed would otherwise leave the quick tier unnoticed.
    pub(super) fn check_all_matched(&self) -> Result<(), Failure> {
        match self.0.iter().find(|pattern| !pattern.has_matched) {
            // Other systems lack some of the tests.
            Some(Pattern { source, prefix, .. }) if cfg!(target_os = "linux") => Err(Failure::Found(
                format!("{prefix:?} names no test of {source}; update {QUICK_LIST} or {SHAPE_EXCEPTIONS}"),
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_test_is_in_exactly_one_tier() {
        let mut list = QuickList::parse("# A comment.\n[a.rs]\nmemory::\n!memory::slow\n\n[b.rs]\netcd::");
        let all = ["memory::puts", "memory::slow", "etcd::puts", "peers::memory::puts"].map(String::from);

        assert_eq!(list.select(Tier::Quick, "a.rs", all.to_vec()), all[..1]);
        assert_eq!(list.select(Tier::Second, "a.rs", all.to_vec()), all[1..]);
        assert_eq!(list.select(Tier::All, "a.rs", all.to_vec()), all);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn line_without_tests_is_reported() {
        let mut list = QuickList::parse("[a.rs]\netcd::\nrenamed::");
        list.select(Tier::Quick, "a.rs", vec!["etcd::puts".to_owned()]);

        let error = list.check_all_matched().unwrap_err();
        assert!(error.to_string().starts_with("\"renamed::\" names no test"), "{error}");
    }
}
