//! `pintle revert`: undoes the edits and deletions of an object, in a namespace, or by one user since a moment.

mod dependents;
mod losses;
mod offspring;
mod releases;
mod revisions;
mod selection;
mod steps;

use super::helm::{Record, Release, UNSEEN_OBJECTS};
use super::removals::read_changes;
use super::step::{Former, Step};
use super::{Findings, Target, UndoArgs, Work, caller, claims, missing, refusals, retention, rules};
use crate::history_client::{
    HistoryClient, Moment, NamedObject, Needs, Notes, Parameters, SourceArgs, since,
};
use clap::{ArgGroup, Args};
use pintle_command::failure::Failure;
use pintle_command::runtime;
use pintle_meta::Object;
use pintle_reports::history::{ChangeAction, ChangesReport, ObjectChange, When};
use revisions::Revisions;
use selection::{Role, Selection};
use std::collections::HashSet;
use tokio::runtime::Builder;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle revert deploy/web -n shop --since 20m
  pintle revert --user system:serviceaccount:ci:deploy --since 1h --apply
  pintle revert -A --since 2h --all-users --archive s3://backups/prod
  pintle revert namespace/shop --revisions 8812,8820-8831
  pintle revert namespace/shop --since 2h --save-plan plan.json
  pintle revert --plan plan.json --apply

By default, it keeps each later change by somebody else, and deletes only Helm's
records of the undone upgrades. It succeeds only if it has read all selected
objects back, and found them as they were.
A time without a date, such as 23:50, means the most recent one.
You need the verb get on the non-resource URL /debug/history.";

/// Arguments of `pintle revert`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("scope").args(["object", "namespace", "all_namespaces", "user", "plan", "retained_volumes"]).required(true).multiple(true))]
#[command(group = ArgGroup::new("selection").args(["all_namespaces", "since", "until", "revisions", "user", "field_manager", "all_users", "delete_created"]).multiple(true).conflicts_with("plan"))]
pub struct RevertArgs {
    /// A namespace with its objects, or one object; by default all of --namespace, or of the cluster
    #[arg(value_name = "RESOURCE/NAME", num_args = 1..=2)]
    object: Vec<String>,
    /// Undo changes in the whole cluster; that is the default with --user
    #[arg(short = 'A', long, conflicts_with_all = ["object", "namespace"])]
    all_namespaces: bool,
    /// Undo the changes after this moment: 20m, 03:00, '2026-12-28 03:00', RFC 3339, or revision=8812
    #[arg(long, visible_alias = "to", alias = "at", value_name = "TIME", allow_hyphen_values = true, value_parser = Moment::parse)]
    #[arg(required_unless_present_any = ["plan", "revisions", "retained_volumes"])]
    since: Option<Moment>,
    /// Keep the changes after this moment
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = Moment::parse)]
    until: Option<Moment>,
    /// Undo exactly the changes with these revisions, by any user: 8812,8820-8831
    #[arg(long, value_name = "LIST", value_parser = Revisions::parse, hide_short_help = true)]
    #[arg(conflicts_with_all = ["since", "until", "user", "field_manager"])]
    revisions: Option<Revisions>,
    /// Undo only the changes of this user, as `pintle history` names it; may be repeated
    #[arg(long, value_name = "NAME")]
    user: Vec<String>,
    /// Undo only the changes of this field manager, as with kube-apiserver; may be repeated
    #[arg(long, value_name = "NAME", hide_short_help = true)]
    field_manager: Vec<String>,
    /// Undo the changes of everybody; needed if several users have made them
    #[arg(long, conflicts_with_all = ["user", "field_manager"])]
    all_users: bool,
    /// Delete or replace the objects that the changes have created, unless data or older objects would go with them
    #[arg(long)]
    delete_created: bool,
    /// Give these volumes the reclaim policy that they had before an undo retained them, unless their claims are going
    #[arg(long, value_name = "NAMES", value_delimiter = ',', hide_short_help = true)]
    #[arg(conflicts_with_all = ["object", "selection", "plan", "save_plan", "output"])]
    retained_volumes: Vec<String>,
    #[command(flatten)]
    undo: UndoArgs,
    #[command(flatten)]
    source: SourceArgs,
}

/// Prints the plan, or undoes the changes and prints what became of each object.
///
/// # Errors
/// If `--until` is before `--since`, if history can't be read, or with `--apply` if an object is not as it was.
pub fn run(args: &RevertArgs) -> Result<(), Failure> {
    runtime::block_on(&mut Builder::new_current_thread(), run_command(args))
}

