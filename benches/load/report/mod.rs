//! Results as a table, as JSON and as plots, and the verdict on them.

mod earlier;
mod json;
mod plot;
mod table;
mod verdict;

pub(crate) use json::Details;
pub(crate) use verdict::{Thresholds, Verdict};

use crate::failure::Failure;
use crate::machine::Machine;
use crate::measure::Measured;
use clap::Args;
use earlier::{Change, Earlier};
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use verdict::Judgement;

#[derive(Args, Clone, Debug, Default, PartialEq)]
#[command(next_help_heading = "Results")]
pub(crate) struct OutputArgs {
    /// Processes whose CPU time and memory are measured. Default, except for soak: the API servers on this machine, and
    /// their storage members
    #[arg(long = "pid", global = true, value_name = "PID", value_delimiter = ',', num_args = 1..)]
    pub(crate) pids: Vec<u32>,
    /// Write all results to a JSON file
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) json_file: Option<PathBuf>,
    /// Write plots of latency, errors, CPU usage and memory to an HTML file
    #[arg(long, global = true, value_name = "FILE.html")]
    pub(crate) plot: Option<PathBuf>,
    /// Exit successfully even if requests have failed
    #[arg(long, global = true)]
    pub(crate) allow_errors: bool,
}

/// Where the results of a run go, and what they are judged by.
pub(crate) struct Reporter<'a> {
    to: &'a OutputArgs,
    thresholds: &'a Thresholds,
    earlier: Option<Earlier>,
}

/// All that a report shows.
struct Report<'a> {
    measured: &'a Measured,
    servers: &'a [String],
    machine: Machine,
    changes: Vec<Change>,
    judgement: Judgement,
}

impl<'a> Reporter<'a> {
    /// Checks the files before the run, so that a wrong path does not cost its results.
    pub(crate) fn prepare(to: &'a OutputArgs, thresholds: &'a Thresholds) -> Result<Reporter<'a>, Failure> {
        let earlier = thresholds.compare_with.as_deref().map(Earlier::read).transpose()?;
        for path in to.json_file.iter().chain(&to.plot) {
            check_writable(path)?;
        }
        Ok(Reporter { to, thresholds, earlier })
    }

    pub(crate) fn publish(&self, mut measured: Measured, servers: &[String]) -> Result<Verdict, Failure> {
        let changes = self.earlier.as_ref().map(|earlier| earlier.changes(&measured)).unwrap_or_default();
        let judgement = Judgement::of(&measured, &changes, self.thresholds, self.to.allow_errors);
        if measured.limit.is_none() {
            let has_missed = matches!(judgement.verdict, Verdict::Missed | Verdict::Inconclusive);
            measured.limit = Some(measured.find_limit()).filter(|limit| has_missed || limit.is_cpu_time());
        }
        if let Some(earlier) = self.earlier.as_ref().filter(|earlier| earlier.title != measured.title) {
            measured.facts.push(("WARNING", format!("the earlier run had another load: {}", earlier.title)));
        }
        if self.earlier.as_ref().is_some_and(|earlier| earlier.verdict == Verdict::Interrupted) {
            measured.facts.push(("WARNING", "the earlier run was interrupted".to_owned()));
        }

        let report = Report { measured: &measured, servers, machine: Machine::look(), changes, judgement };
        let table = table::table(&report);
        // Ctrl-C also ends the reader of a pipe. The files are written all the same.
        let printed = io::stdout().write_all(table.as_bytes());
        if let Some(path) = &self.to.json_file {
            write(path, &json::json(&report))?;
        }
        if let Some(path) = &self.to.plot {
            write(path, plot::page(&measured, &table).as_bytes())?;
        }
        if report.judgement.verdict == Verdict::Passed {
            printed?;
        }
        Ok(report.judgement.verdict)
    }
}

pub(crate) fn check_failures(failures: &BTreeMap<String, u64>, to: &OutputArgs) -> Result<(), Failure> {
    let failed: u64 = failures.values().sum();
    if failed > 0 && !to.allow_errors {
        return Err(Failure::Wrong(format!(
            "{failed} failures, see above\nhelp: use --allow-errors to ignore them"
        )));
    }
    Ok(())
}

pub(crate) fn write(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    fs::write(path, bytes).map_err(|error| Failure::file(path, error))
}

/// Leaves the file as it was: it may have the results of an earlier run.
fn check_writable(path: &Path) -> Result<(), Failure> {
    let checked = match fs::File::create_new(path) {
        Ok(_) => fs::remove_file(path),
        // To open a pipe would wait for its reader, and to close it would end its input.
        Err(_) if path.metadata().is_ok_and(|file| !file.is_file() && !file.is_dir()) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            fs::File::options().append(true).create(true).open(path).map(drop)
        }
        Err(error) => Err(error),
    };
    checked.map_err(|error| Failure::file(path, error))
}
