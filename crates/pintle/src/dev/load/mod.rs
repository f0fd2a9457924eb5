//! `--load`: applies manifests to a server that has just started, as `kubectl apply --server-side` does.

pub(crate) mod manifests;

use super::users::{TIMEOUT, client};
use crate::failure::Failure;
use http::Method;
use indicatif::{ProgressBar, ProgressStyle};
use manifests::Manifest;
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

/// Applies all manifests as the user of `kubeconfig`. Those that fail are tried again after the others.
///
/// # Errors
/// The manifests that keep failing. All others are applied then.
pub(super) async fn apply(kubeconfig: &Path, manifests: &[Manifest]) -> Result<(), Failure> {
    let client = client(kubeconfig).map_err(|error| Failure::Load(error.to_string()))?;
    let style = ProgressStyle::with_template("applying manifests {wide_bar} {pos}/{len}")
        .unwrap_or_else(|_| ProgressStyle::default_bar());
    let bar = ProgressBar::new(manifests.len() as u64).with_style(style);
    let (mut left, mut idle_rounds): (Vec<&Manifest>, usize) = (manifests.iter().collect(), 0);
    while !left.is_empty() {
        let (mut failed, mut problems, mut discovery) = (Vec::new(), Vec::new(), HashMap::new());
        for manifest in &left {
            let object = &manifest.object;
            // Guards wait for all that they would guard.
            let is_early = !failed.is_empty() && manifest.is_guard();
            match if is_early {
                Err(None)
            } else {
                apply_one(&client, &mut discovery, object).await.map_err(Some)
            } {
                Ok(()) => bar.inc(1),
                Err(why) => {
                    problems.extend(why.map(|why| {
                        format!("{}: {} {:?}: {why}", manifest.place, object.kind(), object.name())
                    }));
                    failed.push(*manifest);
                }
            }
        }
        if failed.len() < left.len() {
            idle_rounds = 0;
        } else if idle_rounds == IDLE_ROUNDS_MAX {
            bar.finish_and_clear();
            return Err(Failure::Load(problems.join("\n")));
        } else {
            idle_rounds += 1;
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        left = failed;
    }
    bar.finish_and_clear();
    Ok(())
}

/// `discovery` has the resource lists that were read, by their paths.
async fn apply_one(
    client: &WebhookClient,
    discovery: &mut HashMap<String, Value>,
    object: &Value,
) -> Result<(), String> {
    let escaped = |segment: &str| utf8_percent_encode(segment, NON_ALPHANUMERIC).to_string();
    let base = match object.api_version().split_once('/') {
        Some((group, version)) => format!("/apis/{}/{}", escaped(group), escaped(version)),
        None => format!("/api/{}", escaped(object.api_version())),
    };
    if !discovery.contains_key(&base) {
        let list = match client
            .request(Method::GET, &base, ("application/json", Vec::new().into()), TIMEOUT)
            .await
        {
            Err(WebhookError::Rejected { code, .. }) if code.as_u16() == 404 => Value::Null,
            other => other.map_err(|error| error.to_string())?,
        };
        discovery.insert(base.clone(), list);
    }
    let is_it = |resource: &&Value| {
        resource.text_at(&["kind"]) == object.kind() && !resource.text_at(&["name"]).contains('/')
    };
    let resource = discovery[&base].items_at(&["resources"]).iter().find(is_it);
    let resource = resource.ok_or_else(|| {
        format!("{} has no such kind; is its CustomResourceDefinition missing?", object.api_version())
    })?;
    let namespace = match object.namespace() {
        _ if resource["namespaced"] != Value::Bool(true) => String::new(),
        "" => "/namespaces/default".to_owned(),
        name => format!("/namespaces/{}", escaped(name)),
    };
    let path = format!(
        "{base}{namespace}/{}/{}?fieldManager=pintle-dev&force=true",
        resource.text_at(&["name"]),
        escaped(object.name())
    );
    // The output of `kubectl get` has these, and they would not fit this server.
    let mut object = object.clone();
    ["uid", "resourceVersion", "managedFields"].into_iter().for_each(|key| drop(object.remove_meta(key)));
    match client
        .request(Method::PATCH, &path, ("application/apply-patch+yaml", to_json(&object).into()), TIMEOUT)
        .await
    {
        Ok(_) => Ok(()),
        Err(WebhookError::Rejected { text, .. }) => Err(text),
        Err(other) => Err(other.to_string()),
    }
}
