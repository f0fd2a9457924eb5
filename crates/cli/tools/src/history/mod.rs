//! `pintle history`: prints the changes of an object, in a namespace or in the cluster, or an object as it was.

mod undo_command;

use crate::api_client::{ApiError, segment};
use crate::history_client::{
    HistoryClient, Moment, Needs, Notes, Parameters, SourceArgs, at, collection_path, get, since,
};
use clap::{Args, ValueEnum};
use console::style;
use http::StatusCode;
use pintle_archive::Timestamp;
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::runtime;
use pintle_command::terminal::{self, columns, diff_line, printable, printable_json};
use pintle_meta::value::{parse, to_pretty_json};
use pintle_reports::history::{ChangeAction, ChangesReport, DeletedReport, ObjectChange, When};
use pintle_schema::yaml;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use tokio::runtime::Builder;
use undo_command::UndoCommand;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle history -n shop
  pintle history -A --since 2h
  pintle history -A --since 6h --user system:serviceaccount:ci:deploy
  pintle history deploy -A --deleted
  pintle history deploy/web -n shop
  pintle history deploy/web -n shop --at 2h -o yaml
  pintle history -A --archive s3://backups/prod

Without an object, it lists the changes in the namespace, except those of Leases
and Events, and hides those of controllers. It ends with the command that undoes
what it shows.
A time without a date, such as 23:50, means the most recent one.
You need the verb get on the non-resource URL /debug/history.";

/// Length of a list without `--since`.
const DEFAULT_PERIOD: &str = "15m";
/// Most namespaces that the summary names for one user.
const NAMESPACES_SHOWN: usize = 8;

/// Arguments of `pintle history`.
#[derive(Debug, Args)]
pub struct HistoryArgs {
    /// Object, such as deploy/web, which may be deleted; or a resource, such as deploy
    #[arg(value_name = "RESOURCE/NAME", num_args = 1..=2)]
    object: Vec<String>,
    /// List the changes of the whole cluster
    #[arg(short = 'A', long, conflicts_with = "namespace")]
    all_namespaces: bool,
    /// Start of the list: 2h, 03:00, '2026-12-28 03:00', RFC 3339, or revision=8812 [default: 15m]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = Moment::parse)]
    since: Option<Moment>,
    /// Print the object as it was at this time or revision
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = Moment::parse, requires = "object")]
    #[arg(conflicts_with_all = ["user", "limit"])]
    at: Option<Moment>,
    /// Show only the changes of this user, or of a client that has impersonated others under this name
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Show only deletions
    #[arg(long, conflicts_with = "at")]
    deleted: bool,
    /// Also list the changes of the control plane and of kubelets; the default with a resource, an object, --user,
    /// --deleted or --output
    #[arg(long, overrides_with = "no_controllers")]
    controllers: bool,
    /// Leave out the changes of the control plane and of kubelets
    #[arg(long, hide_short_help = true)]
    no_controllers: bool,
    /// Number of an object's last versions to read, up to 1000 [default: enough for 100 changes]
    #[arg(long, value_name = "COUNT", requires = "object")]
    limit: Option<u32>,
    /// Also show changes of the status
    #[arg(long)]
    status: bool,
    /// Show the values, annotations and labels of Secrets
    #[arg(long)]
    show_secrets: bool,
    /// Format of the output [default: text, and yaml for --at]
    #[arg(short, long, value_name = "FORMAT")]
    output: Option<Format>,
    #[command(flatten)]
    source: SourceArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    Json,
    Yaml,
}

/// Prints the changes, oldest first, and then what may be missing.
///
/// # Errors
/// If history can't be read, or if it has no change and the object or namespace does not exist.
pub fn run(args: &HistoryArgs) -> Result<(), Failure> {
    runtime::block_on(&mut Builder::new_current_thread(), run_command(args))
}

async fn run_command(args: &HistoryArgs) -> Result<(), Failure> {
    let mut notes = Notes::default();
    let client = HistoryClient::connect(&args.source, Needs::OnlyHistory, &mut notes).await?;

    let start = args.start_of_list()?.map(|start| client.resolve(&start)).transpose()?;
    let mut parameters = match start {
        Some(start) => parameters_of_list(&client, args, start)?,
        None => client.object(&args.object)?.parameters(),
    };
    parameters.push(("secrets", args.show_secrets.to_string()));

    match &args.at {
        Some(moment) => print_object(&client, args, parameters, client.resolve(moment)?).await,
        None => print_changes(&client, args, parameters, start, notes).await,
    }
}

