//! `pintle dev --load`: applies manifests to a server that has just started, as `kubectl apply --server-side` does.

use crate::api_client::{ApiClient, ApiError, InvalidSegment, segment};
use crate::manifests::{self, Manifest, Phase};
use bytes::Bytes;
use http::header::{CONTENT_TYPE, WARNING};
use http::request::Builder;
use http::{HeaderValue, Request, Response, StatusCode};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use pintle_command::errln;
use pintle_command::terminal::printable;
use pintle_meta::value::parse;
use pintle_meta::{Object, ObjectMut, Value};
use pintle_transport::EndpointError;
use std::collections::HashMap;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Rounds in a row that may apply nothing. A new kind takes a moment to appear in discovery.
const IDLE_ROUNDS_MAX: usize = 20;
/// Time after which no further such round begins. Each request may wait for a webhook that is down.
const IDLE_TIME_MAX: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// Metadata in the output of `kubectl get` that would not fit this server.
const FOREIGN_METADATA: [&str; 3] = ["uid", "resourceVersion", "managedFields"];
const FIELD_MANAGER: &str = "pintle-dev";

/// What happens to an object that exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Existing {
    /// It is applied, and takes the fields of other managers.
    Update,
    /// It stays as it is.
    Keep,
}

/// Why manifests were not applied.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The kubeconfig can't be used.
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    /// With a line for each manifest that keeps failing.
    #[error("{}", .0.join("\n"))]
    Failed(Vec<String>),
}

/// Why one object was not applied.
#[derive(Debug, thiserror::Error)]
enum ApplyError {
    #[error("{api_version} has no such kind; is its CustomResourceDefinition missing?")]
    UnknownKind { api_version: String },
    #[error(transparent)]
    InvalidSegment(#[from] InvalidSegment),
    #[error(transparent)]
    Api(#[from] ApiError),
}

/// Applies all manifests as the user of `kubeconfig`. Those that fail are tried again after the others.
///
/// # Errors
/// The manifests that keep failing. All others are applied then, except for guards such as webhooks.
pub async fn apply(kubeconfig: &Path, manifests: &[Manifest], existing: Existing) -> Result<(), LoadError> {
    let client = ApiClient::of_kubeconfig(kubeconfig)?;
    let progress = progress_bar(manifests.len());

    let mut pending: Vec<&Manifest> = manifests.iter().collect();
    let mut idle_rounds = 0;
    let mut idle_since = Instant::now();
    while !pending.is_empty() {
        let mut round = Round::new(&client, existing, &progress);
        round.run(&pending).await;

        if round.remaining.len() < pending.len() {
            idle_rounds = 0;
            idle_since = Instant::now();
        } else if idle_rounds == IDLE_ROUNDS_MAX || idle_since.elapsed() >= IDLE_TIME_MAX {
            return Err(LoadError::Failed(round.problems));
        } else {
            idle_rounds += 1;
            sleep(RETRY_INTERVAL).await;
        }
        pending = round.remaining;
    }
    Ok(())
}

fn progress_bar(length: usize) -> ProgressBar {
    let style = ProgressStyle::with_template("applying manifests {wide_bar} {pos}/{len}");
    let style = style.expect("the template is valid");
    ProgressBar::new(length as u64).with_style(style).with_finish(ProgressFinish::AndClear)
}

/// One attempt to apply each pending manifest.
struct Round<'a> {
    client: &'a ApiClient,
    existing: Existing,
    progress: &'a ProgressBar,
    /// Resource lists by their paths. Each round reads them again, because CRDs add to them.
    discovery: HashMap<String, Value>,
    /// Manifests for the next round.
    remaining: Vec<&'a Manifest>,
    /// A line for each manifest that has failed.
    problems: Vec<String>,
}

impl<'a> Round<'a> {
    fn new(client: &'a ApiClient, existing: Existing, progress: &'a ProgressBar) -> Round<'a> {
        Round {
            client,
            existing,
            progress,
            discovery: HashMap::new(),
            remaining: Vec::new(),
            problems: Vec::new(),
        }
    }

