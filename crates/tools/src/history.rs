//! `pintle history`: prints the changes of an object or in a namespace. The API server makes the diffs.

use crate::api_client::{ApiError, segment};
use crate::history_client::{HistoryClient, NamespaceArgs, add_notes, collection_path, get, parse_time};
use clap::Args;
use console::style;
use http::StatusCode;
use pintle_archive::Timestamp;
use pintle_command::failure::{Failure, failed};
use pintle_command::runtime;
use pintle_command::terminal::{self, diff_line, printable};
use pintle_reports::history::{ChangeAction, ChangesReport, ObjectChange};
use tokio::runtime::Builder;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle history -n shop
  pintle history -n shop --since 2h
  pintle history deploy/web -n shop
  pintle history secret/db -n shop --show-secrets

Without an object, it lists the changes in the namespace, except those of Leases
and Events. `pintle undelete` brings deleted objects back.
You need the verb get on the non-resource URL /debug/history.";

/// Arguments of `pintle history`.
#[derive(Debug, Args)]
pub struct HistoryArgs {
    /// Object, such as deploy/web; it may be deleted
    #[arg(value_name = "RESOURCE/NAME", num_args = 1..=2)]
    object: Vec<String>,
    /// Start of the changes in a namespace: 2h, 03:00, '2026-12-28 03:00' or RFC 3339
    #[arg(long, value_name = "TIME", default_value = "15m", value_parser = parse_time)]
    #[arg(conflicts_with = "object")]
    since: Timestamp,
    /// Number of an object's last versions to read, up to 1000 [default: 100]
    #[arg(long, value_name = "COUNT", requires = "object")]
    limit: Option<u32>,
    /// Also show changes of the status
    #[arg(long)]
    status: bool,
    /// Show the values, annotations and labels of Secrets
    #[arg(long)]
    show_secrets: bool,
    #[command(flatten)]
    cluster: NamespaceArgs,
}

/// Prints the changes, oldest first, and then what may be missing.
///
/// # Errors
/// If the server does not return them, or if there are none and the object or namespace does not exist.
pub fn run(args: &HistoryArgs) -> Result<(), Failure> {
    runtime::block_on(&mut Builder::new_current_thread(), run_command(args))
}

async fn run_command(args: &HistoryArgs) -> Result<(), Failure> {
    let client = HistoryClient::connect(&args.cluster).await?;
    let mut parameters = if args.object.is_empty() {
        vec![("namespace", client.namespace.clone()), ("since", args.since.0.to_string())]
    } else {
        client.object(&args.object)?
    };
    parameters.extend(args.limit.map(|limit| ("limit", limit.to_string())));
    parameters.push(("status", args.status.to_string()));
    parameters.push(("secrets", args.show_secrets.to_string()));

    let mut count = 0;
    let mut notes = Vec::new();
    let mut next = None;
    loop {
        let page: ChangesReport = client.page(&parameters, next).await?;
        let text: String = page.changes.iter().map(change_text).collect();
        if !terminal::output(text.as_bytes())? {
            return Ok(());
        }

        count += page.changes.len();
        add_notes(&mut notes, page.notes);
        next = page.next;
        if next.is_none() {
            break;
        }
    }

    notes.insert(0, summary(args, &parameters, count));
    terminal::print(&(notes.join("\n") + "\n"))?;

    if count == 0 {
        check_name(&client, args).await?;
    }
    Ok(())
}

/// Fails if the object or namespace is known not to exist, so that a mistyped name does not pass for a quiet one.
async fn check_name(client: &HistoryClient, args: &HistoryArgs) -> Result<(), Failure> {
    let object = args.object.join("/");
    let (resource, name) = object.split_once('/').unwrap_or(("namespaces", client.namespace.as_str()));
    // A note of the server names a resource that it does not have.
    let Ok(resource) = client.discovery.named(resource) else { return Ok(()) };

    let namespace = if resource.is_namespaced { client.namespace.as_str() } else { "" };
    let collection = collection_path(&resource.api_version, namespace, &resource.plural).map_err(failed)?;
    let path = format!("{collection}/{}", segment(name).map_err(failed)?);

    match get(client, &path).await {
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

fn change_text(change: &ObjectChange) -> String {
    let action = match change.action {
        ChangeAction::Created => "created",
        ChangeAction::Changed => "changed",
        ChangeAction::Terminating => "marked for deletion",
        ChangeAction::Deleted => "deleted",
        ChangeAction::Existed => "existed",
    };
    let before = if change.is_time_exact { "" } else { "before " };
    let by = if change.managers.is_empty() {
        String::new()
    } else {
        format!(" by {}", change.managers.join(", "))
    };
    let title =
        format!("{before}{}  {} {action}{by} (revision {})", change.time, change.object, change.revision);

    let mut lines = vec![style(printable(&title)).bold().to_string()];
    lines.extend(change.problem.iter().map(|problem| format!("    no diff: {}", printable(problem))));
    lines.extend(change.diff.iter().map(|line| format!("    {}", diff_line(line))));

    let end = if lines.len() > 1 { "\n\n" } else { "\n" };
    lines.join("\n") + end
}

/// It never says that nothing has changed: the notes after it name what history lacks.
fn summary(args: &HistoryArgs, parameters: &[(&str, String)], count: usize) -> String {
    let place = match parameters.iter().find(|(name, _)| *name == "namespace") {
        Some((_, namespace)) if !namespace.is_empty() => format!(" in the namespace {namespace}"),
        _ => String::new(),
    };
    let subject = if args.object.is_empty() {
        format!("since {}", args.since)
    } else {
        format!("of {}", args.object.join("/"))
    };
    let noun = if count == 1 { "change" } else { "changes" };
    let status = if args.status { "" } else { ", without those of the status" };

    printable(&format!("The available history has {count} {noun} {subject}{place}{status}."))
}
