//! Secrets that a pod references. A ServiceAccount can restrict its pods to the secrets that it lists.

use crate::{Attributes, Rejection};
use pintle_meta::{Object, Status, Value};
use std::collections::HashSet;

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
pub(super) fn check_secrets(
    attributes: &Attributes<'_>,
    pod: &Value,
    account: &Value,
) -> Result<(), Rejection> {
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
pub(super) fn check_ephemeral_secrets(pod: &Value, account: &Value) -> Result<(), Rejection> {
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