impl HistoryArgs {
    /// `None` if one object is named.
    fn start_of_list(&self) -> Result<Option<Moment>, Failure> {
        let names_object = self.object.join("/").contains('/');
        if names_object && (self.since.is_some() || self.all_namespaces) {
            return Err(Failure::Usage(
                "--since and --all-namespaces can't be used with the name of an object".to_owned(),
            ));
        }
        if !names_object && (self.at.is_some() || self.limit.is_some()) {
            return Err(Failure::Usage(
                "--at and --limit need the name of an object, such as deploy/web".to_owned(),
            ));
        }

        let start = self
            .since
            .clone()
            .unwrap_or_else(|| Moment::parse(DEFAULT_PERIOD).expect("the default is an age"));
        Ok((!names_object).then_some(start))
    }

    /// Whoever asks for certain changes, or for a document, gets those of controllers too.
    fn hides_controllers(&self) -> bool {
        let is_asked = self.controllers || self.is_narrowed() || self.output.is_some();
        self.no_controllers || !is_asked
    }

    /// Whether only some of the changes in the namespace or in the cluster are wanted.
    fn is_narrowed(&self) -> bool {
        !self.object.is_empty() || self.user.is_some() || self.deleted
    }
}

fn parameters_of_list(
    client: &HistoryClient,
    args: &HistoryArgs,
    start: When,
) -> Result<Parameters, Failure> {
    let mut parameters = vec![since(start)];
    let mut namespace = client.namespace.clone();
    if let Some(resource) = args.object.first() {
        let named = client.named(resource, "")?;
        parameters.push(("resource", named.resource));
        namespace = named.namespace;
    }

    if args.all_namespaces || namespace.is_empty() {
        parameters.push(("allNamespaces", "true".to_owned()));
    } else {
        parameters.push(("namespace", namespace));
    }
    Ok(parameters)
}

async fn print_object(
    client: &HistoryClient,
    args: &HistoryArgs,
    mut parameters: Parameters,
    when: When,
) -> Result<(), Failure> {
    parameters.extend([("view", "object".to_owned()), at(when)]);
    let report: DeletedReport = client.page(&parameters, None).await?;
    let object =
        report.objects.first().ok_or_else(|| failed("the response of /debug/history has no object"))?;

    let notes = Notes { reach: report.reach, sentences: report.notes, ..Notes::default() };
    for line in notes.lines() {
        errln!("{line}");
    }
    errln!("The object at revision {}, {}:", report.revision, report.time);
    print_document(object.json.as_bytes(), args.output.unwrap_or(Format::Yaml))
}

fn print_document(json: &[u8], format: Format) -> Result<(), Failure> {
    let document = parse(json).map_err(failed)?;
    match format {
        Format::Json => {
            terminal::print(&(printable_json(&String::from_utf8_lossy(&to_pretty_json(&document))) + "\n"))
        }
        Format::Yaml => terminal::print(&String::from_utf8_lossy(&yaml::emit(&document))),
    }
}

/// The output in JSON or YAML.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Listing {
    changes: Vec<ObjectChange>,
    notes: Vec<String>,
    is_incomplete: bool,
    reach: Option<String>,
}

