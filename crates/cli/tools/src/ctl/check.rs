//! `check`: verifies the files of a stopped member.

use super::args::CheckArgs;
use super::interrupt;
use super::print::{Fields, Format, Table, json, outln};
use super::progress;
use super::scratch_dir::ScratchDir;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::backup::{self, BackupError, CheckReport, CheckedFile, ExpectedStart, FileCondition};
use pintle_raftstore::node::DataDirError;
use serde::Serialize;

#[derive(Debug, Serialize)]
struct Findings<'a> {
    files: Vec<Finding<'a>>,
    start: &'a str,
    good: bool,
}

#[derive(Debug, Serialize)]
struct Finding<'a> {
    file: &'a str,
    condition: &'static str,
    what: &'a str,
}

/// Verifies a data directory, and prints the results. Fails if a file is damaged or the member can't start.
pub(super) fn run(args: &CheckArgs, format: Format) -> Result<(), Failure> {
    let scratch = ScratchDir::make(&args.scratch.clone().unwrap_or_else(std::env::temp_dir))?;
    let directory = args.directory.clone();
    let copies = scratch.path().to_owned();

    let check = move || backup::check(&directory, &copies, &mut progress::of_stages());
    let report = interrupt::run(|| scratch.remove(), check)?.map_err(|error| match error {
        BackupError::DataDir(DataDirError::InUse(_)) => Failure::with_help(error, "stop that process first"),
        BackupError::Io { ref path, .. } if path.starts_with(scratch.path()) => {
            Failure::with_help(error, "choose a directory with more free space with --scratch")
        }
        error => failed(error),
    })?;

    print(&report, format);
    match (&report.expected_start, report.is_good()) {
        (_, true) => Ok(()),
        (ExpectedStart::Starts(_), false) => {
            Err(failed("some files are damaged; the member starts without them"))
        }
        (ExpectedStart::NeedsOthers(_), false) => Err(failed(
            "some files are damaged; the member repairs itself if other members have its data, and otherwise asks you",
        )),
        (ExpectedStart::Fails(_), false) => {
            Err(failed("some files are damaged; the member can't start without intervention"))
        }
    }
}

fn print(report: &CheckReport, format: Format) {
    let start = match &report.expected_start {
        ExpectedStart::Starts(how) => format!("starts: {how}"),
        ExpectedStart::NeedsOthers(why) => format!("starts only with help: {why}"),
        ExpectedStart::Fails(why) => format!("does not start: {why}"),
    };
    let files: Vec<Finding<'_>> = report.files.iter().map(finding).collect();

    match format {
        Format::Json => json(&Findings { files, start: &start, good: report.is_good() }),
        Format::Table => {
            let mut table = Table::new(&["file", "condition", "what"]);
            for Finding { file, condition, what } in &files {
                table.row(vec![(*file).to_owned(), (*condition).to_owned(), (*what).to_owned()]);
            }
            table.print(format);
            outln!("{start}");
        }
        Format::Fields => {
            let add = |fields: Fields, Finding { file, condition, what }: &Finding<'_>| {
                fields.text("File", file).text("Condition", condition).text("What", what).end()
            };
            let fields = files.iter().fold(Fields::default(), add);
            fields.text("Start", &start).value("Good", report.is_good()).print();
        }
        Format::Simple => {
            for Finding { file, condition, what } in &files {
                outln!("{condition:10} {file}: {what}");
            }
            outln!("{start}");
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
