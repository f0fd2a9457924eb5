//! `check`: verifies the files of a stopped member.

use super::args::CheckArgs;
use super::print::{Fields, Format, Table, json, outln};
use super::progress;
use super::scratch_dir::ScratchDir;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::backup::{self, BackupError, CheckReport, CheckedFile, FileCondition, Summary};
use pintle_raftstore::log::EntryId;
use pintle_raftstore::node::DataDirError;
use serde::Serialize;
use std::path::Path;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Findings<'a> {
    files: Vec<Finding<'a>>,
    good: bool,
    whole: bool,
    /// Why the directory is not whole.
    #[serde(skip_serializing_if = "Option::is_none")]
    flaw: Option<&'a str>,
    /// These four describe the last intact entry.
    raft_term: u64,
    raft_index: u64,
    revision: u64,
    total_key: usize,
}

#[derive(Debug, Serialize)]
struct Finding<'a> {
    file: &'a str,
    condition: &'static str,
    what: &'a str,
}

/// Verifies a data directory, and prints the results. Fails if a file is damaged or the directory is not whole.
pub(super) fn run(args: &CheckArgs, format: Format) -> Result<(), Failure> {
    let check = |scratch: &Path| backup::check(&args.directory, scratch, &mut progress::of_stages());
    let report = in_scratch(args.scratch.as_deref(), check)?;

    print(&report, format);
    if report.summary.flaw.is_some() {
        Err(failed(
            "the directory is not whole; its member needs a majority of the others, or `pintle ctl accept-loss`",
        ))
    } else if !report.is_good() {
        Err(failed("some files are damaged; the member repairs them from its other files"))
    } else {
        Ok(())
    }
}

/// Runs blocking work on the directories of stopped members. It gets a temporary directory in `parent`.
pub(super) fn in_scratch<T>(
    parent: Option<&Path>,
    work: impl FnOnce(&Path) -> Result<T, BackupError>,
) -> Result<T, Failure> {
    let scratch = ScratchDir::make(parent.unwrap_or(&std::env::temp_dir()))?;

    work(scratch.path()).map_err(|error| match error {
        BackupError::DataDir(DataDirError::InUse(_)) => Failure::with_help(error, "stop that process first"),
        BackupError::Io { ref path, .. } if path.starts_with(scratch.path()) => {
            Failure::with_help(error, "choose a directory with more free space with --scratch")
        }
        error => failed(error),
    })
}

pub(super) fn describe_entry(entry: Option<EntryId>) -> String {
    entry.map_or_else(|| "none".to_owned(), |EntryId { term, index }| format!("term {term}, index {index}"))
}

fn print(report: &CheckReport, format: Format) {
    let Summary { flaw, last, revision, keys, .. } = &report.summary;
    let (raft_term, raft_index) = last.map_or((0, 0), |last| (last.term, last.index));
    let verdict = format!(
        "{}\nlast intact entry: {} (revision {revision}, {keys} keys)",
        flaw.as_ref().map_or_else(|| "whole".to_owned(), |flaw| format!("not whole: {flaw}")),
        describe_entry(*last),
    );
    let files: Vec<Finding<'_>> = report.files.iter().map(finding).collect();

    match format {
        Format::Json => json(&Findings {
            files,
            good: report.is_good(),
            whole: flaw.is_none(),
            flaw: flaw.as_deref(),
            raft_term,
            raft_index,
            revision: *revision,
            total_key: *keys,
        }),
        Format::Table => {
            let mut table = Table::new(&["file", "condition", "what"]);
            for Finding { file, condition, what } in &files {
                table.row(vec![(*file).to_owned(), (*condition).to_owned(), (*what).to_owned()]);
            }
            table.print(format);
            outln!("{verdict}");
        }
        Format::Fields => {
            let add = |fields: Fields, Finding { file, condition, what }: &Finding<'_>| {
                fields.text("File", file).text("Condition", condition).text("What", what).end()
            };
            let fields = files.iter().fold(Fields::default(), add);
            let fields = fields.value("Good", report.is_good()).value("Whole", flaw.is_none());
            fields.value("RaftTerm", raft_term).value("RaftIndex", raft_index).print();
        }
        Format::Simple => {
            for Finding { file, condition, what } in &files {
                outln!("{condition:10} {file}: {what}");
            }
            outln!("{verdict}");
        }
    }
}

fn finding(checked: &CheckedFile) -> Finding<'_> {
    let (condition, what) = match &checked.condition {
        FileCondition::Good(what) => ("good", what),
        FileCondition::Unfinished(what) => ("unfinished", what),
        FileCondition::Damaged(what) => ("DAMAGED", what),
    };
    Finding { file: &checked.file, condition, what }
}
