//! The custom resource `Mirror`, and its reconciliation: the text of a mirror is copied to a ConfigMap.

use futures_util::StreamExt;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{ApiResource, DeleteParams, GroupVersionKind, ObjectMeta, Patch, PatchParams, PostParams};
use kube::core::object::Object;
use kube::runtime::controller::{Action, Controller};
use kube::runtime::finalizer::{Error as FinalizerError, Event, finalizer};
use kube::runtime::watcher;
use kube::{Api, Client, Resource, ResourceExt};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// Name of the CRD.
pub(super) const CRD_NAME: &str = "mirrors.example.com";
/// Label of all ConfigMaps: whether it is a copy or a [`receipt`].
pub(super) const ROLE: &str = "example.com/role";
const NAMESPACE: &str = "default";
const FINALIZER: &str = "example.com/mirror";
/// Delay before a failed reconciliation is repeated.
const RETRY: Duration = Duration::from_millis(200);

pub(super) type Mirror = Object<MirrorSpec, MirrorStatus>;

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct MirrorSpec {
    pub(super) text: String,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct MirrorStatus {
    /// `metadata.generation` of the text that was copied last.
    pub(super) observed_generation: i64,
}

/// What the replicas of the operator did.
#[derive(Debug, Default)]
pub(super) struct Journal {
    released: Mutex<Vec<String>>,
    errors: Mutex<Vec<String>>,
}

impl Journal {
    /// UIDs of the objects whose finalizer was removed. One is missing if the response was lost.
    pub(super) fn released(&self) -> Vec<String> {
        self.released.lock().clone()
    }

    /// Errors, which are expected while a server is down.
    pub(super) fn errors(&self) -> Vec<String> {
        self.errors.lock().clone()
    }
}

pub(super) fn crd() -> CustomResourceDefinition {
    let text = json!({"type": "string", "maxLength": 20});
    let schema = json!({
        "type": "object",
        "required": ["spec"],
        "properties": {
            "spec": {
                "type": "object", "required": ["text"], "properties": {"text": text},
                "x-kubernetes-validations": [{"rule": "self.text != ''"}],
            },
            "status": {
                "type": "object", "properties": {"observedGeneration": {"type": "integer", "format": "int64"}},
            },
        },
    });
    let crd = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": CRD_NAME},
        "spec": {
            "group": "example.com", "scope": "Namespaced", "names": {"plural": "mirrors", "kind": "Mirror"},
            "versions": [{
                "name": "v1", "served": true, "storage": true, "subresources": {"status": {}},
                "schema": {"openAPIV3Schema": schema},
            }],
        },
    });
    serde_json::from_value(crd).unwrap()
}

pub(super) fn resource() -> ApiResource {
    ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk("example.com", "v1", "Mirror"), "mirrors")
}

pub(super) fn mirrors(client: &Client) -> Api<Mirror> {
    Api::namespaced_with(client.clone(), NAMESPACE, &resource())
}

pub(super) fn config_maps(client: &Client) -> Api<ConfigMap> {
    Api::namespaced(client.clone(), NAMESPACE)
}

/// Name of the ConfigMap that says that a deleted object was cleaned up.
fn receipt(uid: &str) -> String {
    format!("receipt-{uid}")
}

struct Operator {
    client: Client,
    journal: Arc<Journal>,
}

/// Reconciles all mirrors until it is dropped.
pub(super) async fn run(client: Client, journal: Arc<Journal>) {
    let copies = watcher::Config::default().labels(&format!("{ROLE}=copy"));
    let controller = Controller::new_with(mirrors(&client), watcher::Config::default(), resource())
        .owns(config_maps(&client), copies);
    let operator = Arc::new(Operator { client, journal: Arc::clone(&journal) });
    let mut outcomes = std::pin::pin!(controller.run(reconcile, |_, _, _| Action::requeue(RETRY), operator));

    while let Some(outcome) = outcomes.next().await {
        if let Err(error) = outcome {
            journal.errors.lock().push(format!("{error:?}"));
        }
    }
}

async fn reconcile(
    mirror: Arc<Mirror>,
    operator: Arc<Operator>,
) -> Result<Action, FinalizerError<kube::Error>> {
    let is_cleanup = mirror.metadata.deletion_timestamp.is_some() && !mirror.finalizers().is_empty();
    let uid = mirror.uid().unwrap();
    let event = |event: Event<Mirror>| async {
        match event {
            Event::Apply(mirror) => operator.copy(&mirror).await,
            Event::Cleanup(mirror) => operator.clean_up(&mirror).await,
        }
    };

    let action = finalizer(&mirrors(&operator.client), FINALIZER, mirror, event).await?;
    if is_cleanup {
        operator.journal.released.lock().push(uid);
    }
    Ok(action)
}

impl Operator {
    /// Copies the text of a mirror to its ConfigMap, and notes it in the status.
    async fn copy(&self, mirror: &Mirror) -> kube::Result<Action> {
        let copy = ConfigMap {
            metadata: ObjectMeta {
                name: Some(mirror.name_any()),
                labels: Some([(ROLE.to_owned(), "copy".to_owned())].into()),
                owner_references: mirror.controller_owner_ref(&resource()).map(|owner| vec![owner]),
                ..ObjectMeta::default()
            },
            data: Some([("text".to_owned(), mirror.spec.text.clone())].into()),
            ..ConfigMap::default()
        };
        let params = PatchParams::apply("mirror-operator").force();
        config_maps(&self.client).patch(&mirror.name_any(), &params, &Patch::Apply(copy)).await?;

        let status =
            json!({"status": MirrorStatus { observed_generation: mirror.metadata.generation.unwrap() }});
        let params = PatchParams::default();
        mirrors(&self.client).patch_status(&mirror.name_any(), &params, &Patch::Merge(status)).await?;
        Ok(Action::await_change())
    }

    /// Deletes the ConfigMap of a deleted mirror, and writes a receipt. Repeating it changes nothing.
    async fn clean_up(&self, mirror: &Mirror) -> kube::Result<Action> {
        let config_maps = config_maps(&self.client);
        match config_maps.delete(&mirror.name_any(), &DeleteParams::default()).await {
            Ok(_) => {}
            Err(kube::Error::Api(status)) if status.is_not_found() => {}
            Err(error) => return Err(error),
        }

        let receipt = ConfigMap {
            metadata: ObjectMeta {
                name: mirror.uid().as_deref().map(receipt),
                labels: Some([(ROLE.to_owned(), "receipt".to_owned())].into()),
                ..ObjectMeta::default()
            },
            data: Some([("uid".to_owned(), mirror.uid().unwrap())].into()),
            ..ConfigMap::default()
        };
        match config_maps.create(&PostParams::default(), &receipt).await {
            Ok(_) => Ok(Action::await_change()),
            Err(kube::Error::Api(status)) if status.is_already_exists() => Ok(Action::await_change()),
            Err(error) => Err(error),
        }
    }
}
