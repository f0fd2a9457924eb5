//! `pintle undelete` and `pintle revert`. Both act with ordinary requests of the caller, so authorization, admission,
//! quotas and audit apply.
//!
//! **Every object is accounted for.** At the end it is equal to what it was, or a controller has been seen to create
//! it again, or the output says how it differs and the command fails. That is checked by reading the objects back.
//!
//! ```text
//! undelete | revert   what was removed or edited, from history        removals   what went with a deleted object
//!   > plan            what exists, what is skipped, and the order     rules      what is special about kinds
//!   > apply, finish   creates and updates; then owners and managers   edits      the undoing of single fields
//!   > verify          reads everything back                           volumes    claims and their volumes
//!   > report          the table, and the exit status                  helm       releases and their records
//! ```

mod apply;
mod edits;
mod finish;
mod helm;
mod managers;
mod plan;
mod removals;
mod report;
pub mod revert;
mod rules;
mod step;
pub mod undelete;
mod verify;
mod volumes;

use crate::api_client::{ApiClient, ApiError, InvalidSegment};
use crate::discovery::Discovery;
use crate::history_client::{HistoryClient, Needs, Notes, SourceArgs, get};
use crate::manifests::request_body;
use clap::{Args, ValueEnum};
use futures_util::{StreamExt, stream};
use http::header::CONTENT_TYPE;
use http::{Method, Request, StatusCode};
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::progress_bar;
use pintle_meta::Value;
use pintle_meta::value::parse;
use plan::{PlanFile, Preconditions};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use step::Step;

/// Field manager of creates. An object that still has it was not finished, so the next run completes it.
const CREATE_MANAGER: &str = "pintle-undelete";
/// Field manager of the updates that undo edits.
const UPDATE_MANAGER: &str = "pintle-revert";

/// Whether these commands write with this field manager.
fn is_own_manager(manager: &str) -> bool {
    [CREATE_MANAGER, UPDATE_MANAGER].contains(&manager)
}

/// Most independent requests that are under way at the same time.
const REQUESTS_AT_ONCE: usize = 16;

/// Flags that both commands have.
#[derive(Clone, Debug, Args)]
struct UndoArgs {
    /// Make the changes; without it, the command only prints a plan
    #[arg(long)]
    apply: bool,
    /// Save the plan in a new file, which has the values of Secrets
    #[arg(long, value_name = "FILE", conflicts_with_all = ["apply", "plan"])]
    save_plan: Option<PathBuf>,
    /// Use a saved plan
    #[arg(long, value_name = "FILE")]
    #[arg(conflicts_with_all = ["object", "namespace", "rebind_volumes", "status", "no_status"])]
    plan: Option<PathBuf>,
    #[command(flatten)]
    choices: Choices,
    /// Create workloads and custom objects, and delete new objects, even if other rows have failed
    #[arg(long, hide_short_help = true)]
    keep_going: bool,
    /// Print the result in this format, in place of a table
    #[arg(short, long, value_name = "FORMAT")]
    output: Option<Format>,
}

/// The flags that are a part of a plan.
#[derive(Clone, Debug, Args, Serialize, Deserialize)]
struct Choices {
    /// Leave out a row, named as the plan prints it: 'Secret shop/db'; may be repeated
    #[arg(long, value_name = "ROW")]
    skip: Vec<String>,
    /// Put the objects of a deleted namespace, including its Secrets, into a new one that has its name
    #[arg(long, hide_short_help = true)]
    into_recreated_namespace: bool,
    /// Bind retained PersistentVolumes to the new claims
    #[arg(long)]
    rebind_volumes: bool,
    /// Restore the status of custom objects, which is the default
    #[arg(long, overrides_with = "no_status", hide_short_help = true)]
    status: bool,
    /// Create custom objects without their status, so that their operators start from the beginning
    #[arg(long, hide_short_help = true)]
    no_status: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Format {
    Json,
}

/// Why a step was not planned or done.
#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error("{0}")]
    Refused(String),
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

impl StepError {
    fn has_code(&self, wanted: StatusCode) -> bool {
        matches!(self, StepError::Api(ApiError::Status { code, .. }) if *code == wanted)
    }
}

/// What history has yielded for one command.
#[derive(Clone, Serialize, Deserialize)]
struct Work {
    /// First line of the output.
    heading: String,
    steps: Vec<Step>,
    /// Objects that history can't decode, each with the reason.
    unreadable: Vec<String>,
    notes: Notes,
    /// Whether the steps have the values of Secrets.
    has_secrets: bool,
}

/// Where the steps of a run come from.
enum Origin {
    History {
        /// The flags that select the same changes later, if those of the user may not.
        fixed_flags: Option<String>,
        /// Why the plan must not be applied.
        objection: Option<Failure>,
    },
    File(Box<Preconditions>),
}

/// The cluster that a command changes, and its flags.
#[derive(Clone, Copy)]
struct Target<'a> {
    api: &'a ApiClient,
    discovery: &'a Discovery,
    is_pintle: bool,
    /// Whether the steps have the values of Secrets.
    has_secrets: bool,
    args: &'a UndoArgs,
}

