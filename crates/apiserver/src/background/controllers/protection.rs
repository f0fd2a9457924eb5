//! Removes the finalizers of the admission plugin StorageObjectInUseProtection from deleted objects that
//! nothing uses, and adds them to living objects that lack them.
//!
//! Upstream: pvcprotection.Controller, pvprotection.Controller, vacprotection.Controller

use super::lister::{Key, Lister, remove_finalizer};
use super::queue::Synced;
use futures_util::future::join_all;
use pintle_handlers::{ControllerClient, Server};
use pintle_meta::{Object, ObjectMut, Value};
use pintle_watchcache::Freshness;
use std::sync::Arc;
use std::time::Duration;

/// Interval at which the users of a deleted object are looked for again.
const INTERVAL: Duration = Duration::from_secs(1);

/// Protected objects.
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
    let is_protected = object.finalizers().any(|own| own == rule.finalizer);
    let is_deleted = object.deletion_timestamp().is_some();
    if !is_protected && !is_deleted {
        let mut protected = object.clone();
        protected.set_finalizers(object.finalizers().chain([rule.finalizer]));
        return client.update_if(&lister.endpoint, protected, Vec::new()).await.map(|_| None);
    }
    if !is_protected || !is_deleted {
        return Ok(None);
    }

    for plural in rule.users {
        let users = Lister::built_in(client.server, "", plural);
        for entry in users
            .list(lister.endpoint.is_namespaced().then_some(&key.namespace), Freshness::Latest)
            .await?
            .iter()
        {
            if (rule.uses)(&users.decode(entry)?, &object) {
                return Ok(Some(INTERVAL));
            }
            tokio::task::coop::consume_budget().await;
        }
    }
    client.change(&lister.endpoint, &object, |object| remove_finalizer(object, rule.finalizer)).await?;
    Ok(None)
}

/// A pod without a node does not count: no kubelet starts it with a deleted claim.
fn uses_claim(pod: &Value, claim: &Value) -> bool {
    let is_shut_down = pod.deletion_grace_period_seconds() == Some(0);
    let is_pod = |owner: &Value| owner.text_at(&["uid"]) == pod.uid();
    let is_owner = claim
        .owner_references()
        .iter()
        .any(|owner| is_pod(owner) && owner["controller"] == Value::Bool(true));
    let names_claim = |volume: &Value| match volume.get("ephemeral") {
        Some(_) => {
            is_owner
                && !is_shut_down
                && format!("{}-{}", pod.name(), volume.text_at(&["name"])) == claim.name()
        }
        None => volume.text_at(&["persistentVolumeClaim", "claimName"]) == claim.name(),
    };
    !pod.text_at(&["spec", "nodeName"]).is_empty()
        && pod.items_at(&["spec", "volumes"]).iter().any(names_claim)
}

/// The phase alone does not decide: without a controller manager, a volume stays Bound after its claim is gone.
fn uses_volume(claim: &Value, volume: &Value) -> bool {
    let named = |key: &str| volume.text_at(&["spec", "claimRef", key]);
    volume.text_at(&["status", "phase"]) == "Bound"
        && (named("namespace"), named("name")) == (claim.namespace(), claim.name())
}

fn uses_class(user: &Value, class: &Value) -> bool {
    let paths: [&[&str]; 3] = [
        &["spec", "volumeAttributesClassName"],
        &["status", "currentVolumeAttributesClassName"],
        &["status", "modifyVolumeStatus", "targetVolumeAttributesClassName"],
    ];
    paths.iter().any(|path| user.text_at(path) == class.name())
}
