//! Deletes what has the labels of a generation or of a run, and nothing else.

use super::Workload;
use super::api::{Error, Reply};
use super::paths::{ADMISSION_COLLECTIONS, CORE, CRDS, NAMESPACES, NODES, RBAC};
use crate::Call;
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
        for name in self.names(NAMESPACES, selector).await? {
            self.delete_namespace(&name).await?;
        }
        for collection in ADMISSION_COLLECTIONS.into_iter().chain([NODES]) {
            self.delete_collection(&format!("{collection}?{selector}")).await?;
        }

        // A delete of the collection skips their finalizer, and so leaves their custom resources in storage.
        for name in self.names(CRDS, selector).await? {
            self.api.eventually(&Call::delete(format!("{CRDS}/{name}"))).await?;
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

    async fn names(&self, collection: &str, selector: &str) -> Result<Vec<String>, Error> {
        let list = self.api.must(&Call::get(format!("{collection}?{selector}"))).await?;
        let name = |item: &Value| Some(item["metadata"]["name"].as_str()?.to_owned());
        Ok(items(&list).iter().filter_map(name).collect())
    }

    async fn delete_namespace(&self, name: &str) -> Result<(), Error> {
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
