//! Objects that are written: ConfigMaps, Pods and Leases with a time stamp.

use crate::manifests::{MANAGED_BY, PROGRAM, RUN_ID, RUN_LABEL, STAMP, manifest, set};
use clap::ValueEnum;
use pintle_meta::{ObjectMut, Value};
use std::sync::LazyLock;

/// Prefix of the namespaces that this program creates.
pub(crate) const NAMESPACE: &str = "load-";

/// The container of each Pod, without its variables.
static CONTAINER: LazyLock<Value> = LazyLock::new(|| {
    manifest(
        r#"{"name": "web", "image": "registry.example.com/team/web:1.27.3",
            "ports": [{"containerPort": 8080}], "env": [],
            "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}},
            "readinessProbe": {"httpGet": {"path": "/ready", "port": 8080}}}"#,
    )
});

/// Kind of objects
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Kind {
    /// ConfigMaps
    #[default]
    Configmap,
    /// Pods, about 4 KB including defaults
    Pod,
}

/// Object with its location.
#[derive(Clone, Debug)]
pub(crate) struct TestObject {
    pub(crate) kind: Kind,
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// Node name of a Pod; "" for none.
    pub(crate) node: String,
    pub(crate) size: usize,
    /// Object as returned by the server, once it exists: updates must include what admission has added.
    pub(crate) stored: Option<Value>,
}

impl Kind {
    pub(crate) fn plural(self) -> &'static str {
        match self {
            Kind::Configmap => "configmaps",
            Kind::Pod => "pods",
        }
    }
}

impl TestObject {
    pub(crate) fn collection(&self) -> String {
        format!("/api/v1/namespaces/{}/{}", self.namespace, self.kind.plural())
    }

    pub(crate) fn path(&self) -> String {
        format!("{}/{}", self.collection(), self.name)
    }

    /// Stores the object as returned by the server, without fields that would cause conflicts.
    pub(crate) fn set_stored(&mut self, mut stored: Value) {
        stored.remove_meta("resourceVersion");
        stored.remove_meta("managedFields");
        self.stored = Some(stored);
    }

    /// The object with this time stamp.
    pub(crate) fn document(&self, stamp: &str) -> Value {
        if let Some(stored) = &self.stored {
            let mut document = stored.clone();
            if let Some(annotation) = document.entry_at(&["metadata", "annotations", STAMP]) {
                *annotation = stamp.into();
            }
            return document;
        }

        let metadata = Value::from([
            ("name", self.name.as_str().into()),
            ("namespace", self.namespace.as_str().into()),
            ("labels", Value::from([(MANAGED_BY, PROGRAM.into())])),
            ("annotations", Value::from([(STAMP, stamp.into())])),
        ]);
        let padding = "x".repeat(self.size);

        match self.kind {
            Kind::Configmap => Value::from([
                ("kind", "ConfigMap".into()),
                ("apiVersion", "v1".into()),
                ("metadata", metadata),
                ("data", Value::from([("padding", padding.into())])),
            ]),
            Kind::Pod => Value::from([
                ("kind", "Pod".into()),
                ("apiVersion", "v1".into()),
                ("metadata", metadata),
                ("spec", self.pod_spec(&padding)),
            ]),
        }
    }

    fn pod_spec(&self, padding: &str) -> Value {
        let variable =
            |name: &str, value: &str| Value::from([("name", name.into()), ("value", value.into())]);
        let variables = Value::from_iter([variable("MODE", "serve"), variable("PADDING", padding)]);
        let mut container = CONTAINER.clone();
        set(&mut container, &["env"], variables);

        let mut spec = Value::from([("containers", Value::from_iter([container]))]);
        if !self.node.is_empty() {
            set(&mut spec, &["nodeName"], self.node.as_str());
        }
        spec
    }
}

/// Labels that mark an object as created by this run of this program.
pub(crate) fn labels() -> Value {
    Value::from([(MANAGED_BY, PROGRAM.into()), (RUN_LABEL, RUN_ID.as_str().into())])
}

/// Namespace object.
pub(crate) fn namespace(name: &str) -> Value {
    Value::from([
        ("kind", "Namespace".into()),
        ("apiVersion", "v1".into()),
        ("metadata", Value::from([("name", name.into()), ("labels", labels())])),
    ])
}

/// Lease object like that of a kubelet. `micros` is the renew time within a minute, in microseconds.
pub(crate) fn lease(namespace: &str, name: &str, micros: u64, resource_version: &str) -> Value {
    let mut metadata = Value::from([("name", name.into()), ("namespace", namespace.into())]);
    if !resource_version.is_empty() {
        set(&mut metadata, &["resourceVersion"], resource_version);
    }

    let time = format!("2026-01-01T00:00:{:02}.{:06}Z", micros / 1_000_000 % 60, micros % 1_000_000);
    let spec = Value::from([
        ("holderIdentity", name.into()),
        ("leaseDurationSeconds", 40.into()),
        ("renewTime", time.into()),
    ]);

    Value::from([
        ("kind", "Lease".into()),
        ("apiVersion", "coordination.k8s.io/v1".into()),
        ("metadata", metadata),
        ("spec", spec),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encoding::Encoding;
    use pintle_meta::Object;

    #[test]
    fn encoded_documents_can_be_decoded() {
        let object = TestObject {
            kind: Kind::Pod,
            namespace: "load-0".into(),
            name: "p".into(),
            node: "node-1".into(),
            size: 10,
            stored: None,
        };

        for encoding in [Encoding::Json, Encoding::Protobuf] {
            for document in
                [object.document("stamp"), lease("load-0", "l", 1_500_000, "7"), namespace("load-0")]
            {
                let bytes = encoding.encode(&document).unwrap();
                let again = encoding.decode(&bytes).unwrap();
                assert_eq!((again.kind(), again.name()), (document.kind(), document.name()));
                assert_eq!(again.resource_version(), document.resource_version());
            }

            let pod = encoding.decode(&encoding.encode(&object.document("stamp")).unwrap()).unwrap();
            assert_eq!(pod.text_at(&["metadata", "annotations", STAMP]), "stamp");
            assert_eq!(pod.text_at(&["spec", "nodeName"]), "node-1");
        }
    }
}
