//! The requests that write an object.

use super::kind::{Endpoint, Kind, Scope};
use super::object::{Object, round_of};
use crate::client::Request;
use serde_json::{Value, json};

/// Name, label and content of a write.
pub(super) struct Draft {
    pub(super) endpoint: Endpoint,
    pub(super) name: String,
    pub(super) color: &'static str,
    pub(super) token: String,
    /// `None` in a workload without large objects. In others each write replaces it, mostly by an empty one.
    pub(super) padding: Option<String>,
}

impl Draft {
    pub(super) fn path(&self) -> String {
        format!("{}/{}", self.collection(), self.name)
    }

    fn collection(&self) -> String {
        self.endpoint.collection_in(Scope::containing(&self.name))
    }

    /// Adds the label and the content to an object or a merge patch.
    fn fill(&self, mut document: Value) -> Value {
        document["metadata"]["labels"]["color"] = self.color.into();

        let content = self.content_of(&mut document);
        content["write"] = self.token.as_str().into();
        if let Some(padding) = &self.padding {
            content["padding"] = padding.as_str().into();
        }
        document
    }

    fn content_of<'a>(&self, document: &'a mut Value) -> &'a mut Value {
        self.endpoint.kind.content_path().iter().fold(document, |parent, key| &mut parent[key])
    }

    fn object(&self, node: &str) -> Value {
        let mut object = self.fill(self.endpoint.template(node));
        object["metadata"]["name"] = self.name.as_str().into();

        if let Some(round) = round_of(&self.name) {
            object["metadata"]["labels"]["round"] = round.to_string().into();
        }
        object
    }

    pub(super) fn create(&self) -> Request {
        self.create_on("")
    }

    /// A Pod is bound to the node from its start, unless that is empty.
    pub(super) fn create_on(&self, node: &str) -> Request {
        Request::create(self.collection(), self.object(node))
    }

    /// Applied twice, it makes two objects. Their names start with the one of the draft.
    pub(super) fn create_with_generated_name(&self, node: &str) -> Request {
        let mut object = self.object(node);
        object["metadata"]["name"] = Value::Null;
        object["metadata"]["generateName"] = format!("{}-", self.name).into();

        Request::create(self.collection(), object)
    }

    pub(super) fn update(&self, current: &Object) -> Request {
        let mut object = self.object(&current.node);
        object["metadata"]["resourceVersion"] = current.version.to_string().into();
        self.content_of(&mut object)["before"] = current.before.as_str().into();

        Request::update(self.path(), object)
    }

    pub(super) fn merge_patch(&self, precondition: Option<u64>) -> Request {
        let mut patch = self.fill(json!({}));
        if let Some(version) = precondition {
            patch["metadata"]["resourceVersion"] = version.to_string().into();
        }
        Request::merge_patch(self.path(), patch)
    }

    /// Afterwards only a selector with `!=` matches the color of the object.
    pub(super) fn remove_color(&self) -> Request {
        let mut patch = self.fill(json!({}));
        patch["metadata"]["labels"]["color"] = Value::Null;

        Request::merge_patch(self.path(), patch)
    }

    /// Sets the phase of a Pod, as a kubelet does. A write to the status also stores the annotation with the token.
    pub(super) fn set_phase(&self, phase: &str) -> Request {
        let patch = json!({"metadata": {"annotations": {"write": self.token}}, "status": {"phase": phase}});

        Request::merge_patch(format!("{}/status", self.path()), patch)
    }

    /// A server that finds nothing to store must still not respond from an outdated cache.
    pub(super) fn empty_patch(&self) -> Request {
        Request::merge_patch(self.path(), json!({}))
    }

    /// Its result names the version that it was applied to. Applied twice, it changes the object twice.
    pub(super) fn json_patch(&self) -> Request {
        let kind = self.endpoint.kind;
        let mut patch = vec![
            json!({"op": "copy", "from": kind.pointer("write"), "path": kind.pointer("before")}),
            json!({"op": "replace", "path": kind.pointer("write"), "value": self.token}),
            json!({"op": "replace", "path": "/metadata/labels/color", "value": self.color}),
        ];
        if let Some(padding) = &self.padding {
            patch.push(json!({"op": "add", "path": kind.pointer("padding"), "value": padding}));
        }

        Request::json_patch(self.path(), patch.into())
    }

    pub(super) fn apply(&self) -> Request {
        Request::apply(self.path(), self.object(""))
    }

    /// Binds a Pod, as a scheduler does. The server copies the annotation with the token to the Pod.
    pub(super) fn bind(&self, uid: &str, node: &str) -> Request {
        let binding = json!({
            "apiVersion": "v1",
            "kind": "Binding",
            "metadata": {"name": self.name, "uid": uid, "annotations": {"write": self.token}},
            "target": {"kind": "Node", "name": node},
        });

        Request::create(format!("{}/binding", self.path()), binding)
    }

    pub(super) fn delete(&self, preconditions: Value) -> Request {
        let mut options =
            json!({"apiVersion": "v1", "kind": "DeleteOptions", "preconditions": preconditions});
        if self.endpoint.kind == Kind::Pod {
            options["gracePeriodSeconds"] = 0.into();
        }
        Request::delete(self.path(), options)
    }
}
