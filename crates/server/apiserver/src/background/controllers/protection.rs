//! Removes the finalizers of the admission plugin StorageObjectInUseProtection from deleted objects that
//! nothing uses, and adds them to living objects that lack them.
//!
//! Upstream: pvcprotection.Controller, pvprotection.Controller, vacprotection.Controller

use super::lister::{Key, Lister, remove_finalizer};
use super::queue::Synced;
use futures_util::future::join_all;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Object, ObjectMut, Status, Value};
use pintle_resources::cache_status;
use pintle_watchcache::Freshness;
use std::sync::Arc;
use std::time::Duration;

/// Interval at which the users of a deleted object are looked for again.
const INTERVAL: Duration = Duration::from_secs(1);

/// A controller that protects the objects of one resource.
struct Rule {
    /// Name of the controller.
    name: &'static str,
    group: &'static str,
    plural: &'static str,
    finalizer: &'static str,
    /// Resources of the core group whose objects may use them.
    users: &'static [&'static str],
    /// Whether the first object uses the second.
    uses: fn(&Value, &Value) -> bool,
}

const RULES: [Rule; 3] = [
    Rule {
        name: "pvc-protection-controller",
        group: "",
        plural: "persistentvolumeclaims",
        finalizer: "kubernetes.io/pvc-protection",
        users: &["pods"],
        uses: uses_claim,
    },
    Rule {
        name: "pv-protection-controller",
        group: "",
        plural: "persistentvolumes",
        finalizer: "kubernetes.io/pv-protection",
        users: &["persistentvolumeclaims"],
        uses: uses_volume,
    },
    Rule {
        name: "volumeattributesclass-protection-controller",
        group: "storage.k8s.io",
        plural: "volumeattributesclasses",
        finalizer: "kubernetes.io/vac-protection",
        users: &["persistentvolumes", "persistentvolumeclaims"],
        uses: uses_class,
    },
];

pub(super) async fn run(server: Arc<Server>) {
    join_all(RULES.iter().map(|rule| run_rule(&server, rule)).collect::<Vec<_>>()).await;
}

async fn run_rule(server: &Arc<Server>, rule: &Rule) {
    let client = ControllerClient { server, name: rule.name };
    let lister = Lister::built_in(server, rule.group, rule.plural);
    lister.sync_each(rule.name, |_| true, |key| sync(client, rule, &lister, key)).await;
}

async fn sync(client: ControllerClient<'_>, rule: &Rule, lister: &Lister, key: Key) -> Synced {
    let Some(object) = lister.get(&key.namespace, &key.name, Freshness::Any).await? else { return Ok(None) };
    let is_protected = object.finalizers().any(|finalizer| finalizer == rule.finalizer);
    let is_deleted = object.deletion_timestamp().is_some();

    if !is_protected && !is_deleted {
        let mut protected = object.clone();
        protected.set_finalizers(object.finalizers().chain([rule.finalizer]));
        client.update_if(&lister.endpoint, protected, Vec::new()).await?;
    } else if is_protected && is_deleted {
        let namespace = if lister.endpoint.is_namespaced() { Some(key.namespace.as_str()) } else { None };
        if is_in_use(client.server, rule, namespace, &object).await? {
            return Ok(Some(INTERVAL));
        }
        client.change(&lister.endpoint, &object, |object| remove_finalizer(object, rule.finalizer)).await?;
    }
    Ok(None)
}

/// Looks for users of `object` in `namespace`, or in all if that is `None`.
async fn is_in_use(
    server: &Server,
    rule: &Rule,
    namespace: Option<&str>,
    object: &Value,
) -> Result<bool, Status> {
    for plural in rule.users {
        let users = Lister::built_in(server, "", plural);
        let mut entries = users.list(namespace, Freshness::Latest).await?;

        while let Some(entry) = entries.next().await.map_err(cache_status)? {
            if (rule.uses)(&users.decode(&entry)?, object) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// A pod without a node does not count: no kubelet starts it with a deleted claim.
fn uses_claim(pod: &Value, claim: &Value) -> bool {
    if pod.text_at(&["spec", "nodeName"]).is_empty() {
        return false;
    }

    let is_shut_down = pod.deletion_grace_period_seconds() == Some(0);
    let is_controlling_pod =
        |owner: &Value| owner.text_at(&["uid"]) == pod.uid() && owner["controller"] == Value::Bool(true);
    let is_owner = claim.owner_references().iter().any(is_controlling_pod);

    let names_claim = |volume: &Value| {
        if volume.get("ephemeral").is_none() {
            return volume.text_at(&["persistentVolumeClaim", "claimName"]) == claim.name();
        }
        is_owner && !is_shut_down && format!("{}-{}", pod.name(), volume.text_at(&["name"])) == claim.name()
    };
    pod.items_at(&["spec", "volumes"]).iter().any(names_claim)
}

/// The phase alone does not decide: without a controller manager, a volume stays Bound after its claim is
/// gone.
fn uses_volume(claim: &Value, volume: &Value) -> bool {
    let claim_ref = |key: &str| volume.text_at(&["spec", "claimRef", key]);
    volume.text_at(&["status", "phase"]) == "Bound"
        && claim_ref("namespace") == claim.namespace()
        && claim_ref("name") == claim.name()
}

fn uses_class(user: &Value, class: &Value) -> bool {
    let paths: [&[&str]; 3] = [
        &["spec", "volumeAttributesClassName"],
        &["status", "currentVolumeAttributesClassName"],
        &["status", "modifyVolumeStatus", "targetVolumeAttributesClassName"],
    ];
    paths.iter().any(|path| user.text_at(path) == class.name())
}
