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
//!   > report          the table, and the exit status
//! ```

mod apply;
mod edits;
mod finish;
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
use crate::history_client::{HistoryClient, Notes, get};
use crate::manifests::request_body;
use clap::{Args, ValueEnum};
use http::header::CONTENT_TYPE;
use http::{Method, Request, StatusCode};
use pintle_command::failure::{Failure, failed};
use pintle_meta::Value;
use pintle_meta::value::parse;
use step::Step;

/// Field manager of creates. An object that still has it was not finished, so the next run completes it.
const CREATE_MANAGER: &str = "pintle-undelete";
/// Field manager of the updates that undo edits.
const UPDATE_MANAGER: &str = "pintle-revert";

/// Flags that both commands have.
#[derive(Debug, Args)]
struct UndoArgs {
    /// Make the changes; without it, the command only prints a plan
    #[arg(long)]
    apply: bool,
    /// Put the objects of a deleted namespace, including its Secrets, into a new one that has its name
    #[arg(long)]
    into_recreated_namespace: bool,
    /// Bind retained PersistentVolumes to the new claims
    #[arg(long)]
    rebind_volumes: bool,
    /// Create workloads and custom objects even if Secrets or other objects that they may need can't be brought back
    #[arg(long)]
    keep_going: bool,
    /// Restore the status of custom objects, which is the default
    #[arg(long, overrides_with = "no_status")]
    status: bool,
    /// Create custom objects without their status, so that their operators start from the beginning
    #[arg(long)]
    no_status: bool,
    /// Print the result in this format, in place of a table
    #[arg(short, long, value_name = "FORMAT")]
    output: Option<Format>,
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
struct Work {
    /// First line of the output.
    heading: String,
    steps: Vec<Step>,
    /// Objects that history can't decode, each with the reason.
    unreadable: Vec<String>,
    notes: Notes,
    /// Why the plan must not be applied.
    objection: Option<Failure>,
}

/// The cluster that a command changes, and its flags.
#[derive(Clone, Copy)]
struct Target<'a> {
    api: &'a ApiClient,
    discovery: &'a Discovery,
    is_pintle: bool,
    args: &'a UndoArgs,
}

/// Plans the steps, carries them out on request, and prints what became of each.
async fn run(client: &HistoryClient, args: &UndoArgs, mut work: Work) -> Result<(), Failure> {
    let target = Target::new(client, args);
    plan::make(target, &mut work.steps).await.map_err(failed)?;

    let applies = args.apply && work.objection.is_none();
    if applies {
        apply::all(target, &mut work.steps, !work.unreadable.is_empty()).await;
        finish::all(target, &mut work.steps).await;
        verify::all(target, &mut work.steps).await;
    }
    report::print(work, args, applies)
}

impl<'a> Target<'a> {
    fn new(client: &'a HistoryClient, args: &'a UndoArgs) -> Target<'a> {
        let api = client.api.as_ref().expect("these commands connect to a cluster");
        Target { api, discovery: &client.discovery, is_pintle: client.is_pintle, args }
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
