//! Recorded numbers of instructions, which keep a change from making a row more expensive unnoticed.

use super::results::Results;
use crate::failure::Failure;
use crate::report::write;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

const TOLERANCE: f64 = 1.05;
/// The count of a list varies by 5 % between runs.
const LIST_TOLERANCE: f64 = 1.15;
const HEADER: &str = "# Instructions per operation of a debug build on x86-64, with CARGO_INCREMENTAL=0.\n\
    # The long suite `instructions` fails at 5 % more, or 15 % for a list. `cargo xtask instructions --record` writes this file.\n";

/// Instructions by the name of a row.
#[derive(Debug)]
pub(super) struct Baseline(BTreeMap<String, f64>);

impl Baseline {
    /// Each line has a row and a number, or is a comment.
    pub(super) fn read(path: &Path) -> Result<Baseline, Failure> {
        let invalid = |why| Failure::File { path: path.to_owned(), why };
        let text = fs::read_to_string(path).map_err(|error| invalid(error.to_string()))?;

        let mut counts = BTreeMap::new();
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (row, count) = line.split_once(' ').unwrap_or((line, ""));
            let Ok(count) = count.trim().parse::<u64>() else {
                return Err(invalid(format!("expected a row and a number, found {line:?}")));
            };
            counts.insert(row.to_owned(), count as f64);
        }
        Ok(Baseline(counts))
    }

    /// Writes the counts of the last server.
    pub(super) fn record(path: &Path, results: &Results) -> Result<(), Failure> {
        let mut text = HEADER.to_owned();
        for line in &results.lines {
            text += &format!("{} {:.0}\n", line.name, line.values[line.values.len() - 1]);
        }
        write(path, text.as_bytes())
    }

    /// Fails if the last server exceeds a count, or a row has none.
    pub(super) fn check(&self, results: &Results) -> Result<(), Failure> {
        let mut faults = Vec::new();
        for line in &results.lines {
            let measured = line.values[line.values.len() - 1];
            let tolerance = if line.name.starts_with("list-") { LIST_TOLERANCE } else { TOLERANCE };
            match self.0.get(&line.name) {
                Some(recorded) if measured <= recorded * tolerance => {}
                Some(recorded) => {
                    faults.push(format!("{}: {measured:.0} instructions, not {recorded}", line.name))
                }
                None => faults.push(format!("{}: {measured:.0} instructions, and no baseline", line.name)),
            }
        }

        if faults.is_empty() {
            return Ok(());
        }
        Err(Failure::Wrong(format!(
            "{}\nhelp: find the new work with a profile; if it is necessary, run `cargo xtask instructions --record`",
            faults.join("\n")
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::results::tests::example;

    fn check(baseline: &str) -> Result<(), String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), baseline).unwrap();
        Baseline::read(file.path())
            .and_then(|baseline| baseline.check(&example()))
            .map_err(|error| error.to_string())
    }

    #[test]
    fn rows_may_exceed_their_baseline_by_five_percent() {
        assert_eq!(check("# comment\nget-pod 29\nlist-json 500\nevents 1\n"), Ok(()));

        let error = check("get-pod 28\nlist-json 500\n").unwrap_err();
        assert!(
            error.starts_with("get-pod: 30 instructions, not 28\nevents: 0 instructions, and no baseline")
        );
        assert!(check("get-pod many").unwrap_err().contains("expected a row and a number"));
    }
}
