//! `pintle undelete`: brings back a deleted object, and all that went with it.

mod snapshot;
mod surroundings;

use super::missing::{self, Removed};
use super::removals::{Removal, add_gaps, caused_by, parse_object, read_changes, removals_in};
use super::step::{Action, Former, Step};
use super::{Findings, Target, UndoArgs, Work, claims, refusals};
use crate::history_client::{
    ARCHIVE_HEADING, HistoryClient, Moment, NamedObject, Needs, Notes, STORED_OBJECTS, SourceArgs, at, since,
};
use crate::manifests::{self, Manifest};
use clap::Args;
use pintle_archive::Timestamp;
use pintle_command::failure::{Failure, failed};
use pintle_command::runtime;
use pintle_meta::Object;
use pintle_reports::history::{ChangeAction, DeletedReport, ObjectChange, When};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::PathBuf;
use surroundings::Surroundings;

const WITHOUT_NOISE: &str = "Leases and Events are not brought back.";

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
  pintle undelete namespace/shop --from etcd-snapshot.db --apply

Without --apply, it only prints a plan. Without --overwrite, it changes no existing
object, so it is safe to run again. It succeeds only if it has read all selected
objects back and found them as they were. A workload waits for the disks that it had.
A time without a date, such as 23:50, means the most recent one.
Without --from or --archive, you need the verb get on the URL /debug/history.";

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
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = Moment::parse, conflicts_with = "plan")]
    at: Option<Moment>,
    /// Take the objects from a backup of any cluster: a snapshot of etcd or Pintle, also packed with gzip, zip or zstd, or the
    /// directory or s3:// URL of an archive
    #[arg(long, value_name = "SOURCE", group = STORED_OBJECTS, conflicts_with = "plan")]
    from: Option<String>,
    /// Timeline of the archive in --from, as `pintle ctl archive status` shows it
    #[arg(long, value_name = "NUMBER", requires = "from", help_heading = ARCHIVE_HEADING, hide_short_help = true)]
    timeline: Option<u32>,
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
    // Reading a snapshot blocks its thread, while a KMS plugin may have to be asked.
    runtime::block_on_multi_thread(run_command(args, &manifests))
}

/// One named object and what went with it, as they were at one revision.
struct Selected {
    revision: u64,
    time: Timestamp,
    steps: Vec<Step>,
    unreadable: Vec<String>,
    may_lack_dependents: bool,
    /// All that was removed near it since.
    removed: Vec<Removed>,
}

async fn run_command(args: &UndeleteArgs, manifests: &[Manifest]) -> Result<(), Failure> {
    if let Some(path) = &args.undo.plan {
        return super::run_file(path, &args.source, &args.undo).await;
    }

    let mut notes = Notes::default();
    let mut client = HistoryClient::connect(&args.source, Needs::Cluster, &mut notes).await?;
    let when = args.at.as_ref().map(|moment| client.resolve(moment)).transpose()?;
    if args.undo.apply || args.undo.save_plan.is_some() {
        args.at.iter().try_for_each(|moment| client.check_for_writing(moment))?;
    }

    // An advised undelete takes its objects from the same source and moment.
    let timeline = args.timeline.map(|timeline| timeline.to_string());
    for (flag, value) in
        [("--from", args.from.clone()), ("--timeline", timeline), ("--at", when.map(|when| when.to_string()))]
    {
        if let Some(value) = value {
            client.advice.add_source_flag(flag, &value);
        }
    }

    let mut objects = client.objects(&args.object)?;
    for manifest in manifests {
        objects.push(client.object_of_manifest(manifest)?);
    }
    if objects.is_empty() {
        return Err(failed("no object is named"));
    }

    let (mut work, findings) = match &args.from {
        Some(from) => (snapshot::select(&client, args, from, when, &objects).await?, Findings::default()),
        None => select_in_history(&client, when, &objects, notes).await?,
    };
    claims::select_with_workloads(Target::new(&client, &args.undo), &mut work).await.map_err(failed)?;
    if args.from.is_none() {
        claims::read_volumes(&client, &mut work).await;
    }
    super::run(&client, &args.undo, work, findings).await
}

