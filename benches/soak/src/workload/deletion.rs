//! Deletes what has the labels of a generation or of a run, and nothing else.

use super::Workload;
use super::api::{Call, Error, Reply};
use super::paths::{ADMISSION_COLLECTIONS, CORE, CRDS, NAMESPACES, NODES, RBAC};
use http::StatusCode;
use serde_json::{Value, json};

/// What the workload creates in a namespace, apart from Pods and custom resources.
const CONTENTS: [(&str, &str); 5] = [
    (CORE, "configmaps"),
    (CORE, "events"),
    (CORE, "serviceaccounts"),
    (RBAC, "rolebindings"),
    (RBAC, "roles"),
];

impl Workload {
    /// Namespaces and CRDs may still be terminating afterwards.
    pub(super) async fn delete(&self, selector: &str) -> Result<(), Error> {
        let namespaces = self.api.must(&Call::get(format!("{NAMESPACES}?{selector}"))).await?;
        for namespace in items(&namespaces) {
            self.delete_namespace(&namespace).await?;
        }

        for collection in ADMISSION_COLLECTIONS.into_iter().chain([NODES, CRDS]) {
            self.delete_collection(&format!("{collection}?{selector}")).await?;
        }
        Ok(())
    }

    pub(super) async fn wait_until_deleted(&self, selector: &str) -> Result<(), Error> {
        for collection in [NAMESPACES, CRDS] {
            let list = Call::get(format!("{collection}?{selector}"));
            self.api.until(&list, |reply| reply.status.is_success() && items(reply).is_empty()).await?;
        }
        Ok(())
    }

    async fn delete_namespace(&self, namespace: &Value) -> Result<(), Error> {
        let name = namespace["metadata"]["name"].as_str().unwrap_or_default();
        let path = format!("{NAMESPACES}/{name}");

        // No kubelet will confirm that the Pods have stopped.
        self.delete_collection(&format!("{path}/pods?gracePeriodSeconds=0")).await?;
        self.api.eventually(&Call::delete(&path)).await?;
        if self.has_namespace_controller {
            return Ok(());
        }

        for (api, resource) in CONTENTS {
            self.delete_collection(&format!("{api}/namespaces/{name}/{resource}")).await?;
        }
        self.finalize(&path).await
    }

    /// Removes the finalizer, as the namespace controller would.
    async fn finalize(&self, path: &str) -> Result<(), Error> {
        let current = self.api.send(&Call::get(path)).await?;
        if current.status == StatusCode::NOT_FOUND {
            return Ok(());
        }

        let mut metadata = current.json()["metadata"].clone();
        if let Some(metadata) = metadata.as_object_mut() {
            metadata.remove("resourceVersion");
        }
        let update = Call::update(format!("{path}/finalize"), &json!({"metadata": metadata, "spec": {}}));
        let is_done = |reply: &Reply| reply.status.is_success() || reply.status == StatusCode::NOT_FOUND;
        self.api.until(&update, is_done).await.map(drop)
    }

    /// A user who may not delete a collection has not filled it. That must not keep the others from being deleted.
    async fn delete_collection(&self, path: &str) -> Result<(), Error> {
        let call = Call::delete(path);
        let is_done = |reply: &Reply| {
            call.is_done(reply.status) || (self.is_ending && reply.status == StatusCode::FORBIDDEN)
        };
        self.api.until(&call, is_done).await.map(drop)
    }
}

fn items(list: &Reply) -> Vec<Value> {
    list.json()["items"].as_array().cloned().unwrap_or_default()
}
