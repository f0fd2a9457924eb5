//! Replay of one area by the program that comes with the recordings.

use super::Setup;
use super::areas::Area;
use super::pending::Pending;
use super::server::{Server, free_port};
use crate::failure::Failure;
use crate::program;
use pintle_meta::value::{Value, parse};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

/// Timeout of eventually consistent steps, in seconds.
const PATIENCE: &str = "3";
/// Number of times that a case is repeated if its differences may come from the clock.
const REPETITIONS: usize = 3;

/// Results of one area.
#[derive(Debug, Default)]
pub(super) struct Replayed {
    /// Name of the area.
    pub(super) area: String,
    /// Results by case.
    pub(super) cases: BTreeMap<String, StepCounts>,
    /// Output of the replayer.
    pub(super) output: String,
}

/// Number of steps of a case, by result.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct StepCounts {
    /// Same response as recorded.
    pub(super) exact: usize,
    /// Same error with another message.
    pub(super) near: usize,
    /// Any other difference.
    pub(super) wrong: usize,
}

impl StepCounts {
    /// Whether all steps are exact.
    pub(super) fn all_exact(self) -> bool {
        self.near + self.wrong == 0
    }
}

/// Replays an area against a server.
///
/// A case is repeated if all its differences may come from a clock that reached the next second, and must then be
/// exact. Some tables print the age of an object in a column that they do not name, so `0s` becomes `1s`; and managed
/// fields are sorted by the second of their last change.
///
/// # Errors
/// If the replayer fails. Differences are not errors.
pub(super) fn run(setup: &Setup, area: &Area, server: &Server) -> Result<Replayed, Failure> {
    let (mut replayed, document) = replay(setup, area, server, &area.prefix())?;
    for case in cases_that_depend_on_the_clock(&document) {
        for _ in 0..REPETITIONS {
            let (mut again, _) = replay(setup, area, server, &case)?;
            let counts = again.cases.remove(&case).unwrap_or_default();
            replayed.cases.insert(case.clone(), counts);
            if counts.all_exact() {
                break;
            }
        }
    }
    Ok(replayed)
}

/// Replays the cases with a prefix, and returns the results also as the replayer writes them.
fn replay(setup: &Setup, area: &Area, server: &Server, prefix: &str) -> Result<(Replayed, Value), Failure> {
    let counts = setup.directory.join(format!("{}.json", area.name()));
    let hook_port = area.hook_port().map_or_else(free_port, Ok)?;
    let mut command = Command::new("python3");
    command.arg(setup.shared.join("replay.py"));
    command.arg("--server").arg(format!("https://127.0.0.1:{}", server.port));
    command.arg("--pki").arg(setup.directory.join("pki"));
    command.args(["--patience", PATIENCE, "--pending", Pending::FILE, "--only", prefix]);
    command.arg("--hook-port").arg(hook_port.to_string());
    command.arg("--json").arg(&counts);
    if setup.all {
        command.arg("--all");
    }
    if area.is_audit() {
        command.arg("--audit");
    }
    let output = program::output(&mut command)?;
    let text = std::fs::read(&counts).map_err(|_| {
        program::failure(&command, format!("failed:\n{}", String::from_utf8_lossy(&output.stderr)))
    })?;
    let document = parse(&text).map_err(|error| Failure::file(&counts, error))?;
    let replayed = Replayed {
        area: area.name().to_owned(),
        cases: cases(&document),
        output: String::from_utf8_lossy(&output.stdout).into_owned(),
    };
    Ok((replayed, document))
}

/// Cases in which every difference is one between two ages, or in an entry of the managed fields.
fn cases_that_depend_on_the_clock(document: &Value) -> BTreeSet<String> {
    let mut found: BTreeMap<&str, bool> = BTreeMap::new();
    for step in items(document).filter(|step| text(step, "verdict") != "exact") {
        let reasons = step.get("why").and_then(Value::as_list);
        let is_clock = reasons.is_some_and(|reasons| {
            !reasons.is_empty()
                && reasons.iter().all(|reason| reason.as_str().is_some_and(depends_on_the_clock))
        });
        *found.entry(text(step, "case")).or_insert(true) &= is_clock;
    }
    found.into_iter().filter(|(_, is_clock)| *is_clock).map(|(case, _)| case.to_owned()).collect()
}

