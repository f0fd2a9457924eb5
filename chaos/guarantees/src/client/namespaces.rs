//! Creates the namespaces of a workload, and deletes them. It never writes to a namespace that existed
//! before.

use super::{Client, Request};
use crate::workload::Error;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Start of the names of the workload's finalizers. `clean_up` removes no others.
pub(crate) const DOMAIN: &str = "chaos.pintle.dev/";

/// Label of each namespace that a workload creates. Its value is the seed.
const SEED_LABEL: &str = "chaos.pintle.dev/seed";

const NAMESPACES: &str = "/api/v1/namespaces";

/// The namespaces that the workload has tried to create, each with the collections to which it has sent a
/// create.
#[derive(Debug, Default)]
pub(super) struct Created(BTreeMap<String, BTreeSet<String>>);

impl Created {
    pub(super) fn note(&mut self, request: &Request) {
        if request.method != http::Method::POST {
            return;
        }
        let path = request.target.split('?').next().unwrap_or_default();
        let Some((_, rest)) = path.split_once("/namespaces/") else { return };
        let Some((namespace, resource)) = rest.split_once('/') else { return };

        let is_collection = !resource.contains('/') && resource != "localsubjectaccessreviews";
        if is_collection && let Some(collections) = self.0.get_mut(namespace) {
            collections.insert(path.to_owned());
        }
    }
}

impl Client {
    /// Creates the namespace `PREFIX-suffix` through all faults, registers it for `clean_up`, and returns its
    /// name.
    pub(crate) async fn create_namespace(&mut self, suffix: &str) -> Result<String, Error> {
        let name = format!("{}-{suffix}", self.options().prefix);
        let seed = self.options().seed.to_string();
        let get = Request::get(format!("{NAMESPACES}/{name}"));

        // The label alone would not tell a create with a lost response from an earlier run with the same
        // seed.
        if self.require(get.clone(), &[404]).await?.is_acknowledged() {
            return Err(already_exists(&name));
        }
        self.shared.created.lock().0.entry(name.clone()).or_default();

        let metadata = json!({"name": name, "labels": {SEED_LABEL: seed}});
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata});
        if self.require(Request::create(NAMESPACES, namespace), &[409]).await?.is_acknowledged() {
            return Ok(name);
        }

        let existing = self.require(get, &[]).await?.response();
        if existing["metadata"]["labels"][SEED_LABEL] != seed {
            return Err(already_exists(&name));
        }
        Ok(name)
    }

    /// Deletes the namespaces of the workload, and waits until they are gone.
    pub(crate) async fn delete_namespaces(&mut self) -> Result<(), Error> {
        if self.shared.created.lock().0.is_empty() {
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

            tokio::time::sleep(5 * super::RETRY_PAUSE).await;
        }
    }

    async fn remaining_namespaces(&mut self) -> Result<Vec<Value>, Error> {
        let selector = format!("{SEED_LABEL}={}", self.options().seed);
        let list =
            self.require(Request::get(NAMESPACES).with_parameter("labelSelector", &selector), &[]).await?;
        let mut namespaces =
            list.response()["items"].as_array().cloned().ok_or_else(|| Error::rejected(&list))?;

        let created = self.shared.created.lock();
        namespaces.retain(|namespace| created.0.contains_key(name_of(namespace)));
        Ok(namespaces)
    }

    /// One attempt. After a conflict, the next one starts from a new list.
    async fn delete_namespace(&mut self, namespace: &Value) -> Result<(), Error> {
        let name = name_of(namespace);

        if namespace["metadata"]["deletionTimestamp"].is_null() {
            let options = json!({"preconditions": {"uid": namespace["metadata"]["uid"]}});
            self.require(Request::delete(format!("{NAMESPACES}/{name}"), options), &[404, 409]).await?;
        }
        self.remove_finalizers(NAMESPACES, namespace).await?;

        let collections = self.shared.created.lock().0.get(name).cloned().unwrap_or_default();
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
        let finalizers = metadata["finalizers"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let (own, foreign): (Vec<&str>, Vec<&str>) = finalizers.partition(|name| name.starts_with(DOMAIN));
        if own.is_empty() {
            return Ok(());
        }

        let patch =
            json!({"metadata": {"resourceVersion": metadata["resourceVersion"], "finalizers": foreign}});
        self.require(Request::merge_patch(format!("{collection}/{}", name_of(object)), patch), &[404, 409])
            .await?;
        Ok(())
    }
}

pub(crate) fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

fn already_exists(name: &str) -> Error {
    Error::Rejected {
        request: format!("POST {NAMESPACES}"),
        code: 409,
        message: format!("the namespace {name} exists already; choose another prefix"),
    }
}
