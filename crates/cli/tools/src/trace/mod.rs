//! `pintle trace`: sends a dry run or a read, and prints its way through the API server.

mod fold;
mod rejection;
mod report;
mod requests;

use crate::api_client::{ApiClient, ApiError, KubeconfigArgs};
use crate::discovery::{Discovery, UnknownResource};
use crate::manifests::{Manifest, ManifestError};
use bytes::Bytes;
use clap::{Args, Subcommand, ValueEnum};
use http::{HeaderValue, Request, StatusCode};
use pintle_command::failure::Failure;
use pintle_command::{runtime, terminal};
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_sources::Sources;
use pintle_transport::EndpointError;
use rejection::Rejection;
use requests::PlannedRequest;
use std::path::PathBuf;
use tokio::runtime::Builder;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle trace -f deployment.yaml
  pintle trace -f pod.yaml --create --as jane --as-group developers
  pintle trace get pods -n shop --as system:serviceaccount:shop:frontend
  pintle trace delete deploy/web --as jane

Writes and deletes are dry runs, but an extension API server that ignores dryRun
really performs them. The exit status is 1 if a request is rejected.
You need the verb get on the non-resource URL /debug/trace.";

/// Arguments of `pintle trace`.
#[derive(Debug, Args)]
#[command(subcommand_negates_reqs = true, disable_help_subcommand = true)]
pub struct TraceArgs {
    #[command(subcommand)]
    verb: Option<Verb>,
    /// File, directory, kustomization or URL with the objects to write in a dry run; - is standard input
    #[arg(short, long = "filename", value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Create the objects, in place of a server-side apply
    #[arg(long)]
    create: bool,
    /// Take fields from other field managers, in place of failing with a conflict
    #[arg(long, conflicts_with = "create")]
    force_conflicts: bool,
    /// Name of the field manager
    #[arg(long, value_name = "NAME", default_value = "kubectl")]
    field_manager: String,
    /// Namespace of the request; that of the object, or of the context, if not set
    #[arg(short, long, global = true, value_name = "NAME")]
    namespace: Option<String>,
    /// User or service account (system:serviceaccount:NAMESPACE:NAME) to impersonate
    #[arg(long = "as", global = true, value_name = "USER")]
    user: Option<String>,
    /// Group to impersonate; can be repeated
    #[arg(long = "as-group", global = true, value_name = "GROUP")]
    groups: Vec<String>,
    /// Also print the steps that did nothing, and the values of all added fields; JSON always has them
    #[arg(long, global = true)]
    all_steps: bool,
    /// Output format
    #[arg(short, long, global = true, value_enum, default_value_t = Output::Text)]
    output: Output,
    #[command(flatten)]
    kubeconfig: KubeconfigArgs,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Trace a get, or a list if no name is given
    Get(GetArgs),
    /// Trace the delete of an object, as a dry run
    Delete(ObjectArgs),
}

#[derive(Debug, Args)]
struct GetArgs {
    #[command(flatten)]
    object: ObjectArgs,
    /// List the objects of all namespaces
    #[arg(short = 'A', long, conflicts_with = "name")]
    all_namespaces: bool,
}

