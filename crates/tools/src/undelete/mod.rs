//! `pintle undelete`: creates deleted objects again, with ordinary requests of the caller. So authorization,
//! admission, quotas and audit apply. It never changes an object that existed before, except a volume on request.
//!
//! ```text
//! /debug/history > plan (order; what exists, what is skipped) > create (owner references, retries) > table
//!                  rules: what is special about kinds
//! ```

mod create;
mod plan;
mod rules;

use crate::api_client::{ApiError, InvalidSegment};
use crate::history_client::{HistoryClient, NamespaceArgs, add_notes, parse_time};
use clap::Args;
use pintle_archive::Timestamp;
use pintle_command::failure::{Failure, failed};
use pintle_command::runtime;
use pintle_command::terminal::{self, columns, printable};
use pintle_reports::history::DeletedReport;
use plan::{State, Step};
use tokio::runtime::Builder;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle undelete namespace/shop
  pintle undelete namespace/shop --apply
  pintle undelete deploy/web -n shop --apply
  pintle undelete crd/backups.example.com --apply
  pintle undelete namespace/shop --at 20m

Without --apply, it only prints a plan. Existing objects are never overwritten,
so it is safe to run again. It does not bring back the data of volumes.
You need the verb get on the non-resource URL /debug/history.";

/// Arguments of `pintle undelete`.
#[derive(Debug, Args)]
pub struct UndeleteArgs {
    /// A namespace with its objects, a CRD with its objects, or another object with its dependents
    #[arg(value_name = "RESOURCE/NAME", num_args = 1..=2, required = true)]
    object: Vec<String>,
    /// Create the objects
    #[arg(long)]
    apply: bool,
    /// Take the objects of this time, in place of those before the last deletion: 20m, 03:00 or RFC 3339
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: Option<Timestamp>,
    /// Put the objects of a deleted namespace, including its Secrets, into a new one that has its name
    #[arg(long)]
    into_recreated_namespace: bool,
    /// Bind retained PersistentVolumes to the new claims
    #[arg(long)]
    rebind_volumes: bool,
    /// Also restore the status of custom objects
    #[arg(long)]
    status: bool,
    #[command(flatten)]
    cluster: NamespaceArgs,
}

/// Why a step was not planned or done.
#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error("its owner {0} was not created")]
    OwnerMissing(String),
    #[error("its namespace was not created")]
    NamespaceMissing,
    #[error(
        "the namespace {0} was created again, and may belong to somebody else now; to put the earlier \
         objects into it, including Secrets, pass --into-recreated-namespace"
    )]
    NamespaceRecreated(String),
    #[error(transparent)]
    InvalidSegment(#[from] InvalidSegment),
    #[error(transparent)]
    Api(#[from] ApiError),
}

/// Prints the plan, or creates the objects and prints what became of each.
///
/// # Errors
/// If history lacks the object, or with `--apply` if an object was not brought back.
pub fn run(args: &UndeleteArgs) -> Result<(), Failure> {
    runtime::block_on(&mut Builder::new_current_thread(), run_command(args))
}

async fn run_command(args: &UndeleteArgs) -> Result<(), Failure> {
    let client = HistoryClient::connect(&args.cluster).await?;
    let report = read(&client, args).await?;
    let mut steps = plan::make(&client, &report.objects, args).await.map_err(failed)?;

    let mut notes = report.notes;
    let root = steps.first().ok_or_else(|| failed("the response of /debug/history has no object"))?;
    if args.at.is_none() && matches!(root.state, State::Exists(_)) {
        notes.push(
            "note: It exists again. The list is from before its last deletion; --at takes another time."
                .to_owned(),
        );
    }
    if args.apply && !matches!(root.state, State::Failed(_)) {
        create::all(&client, &mut steps, args).await;
    }

    let mut rows: Vec<Vec<String>> = steps.iter().map(row).collect();
    rows.extend(
        report.unreadable.iter().map(|text| vec!["failed".to_owned(), String::new(), printable(text)]),
    );
    let mut lines = vec![format!("The objects of revision {}, {}:\n", report.revision, report.time)];
    lines.extend(columns(&rows));
    lines.push(String::new());
    lines.extend(notes);
    lines.push(summary(&steps, args.apply));
    terminal::print(&(lines.join("\n") + "\n"))?;

    let failures = report.unreadable.len() + count(&steps, |state| matches!(state, State::Failed(_)));
    if args.apply && failures > 0 {
        let help =
            "remove the causes in the table, and run the command again; it creates only what is missing";
        return Err(Failure::with_help(format!("{failures} of the objects can't be brought back"), help));
    }
    Ok(())
}

/// All pages as one report. Its notes are lines to print.
async fn read(client: &HistoryClient, args: &UndeleteArgs) -> Result<DeletedReport, Failure> {
    let mut parameters = client.object(&args.object)?;
    parameters.push(("view", "deleted".to_owned()));
    parameters.extend(args.at.map(|time| ("at", time.0.to_string())));
    // A plan needs no values of Secrets.
    parameters.push(("secrets", args.apply.to_string()));

    let mut report: DeletedReport = client.page(&parameters, None).await?;
    let first_notes = std::mem::take(&mut report.notes);
    add_notes(&mut report.notes, first_notes);

    while report.next.is_some() {
        let page: DeletedReport = client.page(&parameters, report.next.take()).await?;
        report.objects.extend(page.objects);
        report.unreadable.extend(page.unreadable);
        add_notes(&mut report.notes, page.notes);
        report.next = page.next;
    }
    Ok(report)
}

fn row(step: &Step) -> Vec<String> {
    let (word, reason) = match &step.state {
        State::Missing => ("create", None),
        State::Created(_) => ("created", None),
        State::Exists(_) => ("exists", None),
        State::Skipped(reason) => ("skip", Some(*reason)),
        State::Failed(reason) => ("failed", Some(reason.as_str())),
    };

    let remarks: Vec<&str> = reason.into_iter().chain(step.remarks.iter().map(String::as_str)).collect();
    vec![word.to_owned(), printable(&step.title()), printable(&remarks.join("; "))]
}

fn summary(steps: &[Step], applies: bool) -> String {
    if applies {
        let created = count(steps, |state| matches!(state, State::Created(_)));
        return format!("Created {created} of {} objects.", steps.len());
    }

    let missing = count(steps, |state| matches!(state, State::Missing));
    format!("Nothing was changed. --apply would create {missing} of {} objects.", steps.len())
}

fn count(steps: &[Step], condition: impl Fn(&State) -> bool) -> usize {
    steps.iter().filter(|step| condition(&step.state)).count()
}
