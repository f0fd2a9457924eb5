//! The catalogs of two Kubernetes versions: what they share, and what a server of one does to objects of the other.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use pintle_catalog::{catalog_of, openapi_types};
use pintle_meta::value::to_json;
use pintle_meta::{KubernetesVersion, Value};
use pintle_schema::form::{self, StoredAs};
use pintle_schema::openapi::{Api, v3_document};
use pintle_schema::resource::Storage;
use pintle_schema::validation::FieldValue;
use pintle_schema::{Resource, decode};

const OLDER: KubernetesVersion = KubernetesVersion::new(36);
const NEWER: KubernetesVersion = KubernetesVersion::new(37);

/// Has fields of 1.37 in a struct, in a list with keys, in an embedded struct, and in a list without keys.
const POD: &str = r#"{
  "kind": "Pod", "apiVersion": "v1", "metadata": {"name": "web"},
  "spec": {
    "volumes": [
      {"name": "data", "emptyDir": {"mode": 448}},
      {"name": "token", "projected": {"sources": [{"serviceAccountToken": {"path": "a", "user": 7}}]}}
    ],
    "containers": [
      {"name": "one", "image": "old",
       "volumeMounts": [{"name": "data", "mountPath": "/a", "bindMountOptions": ["noexec"]}]}
    ],
    "evictionResponders": [{"name": "example.com/a", "priority": 1}]
  }
}"#;

fn pods(version: KubernetesVersion) -> (&'static Resource, &'static Storage) {
    let pods = catalog_of(version).resource("", "pods").unwrap();
    (pods, pods.storage.as_ref().unwrap())
}

fn read(version: KubernetesVersion, bytes: &[u8]) -> Value {
    let (pods, storage) = pods(version);
    form::from_stored(pods, storage, &pods.versions[0], bytes, 0).unwrap()
}

fn text(value: &Value) -> String {
    String::from_utf8(to_json(value)).unwrap()
}

#[test]
fn all_versions_have_the_same_resources_and_api_versions() {
    let kinds = |version: KubernetesVersion| {
        let versions = catalog_of(version).resources().iter().flat_map(|resource| &resource.versions);
        Vec::from_iter(versions.map(|version| &version.kind))
    };

    for version in KubernetesVersion::served() {
        assert_eq!(kinds(version), kinds(KubernetesVersion::DEFAULT), "{version}");
    }
}

#[test]
fn later_fields_are_unknown_and_not_set() {
    let decoded = |version| decode::json(POD.as_bytes(), &pods(version).1.schema).unwrap();
    assert_eq!(decoded(NEWER).strict, [""; 0]);

    let older = decoded(OLDER);
    assert_eq!(older.strict.len(), 4, "{:?}", older.strict);
    assert!(!FieldValue::root(&older.value, &pods(OLDER).1.schema).get("spec.evictionResponders").is_set());
}

#[test]
fn openapi_has_the_fields_of_its_version() {
    let has_field = |version| {
        let types = openapi_types(version);
        let api = Api { resources: catalog_of(version).resources(), types: &types, version: "" };
        text(&v3_document(&api, "api/v1").unwrap()).contains("runningInUserNamespace")
    };
    assert_eq!([OLDER, NEWER].map(has_field), [false, true]);
}

#[test]
fn update_by_the_older_version_keeps_the_fields_of_the_newer() {
    let (_, older) = pods(OLDER);
    let (_, newer) = pods(NEWER);
    let created = read(NEWER, POD.as_bytes());

    for stored_as in [StoredAs::Protobuf, StoredAs::Json] {
        let before = form::stored_bytes(newer, &created, stored_as).unwrap();
        let seen = text(&read(OLDER, &before));
        assert!(!seen.contains("noexec"), "{seen}");

        let changed = read(OLDER, seen.replace(r#""old""#, r#""new""#).as_bytes());
        let updated = form::stored_bytes(older, &changed, stored_as).unwrap();
        let after = form::keep_unknown(older, &before, updated).unwrap();

        let expected = text(&read(NEWER, &before)).replace(r#""old""#, r#""new""#);
        assert_eq!(text(&read(NEWER, &after)), expected, "{stored_as:?}");
    }
}