fn depends_on_the_clock(difference: &str) -> bool {
    is_other_age(difference) || difference.starts_with("/metadata/managedFields/")
}

/// Whether a difference has the form `PATH: want "0s", got "1s"`.
fn is_other_age(difference: &str) -> bool {
    let is_age = |text: &str| {
        text.strip_prefix('"')
            .and_then(|text| text.strip_suffix("s\""))
            .is_some_and(|seconds| !seconds.is_empty() && seconds.bytes().all(|byte| byte.is_ascii_digit()))
    };
    difference
        .rsplit_once(": want ")
        .and_then(|(_, values)| values.split_once(", got "))
        .is_some_and(|(want, got)| is_age(want) && is_age(got))
}

fn cases(document: &Value) -> BTreeMap<String, StepCounts> {
    let mut cases: BTreeMap<String, StepCounts> = BTreeMap::new();
    for step in items(document) {
        let counts = cases.entry(text(step, "case").to_owned()).or_default();
        match text(step, "verdict") {
            "exact" => counts.exact += 1,
            "near" => counts.near += 1,
            _ => counts.wrong += 1,
        }
    }
    cases
}

/// Names of all cases of an area.
///
/// # Errors
/// If the file of the area can't be read. An area without a file has no cases.
pub(super) fn case_names(shared: &Path, area: &str) -> Result<Vec<String>, Failure> {
    let path = shared.join(format!("cases/{area}.json"));
    if !path.is_file() {
        return Ok(Vec::new());
    }
    let bytes = std::fs::read(&path).map_err(|error| Failure::file(&path, error))?;
    let document = parse(&bytes).map_err(|error| Failure::file(&path, error))?;
    Ok(items(&document).map(|case| text(case, "name").to_owned()).collect())
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_list().into_iter().flat_map(|list| list.iter())
}

fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value.get(key).and_then(Value::as_str).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_counted_by_case() {
        let document =
            br#"[{"case":"a/x","step":0,"verdict":"exact"},{"case":"a/x","step":1,"verdict":"near"},
            {"case":"a/y","step":0,"verdict":"exact"},{"case":"a/x","step":null,"verdict":"wrong"}]"#;
        let cases = cases(&parse(document).unwrap());
        assert_eq!(cases["a/x"], StepCounts { exact: 1, near: 1, wrong: 1 });
        assert!(cases["a/y"].all_exact() && !cases["a/x"].all_exact());
    }

    #[test]
    fn cases_are_repeated_if_only_ages_or_entries_of_managed_fields_differ() {
        let step = |case: &str, verdict: &str, why: &str| {
            format!(r#"{{"case":"{case}","step":0,"verdict":"{verdict}","why":[{why}]}}"#)
        };
        let age = r#""/rows/0/cells/2: want \"0s\", got \"1s\"""#;
        let steps = [
            step("a/age", "wrong", age),
            step("a/age", "exact", ""),
            step("a/age-and-name", "wrong", &format!(r#"{age},"/rows/0/cells/0: want \"x\", got \"y\"""#)),
            step("a/age-then-status", "wrong", age),
            step("a/age-then-status", "wrong", r#""status: want 200, got 404""#),
            step("a/no-reason", "wrong", ""),
            step("a/order", "wrong", r#""/metadata/managedFields/0/manager: want \"x\", got \"y\"""#),
            step("a/unmanaged", "wrong", r#""/metadata/managedFields: missing""#),
        ];
        let document = parse(format!("[{}]", steps.join(",")).as_bytes()).unwrap();
        assert_eq!(Vec::from_iter(cases_that_depend_on_the_clock(&document)), ["a/age", "a/order"]);
    }
}
