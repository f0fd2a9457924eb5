//! Compares recorded objects that were posted in one version and read in others with the conversions made here, byte
//! for byte.
#![allow(clippy::unwrap_used, reason = "a test without its facts fails")]

use pintle_catalog::catalog;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{GroupVersionKind, Object, Value};
use pintle_samples::recordings;
use pintle_schema::resource::{Resource, Version};
use pintle_schema::{decode, form};
use std::sync::Arc;

/// Groups whose kinds other tests cover; events are in two groups.
const ELSEWHERE: [&str; 3] = ["", "apps", "batch"];

/// Metadata that the server sets.
const SYSTEM: [&str; 6] =
    ["namespace", "uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"];

/// Fields that admission, strategies or controllers add or remove: part of the key, prefix of the path.
const ADDED: &[(&str, &str)] = &[
    // In v1 the stored state is shown as an annotation too.
    ("autoscaling/v1, Kind=HorizontalPodAutoscaler", ".metadata.annotations"),
    ("customresourcedefinitions", ".status.conditions"),
    ("customresourcedefinitions", ".status.acceptedNames"),
    ("devicetaintrules", ".spec.taint.timeAdded"),
    ("podgroups", ".metadata.finalizers"),
    ("storageversions", ".status"),
    ("volumeattributesclasses", ".metadata.finalizers"),
];

/// Converts the stored version and the posted one; other versions may have lost fields.
#[test]
fn conversions_match_kube_apiserver() {
    let mut compared = 0;
    let mut problems = Vec::new();
    for entry in recorded() {
        let forms = entry["get_in_each_version"].as_map().unwrap();
        let posted = entry.text_at(&["request_version"]);
        for (from, given) in forms.iter().filter(|(from, given)| *from == posted || is_stored(given)) {
            for (to, wanted) in forms.iter() {
                compared += 1;
                let made = through_storage(&decoded(given), to);
                note(&mut problems, &format!("{}: {from} -> {to}", entry.text_at(&["key"])), &made, wanted);
            }
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert!(compared > 80, "only {compared} pairs");
}

#[test]
fn posted_objects_are_read_as_by_kube_apiserver() {
    let mut problems = Vec::new();
    for entry in recorded() {
        let mut request = decoded(&entry["request"]);
        let (resource, version) = resource_of(&request);
        form::default(&resource, named(&resource, &version), &mut request);
        for (to, wanted) in entry["get_in_each_version"].as_map().unwrap().iter() {
            let made = without_system(through_storage(&request, to));
            let name = format!("{}: request -> {to}", entry.text_at(&["key"]));
            note(&mut problems, &name, &made, &without_system(wanted.clone()));
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// CustomResourceDefinitions are stored as JSON, so the stored objects can be compared too.
#[test]
fn stored_crds_match_kube_apiserver() {
    let mut problems = Vec::new();
    for entry in recorded() {
        let Some(wanted) = entry.get("stored_json") else { continue };
        let name = format!("{} stored", entry.text_at(&["key"]));
        for form in entry["get_in_each_version"].as_map().unwrap().values().map(decoded) {
            let (resource, version) = resource_of(&form);
            let storage = resource.storage.as_ref().unwrap();
            let stored = form::to_stored(&resource, storage, named(&resource, &version), form.clone());
            note(&mut problems, &name, &stored, wanted);
            let revision = form.text_at(&["metadata", "resourceVersion"]).parse().unwrap();
            let served =
                form::from_stored(&resource, storage, named(&resource, &version), &to_json(wanted), revision);
            note(&mut problems, &name, &served.unwrap(), &form);
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// Objects with all fields set are the same after a write and a read.
#[test]
fn storage_keeps_all_fields() {
    let Some(fixtures) = recordings::fixtures() else { return };
    let mut compared = 0;
    let mut problems = Vec::new();
    for file in std::fs::read_dir(fixtures).unwrap() {
        let path = file.unwrap().path();
        let document = std::fs::read(&path).unwrap();
        let Some(document) =
            parse(&document).ok().filter(|_| path.extension().is_some_and(|of| of == "json"))
        else {
            continue;
        };
        let kind = document.group_version_kind().unwrap();
        let is = |known: &&Arc<Resource>| known.group == kind.group && known.names.kind == kind.kind;
        let Some(resource) = catalog().resources().iter().find(is) else { continue };
        let (Some(version), Some(_)) = (resource.version(&kind.version), &resource.storage) else { continue };
        compared += 1;
        let mut object = decoded(&document);
        form::default(resource, version, &mut object);
        let once = object.clone();
        form::default(resource, version, &mut object);
        note(&mut problems, &format!("{kind} defaulted twice"), &object, &once);
        let made = through_storage(&object, &version.group_version().to_string());
        note(&mut problems, &kind.to_string(), &without_system(made), &without_system(object));
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert!(compared > 60, "only {compared} fixtures");
}

fn recorded() -> Vec<Value> {
    let is_here = |entry: &Value| {
        let kind = entry["request"].group_version_kind().unwrap();
        kind.kind == "Event" || !ELSEWHERE.contains(&kind.group.as_str())
    };
    recordings::recorded("conversions.json").into_iter().filter(is_here).collect()
}

/// Whether a document is in the storage version of its resource.
fn is_stored(form: &Value) -> bool {
    let (resource, _) = resource_of(form);
    resource.storage.as_ref().unwrap().kind == form.group_version_kind().unwrap()
}

fn decoded(document: &Value) -> Value {
    let kind = document.group_version_kind().unwrap();
    decode::value(document.clone(), catalog().kind(&kind).unwrap()).unwrap().value
}

/// Object that is stored and then read in the version of `to`, which includes the group.
fn through_storage(object: &Value, to: &str) -> Value {
    let (resource, version) = resource_of(object);
    let storage = resource.storage.as_ref().unwrap();
    let stored = form::to_stored(&resource, storage, named(&resource, &version), object.clone());
    let stored = decode::json(&to_json(&stored), &storage.schema).unwrap().value;
    let (group, version) = to.rsplit_once('/').unwrap_or(("", to));
    let shown = resource_named(group, &object.group_version_kind().unwrap());
    let revision = object.text_at(&["metadata", "resourceVersion"]).parse().unwrap_or(0);
    form::serve(&shown, shown.storage.as_ref().unwrap(), named(&shown, version), stored, revision)
}

fn resource_of(object: &Value) -> (Arc<Resource>, String) {
    let kind = object.group_version_kind().unwrap();
    (resource_named(&kind.group, &kind), kind.version.to_string())
}

fn resource_named(group: &str, kind: &GroupVersionKind) -> Arc<Resource> {
    let is = |known: &&Arc<Resource>| known.group == group && known.names.kind == kind.kind;
    Arc::clone(catalog().resources().iter().find(is).unwrap())
}

fn named<'a>(resource: &'a Resource, version: &str) -> &'a Version {
    resource.version(version).unwrap()
}

fn without_system(mut object: Value) -> Value {
    for name in SYSTEM {
        object.take_at(&["metadata", name]);
    }
    object
}

fn note(problems: &mut Vec<String>, name: &str, made: &Value, wanted: &Value) {
    let mut found = recordings::differences(made, wanted);
    found.retain(|path| !ADDED.iter().any(|(of, added)| name.contains(of) && path.starts_with(added)));
    if made == wanted && to_json(made) != to_json(wanted) {
        problems.push(format!("{name}: fields are in another order"));
    }
    problems.extend(found.iter().map(|difference| format!("{name}: {difference}")));
}
