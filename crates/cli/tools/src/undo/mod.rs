//! `pintle undelete` and `pintle revert`. Both act with ordinary requests of the caller, so authorization, admission,
//! quotas and audit apply.
//!
//! **Stored states are the goal, and the check.** The goal of an object is its stored version from just before the first
//! selected change to it, or to what it went with. At the end, the object is read back and compared with that version. It is equal,
//! or a controller has been seen to create it again, or the output says how it differs and the command fails.
//!
//! ```text
//! undelete | revert   the stored versions, from history or a snapshot   removals    what went with a deleted object
//!   > plan            what exists, what is skipped, and the order       rules       what is special about kinds
//!   > refusals        why nothing is written                            edits       the undoing of single fields
//!   > retention       volumes whose claims could go get `Retain`        claims      which claims a workload had
//!   > apply, finish   creates and updates; then owners and managers     volumes     which disk a claim gets
//!   > deletions       last, where all else was carried out              namespaces  the identity of a namespace
//!   > verify          reads everything back                             helm        releases and their records
//!   > report          the table, and the exit status                    missing, workloads   what else it names
//! ```

mod apply;
mod claims;
mod deletions;
mod edits;
mod finish;
mod helm;
mod managers;
mod missing;
mod namespaces;
mod plan;
mod refusals;
mod removals;
mod report;
mod retention;
pub mod revert;
mod rules;
mod step;
pub mod undelete;
mod verify;
mod volumes;
mod workloads;

use crate::api_client::{ApiClient, ApiError, InvalidSegment};
use crate::discovery::Discovery;
use crate::history_client::{Advice, HistoryClient, Needs, Notes, SourceArgs, get};
use crate::manifests::request_body;
use claims::StoredClaims;
use clap::{Args, ValueEnum};
use edits::Conflicts;
use futures_util::{StreamExt, stream};
use http::header::CONTENT_TYPE;
use http::{Method, Request, StatusCode};
use missing::{Missing, Removed};
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::progress_bar;
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use plan::{Dependents, Plan, PlanFile};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use step::{Action, Progress, Step};

/// Field manager of creates. An object that still has it was not finished, so the next run completes it.
const CREATE_MANAGER: &str = "pintle-undelete";
/// Field manager of the updates that undo edits.
const UPDATE_MANAGER: &str = "pintle-revert";

/// Whether these commands write with this field manager.
pub(crate) fn is_own_manager(manager: &str) -> bool {
    [CREATE_MANAGER, UPDATE_MANAGER].contains(&manager)
}

/// Most independent requests that are under way at the same time.
const REQUESTS_AT_ONCE: usize = 16;
/// The namespace of a cluster-scoped object.
const NO_NAMESPACE: &str = "";

/// Flags that both commands have.
#[derive(Clone, Debug, Args)]
struct UndoArgs {
    /// Make the changes; without it, the command only prints a plan
    #[arg(long)]
    apply: bool,
    /// Save the plan in a new file, which has the values of Secrets
    #[arg(long, value_name = "FILE", conflicts_with_all = ["apply", "plan"], value_parser = pintle_command::output_path::parse)]
    save_plan: Option<PathBuf>,
    /// Use a saved plan
    #[arg(long, value_name = "FILE")]
    #[arg(conflicts_with_all = ["object", "namespace", "overwrite", "rebind_volumes", "status", "no_status"])]
    plan: Option<PathBuf>,
    #[command(flatten)]
    choices: Choices,
    /// Go on even if objects can't be read, or if other rows have failed: create workloads and custom objects, also without
    /// the data of their claims, and delete new objects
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
    /// Set back the objects and fields that differ because somebody has created or changed them since
    #[arg(long)]
    #[serde(default)]
    overwrite: bool,
    /// Put the objects of a namespace, including its Secrets, into another one that has its name now
    #[arg(long)]
    into_recreated_namespace: bool,
    /// Bind retained PersistentVolumes to the new claims
    #[arg(long, hide_short_help = true)]
    rebind_volumes: bool,
    /// Restore the status of custom objects, which is the default
    #[arg(long, overrides_with = "no_status", hide_short_help = true)]
    status: bool,
    /// Create custom objects without their status, so that their operators start from the beginning
    #[arg(long, hide_short_help = true)]
    no_status: bool,
}

impl Choices {
    fn conflicts(&self) -> Conflicts {
        if self.overwrite { Conflicts::Overwrite } else { Conflicts::Keep }
    }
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
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct Work {
    /// First line of the output.
    heading: String,
    steps: Vec<Step>,
    /// Selected objects that can't be decoded, each with the reason.
    unreadable: Vec<String>,
    /// Whether objects that the selected ones may need, such as Secrets, are hidden from the user.
    may_lack_dependents: bool,
    /// UIDs of dependents that must not be collected with a new owner: they are older, or other people have created them.
    protected: BTreeSet<String>,
    /// The claims that the workloads among the steps had, as far as they may be gone.
    claims: StoredClaims,
    also_missing: Vec<Missing>,
    notes: Notes,
}

/// What a command has found in history or in a snapshot, besides its [`Work`].
#[derive(Default)]
struct Findings {
    /// The flags that select the same changes later, if those of the user may not.
    fixed_flags: Option<String>,
    /// Why the plan must not be applied.
    refusal: Option<Failure>,
    /// What was removed in the period, whether it is selected or not.
    removed: Vec<Removed>,
    /// Those of the new objects, if history shows all of them.
    dependents: Option<Dependents>,
}

/// The cluster that a command changes, and its flags.
#[derive(Clone, Copy)]
struct Target<'a> {
    api: &'a ApiClient,
    discovery: &'a Discovery,
    advice: &'a Advice,
    is_pintle: bool,
    args: &'a UndoArgs,
}