async fn print_changes(
    client: &HistoryClient,
    args: &HistoryArgs,
    mut parameters: Parameters,
    start: Option<When>,
    mut notes: Notes,
) -> Result<(), Failure> {
    parameters.extend(args.limit.map(|limit| ("limit", limit.to_string())));
    parameters.extend(args.user.clone().map(|user| ("user", user)));
    parameters.push(("status", args.status.to_string()));

    let mut totals = Totals::default();
    let mut undo = UndoCommand::default();
    let mut hidden = Hidden::default();
    let mut changes = Vec::new();
    let mut next = None;
    loop {
        let mut page: ChangesReport = client.page(&parameters, next).await?;
        page.changes.retain(|change| !args.deleted || change.is_removal());
        let is_hidden = |change: &mut ObjectChange| args.hides_controllers() && change.is_by_controller;
        page.changes.extract_if(.., is_hidden).for_each(|change| hidden.add(&change));
        undo.add_page(page.revisions);
        for change in &page.changes {
            totals.add(change);
            undo.add(change);
        }
        notes.add_page(page.notes, page.is_incomplete);
        notes.reach = page.reach;

        if args.output.is_some() {
            changes.extend(page.changes);
        } else {
            let text: String =
                page.changes.iter().map(|change| change_text(change, args.all_namespaces)).collect();
            if !terminal::output(text.as_bytes())? {
                return Ok(());
            }
        }

        next = page.next;
        if next.is_none() {
            break;
        }
    }

    if let Some(format) = args.output {
        let listing = Listing {
            changes,
            notes: notes.sentences,
            is_incomplete: notes.is_incomplete,
            reach: notes.reach,
        };
        print_document(&serde_json::to_vec(&listing).map_err(failed)?, format)?;
    } else {
        let mut lines = if start.is_some() { totals.table() } else { Vec::new() };
        lines.push(summary(args, &parameters, start, totals.changes));
        lines.extend(hidden.line().filter(|_| !args.no_controllers));
        lines.extend(notes.lines());
        lines.extend(undo.lines(client, args, start.is_some()));
        terminal::print(&(lines.join("\n") + "\n"))?;
    }

    let is_of_resource = start.is_some() && !args.object.is_empty();
    let is_filtered = args.user.is_some() || args.no_controllers || args.deleted || is_of_resource;
    if totals.changes + hidden.changes == 0 && !args.all_namespaces && !is_filtered {
        check_name(client, args).await?;
    }
    Ok(())
}

/// The changes of controllers that a list leaves out.
#[derive(Default)]
struct Hidden {
    changes: usize,
    /// By resource. They may be all that shows of the deletion of a CRD or of an owner elsewhere.
    deletions: BTreeMap<String, usize>,
}

impl Hidden {
    fn add(&mut self, change: &ObjectChange) {
        self.changes += 1;
        if let (ChangeAction::Deleted, Some((resource, _))) = (change.action, change.object.split_once('/')) {
            *self.deletions.entry(resource.to_owned()).or_default() += 1;
        }
    }

    fn line(&self) -> Option<String> {
        let counts =
            Vec::from_iter(self.deletions.iter().map(|(resource, count)| format!("{count} of {resource}")));
        let deletions = if counts.is_empty() {
            String::new()
        } else {
            format!(", with deletions: {}", counts.join(", "))
        };
        (self.changes > 0).then(|| {
            printable(&format!(
                "Controllers have made {} more{deletions}; --controllers shows them.",
                self.changes
            ))
        })
    }
}

/// What each user has done.
#[derive(Default)]
struct Totals {
    changes: usize,
    by_user: BTreeMap<String, UserTotals>,
}

#[derive(Default)]
struct UserTotals {
    first: Timestamp,
    created: usize,
    changed: usize,
    /// An object with a finalizer is first marked, and later deleted.
    deleted: BTreeSet<(String, String)>,
    namespaces: BTreeSet<String>,
}

impl Totals {
    fn add(&mut self, change: &ObjectChange) {
        self.changes += 1;
        if change.is_by_controller {
            return;
        }

        let user = match &change.author {
            Some(author) => author.to_string(),
            None if change.managers.is_empty() => "unknown".to_owned(),
            None => format!("unknown, field manager {}", change.managers.join(", ")),
        };
        let totals = self
            .by_user
            .entry(user)
            .or_insert(UserTotals { first: change.just_before, ..UserTotals::default() });
        match change.action {
            ChangeAction::Created => totals.created += 1,
            ChangeAction::Changed | ChangeAction::Existed => totals.changed += 1,
            ChangeAction::Terminating | ChangeAction::Deleted => {
                totals.deleted.insert((change.namespace.clone(), change.object.clone()));
            }
        }
        let namespace = change.object.strip_prefix("namespaces/").unwrap_or(&change.namespace);
        if !namespace.is_empty() {
            totals.namespaces.insert(namespace.to_owned());
        }
    }

    fn table(&self) -> Vec<String> {
        if self.by_user.is_empty() {
            return Vec::new();
        }

        let mut rows = vec![
            ["USER", "SINCE", "CREATED", "CHANGED", "DELETED", "NAMESPACES"].map(str::to_owned).to_vec(),
        ];
        for (user, totals) in &self.by_user {
            let mut namespaces: Vec<String> =
                totals.namespaces.iter().take(NAMESPACES_SHOWN).cloned().collect();
            if totals.namespaces.len() > NAMESPACES_SHOWN {
                namespaces.push(format!("and {} more", totals.namespaces.len() - NAMESPACES_SHOWN));
            }

            let counts =
                [totals.created, totals.changed, totals.deleted.len()].map(|count| count.to_string());
            rows.push(
                [
                    &[printable(user), totals.first.to_string()][..],
                    &counts,
                    &[printable(&namespaces.join(", "))],
                ]
                .concat(),
            );
        }
        [vec![String::new()], columns(&rows), vec![String::new()]].concat()
    }
}