async fn run_command(args: &RevertArgs) -> Result<(), Failure> {
    if let Some(path) = &args.undo.plan {
        return super::run_file(path, &args.source, &args.undo).await;
    }

    let mut notes = Notes::default();
    let client = HistoryClient::connect(&args.source, Needs::Cluster, &mut notes).await?;
    if !args.retained_volumes.is_empty() {
        return retention::reset(Target::new(&client, &args.undo), &args.retained_volumes).await;
    }

    let (start, until) = match &args.revisions {
        Some(revisions) => (When::Revision(revisions.first() - 1), Some(When::Revision(revisions.last()))),
        None => (
            client.resolve(args.since.as_ref().expect("clap requires it without the other forms"))?,
            args.until.as_ref().map(|until| client.resolve(until)).transpose()?,
        ),
    };
    check_period(start, until)?;
    if args.undo.apply || args.undo.save_plan.is_some() {
        args.since.iter().chain(&args.until).try_for_each(|moment| client.check_for_writing(moment))?;
    }

    let scope = Scope::of(&client, args)?;
    if let Some(until @ When::Time(_)) = until {
        check_time(&client, &scope, until).await?;
    }
    let selection =
        Selection { args, scope: &scope, start, until, caller: caller(&client, &args.undo).await };
    let changes = read(&client, &selection, &mut notes).await?;
    let roles = selection.roles(&changes, &mut notes)?;
    let steps = steps::make(&changes, &roles, &selection, &mut notes)?;
    notes.add_page(Vec::from_iter(note_on_other_changes(&changes, &roles, &scope)), false);

    let mut removed = missing::older_removed_by(&changes)?;
    let places: HashSet<&str> = steps.iter().map(|step| step.former.place()).collect();
    removed.retain(|removed| {
        scope.is_near(removed.former.object.namespace()) || places.contains(removed.former.place())
    });
    let (dependents, protected) = dependents::of(&changes, &roles)?;
    let findings = Findings {
        fixed_flags: fixed_period(&changes, &roles).filter(|_| args.revisions.is_none()),
        refusal: refusal_for_gap(&notes, until).or_else(|| selection.objection(&changes, &roles)),
        removed,
        dependents: (!notes.is_restricted && changes.iter().all(|change| change.problem.is_none()))
            .then_some(dependents),
    };

    let until = until.map(|until| format!(" until {until}")).unwrap_or_default();
    let heading = match &args.revisions {
        Some(revisions) => format!("The changes with the revisions {revisions}:"),
        None => format!("The changes since {start}{until}:"),
    };
    let unreadable = unreadable(&changes, &roles, &steps);
    let claims = claims::read_removed(&client, &steps).await?;
    let mut work = Work { heading, steps, unreadable, protected, claims, notes, ..Work::default() };
    claims::read_volumes(&client, &mut work).await;
    super::run(&client, &args.undo, work, findings).await
}

/// The changes in the scope, and those that may belong to them. Oldest first. Only keys with a change can differ from their stored
/// versions, so the size of the cluster does not matter.
async fn read(
    client: &HistoryClient,
    selection: &Selection<'_>,
    notes: &mut Notes,
) -> Result<Vec<ObjectChange>, Failure> {
    let Selection { scope, start, .. } = *selection;
    let mut changes = read_changes(client, scope.parameters(start), notes, |_| false).await?;
    if matches!(scope, Scope::Cluster) {
        return Ok(changes);
    }

    // The dependents of a cluster-scoped object may be anywhere, and so may the records and objects of a Helm release.
    let mut has_dependents = false;
    let mut has_record = false;
    let mut may_have_release = false;
    let roles = selection.roles(&changes, &mut Notes::default())?;
    for (change, _) in changes.iter().zip(roles).filter(|(_, role)| *role == Role::Selected) {
        has_dependents |= change.namespace.is_empty() && change.action != ChangeAction::Changed;
        if matches!(scope, Scope::Namespace(_))
            && !rules::is_by_hand(change.managers.iter().map(String::as_str))
        {
            has_record |= Record::of_change(change).is_some();
            may_have_release = may_have_release || Release::of_change(change)?.is_some();
        }
    }
    if !has_dependents && !may_have_release {
        return Ok(changes);
    }

    let mut of_cluster = Notes::default();
    changes.extend(read_changes(client, Scope::Cluster.parameters(start), &mut of_cluster, |_| false).await?);
    sort_without_duplicates(&mut changes);
    if has_dependents {
        notes.add_page(of_cluster.sentences, of_cluster.is_incomplete);
    } else if has_record && of_cluster.is_incomplete && of_cluster.gaps.is_empty() {
        notes.add_omission(UNSEEN_OBJECTS);
    }
    Ok(changes)
}

fn refusal_for_gap(notes: &Notes, until: Option<When>) -> Option<Failure> {
    let gap = refusals::last_gap(notes, until)?;
    let help = match gap.ends_at {
        Some(revision) => format!(
            "history begins after the gap; if the objects were still right then, pass --since revision={revision}"
        ),
        None => "let the archive catch up, or end the period before the gap with --until".to_owned(),
    };
    Some(refusals::for_gap(gap, &help))
}

