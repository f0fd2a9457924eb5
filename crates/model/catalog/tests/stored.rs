//! Compares recorded objects, after decoding, defaulting and storing them here, with the responses of kube-apiserver.
#![allow(clippy::unwrap_used, reason = "a test without its facts fails")]

use pintle_meta::value::to_json;
use pintle_meta::{Object, ObjectMut, Value};
use pintle_samples::recordings::{self, without_system_metadata};
use pintle_samples::resources;
use pintle_schema::form::StoredAs;
use pintle_schema::{ValidationContext, decode, form};

/// Fields that admission, allocation or controllers add: suffix of the resource, prefix of the path.
const ADDED: &[(&str, &str)] = &[
    ("apiservices", ".status.conditions"),
    ("certificatesigningrequests", ".spec.extra"),
    ("certificatesigningrequests", ".spec.groups"),
    ("certificatesigningrequests", ".spec.username"),
    ("customresourcedefinitions", ".status.acceptedNames"),
    ("customresourcedefinitions", ".status.conditions"),
    ("flowschemas", ".status.conditions"),
    ("nodes", ".spec.taints"),
    ("persistentvolumeclaims", ".metadata.finalizers"),
    ("persistentvolumes", ".metadata.finalizers"),
    ("pods", ".spec.containers[0].volumeMounts"),
    ("pods", ".spec.preemptionPolicy"),
    ("pods", ".spec.priority"),
    ("pods", ".spec.serviceAccount"),
    ("pods", ".spec.tolerations"),
    ("pods", ".spec.volumes"),
    ("services", ".spec.clusterIP"),
    ("services", ".spec.ipFamilies"),
    ("services", ".spec.ipFamilyPolicy"),
    ("services", ".spec.ports[0].nodePort"),
    ("volumeattributesclasses", ".metadata.finalizers"),
];

#[test]
fn stored_objects_match_responses() {
    let mut compared = 0;
    let mut problems = Vec::new();
    for entry in recordings::recorded("stored.json") {
        let resource = entry.text_at(&["resource"]);
        compared += 1;
        let actual = without_system_metadata(read_back(&entry["request"], &entry["get_json"]));
        let expected = without_system_metadata(entry["get_json"].clone());

        let added = |difference: &String| {
            ADDED.iter().any(|(of, path)| resource.ends_with(of) && difference.starts_with(path))
        };
        let found = recordings::differences(&actual, &expected);
        let name = entry.text_at(&["key"]);
        if actual == expected && to_json(&actual) != to_json(&expected) {
            problems.push(format!("{name}: fields are in another order"));
        }
        problems.extend(found.iter().filter(|found| !added(found)).map(|found| format!("{name}: {found}")));
    }

    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert!(compared > 140, "only {compared} objects");
}

/// Document after decoding, defaulting, creation with the uid and time of `response`, storing and reading.
fn read_back(request: &Value, response: &Value) -> Value {
    let kind = request.group_version_kind().unwrap();
    let resource = resources::by_kind(&kind.group, &kind.kind).unwrap();
    let version = resource.version(&kind.version).unwrap();

    let mut object = decode::value(request.clone(), &version.schema).unwrap().value;
    form::default(resource, version, &mut object);

    // Managed fields have their own tests.
    object.remove_meta("managedFields");
    object.set_meta("uid", response.uid());
    object.set_meta("creationTimestamp", response.meta_text("creationTimestamp"));
    if resource.flags.resets.iter().any(|member| member == "status")
        && !resource.strategy.keeps_status_on_create()
    {
        *object.entry_at(&["status"]).unwrap() = decode::zero(&version.schema)["status"].clone();
    }
    resource.strategy.prepare_for_create(&mut object, &ValidationContext::default());

    let storage = resource.storage.as_ref().unwrap();
    let stored = form::to_stored(resource, storage, version, object);
    let [json, protobuf] = [StoredAs::Json, StoredAs::Protobuf].map(|form| {
        let bytes = form::stored_bytes(storage, &stored, form).unwrap();
        form::from_stored(resource, storage, version, &bytes, 1).unwrap()
    });
    assert_eq!(to_json(&json), to_json(&protobuf), "JSON and protobuf give the same object");
    protobuf
}
