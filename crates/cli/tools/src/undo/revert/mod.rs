//! `pintle revert`: undoes the edits and deletions of an object, in a namespace, or by one user since a moment.

mod losses;
mod offspring;
mod releases;
mod selection;
mod steps;

use super::helm::{Record, UNSEEN_OBJECTS};
use super::removals::{changes_while_collected, read_changes};
use super::step::Step;
use super::{Origin, UndoArgs, Work, caller};
use crate::history_client::{
    HistoryClient, NamedObject, Needs, Notes, Parameters, SourceArgs, parse_when, since,
};
use clap::{ArgGroup, Args};
use pintle_command::failure::Failure;
use pintle_command::runtime;
use pintle_meta::Object;
use pintle_reports::history::{ChangesReport, ObjectChange, When};
use selection::{Role, Selection};
use std::collections::HashSet;
use tokio::runtime::Builder;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle revert deploy/web -n shop --since 20m
  pintle revert namespace/shop --since 2h --apply
  pintle revert --user system:serviceaccount:ci:deploy --since 1h --apply
  pintle revert -A --since 2h --all-users --archive s3://backups/prod
  pintle revert namespace/shop --since 2h --save-plan plan.json
  pintle revert --plan plan.json --apply

Without --apply, it only prints a plan. It never overwrites a later change by
somebody else. Without --delete-created, it deletes only Helm's records of the
undone upgrades. It succeeds only if it has read all objects back and found them
as they were.
A time without a date, such as 23:50, means the most recent one.
You need the verb get on the non-resource URL /debug/history.";

/// Arguments of `pintle revert`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("scope").args(["object", "namespace", "all_namespaces", "user", "plan"]).required(true).multiple(true))]
#[command(group = ArgGroup::new("selection").args(["all_namespaces", "since", "until", "user", "field_manager", "all_users", "delete_created"]).multiple(true).conflicts_with("plan"))]
pub struct RevertArgs {
    /// A namespace with its objects, or one object; by default all of --namespace, or of the cluster
    #[arg(value_name = "RESOURCE/NAME", num_args = 1..=2)]
    object: Vec<String>,
    /// Undo changes in the whole cluster; that is the default with --user
    #[arg(short = 'A', long, conflicts_with_all = ["object", "namespace"])]
    all_namespaces: bool,
    /// Undo the changes after this moment: 20m, 03:00, '2026-12-28 03:00', RFC 3339, or revision=8812
    #[arg(long, visible_alias = "to", alias = "at", value_name = "TIME", value_parser = parse_when)]
    #[arg(required_unless_present = "plan")]
    since: Option<When>,
    /// Keep the changes after this moment
    #[arg(long, value_name = "TIME", value_parser = parse_when)]
    until: Option<When>,
    /// Undo only the changes of this user, as `pintle history` names it; may be repeated
    #[arg(long, value_name = "NAME")]
    user: Vec<String>,
    /// Undo only the changes of this field manager, and all deletions without a known user, as with kube-apiserver;
    /// may be repeated
    #[arg(long, value_name = "NAME")]
    field_manager: Vec<String>,
    /// Undo the changes of everybody; needed if several users have made them
    #[arg(long, conflicts_with_all = ["user", "field_manager"])]
    all_users: bool,
    /// Delete or replace the objects that the changes have created, unless data or older objects would go with them
    #[arg(long)]
    delete_created: bool,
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
    let start = args.since.expect("clap requires it without --plan");
    check_period(start, args.until)?;

    let mut notes = Notes::default();
    let client = HistoryClient::connect(&args.source, Needs::Cluster, &mut notes).await?;
    let scope = Scope::of(&client, args)?;
    if let Some(until @ When::Time(_)) = args.until {
        check_time(&client, &scope, until).await?;
    }
    let mut changes = scope.read(&client, start, &mut notes).await?;

