//! Compares recorded objects that were posted in one version and read in others with the conversions made here, byte
//! for byte.
#![allow(clippy::unwrap_used, reason = "a test without its facts fails")]

use pintle_catalog::catalog;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Object, Value};
use pintle_samples::recordings::{self, without_system_metadata};
use pintle_samples::resources;
use pintle_schema::resource::{Resource, Version};
use pintle_schema::{decode, form};

/// Groups whose kinds other tests cover; events are in two groups.
const ELSEWHERE: [&str; 3] = ["", "apps", "batch"];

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
        for (from, source) in forms.iter().filter(|(from, source)| *from == posted || is_stored(source)) {
            for (to, expected) in forms.iter() {
                compared += 1;
                let actual = through_storage(&decoded(source), to);
                let name = format!("{}: {from} -> {to}", entry.text_at(&["key"]));
                report(&mut problems, &name, &actual, expected);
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
        form::default(resource, version, &mut request);

        for (to, expected) in entry["get_in_each_version"].as_map().unwrap().iter() {
            let actual = without_system_metadata(through_storage(&request, to));
            let name = format!("{}: request -> {to}", entry.text_at(&["key"]));
            report(&mut problems, &name, &actual, &without_system_metadata(expected.clone()));
        }
    }

    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// CustomResourceDefinitions are stored as JSON, so the stored objects can be compared too.
#[test]
fn stored_crds_match_kube_apiserver() {
    let mut problems = Vec::new();
    for entry in recorded() {
        let Some(expected) = entry.get("stored_json") else { continue };
        let name = format!("{} stored", entry.text_at(&["key"]));

        for form in entry["get_in_each_version"].as_map().unwrap().values().map(decoded) {
            let (resource, version) = resource_of(&form);
            let storage = resource.storage.as_ref().unwrap();
            let stored = form::to_stored(resource, storage, version, form.clone());
            report(&mut problems, &name, &stored, expected);

            let revision = form.text_at(&["metadata", "resourceVersion"]).parse().unwrap();
            let served = form::from_stored(resource, storage, version, &to_json(expected), revision);
            report(&mut problems, &name, &served.unwrap(), &form);
        }
    }

    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// Objects with all fields set are the same after a write and a read.
#[test]
fn storage_keeps_all_fields() {
    let Some(files) = recordings::fixture_files("json") else { return };
    let mut compared = 0;
    let mut problems = Vec::new();
    for path in files {
        let Ok(document) = parse(&std::fs::read(path).unwrap()) else { continue };
        let kind = document.group_version_kind().unwrap();
        let Some(resource) = resources::by_kind(&kind.group, &kind.kind) else { continue };
        let (Some(version), Some(_)) = (resource.version(&kind.version), &resource.storage) else { continue };
        compared += 1;

        let mut object = decoded(&document);
        form::default(resource, version, &mut object);
        let once = object.clone();
        form::default(resource, version, &mut object);
        report(&mut problems, &format!("{kind} defaulted twice"), &object, &once);

        let actual = without_system_metadata(through_storage(&object, &version.group_version().to_string()));
        report(&mut problems, &kind.to_string(), &actual, &without_system_metadata(object));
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
    let stored = form::to_stored(resource, storage, version, object.clone());
    let stored = decode::json(&to_json(&stored), &storage.schema).unwrap().value;

    let (group, version) = to.rsplit_once('/').unwrap_or(("", to));
    let target = resources::by_kind(group, object.kind()).unwrap();
    let revision = object.text_at(&["metadata", "resourceVersion"]).parse().unwrap_or(0);
    form::serve(target, target.storage.as_ref().unwrap(), target.version(version).unwrap(), stored, revision)
}

fn resource_of(object: &Value) -> (&'static Resource, &'static Version) {
    let kind = object.group_version_kind().unwrap();
    let resource = resources::by_kind(&kind.group, &kind.kind).unwrap();
    (resource, resource.version(&kind.version).unwrap())
}

fn report(problems: &mut Vec<String>, name: &str, actual: &Value, expected: &Value) {
    if actual == expected && to_json(actual) != to_json(expected) {
        problems.push(format!("{name}: fields are in another order"));
    }

    let mut differences = recordings::differences(actual, expected);
    differences
        .retain(|path| !ADDED.iter().any(|(key, added)| name.contains(key) && path.starts_with(added)));
    problems.extend(differences.iter().map(|difference| format!("{name}: {difference}")));
}