/// Plans the steps, carries them out on request, and prints what became of each.
async fn run(client: &HistoryClient, args: &UndoArgs, selected: Work, origin: Origin) -> Result<(), Failure> {
    let target = Target { has_secrets: selected.has_secrets, ..Target::new(client, args) };
    let mut work = selected.clone();
    let saved = if let Origin::File(preconditions) = &origin { Some(&**preconditions) } else { None };
    let left_out = plan::make(target, &mut work, saved).await.map_err(failed)?;

    let mut objection = None;
    match (origin, &args.save_plan) {
        (Origin::File(_), _) => {}
        (Origin::History { objection: Some(failure), .. }, _) => objection = Some(failure),
        (Origin::History { .. }, Some(path)) => {
            PlanFile::save(path, target, selected, &work.steps).await?;
            work.notes.add(
                [format!("The plan is saved. --plan {} --apply carries it out.", path.display())],
                false,
            );
        }
        (Origin::History { fixed_flags: Some(flags), .. }, None) if !args.apply => {
            let note =
                format!("To apply the same selection later, use {flags}, or keep the plan with --save-plan.");
            work.notes.add([note], false);
        }
        (Origin::History { .. }, None) => {}
    }

    if args.apply && objection.is_none() {
        apply::all(target, &mut work.steps, !work.unreadable.is_empty()).await;
        finish::all(target, &mut work.steps).await;
        verify::all(target, &mut work.steps).await;
    }
    work.steps.extend(left_out);
    report::print(&work, args, objection)
}

/// [`run`] for a saved plan.
async fn run_file(path: &Path, source: &SourceArgs, args: &UndoArgs) -> Result<(), Failure> {
    let mut of_source = Notes::default();
    let mut client = HistoryClient::connect(source, Needs::Cluster, &mut of_source).await?;
    client.identify_server().await?;
    let PlanFile { mut choices, mut work, mut preconditions, .. } =
        PlanFile::load(path, Target::new(&client, args)).await?;

    // A plan outlives the history, so an archive that lags is no failure.
    work.notes.add(of_source.sentences, false);
    let caller = caller(&client, args).await;
    preconditions.read_later_changes(&client, caller.as_deref(), &work.steps, &mut work.notes).await?;

    choices.into_recreated_namespace |= args.choices.into_recreated_namespace;
    choices.skip.extend_from_slice(&args.choices.skip);
    run(&client, &UndoArgs { choices, ..args.clone() }, work, Origin::File(Box::new(preconditions))).await
}

/// Name of the user who runs the command. Without it, the changes of an earlier run count as somebody else's.
async fn caller(client: &HistoryClient, args: &UndoArgs) -> Option<String> {
    let review = Value::from([
        ("apiVersion", "authentication.k8s.io/v1".into()),
        ("kind", "SelfSubjectReview".into()),
    ]);
    let path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
    let review = Target::new(client, args).send(Method::POST, path, &review).await.ok()?;
    Some(review.text_at(&["status", "userInfo", "username"]).to_owned())
}

/// Works on steps that don't depend on each other, with a progress bar.
async fn for_each_step(activity: &'static str, steps: &mut [Step], work: impl AsyncFn(&mut Step)) {
    let progress = progress_bar("{msg} {wide_bar} {pos}/{len}", activity, steps.len() as u64);
    let mut working = stream::iter(steps).map(|step| work(step)).buffer_unordered(REQUESTS_AT_ONCE);
    while working.next().await.is_some() {
        progress.inc(1);
    }
}

impl<'a> Target<'a> {
    fn new(client: &'a HistoryClient, args: &'a UndoArgs) -> Target<'a> {
        let api = client.api.as_ref().expect("these commands connect to a cluster");
        Target { api, discovery: &client.discovery, is_pintle: client.is_pintle, has_secrets: true, args }
    }

    /// `None` if the object does not exist.
    async fn get(&self, path: &str) -> Result<Option<Value>, StepError> {
        Ok(get(self.api, path).await?)
    }

    /// Sends a merge patch, and returns the object.
    async fn patch(&self, path: &str, patch: &Value) -> Result<Value, StepError> {
        self.send(Method::PATCH, &format!("{path}?fieldManager={CREATE_MANAGER}"), patch).await
    }

    /// Sends a request that must succeed, and returns the document of the response.
    async fn send(&self, method: Method, url: &str, body: &Value) -> Result<Value, StepError> {
        self.try_send(method, url, body).await?.map_err(|(error, _)| error.into())
    }

    /// Like `send`, but a rejection comes with its Status. A PATCH is a JSON patch if its body is a list.
    async fn try_send(
        &self,
        method: Method,
        url: &str,
        body: &Value,
    ) -> Result<Result<Value, (ApiError, Value)>, ApiError> {
        let content_type = match (&method, body) {
            (&Method::PATCH, Value::List(_)) => "application/json-patch+json",
            (&Method::PATCH, _) => "application/merge-patch+json",
            _ => "application/json",
        };
        let request = Request::builder().method(method).uri(url).header(CONTENT_TYPE, content_type);
        let request = request.body(request_body(body)).map_err(|error| self.api.failed(error))?;
        let response = self.api.send(request).await?;

        let document = parse(response.body());
        if response.status().is_success() {
            return Ok(Ok(document.map_err(|error| self.api.failed(error))?));
        }
        Ok(Err((ApiError::of_response(&response), document.unwrap_or_default())))
    }
}