/// Plans the steps, carries them out on request, and prints what became of each.
async fn run(
    client: &HistoryClient,
    args: &UndoArgs,
    mut work: Work,
    findings: Findings,
) -> Result<(), Failure> {
    let target = Target::new(client, args);
    work.also_missing = missing::find(target, findings.removed, &work.steps).await;

    let mut selected = work.clone();
    let mut plan = plan::make(target, &mut work, findings.dependents, None).await.map_err(failed)?;
    plan.refusal = findings.refusal.or(plan.refusal);

    match (&args.save_plan, findings.fixed_flags) {
        _ if plan.refusal.is_some() || args.apply => {}
        (Some(path), _) => {
            selected.claims.add_live(target, &plan.claims).await.map_err(failed)?;
            PlanFile::save(path, target, selected, &work.steps).await?;
            work.notes
                .add_remark(format!("The plan is saved. --plan {} --apply carries it out.", path.display()));
        }
        (None, Some(flags)) => {
            let note =
                format!("To apply the same selection later, use {flags}, or keep the plan with --save-plan.");
            work.notes.add_remark(note);
        }
        (None, None) => {}
    }
    carry_out(target, work, plan).await
}

/// [`run`] for a saved plan.
async fn run_file(path: &Path, source: &SourceArgs, args: &UndoArgs) -> Result<(), Failure> {
    let mut of_source = Notes::default();
    let client = HistoryClient::connect(source, Needs::Cluster, &mut of_source).await?;
    let PlanFile { mut choices, mut work, mut preconditions, .. } =
        PlanFile::load(path, Target::new(&client, args)).await?;

    // A plan outlives the history, so an archive that lags is no failure.
    work.notes.add_page(of_source.sentences, false);
    let caller = caller(&client, args).await;
    preconditions.read_later_changes(&client, caller.as_deref(), &work.steps, &mut work.notes).await?;

    choices.into_recreated_namespace |= args.choices.into_recreated_namespace;
    choices.skip.extend_from_slice(&args.choices.skip);
    let args = UndoArgs { choices, ..args.clone() };
    let target = Target::new(&client, &args);
    let plan = plan::make(target, &mut work, None, Some(&preconditions)).await.map_err(failed)?;
    carry_out(target, work, plan).await
}

/// Writes only with `--apply`.
async fn carry_out(target: Target<'_>, mut work: Work, plan: Plan) -> Result<(), Failure> {
    let Plan { skipped, mut refusal, mut retained, .. } = plan;
    let steps = &mut work.steps;
    deletions::hold_back(target, steps, &skipped);

    // Also before a refusal, because volumes are erased while the user thinks about it.
    let volumes =
        steps.iter().rposition(|step| matches!(step.action, Action::Retain)).map_or(0, |last| last + 1);
    if target.args.apply {
        apply::all(target, &mut steps[..volumes], false).await;
        if refusal.is_none() {
            refusal = retention::refusal(target, steps, &[]).await;
        }
        let done = steps[..volumes].iter().filter(|step| step.progress == Progress::Done);
        retained.extend(done.map(|step| step.former.object.name().to_owned()));
    }

    let mut not_ready = Vec::new();
    if target.args.apply && refusal.is_some() {
        verify::all(target, &mut steps[..volumes]).await;
    } else if target.args.apply {
        let lacks_objects = work.may_lack_dependents || !work.unreadable.is_empty();
        let deletions = steps.iter().position(Step::comes_last).unwrap_or(steps.len());
        apply::all(target, &mut steps[volumes..deletions], lacks_objects).await;
        finish::all(target, steps).await;

        deletions::hold_back(target, steps, &skipped);
        apply::all(target, &mut steps[deletions..], lacks_objects).await;
        verify::all(target, steps).await;
        not_ready = workloads::not_ready(target, steps).await;
    }

    work.notes.add_page(Vec::from_iter(retention::advice(target, &retained)), false);
    steps.extend(skipped.into_iter().map(plan::as_skipped));
    report::print(&work, &not_ready, target.args, refusal)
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
        Target {
            api,
            discovery: &client.discovery,
            advice: &client.advice,
            is_pintle: client.is_pintle,
            args,
        }
    }

    /// `None` if the object does not exist.
    async fn get(&self, path: &str) -> Result<Option<Value>, StepError> {
        Ok(get(self.api, path).await?)
    }

    /// The objects of a collection; none if it is not served.
    async fn list(&self, path: &str) -> Result<Vec<Value>, StepError> {
        Ok(self.get(path).await?.unwrap_or_default().items_at(&["items"]).to_vec())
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