/// Counts the objects near the scope that others have created or edited, and that have no selected change.
fn note_on_other_changes(changes: &[ObjectChange], roles: &[Role], scope: &Scope) -> Option<String> {
    let with_role = |wanted: Role| {
        changes.iter().zip(roles).filter(move |(_, role)| **role == wanted).map(|(change, _)| change)
    };
    let selected: HashSet<_> = with_role(Role::Selected).map(ObjectChange::key).collect();
    let others =
        with_role(Role::Foreign).filter(|change| !change.is_removal() && scope.is_near(&change.namespace));
    let others: HashSet<_> = others.map(ObjectChange::key).filter(|key| !selected.contains(key)).collect();
    (!others.is_empty()).then(|| {
        format!(
            "The changes of {} other objects in that time are not selected, and stay as they are.",
            others.len()
        )
    })
}

fn sort_without_duplicates(changes: &mut Vec<ObjectChange>) {
    changes.sort_by(|left, right| (left.revision, left.key()).cmp(&(right.revision, right.key())));
    changes.dedup_by(|left, right| left.revision == right.revision && left.key() == right.key());
}

/// `--since 1h` moves on while somebody reads the plan, and the user may make further changes.
fn fixed_period(changes: &[ObjectChange], roles: &[Role]) -> Option<String> {
    // The deletion that has caused the first selected change may be outside of the scope.
    let first = changes.first()?;
    let last = &changes[roles.iter().rposition(|role| *role == Role::Selected)?];
    Some(format!("--since revision={} --until revision={}", first.revision - 1, last.revision))
}

/// Rejects a period that ends before it starts, which would look as if nothing had changed. At 03:05, that is so for
/// `--since 03:00 --until 03:10`.
fn check_period(since: When, until: Option<When>) -> Result<(), Failure> {
    match (since, until) {
        (When::Time(since), Some(When::Time(until))) if until < since => Err(Failure::with_help(
            format!("--until {until} is before --since {since}"),
            "a time without a date means the most recent one; add the dates, or leave out --until",
        )),
        _ => Ok(()),
    }
}

/// Fails if a wrong clock has made a time ambiguous. History checks that for the start of a list with whole objects.
async fn check_time(client: &HistoryClient, scope: &Scope, time: When) -> Result<(), Failure> {
    let mut parameters = scope.parameters(time);
    parameters.push(("objects", "true".to_owned()));
    client.page::<ChangesReport>(&parameters, None).await?;
    Ok(())
}

/// The changes that can't be decoded and are selected, and such deletions beside the objects that are brought back.
/// Nothing shows whose dependents these were.
fn unreadable(changes: &[ObjectChange], roles: &[Role], steps: &[Step]) -> Vec<String> {
    let restored = steps.iter().filter(|step| step.is_restored()).map(|step| &step.former);
    let namespaces: HashSet<&str> = restored.map(Former::place).collect();

    let matters = |(change, role): &(&ObjectChange, &Role)| match role {
        Role::Selected => true,
        Role::Incidental => {
            change.is_removal() && (namespaces.contains(change.namespace.as_str()) || namespaces.contains(""))
        }
        Role::Foreign => false,
    };
    let changes = changes.iter().zip(roles).filter(matters).map(|(change, _)| change);
    let describe = |change: &ObjectChange| {
        Some(format!(
            "{} in the namespace {:?}: {}",
            change.object,
            change.namespace,
            change.problem.as_ref()?
        ))
    };
    changes.filter_map(describe).collect()
}

/// The objects whose changes may be selected.
enum Scope {
    Cluster,
    Namespace(String),
    Object(NamedObject),
}

impl Scope {
    fn of(client: &HistoryClient, args: &RevertArgs) -> Result<Scope, Failure> {
        if args.object.is_empty() {
            return Ok(args.source.namespace.clone().map_or(Scope::Cluster, Scope::Namespace));
        }

        let named = client.object(&args.object)?;
        Ok(if named.resource == "namespaces" { Scope::Namespace(named.name) } else { Scope::Object(named) })
    }

    fn contains(&self, change: &ObjectChange) -> bool {
        match self {
            Scope::Cluster => true,
            Scope::Namespace(name) => {
                change.namespace == *name || change.object == format!("namespaces/{name}")
            }
            Scope::Object(named) => {
                change.namespace == named.namespace
                    && change.object == format!("{}/{}", named.resource, named.name)
            }
        }
    }

    /// Whether the objects of a namespace are read with the scope. Cluster-scoped ones always are.
    fn is_near(&self, namespace: &str) -> bool {
        namespace.is_empty() || self.namespace().is_none_or(|own| own == namespace)
    }

    /// `None` for the whole cluster, and empty for a cluster-scoped object.
    fn namespace(&self) -> Option<&str> {
        match self {
            Scope::Cluster => None,
            Scope::Namespace(name) => Some(name),
            Scope::Object(named) => Some(&named.namespace),
        }
    }

    fn parameters(&self, start: When) -> Parameters {
        let mut parameters = match self.namespace() {
            None => vec![("allNamespaces", "true".to_owned())],
            Some(name) => vec![("namespace", name.to_owned()), ("clusterScoped", "true".to_owned())],
        };
        parameters.push(since(start));
        parameters
    }
}
