//! ServiceAccount: gives every new pod an existing ServiceAccount, mounts its token, and sets its image pull
//! secrets.
//!
//! ```text
//! account   the pod's, or `default`; the pod is rejected if the account does not exist
//! volume    token, CA bundle of the API and namespace, mounted in each container that has no other mount at
//!           that path
//! secrets   if the account enforces mountable secrets, the pod may reference only those that it lists
//! ```

#[cfg(test)]
mod tests;

use crate::plugins::with_item;
use crate::{Attributes, Lister, Mutates, Operation, Rejection, Validates, WatchedResource};
use pintle_catalog::fields::{definition, items_mut, set_at};
use pintle_catalog::references::pod_secrets;
use pintle_meta::value::parse;
use pintle_meta::{GroupResource, Object, Status, Value};
use pintle_schema::Struct;
use pintle_sources::Sources;
use std::collections::HashSet;
use std::sync::Arc;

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

        check_secrets(attributes, pod, &account)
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
                check_secrets(attributes, pod, &account)
            }
            (Operation::Update { .. }, "ephemeralcontainers") => {
                let account = account_of(attributes, pod, lister)?;
                check_ephemeral_secrets(pod, &account)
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
    } else if projects_token(pod) {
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

/// Annotation of a ServiceAccount that restricts its pods to the secrets that it lists.
const ENFORCE: &str = "kubernetes.io/enforce-mountable-secrets";
/// Container lists of a pod, and the word for one container in errors.
const CONTAINERS: [(&str, &str); 2] = [("initContainers", "init container"), ("containers", "container")];

/// A secret that a pod references.
struct SecretReference<'a> {
    secret: &'a str,
    /// Where the pod does that, for errors.
    location: String,
}

/// Checks the secrets of a new pod.
///
/// # Errors
/// 403 for the first secret that the account does not list.
fn check_secrets(attributes: &Attributes<'_>, pod: &Value, account: &Value) -> Result<(), Rejection> {
    if !is_enforced(account) {
        return Ok(());
    }

    let volumes = pod.items_at(&["spec", "volumes"]).iter().filter_map(named_by_volume);
    let containers = CONTAINERS.iter().flat_map(|(list, kind)| {
        pod.items_at(&["spec", list]).iter().flat_map(move |container| named_by(container, kind))
    });
    if let Some(why) = unlisted(volumes.chain(containers), account) {
        return Err(attributes.forbid(pod, why));
    }

    if let Some(why) = unlisted_pull_secret(pod, account) {
        return Err(attributes.forbid(pod, why));
    }
    Ok(())
}

/// Checks the secrets of ephemeral containers.
///
/// # Errors
/// Unclassified, as in kube-apiserver, for the first secret that the account does not list.
fn check_ephemeral_secrets(pod: &Value, account: &Value) -> Result<(), Rejection> {
    if !is_enforced(account) {
        return Ok(());
    }

    let containers = pod.items_at(&["spec", "ephemeralContainers"]).iter();
    let named = containers.flat_map(|container| named_by(container, "ephemeral container"));
    if let Some(why) = unlisted(named, account) {
        return Err(Status::unclassified(why).into());
    }
    Ok(())
}

fn is_enforced(account: &Value) -> bool {
    let enforced = account.annotations().and_then(|annotations| annotations.get(ENFORCE));
    // The values that Go's strconv.ParseBool reads as true.
    matches!(enforced.and_then(Value::as_str), Some("1" | "t" | "T" | "true" | "TRUE" | "True"))
}

fn named_by_volume(volume: &Value) -> Option<SecretReference<'_>> {
    let source = volume.get("secret").filter(|source| !source.is_null())?;
    let secret = source.text_at(&["secretName"]);
    Some(SecretReference { secret, location: format!("volume with secret.secretName=\"{secret}\"") })
}

/// Secrets that a container's environment references.
fn named_by<'a>(container: &'a Value, kind: &'a str) -> impl Iterator<Item = SecretReference<'a>> {
    let container_name = container.text_at(&["name"]);
    let variables = container.items_at(&["env"]).iter().filter_map(move |variable| {
        let secret = secret_at(variable, &["valueFrom", "secretKeyRef"])?;
        let name = variable.text_at(&["name"]);
        let location =
            format!("{kind} {container_name} with envVar {name} referencing secret.secretName=\"{secret}\"");
        Some(SecretReference { secret, location })
    });

    let whole = container.items_at(&["envFrom"]).iter().filter_map(move |from| {
        let secret = secret_at(from, &["secretRef"])?;
        let location =
            format!("{kind} {container_name} with envFrom referencing secret.secretName=\"{secret}\"");
        Some(SecretReference { secret, location })
    });

    variables.chain(whole)
}

