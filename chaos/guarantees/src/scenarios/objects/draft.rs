//! The requests that write an object.

use super::object::{Object, round_of};
use crate::client::Request;
use serde_json::{Value, json};

/// Name, label and token of a write.
pub(super) struct Draft<'a> {
    pub(super) collection: &'a str,
    pub(super) name: String,
    pub(super) color: &'static str,
    pub(super) token: String,
}

impl Draft<'_> {
    pub(super) fn path(&self) -> String {
        format!("{}/{}", self.collection, self.name)
    }

    fn round(&self) -> u64 {
        round_of(&self.name).expect("the names of the scenario have a round")
    }

    fn object(&self) -> Value {
        let labels = json!({"round": self.round().to_string(), "color": self.color});
        let metadata = json!({"name": self.name, "labels": labels});

        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"write": self.token}})
    }

    pub(super) fn create(&self) -> Request {
        Request::create(self.collection, self.object())
    }

    /// Applied twice, it makes two objects.
    pub(super) fn create_with_generated_name(&self) -> Request {
        let mut object = self.object();
        let labels = object["metadata"]["labels"].take();
        object["metadata"] = json!({"generateName": format!("round{}-", self.round()), "labels": labels});

        Request::create(self.collection, object)
    }

    pub(super) fn update(&self, current: &Object) -> Request {
        let mut object = self.object();
        object["metadata"]["resourceVersion"] = current.version.to_string().into();
        object["data"]["before"] = current.before.as_str().into();

        Request::update(self.path(), object)
    }

    pub(super) fn merge_patch(&self, precondition: Option<u64>) -> Request {
        let mut patch = json!({"metadata": {"labels": {"color": self.color}}, "data": {"write": self.token}});
        if let Some(version) = precondition {
            patch["metadata"]["resourceVersion"] = version.to_string().into();
        }
        Request::merge_patch(self.path(), patch)
    }

    /// A server that finds nothing to store must still not respond from an outdated cache.
    pub(super) fn empty_patch(&self) -> Request {
        Request::merge_patch(self.path(), json!({}))
    }

    /// Its result names the version that it was applied to. Applied twice, it changes the object twice.
    pub(super) fn json_patch(&self) -> Request {
        let patch = json!([
            {"op": "copy", "from": "/data/write", "path": "/data/before"},
            {"op": "replace", "path": "/data/write", "value": self.token},
            {"op": "replace", "path": "/metadata/labels/color", "value": self.color},
        ]);

        Request::json_patch(self.path(), patch)
    }

    pub(super) fn apply(&self) -> Request {
        Request::apply(self.path(), self.object())
    }

    pub(super) fn delete(&self, preconditions: Value) -> Request {
        Request::delete(self.path(), json!({"preconditions": preconditions}))
    }
}