    async fn run(&mut self, pending: &[&'a Manifest]) {
        for manifest in pending {
            // Guards wait for all that they would guard.
            if manifest.phase() == Phase::Guards && !self.remaining.is_empty() {
                self.remaining.push(manifest);
                continue;
            }

            match self.apply(&manifest.object).await {
                Ok(warnings) => {
                    for warning in warnings {
                        self.progress.suspend(|| errln!("warning: {}", message(manifest, &warning)));
                    }
                    self.progress.inc(1);
                }
                Err(error) => {
                    self.problems.push(message(manifest, &error.to_string()));
                    self.remaining.push(manifest);
                }
            }
        }
    }

    /// Returns the warnings of the server.
    async fn apply(&mut self, object: &Value) -> Result<Vec<String>, ApplyError> {
        let collection = self.collection_path(object).await?;
        let request = match self.existing {
            Existing::Update => {
                let name = segment(object.name())?;
                let path = format!("{collection}/{name}?fieldManager={FIELD_MANAGER}&force=true");
                Request::patch(path).header(CONTENT_TYPE, "application/apply-patch+yaml")
            }
            Existing::Keep => {
                let path = format!("{collection}?fieldManager={FIELD_MANAGER}");
                Request::post(path).header(CONTENT_TYPE, "application/json")
            }
        };

        let response = self.send(request, body(object)).await?;
        let is_kept = self.existing == Existing::Keep && response.status() == StatusCode::CONFLICT;
        if !response.status().is_success() && !is_kept {
            return Err(ApiError::of_response(&response).into());
        }

        Ok(response.headers().get_all(WARNING).iter().map(warning_text).collect())
    }

    async fn send(&self, request: Builder, body: Bytes) -> Result<Response<Bytes>, ApiError> {
        let request = request.body(body).map_err(|error| self.client.failed(error))?;
        self.client.send(request).await
    }

    async fn collection_path(&mut self, object: &Value) -> Result<String, ApplyError> {
        let api_version = object.api_version();
        let prefix = match api_version.split_once('/') {
            Some((group, version)) => format!("/apis/{}/{}", segment(group)?, segment(version)?),
            None => format!("/api/{}", segment(api_version)?),
        };
        if !self.discovery.contains_key(&prefix) {
            let list = resource_list(self.client, &prefix).await?;
            self.discovery.insert(prefix.clone(), list);
        }

        let resources = self.discovery[&prefix].items_at(&["resources"]);
        let Some(resource) = resources.iter().find(|resource| is_resource_of(resource, object.kind())) else {
            return Err(ApplyError::UnknownKind { api_version: api_version.to_owned() });
        };

        let plural = resource.text_at(&["name"]);
        if resource["namespaced"] != Value::Bool(true) {
            return Ok(format!("{prefix}/{plural}"));
        }
        let namespace = if object.namespace().is_empty() { "default" } else { object.namespace() };
        Ok(format!("{prefix}/namespaces/{}/{plural}", segment(namespace)?))
    }
}

/// The APIResourceList of a group version; null if the server does not have it.
async fn resource_list(client: &ApiClient, path: &str) -> Result<Value, ApiError> {
    match client.get(path).await {
        Ok(body) => parse(&body).map_err(|error| client.failed(error)),
        Err(ApiError::Status { code: StatusCode::NOT_FOUND, .. }) => Ok(Value::Null),
        Err(error) => Err(error),
    }
}

fn is_resource_of(resource: &Value, kind: &str) -> bool {
    let is_subresource = resource.text_at(&["name"]).contains('/');
    resource.text_at(&["kind"]) == kind && !is_subresource
}

fn body(object: &Value) -> Bytes {
    let mut object = object.clone();
    for key in FOREIGN_METADATA {
        object.remove_meta(key);
    }

    manifests::request_body(&object)
}

/// The text of `299 - "text"`.
fn warning_text(header: &HeaderValue) -> String {
    let header = String::from_utf8_lossy(header.as_bytes());
    let quoted = header.trim_start_matches("299 - ");
    // The server only escapes quotes and backslashes, as JSON does.
    serde_json::from_str(quoted).unwrap_or_else(|_| quoted.to_owned())
}

/// One line about a manifest, fit for a terminal.
fn message(Manifest { location, object }: &Manifest, text: &str) -> String {
    // The server quotes a value of the wrong type, such as a password of digits without quotes.
    let text = match text.split_once(", got ") {
        Some((expectation, _value)) if object.kind() == "Secret" => expectation,
        _ => text,
    };
    printable(&format!("{location}: {} {:?}: {text}", object.kind(), object.name()))
}
