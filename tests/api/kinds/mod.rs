//! Every verb on every stored resource: create, get, update, patch, list, watch and delete. The key in
//! storage must be the one that other API servers on the same storage use.

mod conversions;
mod devices;
mod metadata;
mod network_policies;
mod paths;
mod spec_and_status;

use crate::fixtures::{Example, named};
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Object, ObjectMut, Value};
use pintle_samples::recordings;
use pintle_storage::etcd::Etcd;
use pintle_storage::{KeyRange, RangeRequest, Storage};
use pintle_tests::{Apiserver, Connection, Directory, JsonLines, Protocol, TOKEN, member, request};

#[tokio::test]
async fn every_resource_supports_all_verbs_under_its_storage_key() {
    let directory = Directory::new();
    let (plan, _member) = member::start_single(&directory).await;
    let storage = plan.etcd_servers();
    // With priority and fairness, the server itself changes FlowSchemas.
    let server = Apiserver::ready(&[&storage, "--enable-priority-and-fairness=false"]).await;

    server.create("/api/v1/namespaces", &named("ns1")).await;
    // Pods need a service account, which a controller would create.
    server.create("/api/v1/namespaces/ns1/serviceaccounts", &named("default")).await;

    let storage = plan.storage();
    let mut connection = server.connect(Protocol::H2).await;
    let mut watching = server.connect(Protocol::H2).await;
    let mut problems = Vec::new();
    let mut count = 0;
    for entry in &recordings::examples() {
        let mut life = Lifecycle::of(entry, &mut connection, &mut watching);
        let resource = entry.text_at(&["resource"]);
        // The server itself changes CRDs and ends their deletion. `custom_resources` tests their lifecycle.
        let result = if resource.ends_with("/customresourcedefinitions") {
            life.until_stored(&storage).await.map(drop)
        } else {
            life.until_deleted(&storage).await
        };
        if let Err(problem) = result {
            problems.push(format!("{resource}: {problem}"));
        }
        count += 1;
    }

    assert!(problems.is_empty(), "{} problems:\n{}", problems.len(), problems.join("\n"));
    assert!(count >= 60, "only {count} resources");
    server.stop().await;
}

/// Value stored under `key`.
async fn stored(storage: &Etcd, key: &str) -> Option<bytes::Bytes> {
    let range = RangeRequest::new(KeyRange::key(key.to_owned()));
    let found = storage.range(range).await.unwrap();
    found.kvs.first().map(|kv| kv.bytes().unwrap().clone())
}

/// Life cycle of one object: every verb, a watch, and the object's key in storage.
pub(crate) struct Lifecycle<'a> {
    connection: &'a mut Connection,
    watching: &'a mut Connection,
    /// Object to create.
    object: Value,
    collection: String,
    key: &'a str,
}

impl<'a> Lifecycle<'a> {
    pub(crate) fn of(
        entry: &'a Value,
        connection: &'a mut Connection,
        watching: &'a mut Connection,
    ) -> Lifecycle<'a> {
        let Example { object, collection, .. } = Example::new(entry);
        Lifecycle { connection, watching, object, collection, key: entry.text_at(&["key"]) }
    }

    /// Runs every verb on the object; returns the first failed check.
    pub(crate) async fn until_deleted(&mut self, storage: &Etcd) -> Result<(), String> {
        let created = self.until_stored(storage).await?;
        let path = format!("{}/{}", self.collection, created.name());
        let mut object = self.send("GET", &path, "", &Value::Null).await?;
        if object != created {
            return Err("get and create returned different objects".to_owned());
        }

        object.set_meta("labels", Value::from([("replaced", "yes".into())]));
        self.send("PUT", &path, "json", &object).await?;
        let patch = parse(br#"{"metadata":{"labels":{"patched":"yes"}}}"#).unwrap();
        let patched = self.send("PATCH", &path, "merge-patch+json", &patch).await?;
        let labels = patched.labels().map_or(0, |labels| labels.len());
        if labels < 2 {
            return Err(format!("{labels} labels after a replacement and a patch"));
        }

        let list = self.send("GET", &self.collection.clone(), "", &Value::Null).await?;
        let is_latest = |item: &Value| {
            item.name() == created.name() && item.resource_version() == patched.resource_version()
        };
        if !list.items_at(&["items"]).iter().any(is_latest) {
            return Err("list does not contain the latest version of the object".to_owned());
        }

        self.send("DELETE", &format!("{path}?gracePeriodSeconds=0"), "", &Value::Null).await?;
        self.remove_finalizers(&path).await?;
        let events = self.watched(&created).await?;
        if events != ["MODIFIED", "MODIFIED", "DELETED"] {
            return Err(format!("watch returned {events:?}"));
        }

        match stored(storage, self.key).await {
            Some(_) => Err(format!("the deleted object is still stored under {}", self.key)),
            None => Ok(()),
        }
    }

    /// Creates the object and finds it in storage.
    pub(crate) async fn until_stored(&mut self, storage: &Etcd) -> Result<Value, String> {
        let sent = self.object.clone();
        let created = self.send("POST", &self.collection.clone(), "json", &sent).await?;
        match stored(storage, self.key).await {
            Some(_) => Ok(created),
            None => Err(format!("nothing is stored under {}", self.key)),
        }
    }

    /// Removes the finalizers, as controllers would.
    async fn remove_finalizers(&mut self, path: &str) -> Result<(), String> {
        let Ok(mut left) = self.send("GET", path, "", &Value::Null).await else { return Ok(()) };
        left.remove_meta("finalizers");
        if left.take_at(&["spec", "finalizers"]).is_some() {
            self.send("PUT", &format!("{path}/finalize"), "json", &left).await?;
        } else {
            self.send("PUT", path, "json", &left).await?;
        }
        Ok(())
    }

    /// Types of the watch events after the object's creation, through DELETED.
    async fn watched(&mut self, created: &Value) -> Result<Vec<String>, String> {
        let path = format!(
            "{}?watch=true&resourceVersion={}&fieldSelector=metadata.name%3D{}&timeoutSeconds=20",
            self.collection,
            created.resource_version(),
            created.name()
        );
        let headers = [("authorization", TOKEN)];
        let reply = self.watching.open(request("GET", &path, &headers, "")).await.unwrap();
        let mut events = JsonLines::new(reply);

        let mut types = Vec::new();
        while let Some(event) = events.next().await.map_err(|error| error.to_string())? {
            let kind = event.text_at(&["type"]);
            // MODIFIED events of an object that is being deleted are not compared.
            if kind != "MODIFIED" || event["object"].deletion_timestamp().is_none() {
                types.push(kind.to_owned());
            }
            if kind == "DELETED" {
                return Ok(types);
            }
        }
        Err(format!("watch ended after {types:?}"))
    }

    /// Sends a request and returns the response document; an error for any status but 2xx.
    async fn send(&mut self, method: &str, path: &str, ty: &str, body: &Value) -> Result<Value, String> {
        let ty = format!("application/{ty}");
        let headers = [("authorization", TOKEN), ("content-type", ty.as_str())];
        let headers = if body.is_null() { &headers[..1] } else { &headers[..] };
        let body = if body.is_null() { Vec::new() } else { to_json(body) };

        let reply = self.connection.send(request(method, path, headers, body)).await.unwrap();
        if !(200..300).contains(&reply.status) {
            return Err(format!("{method} {path}: {} {}", reply.status, reply.text()));
        }
        parse(&reply.body).map_err(|error| error.to_string())
    }
}
