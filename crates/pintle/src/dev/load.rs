//! `--load`: applies manifests to a server that has just started, as `kubectl apply --server-side` does.

use super::users::{TIMEOUT, client};
use crate::failure::Failure;
use crate::manifests::{Manifest, Phase};
use http::{Method, StatusCode};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_meta::value::to_json;
use pintle_meta::{Object, ObjectMut, Value};
use pintle_transport::{WebhookClient, WebhookError};
use std::collections::HashMap;
use std::path::Path;
use std::time::Duration;

/// Rounds in a row that may apply nothing. A new kind takes a moment to appear in discovery.
const IDLE_ROUNDS_MAX: usize = 20;
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// Metadata in the output of `kubectl get` that would not fit this server.
const FOREIGN_METADATA: [&str; 3] = ["uid", "resourceVersion", "managedFields"];

/// Why one object was not applied.
#[derive(Debug, thiserror::Error)]
enum ApplyError {
    #[error("{api_version} has no such kind; is its CustomResourceDefinition missing?")]
    UnknownKind { api_version: String },
    /// With the message of the server.
    #[error("{0}")]
    Rejected(String),
    #[error(transparent)]
    Request(#[from] WebhookError),
}

/// Applies all manifests as the user of `kubeconfig`. Those that fail are tried again after the others.
///
/// # Errors
/// The manifests that keep failing. All others are applied then.
pub(super) async fn apply(kubeconfig: &Path, manifests: &[Manifest]) -> Result<(), Failure> {
    let client = client(kubeconfig).map_err(|error| Failure::Load(error.to_string()))?;
    let progress = progress_bar(manifests.len());

    let mut pending: Vec<&Manifest> = manifests.iter().collect();
    let mut idle_rounds = 0;
    while !pending.is_empty() {
        let mut round = Round::default();
        round.run(&client, &pending, &progress).await;

        if round.remaining.len() < pending.len() {
            idle_rounds = 0;
        } else if idle_rounds == IDLE_ROUNDS_MAX {
            return Err(Failure::Load(round.problems.join("\n")));
        } else {
            idle_rounds += 1;
            tokio::time::sleep(RETRY_INTERVAL).await;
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
#[derive(Default)]
struct Round<'a> {
    /// Resource lists by their paths. Each round reads them again, because CRDs add to them.
    discovery: HashMap<String, Value>,
    /// Manifests for the next round.
    remaining: Vec<&'a Manifest>,
    /// A line for each manifest that has failed.
    problems: Vec<String>,
}

impl<'a> Round<'a> {
    async fn run(&mut self, client: &WebhookClient, pending: &[&'a Manifest], progress: &ProgressBar) {
        for manifest in pending {
            // Guards wait for all that they would guard.
            if manifest.phase() == Phase::Guards && !self.remaining.is_empty() {
                self.remaining.push(manifest);
                continue;
            }

            let Manifest { location, object } = manifest;
            match self.apply(client, object).await {
                Ok(()) => progress.inc(1),
                Err(error) => {
                    self.problems.push(format!("{location}: {} {:?}: {error}", object.kind(), object.name()));
                    self.remaining.push(manifest);
                }
            }
        }
    }

    async fn apply(&mut self, client: &WebhookClient, object: &Value) -> Result<(), ApplyError> {
        let collection = self.collection_path(client, object).await?;
        let path = format!("{collection}/{}?fieldManager=pintle-dev&force=true", escaped(object.name()));

        let mut object = object.clone();
        for key in FOREIGN_METADATA {
            object.remove_meta(key);
        }

        let body = ("application/apply-patch+yaml", to_json(&object).into());
        match client.request(Method::PATCH, &path, body, TIMEOUT).await {
            Ok(_) => Ok(()),
            Err(WebhookError::Rejected { text, .. }) => Err(ApplyError::Rejected(text)),
            Err(error) => Err(error.into()),
        }
    }

    async fn collection_path(
        &mut self,
        client: &WebhookClient,
        object: &Value,
    ) -> Result<String, ApplyError> {
        let api_version = object.api_version();
        let prefix = match api_version.split_once('/') {
            Some((group, version)) => format!("/apis/{}/{}", escaped(group), escaped(version)),
            None => format!("/api/{}", escaped(api_version)),
        };
        if !self.discovery.contains_key(&prefix) {
            let list = resource_list(client, &prefix).await?;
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
        Ok(format!("{prefix}/namespaces/{}/{plural}", escaped(namespace)))
    }
}

/// The APIResourceList of a group version; null if the server does not have it.
async fn resource_list(client: &WebhookClient, path: &str) -> Result<Value, WebhookError> {
    match client.request(Method::GET, path, ("application/json", Vec::new().into()), TIMEOUT).await {
        Err(WebhookError::Rejected { code: StatusCode::NOT_FOUND, .. }) => Ok(Value::Null),
        result => result,
    }
}

fn is_resource_of(resource: &Value, kind: &str) -> bool {
    let is_subresource = resource.text_at(&["name"]).contains('/');
    resource.text_at(&["kind"]) == kind && !is_subresource
}

fn escaped(segment: &str) -> String {
    utf8_percent_encode(segment, NON_ALPHANUMERIC).to_string()
}
