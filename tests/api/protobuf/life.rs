//! Life cycle of one object, up to the deletion of its collection.

use super::client::{Client, enveloped};
use crate::fixtures::{Example, json_text, to_meta};
use pintle_meta::{Object, Value};
use pintle_samples::recordings::differences;
use pintle_schema::Resource;
use pintle_schema::resource::Version;
use serde_json::json;

pub(crate) struct Lifecycle<'a> {
    client: &'a mut Client,
    version: &'static Version,
    resource: &'static Resource,
    object: Value,
    collection: String,
    /// States of the object, in order, as reads returned them.
    states: Vec<Value>,
}

/// Expected events of a watch on the collection after revision `since`.
pub(crate) struct ExpectedEvents {
    pub(crate) collection: String,
    pub(crate) since: String,
    pub(crate) name: String,
    pub(crate) states: Vec<Value>,
}

impl<'a> Lifecycle<'a> {
    pub(crate) fn new(client: &'a mut Client, entry: &Value) -> Lifecycle<'a> {
        let Example { resource, version, object, collection } = Example::new(entry);
        Lifecycle { client, version, resource, object, collection, states: Vec::new() }
    }

    pub(crate) async fn run(&mut self) -> ExpectedEvents {
        let before = self.client.document("GET", &self.collection, b"", 200).await;
        let created = self.client.document("POST", &self.collection, &enveloped(&self.object), 201).await;
        let path = format!("{}/{}", self.collection, created.name());
        let mut current = created.clone();
        // The server writes the status of a new FlowSchema.
        if self.resource.names.plural == "flowschemas" {
            self.states.push(created.clone());
            while current.resource_version() == created.resource_version() {
                current = self.client.document("GET", &path, b"", 200).await;
            }
        }
        self.check_write(&path, current).await;

        self.update(&path).await;
        let patch = r#"{"metadata":{"annotations":{"patched":"yes"}}}"#;
        let patched = self.client.patch(&path, patch).await;
        self.check_write(&path, patched).await;
        self.subresources(&path).await;
        self.check_list(created.name()).await;
        self.delete(&path).await;

        ExpectedEvents {
            collection: self.collection.clone(),
            since: before.text_at(&["metadata", "resourceVersion"]).to_owned(),
            name: created.name().to_owned(),
            states: std::mem::take(&mut self.states),
        }
    }

    async fn update(&mut self, path: &str) {
        let mut object = self.client.document("GET", path, b"", 200).await;
        *object.entry_at(&["metadata", "labels", "updated"]).unwrap() = "yes".into();
        let updated = self.client.document("PUT", path, &enveloped(&object), 200).await;
        assert_eq!(updated.text_at(&["metadata", "labels", "updated"]), "yes");
        self.check_write(path, updated).await;
    }

    /// Reads and writes the status and scale subresources.
    async fn subresources(&mut self, path: &str) {
        for name in ["status", "scale"] {
            if self.version.subresource(name).is_none() {
                continue;
            }
            let path = format!("{path}/{name}");
            let document = self.client.document("GET", &path, b"", 200).await;
            let updated = self.client.document("PUT", &path, &enveloped(&document), 200).await;
            assert_eq!(updated.text_at(&["kind"]), document.text_at(&["kind"]), "{path}");
        }
    }

    /// Checks that the list equals the one in JSON.
    async fn check_list(&mut self, name: &str) {
        let list = self.client.document("GET", &self.collection, b"", 200).await;
        let found = list["items"].as_list().unwrap().iter().filter(|item| item.name() == name).count();
        assert_eq!(found, 1, "{}: {}", self.collection, json_text(&list));

        // The server also writes by itself, for example its Lease.
        let version = list.resource_version();
        let same_list = format!("{}?resourceVersion={version}&resourceVersionMatch=Exact", self.collection);
        let in_json = self.client.in_json(&same_list).await;
        assert_eq!(differences(&list, &in_json), [""; 0], "{}", self.collection);
    }

    async fn delete(&mut self, path: &str) {
        let options = to_meta(&json!({"kind": "DeleteOptions", "apiVersion": "v1", "gracePeriodSeconds": 0}));
        // Finalizers, such as those of storage object protection or orphaning, are removed by an update.
        let response = self.client.document("DELETE", path, &enveloped(&options), 200).await;
        if response.finalizers().next().is_some() {
            self.client.patch(path, r#"{"metadata":{"finalizers":null}}"#).await;
        }

        if self.resource.names.plural != "namespaces" {
            self.client.rejected("GET", path, b"", 404).await;
            let nothing = format!("{}?labelSelector=no=where", self.collection);
            let gone = self.client.document("DELETE", &nothing, b"", 200).await;
            assert!(gone["items"].is_empty());
        }
    }

    /// Checks that the response to a write equals reads in protobuf and JSON.
    async fn check_write(&mut self, path: &str, response: Value) {
        let read = self.client.document("GET", path, b"", 200).await;
        assert_eq!(differences(&response, &read), [""; 0], "{path}");
        let in_json = self.client.in_json(path).await;
        assert_eq!(differences(&read, &in_json), [""; 0], "{path}");
        self.states.push(read);
    }
}
