//! ServiceAccount: gives every new pod an existing ServiceAccount, mounts its token, and sets its image pull
//! secrets.
//!
//! ```text
//! account   the pod's, or `default`; the pod is rejected if the account does not exist
//! volume    token, CA bundle of the API and namespace, mounted in each container that has no other mount at
//!           that path
//! secrets   if the account enforces mountable secrets, the pod may reference only those that it lists
//! ```

mod secrets;
mod volume;

use crate::{Attributes, Lister, Mutates, Operation, Rejection, Validates, WatchedResource};
use pintle_catalog::fields::set_at;
use pintle_catalog::references::pod_secrets;
use pintle_meta::{GroupResource, Object, Status, Value};
use std::sync::Arc;
use volume::TokenVolume;

/// ServiceAccount of pods that name none.
const DEFAULT: &str = "default";
/// Annotation of mirror pods: the kubelet creates them for its static pods.
const MIRROR: &str = "kubernetes.io/config.mirror";

const NAME: [&str; 2] = ["spec", "serviceAccountName"];
const AUTOMOUNT: &str = "automountServiceAccountToken";
const PULL_SECRETS: &str = "imagePullSecrets";

/// Upstream: serviceaccount.Plugin
#[derive(Debug)]
pub(crate) struct ServiceAccount {
    volume: TokenVolume,
}

impl ServiceAccount {
    pub(crate) fn new() -> ServiceAccount {
        ServiceAccount { volume: TokenVolume::new() }
    }
}

impl Mutates for ServiceAccount {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        pod: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        if !attributes.creates_object() {
            return Ok(());
        }
        // The kubelet deletes a mirror pod that differs from what it sent.
        if is_mirror(pod) {
            return check_mirror(attributes, pod);
        }

        if pod.text_at(&NAME).is_empty() {
            for name in ["serviceAccountName", "serviceAccount"] {
                set_at(attributes.schema, pod, &["spec", name], DEFAULT);
            }
        }

        let account = account_of(attributes, pod, lister)?;
        if mounts_token(pod, &account) {
            self.volume.mount(attributes.schema, pod);
        }

        let has_secrets = pod.at(&["spec", PULL_SECRETS]).is_some_and(|secrets| !secrets.is_empty());
        if !has_secrets
            && let Some(secrets) = account.get(PULL_SECRETS)
            && !secrets.is_empty()
        {
            set_at(attributes.schema, pod, &["spec", PULL_SECRETS], secrets.clone());
        }

        secrets::check_secrets(attributes, pod, &account)
    }
}

impl Validates for ServiceAccount {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        pod: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        match (attributes.operation, attributes.subresource) {
            (Operation::Create, "") if is_mirror(pod) => check_mirror(attributes, pod),
            (Operation::Create, "") => {
                let account = account_of(attributes, pod, lister)?;
                secrets::check_secrets(attributes, pod, &account)
            }
            (Operation::Update { .. }, "ephemeralcontainers") => {
                let account = account_of(attributes, pod, lister)?;
                secrets::check_ephemeral_secrets(pod, &account)
            }
            _ => Ok(()),
        }
    }
}

fn is_mirror(pod: &Value) -> bool {
    pod.annotations().is_some_and(|annotations| annotations.contains_key(MIRROR))
}

/// Rejects mirror pods with references to API objects: their static pods run already, without them.
fn check_mirror(attributes: &Attributes<'_>, pod: &Value) -> Result<(), Rejection> {
    let why = if !pod.text_at(&NAME).is_empty() {
        "a mirror pod may not reference service accounts"
    } else if pod_secrets(pod).next().is_some() {
        "a mirror pod may not reference secrets"
    } else if volume::projects_token(pod) {
        "a mirror pod may not use ServiceAccountToken volume projections"
    } else {
        return Ok(());
    };
    Err(attributes.forbid(pod, why))
}

fn account_of(
    attributes: &Attributes<'_>,
    pod: &Value,
    lister: &dyn Lister,
) -> Result<Arc<Value>, Rejection> {
    let namespace = attributes.namespace;
    let name = pod.text_at(&NAME);
    if name.is_empty() {
        let why = format!("no service account specified for pod {namespace}/{}", pod.name());
        return Err(attributes.forbid(pod, why));
    }

    if let Some(account) = lister.get(WatchedResource::ServiceAccounts, name)? {
        return Ok(account);
    }

    let missing = Status::not_found(&GroupResource::new("", "serviceaccount"), name);
    let why = format!("error looking up service account {namespace}/{name}: {missing}");
    let rejection = attributes.forbid(pod, why);
    // A controller creates it soon after the namespace.
    Err(if name == DEFAULT { rejection.early() } else { rejection })
}

/// Whether the token is mounted: as the pod sets it, else as the account sets it, else yes.
fn mounts_token(pod: &Value, account: &Value) -> bool {
    let setting = |value: Option<&Value>| value.and_then(Value::as_bool);
    setting(pod.at(&["spec", AUTOMOUNT])).or_else(|| setting(account.get(AUTOMOUNT))).unwrap_or(true)
}

#[cfg(test)]
mod tests;
