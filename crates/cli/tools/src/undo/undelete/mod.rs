//! `pintle undelete`: brings back a deleted object, and all that went with it.

mod surroundings;

use super::removals::{Removal, caused_by, changes_while_collected, parse_object, removals_in};
use super::step::{Action, Former, Step};
use super::{Origin, UndoArgs, Work};
use crate::history_client::{HistoryClient, NamedObject, Needs, Notes, SourceArgs, at, parse_when, since};
use crate::manifests::{self, Manifest};
use clap::Args;
use pintle_archive::Timestamp;
use pintle_command::failure::{Failure, failed};
use pintle_command::runtime;
use pintle_meta::Object;
use pintle_reports::history::{ChangeAction, ChangesReport, DeletedReport, ObjectChange, When};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::PathBuf;
use surroundings::Surroundings;
use tokio::runtime::Builder;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle undelete namespace/shop
  pintle undelete namespace/shop --apply
  pintle undelete deploy/web secret/db -n shop --apply
  pintle undelete -f shop.yaml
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
    #[arg(value_name = "RESOURCE/NAME", required_unless_present_any = ["filename", "plan"])]
    object: Vec<String>,
    /// The objects that this file or directory names, as after `kubectl delete -f`; may be repeated
    #[arg(short, long, value_name = "FILE", conflicts_with = "plan")]
    filename: Vec<PathBuf>,
    /// Take the objects of this time, in place of those before the last deletion: 20m, 03:00, RFC 3339, revision=8812
    #[arg(long, value_name = "TIME", value_parser = parse_when, conflicts_with = "plan")]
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
    let manifests = manifests::read(&args.filename).map_err(failed)?;
    runtime::block_on(&mut Builder::new_current_thread(), run_command(args, &manifests))
}

impl UndeleteArgs {
    /// A plan that is only printed needs no values of Secrets.
    fn needs_secrets(&self) -> bool {
        self.undo.apply || self.undo.save_plan.is_some()
    }
}

/// One named object and what went with it, as they were at one revision.
struct Selected {
    revision: u64,
    time: Timestamp,
    steps: Vec<Step>,
    unreadable: Vec<String>,
}

async fn run_command(args: &UndeleteArgs, manifests: &[Manifest]) -> Result<(), Failure> {
    if let Some(path) = &args.undo.plan {
        return super::run_file(path, &args.source, &args.undo).await;
    }

    let mut notes = Notes::default();
    let client = HistoryClient::connect(&args.source, Needs::Cluster, &mut notes).await?;
    let mut objects = client.objects(&args.object)?;
    for manifest in manifests {
        objects.push(client.object_of_manifest(manifest)?);
    }

    let mut selections = Vec::new();
    for named in &objects {
        selections.push(select(&client, named, args, &mut notes).await?);
    }
    selections.sort_by_key(|selected| selected.revision);

    let (Some(first), Some(last)) = (selections.first(), selections.last()) else {
        return Err(failed("no object is named"));
    };
    let heading = if first.revision == last.revision {
        format!("The objects of revision {}, {}:", first.revision, first.time)
    } else {
        format!("The objects from before their deletions, from {} to {}:", first.time, last.time)
    };
    let fixed_flags =
        matches!(args.at, Some(When::Time(_))).then(|| format!("--at revision={}", first.revision));

    let unreadable: BTreeSet<String> =
        selections.iter().flat_map(|selected| selected.unreadable.clone()).collect();
    let work = Work {
        heading,
        steps: merge(selections)?,
        unreadable: Vec::from_iter(unreadable),
        notes,
        has_secrets: args.needs_secrets(),
    };
    super::run(&client, &args.undo, work, Origin::History { fixed_flags, objection: None }).await
}

/// One step for each object. Its earliest version counts, because a later one may be from within a deletion.
fn merge(selections: Vec<Selected>) -> Result<Vec<Step>, Failure> {
    let mut steps: BTreeMap<String, Step> = BTreeMap::new();
    for step in selections.into_iter().flat_map(|selected| selected.steps) {
        let is_named = step.is_named;
        steps.entry(step.former.path().map_err(failed)?).or_insert(step).is_named |= is_named;
    }
    Ok(steps.into_values().collect())
}

async fn select(
    client: &HistoryClient,
    named: &NamedObject,
    args: &UndeleteArgs,
    notes: &mut Notes,
) -> Result<Selected, Failure> {
    let report = read_state(client, named, args, notes).await?;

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
        let elsewhere = read_removals_elsewhere(client, named, report.revision, args, notes).await?;
        for removal in elsewhere {
            let uid = removal.former.object.uid();
            if uid == removals[0].former.object.uid() {
                removals[0].replaced_at = removal.replaced_at;
            } else if !known.contains(uid) {
                removals.push(removal);
            }
        }
    }
    let is_namespace = removals[0].former.is("Namespace");
    if is_namespace {
        notes.add(["Leases and Events are not brought back.".to_owned()], false);
    }

    let is_caused = caused_by(&removals, vec![0]);
    let caused = removals.into_iter().zip(is_caused).filter(|(_, is_caused)| *is_caused);
    let mut steps: Vec<Step> = caused.map(|(removal, _)| Step::new(removal.former, Action::Create)).collect();
    steps[0].is_named = true;

    let namespace = if is_namespace { &named.name } else { &named.namespace };
    let surroundings = Surroundings {
        client,
        namespace,
        revision: report.revision,
        time: report.time,
        needs_secrets: args.needs_secrets(),
    };
    if args.at.is_some() && !namespace.is_empty() {
        surroundings.apply_later_changes(&mut steps, notes).await?;
    } else if is_namespace {
        notes.add(surroundings.note_on_earlier_deletions().await, false);
    }
    Ok(Selected { revision: report.revision, time: report.time, steps, unreadable: report.unreadable })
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
    parameters.push(("secrets", args.needs_secrets().to_string()));

    let mut report: DeletedReport = client.page(&parameters, None).await?;
    notes.add(std::mem::take(&mut report.notes), report.is_incomplete);
    notes.reach = report.reach.take();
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
    let deletion = read_deletion(client, named, revision).await?;
    let (Some(begun), Some(gone)) = (deletion.first(), deletion.last()) else { return Ok(Vec::new()) };

    let changes =
        changes_while_collected(client, begun.revision - 1, gone.time, args.needs_secrets(), notes).await?;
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

/// The changes of the first deletion of a cluster-scoped object after `revision`; none if that has not ended. Nothing older
/// is read, so damage in an old part of the archive does not matter.
async fn read_deletion(
    client: &HistoryClient,
    named: &NamedObject,
    revision: u64,
) -> Result<Vec<ObjectChange>, Failure> {
    let parameters = [
        ("allNamespaces", "true".to_owned()),
        ("resource", named.resource.clone()),
        since(When::Revision(revision)),
    ];
    let object = format!("{}/{}", named.resource, named.name);

    let mut deletion = Vec::new();
    let mut next = None;
    loop {
        let page: ChangesReport = client.page(&parameters, next).await?;
        for change in page.changes.into_iter().filter(|change| change.object == object && change.is_removal())
        {
            let is_last = change.action == ChangeAction::Deleted;
            deletion.push(change);
            if is_last {
                return Ok(deletion);
            }
        }

        next = page.next;
        if next.is_none() {
            return Ok(Vec::new());
        }
    }
}
