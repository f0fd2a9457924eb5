//! Stored Pod, and the requests that are benchmarked.

use bytes::Bytes;
use pintle_benches::POD_CONFIG;
use pintle_catalog::catalog;
use pintle_meta::value::to_json;
use pintle_meta::{KubernetesVersion, ObjectMut, Value};
use pintle_schema::managed_fields::{self, FieldSet};
use pintle_schema::object_meta::set_meta;
use pintle_schema::resource::{Storage, Version};
use pintle_schema::validation::object_meta;
use pintle_schema::{Resource, Struct, decode, form, patch, serve, yaml};

const REVISION: u64 = 4711;

pub(crate) struct Pod {
    pub(crate) resource: &'static Resource,
    /// Apply configuration.
    pub(crate) config: Vec<u8>,
    /// Strategic merge patch of an image.
    pub(crate) patch: Vec<u8>,
    stored: Bytes,
}

impl Pod {
    pub(crate) fn new() -> Pod {
        let resource = catalog()
            .resources()
            .iter()
            .find(|resource| resource.group.is_empty() && resource.names.plural == "pods")
            .expect("pods are built in");

        let patch =
            br#"{"spec":{"containers":[{"name":"log-shipper","image":"registry.example/log-shipper:5"}]}}"#;
        let mut pod = Pod {
            resource,
            config: POD_CONFIG.as_bytes().to_vec(),
            patch: patch.to_vec(),
            stored: Bytes::new(),
        };
        pod.stored = pod.create();
        pod
    }

    fn create(&self) -> Bytes {
        let config = yaml::parse(&self.config).expect("it parses").value;
        let empty = decode::zero(self.schema());
        let applied = self.as_writer(|write| managed_fields::apply(write, &empty, &config, false));
        let applied = applied.expect("there are no conflicts").expect("the object is new");

        let mut object = decode::unstructured(applied.document.expect("the object is new"), self.schema())
            .expect("it is a Pod")
            .value;
        form::default(self.resource, self.version(), &mut object);
        applied.managers.write_to(self.schema(), &mut object);
        set_meta(self.schema(), &mut object, "uid", "8f2a7c9e-6a0b-4b43-9a51-0d4f1f5a8b6c");
        set_meta(self.schema(), &mut object, "creationTimestamp", "2026-01-02T03:04:05Z");

        let stored = form::to_stored(self.resource, self.storage(), self.version(), object);
        form::stored_bytes(self.storage(), &stored, form::StoredAs::Protobuf)
            .expect("the nesting is not too deep")
    }

    pub(crate) fn version(&self) -> &Version {
        &self.resource.versions[0]
    }

    pub(crate) fn schema(&self) -> &Struct {
        &self.version().schema
    }

    pub(crate) fn storage(&self) -> &Storage {
        self.resource.storage.as_ref().expect("Pods are stored")
    }

    /// Object in the served version.
    pub(crate) fn live(&self) -> Value {
        form::from_stored(self.resource, self.storage(), self.version(), &self.stored, REVISION)
            .expect("the object was encoded by `create`")
    }

    /// Response of a read, produced without decoding the object.
    pub(crate) fn served(&self) -> Option<Vec<u8>> {
        serve::json(self.resource, self.version(), &self.stored, REVISION)
    }

    /// Object after the patch, before managed fields are updated.
    pub(crate) fn patched(&self) -> Value {
        let patch = patch::strategic::parse(&self.patch).expect("it parses");
        let patched = patch::strategic::apply(&self.live(), &patch, self.schema()).expect("it applies");
        let mut object = decode::unstructured(patched, self.schema()).expect("it is a Pod").value;
        form::default(self.resource, self.version(), &mut object);
        object.remove_meta("managedFields");
        object
    }

    /// Remaining stages of a write without changes. Returns the response.
    pub(crate) fn unchanged(&self, object: Value) -> Vec<u8> {
        let (bytes, response) = self.stored(object);
        assert_eq!(bytes, self.stored);
        response
    }

    /// Remaining stages of a write: validation, and encoding for storage and for the response.
    pub(crate) fn stored(&self, object: Value) -> (Bytes, Vec<u8>) {
        let mut object = decode::value(object, self.schema()).expect("it is a Pod").value;
        form::default(self.resource, self.version(), &mut object);
        let errors = object_meta::validate(&object, true, |_, _| Vec::new(), KubernetesVersion::DEFAULT);
        assert!(errors.is_empty(), "{errors:?}");

        let stored = form::to_stored(self.resource, self.storage(), self.version(), object);
        let bytes = form::stored_bytes(self.storage(), &stored, form::StoredAs::Protobuf)
            .expect("the nesting is not too deep");
        let response = form::serve(self.resource, self.storage(), self.version(), stored, REVISION + 1);
        (bytes, to_json(&response))
    }

    pub(crate) fn as_writer<T>(&self, write: impl FnOnce(&managed_fields::Write<'_>) -> T) -> T {
        write(&managed_fields::Write {
            versions: self.resource,
            schema: self.schema(),
            api_version: "v1",
            manager: "bench",
            subresource: "",
            ignored: &FieldSet::of_names(self.resource.flags.resets.iter().map(|name| name.as_str())),
            now: "2026-01-02T03:04:05Z",
            kubernetes: KubernetesVersion::DEFAULT,
        })
    }
}