#[derive(Debug, Args)]
struct ObjectArgs {
    /// Resource, such as pods, deploy or deployments.apps, or RESOURCE/NAME
    resource: String,
    /// Name of the object
    name: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Output {
    Text,
    Json,
}

/// Sends the requests, and prints their traces.
///
/// # Errors
/// If a request is rejected, or has no trace.
pub fn run(args: &TraceArgs) -> Result<(), Failure> {
    let manifests = requests::read_files(args)?;
    runtime::block_on(&mut Builder::new_current_thread(), run_command(args, &manifests))
}

async fn run_command(args: &TraceArgs, manifests: &[Manifest]) -> Result<(), Failure> {
    let client = ApiClient::new(&args.kubeconfig).map_err(TraceFailure::from)?;
    let discovery = Discovery::read(&client).await.map_err(TraceFailure::from)?;

    let requests = match &args.verb {
        Some(Verb::Get(get)) => vec![requests::read(args, get, &discovery, client.namespace())?],
        Some(Verb::Delete(object)) => vec![requests::delete(args, object, &discovery, client.namespace())?],
        None => requests::writes(args, manifests, &discovery, client.namespace())?,
    };

    let mut rejections = Vec::new();
    for (at, PlannedRequest { subject, request }) in requests.into_iter().enumerate() {
        let trace = send(&client, request).await?;
        rejections.extend(Rejection::of(&subject, &trace));

        let text = match args.output {
            Output::Text if at == 0 => report::text(&trace, args.all_steps),
            Output::Text => format!("\n{}", report::text(&trace, args.all_steps)),
            Output::Json => report::json(&trace),
        };
        terminal::print(&text)?;
    }

    if !rejections.is_empty() {
        return Err(TraceFailure::Rejected(rejections).into());
    }
    Ok(())
}

/// Sends a request, and returns its trace. Its response is not shown, because it may have the values of a Secret.
async fn send(client: &ApiClient, mut request: Request<Bytes>) -> Result<Value, TraceFailure> {
    let audit_id = Sources.uuid();
    let headers = request.headers_mut();
    headers.insert("pintle-trace", HeaderValue::from_static("true"));
    headers.insert("audit-id", HeaderValue::from_str(&audit_id).expect("a UUID is a valid header value"));
    client.send(request).await?;

    let path = format!("/debug/trace?auditID={audit_id}");
    match client.get(&path).await {
        Ok(body) => document(&path, &body),
        Err(ApiError::Status { code: StatusCode::NOT_FOUND, .. }) => {
            Err(TraceFailure::NoTrace(client.url().to_owned()))
        }
        Err(error) => Err(error.into()),
    }
}

fn document(path: &str, body: &[u8]) -> Result<Value, TraceFailure> {
    parse(body)
        .map_err(|error| TraceFailure::InvalidResponse { path: path.to_owned(), reason: error.to_string() })
}

/// Errors of the command, each with what to do next.
///
/// Why `pintle trace` ends with status 1.
#[derive(Debug, thiserror::Error)]
enum TraceFailure {
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    #[error("{0}\nhelp: check the credentials in the kubeconfig")]
    Unauthorized(ApiError),
    #[error("{0}\nhelp: check that the API server runs, or name another one with --server or --context")]
    Request(ApiError),
    #[error(
        "{0}\nhelp: get this right, or use the kubeconfig of an administrator and act as the user with --as"
    )]
    Forbidden(ApiError),
    #[error("{problem}\nhelp: {help}")]
    Input { problem: String, help: String },
    #[error(transparent)]
    Unknown(#[from] UnknownResource),
    #[error("{0}\nhelp: give -f a file or directory with Kubernetes objects in valid YAML or JSON")]
    Manifests(#[from] ManifestError),
    #[error(
        "{0} has no trace of the request\nhelp: name one Pintle API server of this release with --server, and no load \
         balancer"
    )]
    NoTrace(String),
    #[error("the response of {path} is invalid: {reason}\nhelp: name a Pintle API server with --server")]
    InvalidResponse { path: String, reason: String },
    /// Each rejection is printed as an error of its own.
    #[error("{}", .0.iter().map(Rejection::to_string).collect::<Vec<_>>().join("\nerror: "))]
    Rejected(Vec<Rejection>),
}

impl TraceFailure {
    /// Error for an argument or an object with which no request can be sent.
    fn input(problem: impl Into<String>, help: impl Into<String>) -> TraceFailure {
        TraceFailure::Input { problem: problem.into(), help: help.into() }
    }
}

impl From<ApiError> for TraceFailure {
    fn from(error: ApiError) -> TraceFailure {
        match error {
            ApiError::Endpoint(error) => TraceFailure::Endpoint(error),
            ApiError::Status { code: StatusCode::UNAUTHORIZED, .. } => TraceFailure::Unauthorized(error),
            ApiError::Status { code: StatusCode::FORBIDDEN, .. } => TraceFailure::Forbidden(error),
            ApiError::Status { .. } | ApiError::Request { .. } => TraceFailure::Request(error),
        }
    }
}

impl From<TraceFailure> for Failure {
    fn from(error: TraceFailure) -> Failure {
        Failure::Other(error.to_string())
    }
}
