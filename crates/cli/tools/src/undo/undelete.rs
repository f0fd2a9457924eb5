//! `pintle undelete`: brings back a deleted object, and all that went with it.

use super::removals::{Removal, caused_by, changes_while_collected, parse_object, removals_in};
use super::step::{Action, Former, Step};
use super::{UndoArgs, Work};
use crate::history_client::{HistoryClient, NamedObject, Needs, Notes, SourceArgs, at, parse_when};
use clap::Args;
use pintle_command::failure::{Failure, failed};
use pintle_command::runtime;
use pintle_meta::Object;
use pintle_reports::history::{ChangeAction, ChangesReport, DeletedReport, When};
use std::collections::HashSet;
use tokio::runtime::Builder;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle undelete namespace/shop
  pintle undelete namespace/shop --apply
  pintle undelete deploy/web -n shop --apply
  pintle undelete crd/backups.example.com --apply
  pintle undelete namespace/shop --at 20m
  pintle undelete namespace/shop --archive s3://backups/prod

Without --apply, it only prints a plan. It overwrites nobody's object, so it is
safe to run again. It succeeds only if it has read all objects back and found
them as they were. It does not bring back the data of volumes.
A time without a date, such as 23:50, means the most recent one.
You need the verb get on the non-resource URL /debug/history.";

/// Arguments of `pintle undelete`.
#[derive(Debug, Args)]
pub struct UndeleteArgs {
    /// A namespace with its objects, a CRD with its objects, or another object with its dependents
    #[arg(value_name = "RESOURCE/NAME", num_args = 1..=2, required = true)]
    object: Vec<String>,
    /// Take the objects of this time, in place of those before the last deletion: 20m, 03:00, RFC 3339, revision=8812
    #[arg(long, value_name = "TIME", value_parser = parse_when)]
    at: Option<When>,
    #[command(flatten)]
    undo: UndoArgs,
    #[command(flatten)]
    source: SourceArgs,
}

/// Prints the plan, or creates the objects and prints what became of each.
///
/// # Errors
/// If history lacks the object, or with `--apply` if an object is not as it was.
pub fn run(args: &UndeleteArgs) -> Result<(), Failure> {
    runtime::block_on(&mut Builder::new_current_thread(), run_command(args))
}

async fn run_command(args: &UndeleteArgs) -> Result<(), Failure> {
    let mut notes = Notes::default();
    let client = HistoryClient::connect(&args.source, Needs::Cluster, &mut notes).await?;
    let named = client.object(&args.object)?;
    let report = read_state(&client, &named, args, &mut notes).await?;

    let mut removals = Vec::new();
    for deleted in report.objects {
        let former = Former {
            object: parse_object(&deleted.json)?,
            plural: deleted.plural,
            is_custom: deleted.is_custom,
        };
        removals.push(Removal { former, revision: report.revision, replaced_at: u64::MAX });
    }
    if removals.is_empty() {
        return Err(failed("the response of /debug/history has no object"));
    }

    if named.namespace.is_empty() {
        let known: HashSet<String> =
            removals.iter().map(|removal| removal.former.object.uid().to_owned()).collect();
        let elsewhere = read_removals_elsewhere(&client, &named, report.revision, args, &mut notes).await?;
        for removal in elsewhere {
            let uid = removal.former.object.uid();
            if uid == removals[0].former.object.uid() {
                removals[0].replaced_at = removal.replaced_at;
            } else if !known.contains(uid) {
                removals.push(removal);
            }
        }
    }
    if removals[0].former.is("Namespace") {
        notes.add(["Leases and Events are not brought back.".to_owned()], false);
    }

    let is_caused = caused_by(&removals, vec![0]);
    let caused = removals.into_iter().zip(is_caused).filter(|(_, is_caused)| *is_caused);
    let mut steps: Vec<Step> = caused.map(|(removal, _)| Step::new(removal.former, Action::Create)).collect();
    steps[0].is_named = true;

    let heading = format!("The objects of revision {}, {}:", report.revision, report.time);
    let work = Work { heading, steps, unreadable: report.unreadable, notes, objection: None };
    super::run(&client, &args.undo, work).await
}

/// The named object and those that may have gone with it, all pages as one report.
async fn read_state(
    client: &HistoryClient,
    named: &NamedObject,
    args: &UndeleteArgs,
    notes: &mut Notes,
) -> Result<DeletedReport, Failure> {
    let mut parameters = named.parameters();
    parameters.extend([("view", "deleted".to_owned()), ("findsDependents", "true".to_owned())]);
    parameters.extend(args.at.map(at));
    // A plan needs no values of Secrets.
    parameters.push(("secrets", args.undo.apply.to_string()));

    let mut report: DeletedReport = client.page(&parameters, None).await?;
    notes.add(std::mem::take(&mut report.notes), report.is_incomplete);
    while report.next.is_some() {
        let page: DeletedReport = client.page(&parameters, report.next.take()).await?;
        report.objects.extend(page.objects);
        report.unreadable.extend(page.unreadable);
        notes.add(page.notes, page.is_incomplete);
        report.next = page.next;
    }
    Ok(report)
}

/// What was removed anywhere in the cluster while the named, cluster-scoped object was deleted after `revision`.
async fn read_removals_elsewhere(
    client: &HistoryClient,
    named: &NamedObject,
    revision: u64,
    args: &UndeleteArgs,
    notes: &mut Notes,
) -> Result<Vec<Removal>, Failure> {
    let mut parameters = named.parameters();
    parameters.push(("limit", "1000".to_owned()));
    let versions: ChangesReport = client.page(&parameters, None).await?;

    let mut later = versions.changes.iter().filter(|change| change.revision > revision);
    let begun = later.clone().find(|change| change.is_removal());
    let gone = later.find(|change| change.action == ChangeAction::Deleted);
    let (Some(begun), Some(gone)) = (begun, gone) else { return Ok(Vec::new()) };

    let changes =
        changes_while_collected(client, begun.revision - 1, gone.time, args.undo.apply, notes).await?;
    for change in &changes {
        if change.problem.is_some()
            && change.action == ChangeAction::Deleted
            && change.namespace != named.name
        {
            notes.add([format!("{} was deleted at that time too, and can't be read.", change.object)], true);
        }
    }
    Ok(removals_in(&changes)?.into_iter().map(|(_, removal)| removal).collect())
}