    let selection = Selection { args, scope: &scope, caller: caller(&client, &args.undo).await };
    if matches!(scope, Scope::Namespace(_)) {
        add_changes_of_releases(&client, &selection, &mut changes, &mut notes).await?;
    }
    let roles = selection.roles(&changes, &mut notes)?;
    let steps = steps::make(&changes, &roles, &scope, args, &mut notes)?;

    let until = args.until.map(|until| format!(" until {until}")).unwrap_or_default();
    let work = Work {
        heading: format!("The changes since {start}{until}:"),
        unreadable: unreadable(&changes, &roles, &steps),
        steps,
        notes,
        has_secrets: true,
    };
    let origin = Origin::History {
        fixed_flags: fixed_period(&changes, &roles),
        objection: selection.objection(&changes, &roles),
    };
    super::run(&client, &args.undo, work, origin).await
}

/// A chart may have objects anywhere. So if a run of Helm is selected, this adds the changes of the whole cluster since.
async fn add_changes_of_releases(
    client: &HistoryClient,
    selection: &Selection<'_>,
    changes: &mut Vec<ObjectChange>,
    notes: &mut Notes,
) -> Result<(), Failure> {
    let roles = selection.roles(changes, &mut Notes::default())?;
    let first = changes
        .iter()
        .zip(roles)
        .find(|(change, role)| *role == Role::Selected && Record::of_change(change).is_some());
    let Some((first, _)) = first else { return Ok(()) };

    let parameters = vec![("allNamespaces", "true".to_owned()), since(When::Revision(first.revision))];
    let mut of_cluster = Notes::default();
    let (elsewhere, _) = read_changes(client, parameters, true, &mut of_cluster, |_| false).await?;
    if of_cluster.is_incomplete {
        notes.add([UNSEEN_OBJECTS.to_owned()], true);
    }
    changes.extend(elsewhere);
    sort_without_duplicates(changes);
    Ok(())
}

fn sort_without_duplicates(changes: &mut Vec<ObjectChange>) {
    changes.sort_by(|left, right| (left.revision, left.key()).cmp(&(right.revision, right.key())));
    changes.dedup_by(|left, right| left.revision == right.revision && left.key() == right.key());
}

/// `--since 1h` moves on while somebody reads the plan, and the user may make further changes.
fn fixed_period(changes: &[ObjectChange], roles: &[Role]) -> Option<String> {
    let first = &changes[roles.iter().position(|role| *role == Role::Selected)?];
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
    let namespaces: HashSet<&str> = restored
        .map(|former| if former.is("Namespace") { former.object.name() } else { former.object.namespace() })
        .collect();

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

    fn parameters(&self, start: When) -> Parameters {
        let everywhere = ("allNamespaces", "true".to_owned());
        let mut parameters = match self {
            Scope::Cluster => vec![everywhere],
            Scope::Namespace(name) => vec![("namespace", name.clone())],
            Scope::Object(named) if named.namespace.is_empty() => {
                vec![everywhere, ("resource", named.resource.clone())]
            }
            Scope::Object(named) => vec![("namespace", named.namespace.clone())],
        };
        parameters.push(since(start));
        parameters
    }

    /// The changes in the scope, and those among which the dependents of its deleted objects are. Oldest first.
    async fn read(
        &self,
        client: &HistoryClient,
        start: When,
        notes: &mut Notes,
    ) -> Result<Vec<ObjectChange>, Failure> {
        // Even a plan needs the values of Secrets, to compare them. It never prints them.
        let (mut changes, _) = read_changes(client, self.parameters(start), true, notes, |_| false).await?;
        if matches!(self, Scope::Cluster) {
            return Ok(changes);
        }

        let is_deletion = |change: &&ObjectChange| {
            change.is_removal() && change.namespace.is_empty() && self.contains(change)
        };
        let begun = changes.iter().find(is_deletion).map(|change| change.revision);
        let gone = changes.iter().rfind(is_deletion).map(|change| change.time);
        if let (Some(begun), Some(gone)) = (begun, gone) {
            changes.extend(changes_while_collected(client, begun - 1, gone, true, notes).await?);
            sort_without_duplicates(&mut changes);
        }
        Ok(changes)
    }
}
