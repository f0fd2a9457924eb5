//! Requests for the objects of one resource in one namespace.

use super::rounds::race;
use crate::client::{Client, DOMAIN, Request};
use crate::error::Error;
use crate::history::Call;
use crate::metadata::{finalizers_of, is_terminating, name_of, uid_of};
use serde_json::{Value, json};

/// Label of each object, with its name as the value. Controllers put objects of their own into every
/// namespace.
const LABEL: &str = "chaos.pintle.dev/name";

/// Directive of a strategic merge patch that removes finalizers.
pub(crate) const REMOVED_FINALIZERS: &str = "$deleteFromPrimitiveList/finalizers";

/// The objects of one resource that a scenario has created in one namespace.
#[derive(Clone, Debug)]
pub(crate) struct Collection {
    path: String,
}

impl Collection {
    /// A resource of the core group.
    pub(crate) fn core(namespace: &str, resource: &str) -> Collection {
        Collection { path: format!("/api/v1/namespaces/{namespace}/{resource}") }
    }

    /// A resource in the version `v1` of a group.
    pub(crate) fn of_group(group: &str, namespace: &str, resource: &str) -> Collection {
        Collection { path: format!("/apis/{group}/v1/namespaces/{namespace}/{resource}") }
    }

    pub(crate) fn leases(namespace: &str) -> Collection {
        Collection::of_group("coordination.k8s.io", namespace, "leases")
    }

    pub(crate) fn path_of(&self, name: &str) -> String {
        format!("{}/{name}", self.path)
    }

    /// A create of `object` with this name.
    pub(crate) fn create(&self, name: &str, object: Value) -> Request {
        Request::create(&self.path, named(name, object))
    }

    /// Creates `object` through all faults. A failed attempt may still land after a delete of the object.
    pub(crate) async fn ensure(&self, client: &mut Client, name: &str, object: Value) -> Result<(), Error> {
        client.create(&self.path, named(name, object)).await
    }

    pub(crate) fn get(&self, name: &str) -> Request {
        Request::get(self.path_of(name))
    }

    /// A consistent list.
    pub(crate) fn list(&self) -> Request {
        Request::get(&self.path).with_parameter("labelSelector", LABEL)
    }

    /// A list of the object with this name, which a server answers without its storage.
    pub(crate) fn cached_list(&self, name: &str) -> Request {
        select(Request::get(&self.path), name).with_parameter("resourceVersion", "0")
    }

    /// A strategic merge patch, which adds to the finalizers and the owner references.
    pub(crate) fn patch_metadata(&self, name: &str, metadata: Value) -> Request {
        let request = Request::merge_patch(self.path_of(name), json!({"metadata": metadata}));

        Request { content_type: "application/strategic-merge-patch+json", ..request }
    }

    pub(crate) fn add_finalizer(&self, name: &str, finalizer: &str) -> Request {
        self.patch_metadata(name, json!({"finalizers": [finalizer]}))
    }

    pub(crate) fn remove_finalizers(&self, name: &str, finalizers: &[&str]) -> Request {
        self.patch_metadata(name, json!({REMOVED_FINALIZERS: finalizers}))
    }

    /// A delete that can't hit a later object with the same name. `policy` is the `propagationPolicy`.
    pub(crate) fn delete(&self, object: &Value, policy: &str) -> Request {
        let options = json!({"preconditions": {"uid": uid_of(object)}, "propagationPolicy": policy});

        Request::delete(self.path_of(name_of(object)), options)
    }

    /// A delete of the collection that selects the object with this name.
    pub(crate) fn delete_selected(&self, name: &str) -> Request {
        select(Request::delete(&self.path, Value::Null), name)
    }

    /// Lists the objects through all faults.
    pub(crate) async fn objects(&self, client: &mut Client) -> Result<Vec<Value>, Error> {
        let call = client.require(self.list(), &[]).await?;

        listed(&call).ok_or_else(|| Error::rejected(&call))
    }

    /// Lists the objects, removes the workload's finalizers, and deletes them. Returns their number.
    pub(crate) async fn sweep(&self, client: &mut Client) -> Result<usize, Error> {
        let objects = self.objects(client).await?;
        let mut requests = Vec::new();

        for object in &objects {
            let own: Vec<&str> = finalizers_of(object).filter(|name| name.starts_with(DOMAIN)).collect();
            if !own.is_empty() {
                requests.push(self.remove_finalizers(name_of(object), &own));
            }
            if !is_terminating(object) {
                requests.push(self.delete(object, "Background"));
            }
        }

        // All at once first, so that a server that hangs costs one timeout.
        let calls = race(client, requests.clone()).await;
        if !calls.iter().all(Call::is_acknowledged) {
            for request in requests {
                client.require(request, &[404, 409]).await?;
            }
        }
        Ok(objects.len())
    }
}

fn named(name: &str, mut object: Value) -> Value {
    object["metadata"]["name"] = name.into();
    object["metadata"]["labels"][LABEL] = name.into();
    object
}

fn select(request: Request, name: &str) -> Request {
    request.with_parameter("labelSelector", &format!("{LABEL}={name}"))
}

/// Name of the object that a request creates, selects or has in its path.
pub(crate) fn target_name(call: &Call) -> String {
    if call.method == http::Method::POST {
        return name_of(&call.request()).to_owned();
    }

    let selector = call.parameter("labelSelector").unwrap_or_default();
    match selector.split_once('=') {
        Some((_, name)) => name.to_owned(),
        None => call.path().rsplit('/').next().unwrap_or_default().to_owned(),
    }
}

/// The objects, if the call is a successful [`Collection::list`].
pub(crate) fn listed(call: &Call) -> Option<Vec<Value>> {
    if call.is_write() || !call.is_acknowledged() || call.parameter("labelSelector")? != LABEL {
        return None;
    }

    match call.response().get_mut("items")?.take() {
        Value::Array(items) => Some(items),
        _ => None,
    }
}
