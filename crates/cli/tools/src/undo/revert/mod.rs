//! `pintle revert`: undoes the edits and deletions of an object, in a namespace, or by one user since a moment.

mod selection;
mod steps;

use super::removals::{changes_while_collected, read_changes};
use super::step::Step;
use super::{UndoArgs, Work};
use crate::history_client::{HistoryClient, NamedObject, Needs, Notes, SourceArgs, parse_when, since};
use clap::{ArgGroup, Args};
use http::Method;
use pintle_command::failure::Failure;
use pintle_command::runtime;
use pintle_meta::{Object, Value};
use pintle_reports::history::{ObjectChange, When};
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

Without --apply, it only prints a plan. It never overwrites a later change by
somebody else, and it deletes nothing without --delete-created. It succeeds only
if it has read all objects back and found them as they were.
A time without a date, such as 23:50, means the most recent one.
You need the verb get on the non-resource URL /debug/history.";

/// Arguments of `pintle revert`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("scope").args(["object", "namespace", "all_namespaces", "user"]).required(true).multiple(true))]
pub struct RevertArgs {
    /// A namespace with its objects, or one object; by default all of --namespace, or of the cluster
    #[arg(value_name = "RESOURCE/NAME", num_args = 1..=2)]
    object: Vec<String>,
    /// Undo changes in the whole cluster; that is the default with --user
    #[arg(short = 'A', long, conflicts_with_all = ["object", "namespace"])]
    all_namespaces: bool,
    /// Undo the changes after this moment: 20m, 03:00, '2026-12-28 03:00', RFC 3339, or revision=8812
    #[arg(long, visible_alias = "to", alias = "at", value_name = "TIME", value_parser = parse_when)]
    since: When,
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
    /// Delete the objects that the changes have created, unless data or older objects would go with them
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
    check_period(args.since, args.until)?;

    let mut notes = Notes::default();
    let client = HistoryClient::connect(&args.source, Needs::Cluster, &mut notes).await?;
    let scope = Scope::of(&client, args)?;
    let changes = scope.read(&client, args, &mut notes).await?;

    let selection = Selection { args, scope: &scope, caller: caller(&client, &args.undo).await };
    let roles = selection.roles(&changes, &mut notes)?;
    let steps = steps::make(&changes, &roles, &scope, args)?;

    let until = args.until.map(|until| format!(" until {until}")).unwrap_or_default();
    let work = Work {
        heading: format!("The changes since {}{until}:", args.since),
        unreadable: unreadable(&changes, &roles, &steps),
        objection: selection.objection(&changes, &roles),
        steps,
        notes,
    };
    super::run(&client, &args.undo, work).await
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

/// Name of the user who runs the command. Without it, the changes of an earlier run count as somebody else's.
async fn caller(client: &HistoryClient, args: &UndoArgs) -> Option<String> {
    let review = Value::from([
        ("apiVersion", "authentication.k8s.io/v1".into()),
        ("kind", "SelfSubjectReview".into()),
    ]);
    let path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
    let review = super::Target::new(client, args).send(Method::POST, path, &review).await.ok()?;
    Some(review.text_at(&["status", "userInfo", "username"]).to_owned())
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

    /// The changes in the scope, and those among which the dependents of its deleted objects are. Oldest first.
    async fn read(
        &self,
        client: &HistoryClient,
        args: &RevertArgs,
        notes: &mut Notes,
    ) -> Result<Vec<ObjectChange>, Failure> {
        let everywhere = ("allNamespaces", "true".to_owned());
        let mut parameters = match self {
            Scope::Cluster => vec![everywhere],
            Scope::Namespace(name) => vec![("namespace", name.clone())],
            Scope::Object(named) if named.namespace.is_empty() => {
                vec![everywhere, ("resource", named.resource.clone())]
            }
            Scope::Object(named) => vec![("namespace", named.namespace.clone())],
        };
        parameters.push(since(args.since));
        // Even a plan needs the values of Secrets, to compare them. It never prints them.
        let (mut changes, _) = read_changes(client, parameters, true, notes, |_| false).await?;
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
            changes.sort_by(|left, right| (left.revision, left.key()).cmp(&(right.revision, right.key())));
            changes.dedup_by(|left, right| left.revision == right.revision && left.key() == right.key());
        }
        Ok(changes)
    }
}