async fn select_in_history(
    client: &HistoryClient,
    when: Option<When>,
    objects: &[NamedObject],
    mut notes: Notes,
) -> Result<(Work, Findings), Failure> {
    let mut selections = Vec::new();
    for named in objects {
        selections.push(select(client, named, when, &mut notes).await?);
    }

    // One read for each namespace names what else has gone missing there.
    let mut removed = Vec::new();
    let mut first_revisions = BTreeMap::new();
    for (named, selected) in objects.iter().zip(&mut selections) {
        removed.append(&mut selected.removed);
        if !named.namespace.is_empty() {
            let first = first_revisions.entry(named.namespace.as_str()).or_insert(selected.revision);
            *first = selected.revision.min(*first);
        }
    }
    for (namespace, revision) in first_revisions {
        removed.extend(surroundings::removed_since(client, namespace, revision, &mut notes).await);
    }

    selections.sort_by_key(|selected| selected.revision);
    let (first, last) = (&selections[0], &selections[selections.len() - 1]);
    let heading = if first.revision == last.revision {
        format!("The objects of revision {}, {}:", first.revision, first.time)
    } else {
        format!("The objects from before their deletions, from {} to {}:", first.time, last.time)
    };

    let help = "find a moment outside of the gap at which the objects were right, and name it with --at";
    let findings = Findings {
        fixed_flags: matches!(when, Some(When::Time(_))).then(|| format!("--at revision={}", first.revision)),
        refusal: refusals::last_gap(&notes, when).map(|gap| refusals::for_gap(gap, help)),
        removed,
        dependents: None,
    };
    let unreadable: BTreeSet<String> =
        selections.iter().flat_map(|selected| selected.unreadable.clone()).collect();
    let mut work = Work {
        heading,
        unreadable: Vec::from_iter(unreadable),
        may_lack_dependents: selections.iter().any(|selected| selected.may_lack_dependents),
        steps: merge(selections)?,
        notes,
        ..Work::default()
    };
    work.claims = claims::read_removed(client, &work.steps).await?;
    Ok((work, findings))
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
    when: Option<When>,
    notes: &mut Notes,
) -> Result<Selected, Failure> {
    let report = read_state(client, named, when, notes).await?;

    let mut removals = Vec::new();
    for deleted in report.objects {
        let former = Former {
            object: parse_object(&deleted.json)?,
            plural: deleted.plural,
            is_custom: deleted.is_custom,
            namespace: deleted.namespace_identity,
        };
        removals.push(Removal { former, revision: report.revision, replaced_at: u64::MAX });
    }
    if removals.is_empty() {
        return Err(failed("the response of /debug/history has no object"));
    }

    let mut elsewhere = Vec::new();
    if named.namespace.is_empty() {
        elsewhere = read_changes_elsewhere(client, named, report.revision, notes).await?;
        let known: HashSet<String> =
            removals.iter().map(|removal| removal.former.object.uid().to_owned()).collect();
        let others = removals_in(&elsewhere)?.into_iter().map(|(_, removal)| removal);
        removals.extend(others.filter(|removal| !known.contains(removal.former.object.uid())));
    }
    let is_namespace = removals[0].former.is("Namespace");
    if is_namespace {
        notes.add_remark(WITHOUT_NOISE);
    }

    let is_caused = caused_by(&removals, vec![0]);
    let caused = removals.into_iter().zip(is_caused).filter(|(_, is_caused)| *is_caused);
    let mut steps: Vec<Step> = caused.map(|(removal, _)| Step::new(removal.former, Action::Create)).collect();
    steps[0].is_named = true;

    let mut removed = Vec::new();
    let namespace = if is_namespace { &named.name } else { &named.namespace };
    let surroundings = Surroundings { client, namespace, revision: report.revision, time: report.time };
    if when.is_some() && !namespace.is_empty() {
        surroundings.apply_later_changes(&mut steps, &elsewhere, notes).await?;
    } else if is_namespace {
        removed = surroundings.removed_shortly_before(notes).await;
    }

    for step in &mut steps {
        step.revision = report.revision;
    }

    let near: HashSet<&str> = steps.iter().map(|step| step.former.place()).chain([""]).collect();
    let since = missing::removed_by(&elsewhere)?.into_iter();
    removed.extend(since.filter(|removed| near.contains(removed.former.object.namespace())));
    Ok(Selected {
        revision: report.revision,
        time: report.time,
        steps,
        unreadable: report.unreadable,
        may_lack_dependents: report.may_lack_dependents,
        removed,
    })
}

/// The named object and those that may have gone with it, all pages as one report.
async fn read_state(
    client: &HistoryClient,
    named: &NamedObject,
    when: Option<When>,
    notes: &mut Notes,
) -> Result<DeletedReport, Failure> {
    let mut parameters = named.parameters();
    parameters.extend([("view", "deleted".to_owned()), ("secrets", "true".to_owned())]);
    parameters.extend(when.map(at));

    let mut report: DeletedReport = client.page(&parameters, None).await?;
    add_gaps(notes, report.gaps.take())?;
    notes.add_page(std::mem::take(&mut report.notes), report.is_incomplete);
    notes.reach = report.reach.take();
    while report.next.is_some() {
        let page: DeletedReport = client.page(&parameters, report.next.take()).await?;
        report.objects.extend(page.objects);
        report.unreadable.extend(page.unreadable);
        report.may_lack_dependents |= page.may_lack_dependents;
        notes.add_page(page.notes, page.is_incomplete);
        report.next = page.next;
    }
    Ok(report)
}

/// The later changes of all objects that existed at `revision`. The dependents of a cluster-scoped object may be anywhere, and the
/// garbage collector may delete them at any time after it.
async fn read_changes_elsewhere(
    client: &HistoryClient,
    named: &NamedObject,
    revision: u64,
    notes: &mut Notes,
) -> Result<Vec<ObjectChange>, Failure> {
    let parameters = vec![
        ("allNamespaces", "true".to_owned()),
        since(When::Revision(revision)),
        ("createdUntilRevision", revision.to_string()),
    ];
    let changes = read_changes(client, parameters, notes, |_| false).await?;

    let is_unknown = |change: &&ObjectChange| {
        change.problem.is_some() && change.action == ChangeAction::Deleted && change.namespace != named.name
    };
    for change in changes.iter().filter(is_unknown) {
        notes.add_omission(format!("{} was deleted since too, and can't be read.", change.object));
    }
    Ok(changes)
}
