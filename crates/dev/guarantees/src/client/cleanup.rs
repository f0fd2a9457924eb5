//! Creates the namespaces and CRDs of a workload, and deletes them. It never writes to one that existed before.

use super::{Client, RETRY_PAUSE, Request};
use crate::error::Error;
use crate::metadata::{finalizers_of, is_terminating, name_of};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Start of the names of the workload's finalizers. `clean_up` removes no others.
pub(crate) const DOMAIN: &str = "chaos.pintle.dev/";

/// Label of each namespace and CRD that a workload creates. Its value is the seed.
const SEED_LABEL: &str = "chaos.pintle.dev/seed";

const NAMESPACES: &str = "/api/v1/namespaces";
pub(crate) const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/// What the workload has tried to create.
#[derive(Debug, Default)]
pub(super) struct Created {
    /// Each with the collections in which objects may have finalizers of the workload.
    namespaces: BTreeMap<String, BTreeSet<String>>,
    crds: BTreeSet<String>,
}

impl Created {
    pub(super) fn note(&mut self, request: &Request) {
        if request.method != http::Method::POST {
            return;
        }
        let path = request.target.split('?').next().unwrap_or_default();
        let Some((_, rest)) = path.split_once("/namespaces/") else { return };
        let Some((namespace, resource)) = rest.split_once('/') else { return };

        let is_collection = !resource.contains('/') && resource != "localsubjectaccessreviews";
        if is_collection && let Some(collections) = self.namespaces.get_mut(namespace) {
            collections.insert(path.to_owned());
        }
    }
}

impl Client {
    /// Creates the namespace `PREFIX-suffix` through all faults, registers it for `clean_up`, and returns its
    /// name.
    pub(crate) async fn create_namespace(&mut self, suffix: &str) -> Result<String, Error> {
        let name = format!("{}-{suffix}", self.options().prefix);

        self.require_unused(NAMESPACES, &name).await?;
        self.shared.created.lock().namespaces.entry(name.clone()).or_default();

        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        self.create_labeled(NAMESPACES, namespace).await?;
        Ok(name)
    }

    /// Fails if the object exists. The label alone would not tell a create with a lost response from an earlier
    /// run with the same seed.
    async fn require_unused(&mut self, collection: &str, name: &str) -> Result<(), Error> {
        let get = Request::get(format!("{collection}/{name}"));

        if self.require(get, &[404]).await?.is_acknowledged() {
            return Err(already_exists(collection, name));
        }
        Ok(())
    }

    /// Creates an object outside of all namespaces, with the label of the seed.
    async fn create_labeled(&mut self, collection: &str, mut object: Value) -> Result<(), Error> {
        let name = name_of(&object).to_owned();
        let seed = self.options().seed.to_string();
        object["metadata"]["labels"][SEED_LABEL] = seed.as_str().into();

        if self.require(Request::create(collection, object), &[409]).await?.is_acknowledged() {
            return Ok(());
        }

        let existing = self.require(Request::get(format!("{collection}/{name}")), &[]).await?.response();
        if existing["metadata"]["labels"][SEED_LABEL] != seed {
            return Err(already_exists(collection, &name));
        }
        Ok(())
    }

    /// The objects with the label of the seed. Some may be of another run.
    async fn list_labeled(&mut self, collection: &str) -> Result<Vec<Value>, Error> {
        let selector = format!("{SEED_LABEL}={}", self.options().seed);
        let list =
            self.require(Request::get(collection).with_parameter("labelSelector", &selector), &[]).await?;

        list.response()["items"].as_array().cloned().ok_or_else(|| Error::rejected(&list))
    }

    /// Deletes the namespaces of the workload, and waits until they are gone.
    pub(crate) async fn delete_namespaces(&mut self) -> Result<(), Error> {
        if self.shared.created.lock().namespaces.is_empty() {
            return Ok(());
        }

        loop {
            let remaining = self.remaining_namespaces().await?;
            if remaining.is_empty() {
                return Ok(());
            }

            if self.is_out_of_time() {
                let names: Vec<&str> = remaining.iter().map(name_of).collect();
                return Err(Error::Timeout(format!("the removal of the namespaces {}", names.join(", "))));
            }

            // An error in one namespace must not keep the others.
            let mut result = Ok(());
            for namespace in &remaining {
                result = result.and(self.delete_namespace(namespace).await);
            }
            result?;

            tokio::time::sleep(5 * RETRY_PAUSE).await;
        }
    }

    async fn remaining_namespaces(&mut self) -> Result<Vec<Value>, Error> {
        let mut namespaces = self.list_labeled(NAMESPACES).await?;

        let created = self.shared.created.lock();
        namespaces.retain(|namespace| created.namespaces.contains_key(name_of(namespace)));
        Ok(namespaces)
    }

    /// One attempt. After a conflict, the next one starts from a new list.
    async fn delete_namespace(&mut self, namespace: &Value) -> Result<(), Error> {
        let name = name_of(namespace);

        if !is_terminating(namespace) {
            let options = json!({"preconditions": {"uid": namespace["metadata"]["uid"]}});
            self.require(Request::delete(format!("{NAMESPACES}/{name}"), options), &[404, 409]).await?;
        }
        self.remove_finalizers(NAMESPACES, namespace).await?;

        let collections = self.shared.created.lock().namespaces.get(name).cloned().unwrap_or_default();
        for collection in collections {
            // A scenario may have failed because the resource is forbidden or not served.
            let list = self.require(Request::get(&collection), &[403, 404]).await?.response();

            for object in list["items"].as_array().into_iter().flatten() {
                self.remove_finalizers(&collection, object).await?;
            }
        }
        Ok(())
    }

    async fn remove_finalizers(&mut self, collection: &str, object: &Value) -> Result<(), Error> {
        let metadata = &object["metadata"];
        let (own, foreign): (Vec<&str>, Vec<&str>) =
            finalizers_of(object).partition(|name| name.starts_with(DOMAIN));
        if own.is_empty() {
            return Ok(());
        }

        let patch =
            json!({"metadata": {"resourceVersion": metadata["resourceVersion"], "finalizers": foreign}});
        self.require(Request::merge_patch(format!("{collection}/{}", name_of(object)), patch), &[404, 409])
            .await?;
        Ok(())
    }

    /// Creates a CRD through all faults, and registers it for `clean_up`.
    pub(crate) async fn create_crd(&mut self, crd: Value) -> Result<(), Error> {
        let name = name_of(&crd).to_owned();

        self.require_unused(CRDS, &name).await?;
        self.shared.created.lock().crds.insert(name);
        self.create_labeled(CRDS, crd).await
    }

    /// Deletes the CRDs of the workload, and waits until they are gone.
    pub(crate) async fn delete_crds(&mut self) -> Result<(), Error> {
        let created = self.shared.created.lock().crds.clone();
        if created.is_empty() {
            return Ok(());
        }

        loop {
            let mut remaining = self.list_labeled(CRDS).await?;
            remaining.retain(|crd| created.contains(name_of(crd)));
            let Some(crd) = remaining.first() else { return Ok(()) };
            let name = name_of(crd);

            if !is_terminating(crd) {
                let options = json!({"preconditions": {"uid": crd["metadata"]["uid"]}});
                self.require(Request::delete(format!("{CRDS}/{name}"), options), &[404, 409]).await?;
            }

            if self.is_out_of_time() {
                return Err(Error::Timeout(format!("the removal of the CRD {name}")));
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

fn already_exists(collection: &str, name: &str) -> Error {
    Error::Rejected {
        request: format!("POST {collection}"),
        code: 409,
        message: format!("{name} exists already; choose another prefix"),
    }
}