fn secret_at<'a>(object: &'a Value, path: &[&str]) -> Option<&'a str> {
    object.at(path).filter(|reference| !reference.is_null()).map(|reference| reference.text_at(&["name"]))
}

fn unlisted<'a>(mut named: impl Iterator<Item = SecretReference<'a>>, account: &Value) -> Option<String> {
    let referenced = referenced(account, "secrets");
    let SecretReference { location, .. } = named.find(|reference| !referenced.contains(reference.secret))?;

    let account = account.name();
    Some(format!(
        "{location} is not allowed because service account {account} does not reference that secret"
    ))
}

fn unlisted_pull_secret(pod: &Value, account: &Value) -> Option<String> {
    let names = pod.items_at(&["spec", "imagePullSecrets"]).iter().map(|secret| secret.text_at(&["name"]));
    let referenced = referenced(account, "imagePullSecrets");
    let (at, name) = names.enumerate().find(|(_, name)| !referenced.contains(name))?;

    let account = account.name();
    Some(format!(
        "imagePullSecrets[{at}].name=\"{name}\" is not allowed because service account {account} does not \
         reference that imagePullSecret"
    ))
}

/// The names of the secrets in one of the service account's lists. Both this list and the pod's can be long.
fn referenced<'a>(account: &'a Value, list: &str) -> HashSet<&'a str> {
    account.items_at(&[list]).iter().map(|secret| secret.text_at(&["name"])).collect()
}

/// Mount path. Client libraries read it from here.
const PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// Prefix of the volume's name.
const PREFIX: &str = "kube-api-access-";

const VOLUMES: [&str; 2] = ["spec", "volumes"];
const MOUNTS: &str = "volumeMounts";

/// Volume source. The token expires after an hour and 7 seconds. This value identifies tokens from this
/// plugin, whose lifetime is extended for clients that don't reload them.
const SOURCE: &str = r#"{
    "sources": [
        {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
        {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
        {"downwardAPI": {"items": [
            {"path": "namespace", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}}
        ]}}
    ],
    "defaultMode": 420
}"#;

/// Projected volume for access to the API: service account token, CA bundle and namespace. Its source is parsed once.
#[derive(Debug)]
struct TokenVolume {
    source: Value,
    sources: Sources,
}

impl TokenVolume {
    fn new() -> TokenVolume {
        let source = parse(SOURCE.as_bytes()).expect("it is JSON");
        TokenVolume { source, sources: Sources }
    }

    /// Mounts the volume in every container that has no other mount at its path. Uses the pod's existing
    /// volume with the name prefix, if there is one.
    fn mount(&self, schema: &Struct, pod: &mut Value) {
        let mut names = pod.items_at(&VOLUMES).iter().map(|volume| volume.text_at(&["name"]));
        let found = names.find(|name| name.starts_with(PREFIX)).map(str::to_owned);
        let is_new = found.is_none();
        let name = found.unwrap_or_else(|| format!("{PREFIX}{}", self.sources.name_suffix()));

        let mount = [("name", name.as_str().into()), ("readOnly", true.into()), ("mountPath", PATH.into())];
        let mount = Value::from(mount);
        let mut is_mounted = false;
        for list in ["initContainers", "containers"] {
            if pod.items_at(&["spec", list]).iter().all(has_mount) {
                continue;
            }

            let schema_of_container = definition("io.k8s.api.core.v1.Container");
            for container in items_mut(pod, &["spec", list]) {
                if has_mount(container) {
                    continue;
                }

                let mounts = with_item(container, &[MOUNTS], mount.clone());
                set_at(schema_of_container, container, &[MOUNTS], mounts);
                is_mounted = true;
            }
        }

        if is_new && is_mounted {
            let volume = Value::from([("name", name.into()), ("projected", self.source.clone())]);
            let volumes = with_item(pod, &VOLUMES, volume);
            set_at(schema, pod, &VOLUMES, volumes);
        }
    }
}

fn has_mount(container: &Value) -> bool {
    container.items_at(&[MOUNTS]).iter().any(|mount| mount.text_at(&["mountPath"]) == PATH)
}

/// Whether the pod has a projected volume with a service account token.
fn projects_token(pod: &Value) -> bool {
    let has_token = |source: &Value| source.get("serviceAccountToken").is_some_and(|token| !token.is_null());
    pod.items_at(&VOLUMES)
        .iter()
        .any(|volume| volume.items_at(&["projected", "sources"]).iter().any(has_token))
}