/// Fails if the object or namespace is known not to exist, so that a mistyped name does not pass for a quiet one.
async fn check_name(client: &HistoryClient, args: &HistoryArgs) -> Result<(), Failure> {
    let object = args.object.join("/");
    let (resource, name) = object.split_once('/').unwrap_or(("namespaces", client.namespace.as_str()));
    // A note of the server names a resource that it does not have.
    let (Some(api), Ok(resource)) = (&client.api, client.discovery.named(resource)) else { return Ok(()) };

    let namespace = if resource.is_namespaced { client.namespace.as_str() } else { "" };
    let collection = collection_path(&resource.api_version, namespace, &resource.plural).map_err(failed)?;
    let path = format!("{collection}/{}", segment(name).map_err(failed)?);

    match get(api, &path).await {
        Ok(Some(_)) | Err(ApiError::Status { code: StatusCode::FORBIDDEN, .. }) => Ok(()),
        Ok(None) if object.is_empty() => Err(Failure::with_help(
            format!("the namespace {name:?} does not exist, and history has nothing of it in that time"),
            "check --namespace; for a deleted one, go further back with --since",
        )),
        Ok(None) => Err(Failure::with_help(
            format!("{object:?} does not exist, and history has no version of it"),
            "check the name and --namespace",
        )),
        Err(error) => Err(failed(error)),
    }
}

fn change_text(change: &ObjectChange, names_namespace: bool) -> String {
    let action = match change.action {
        ChangeAction::Created => "created",
        ChangeAction::Changed => "changed",
        ChangeAction::Terminating => "marked for deletion",
        ChangeAction::Deleted => "deleted",
        ChangeAction::Existed => "existed",
    };
    // A time that is pasted into --since, --at or --to-time must select the state before the change.
    let has_exact_time = change.is_time_exact && change.just_before != Timestamp::default();
    let time = match (has_exact_time, change.is_time_exact) {
        (true, _) => change.just_before.to_string(),
        (false, true) => change.time.to_string(),
        (false, false) => format!("before {}", change.time),
    };

    let mut title = format!("{time}  {}", change.object);
    if names_namespace && !change.namespace.is_empty() {
        title += &format!(" -n {}", change.namespace);
    }
    title += &format!(" {action}");
    if !change.managers.is_empty() {
        title += &format!(" by {}", change.managers.join(", "));
    }
    let user = change.author.as_ref().map_or_else(|| "unknown".to_owned(), ToString::to_string);
    title += &format!(" (revision {}), user {user}", change.revision);

    let mut lines = vec![style(printable(&title)).bold().to_string()];
    lines.extend(change.problem.iter().map(|problem| format!("    no diff: {}", printable(problem))));
    lines.extend(change.diff.iter().map(|line| format!("    {}", diff_line(line))));

    let end = if lines.len() > 1 { "\n\n" } else { "\n" };
    lines.join("\n") + end
}

/// It never says that nothing has changed: the notes after it name what history lacks.
fn summary(args: &HistoryArgs, parameters: &[(&str, String)], start: Option<When>, count: usize) -> String {
    let place = match parameters.iter().find(|(name, _)| *name == "namespace") {
        Some((_, namespace)) if !namespace.is_empty() => format!(" in the namespace {namespace}"),
        _ => String::new(),
    };
    let object = args.object.join("/");
    let subject = match start {
        Some(start) if object.is_empty() => format!("since {start}"),
        Some(start) => format!("of {object} since {start}"),
        None => format!("of {object}"),
    };
    let noun = if count == 1 { "change" } else { "changes" };
    let by = args.user.as_ref().map(|user| format!(" by the user {user}")).unwrap_or_default();
    let status = match (args.deleted, args.status) {
        (true, _) => ", counting only deletions",
        (false, true) => "",
        (false, false) => ", without those of the status",
    };

    printable(&format!("The available history has {count} {noun}{by} {subject}{place}{status}."))
}
