//! Resources of CRDs.

use super::{compare_versions, *};
use pintle_meta::value::{parse, to_json};
use pintle_schema::resource::{StrategyFlags, View};
use pintle_schema::validation::{ErrorList, FieldValue, ValidationContext};
use pintle_schema::{form, table};
use pintle_testkit::json_text;

const CRD: &str = r#"{"metadata":{"name":"tabs.example.com"},"spec":{"group":"example.com","scope":"Namespaced",
    "names":{"plural":"tabs","kind":"Tab"},"versions":[
    {"name":"v1beta1","served":true,"storage":true,"deprecated":true,
     "schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}},
     "subresources":{"status":{},"scale":{"specReplicasPath":".spec.replicas","statusReplicasPath":".status.replicas"}},
     "additionalPrinterColumns":[{"name":"Ready","type":"string","priority":1,
        "jsonPath":".status.conditions[?(@.type==\"Ready\")].status"}],
     "selectableFields":[{"jsonPath":".spec.color"}]},
    {"name":"v1","served":true,"storage":false},{"name":"v2","served":false,"storage":false}]},
    "status":{"acceptedNames":{"plural":"tabs","singular":"tab","kind":"Tab","listKind":"TabList","shortNames":["tb"]},
    "conditions":[{"type":"NamesAccepted","status":"True"}]}}"#;

fn tabs(change: impl FnOnce(&mut Value)) -> Option<Resource> {
    let mut crd = parse(CRD.as_bytes()).unwrap();
    change(&mut crd);

    let source_crd = crd.clone();
    resource(&crd, 7, &(Arc::new(move || source_crd.clone()) as CrdSource), &SchemaCache::default())
}

#[test]
fn resource_has_everything_that_the_crd_declares() {
    let tabs = tabs(|_| {}).unwrap();

    let versions: Vec<(&str, bool)> =
        tabs.versions.iter().map(|version| (version.name.as_str(), version.served)).collect();
    assert_eq!(versions, [("v2", false), ("v1", true), ("v1beta1", true)]);

    let beta = tabs.version("v1beta1").unwrap();
    assert_eq!(
        beta.deprecated.as_deref(),
        Some("example.com/v1beta1 Tab is deprecated; use example.com/v1 Tab")
    );
    assert_eq!(tabs.version("v1").unwrap().deprecated, None);

    let labels: Vec<&str> = beta.selectable_fields.iter().map(|field| field.label.as_str()).collect();
    assert_eq!(labels, ["metadata.name", "metadata.namespace", "spec.color"]);

    let subresources: Vec<&str> = beta.subresources.iter().map(|sub| sub.name.as_str()).collect();
    assert_eq!(subresources, ["status", "scale"]);
    assert!(matches!(&beta.subresources[1].view, View::Scale(paths) if paths.selector.is_empty()));

    let storage = tabs.storage.as_ref().unwrap();
    assert_eq!((storage.prefix.as_str(), storage.kind.version.as_str()), ("example.com/tabs", "v1beta1"));
    assert_ne!(tabs.flags, StrategyFlags::default());

    let object =
        parse(br#"{"metadata":{"name":"a"},"status":{"conditions":[{"type":"Ready","status":"No"}]}}"#);
    let row = table::row(&tabs, beta, &object.unwrap(), table::IncludeObject::None, "v1", 0);
    assert_eq!(String::from_utf8(to_json(&row["cells"])).unwrap(), r#"["a","No"]"#);
}

#[test]
fn crd_without_accepted_names_has_no_resource() {
    assert!(tabs(|crd| drop(crd.take_at(&["status", "conditions"]))).is_none());
    assert!(tabs(|crd| drop(crd.take_at(&["status", "acceptedNames", "kind"]))).is_none());
}

#[test]
fn stored_objects_are_sorted_and_keep_their_version() {
    let tabs = tabs(|_| {}).unwrap();
    let storage = tabs.storage.as_ref().unwrap();
    let served = tabs.version("v1").unwrap();

    let stored = br#"{"kind":"Tab","apiVersion":"example.com/v1beta1","spec":{"b":1,"a":{}},
        "metadata":{"name":"x","labels":{"k":5},"uid":"u","unknown":1,"annotations":{"b":"1","a":"2"}}}"#;
    let object = form::from_stored(&tabs, storage, served, stored, 9).unwrap();
    let text = r#"{"apiVersion":"example.com/v1","kind":"Tab","metadata":{"annotations":{"a":"2","b":"1"},"generation":1,"name":"x","resourceVersion":"9","uid":"u"},"spec":{"a":{},"b":1}}"#;
    assert_eq!(String::from_utf8(to_json(&object)).unwrap(), text);

    let removed_version = br#"{"kind":"Tab","apiVersion":"example.com/v0","metadata":{"name":"x"}}"#;
    let error = form::from_stored(&tabs, storage, served, removed_version, 9).unwrap_err();
    assert_eq!(error.to_string(), "request to convert CR from an invalid group/version: example.com/v0");
}

#[test]
fn replicas_and_types_are_validated() {
    let tabs = tabs(|_| {}).unwrap();
    let schema = &tabs.version("v1beta1").unwrap().schema;

    for (members, errors) in [
        (r#""kind":"Tab","spec":{"replicas":1}"#, &[][..]),
        (
            r#""kind":"Tab","spec":{"replicas":-1},"status":{"replicas":3000000000}"#,
            &[
                ".spec.replicas: Invalid value: -1: should be a non-negative integer",
                ".status.replicas: Invalid value: 3000000000: should be less than or equal to 2147483647",
            ],
        ),
        (
            r#""kind":"Tab","spec":{"replicas":"two"}"#,
            &[
                ".spec.replicas: Invalid value: 0: .spec.replicas accessor error: two is of the type string, expected int64",
            ],
        ),
        (r#""kind":"Bar","spec":{"replicas":-1}"#, &[r#"kind: Invalid value: "Bar": must be Tab"#]),
    ] {
        let text = json_text!({"apiVersion": "example.com/v1beta1", "metadata": {"name": "a"}, ..members});
        let object = parse(text.as_bytes()).unwrap();

        let mut actual = ErrorList::new();
        tabs.validation.validate(
            &FieldValue::root(&object, schema),
            &ValidationContext::default(),
            &mut actual,
        );

        assert_eq!(actual.iter().map(ToString::to_string).collect::<Vec<_>>(), errors, "{members}");
    }
}

#[test]
fn finalizers_without_a_domain_are_warned_of() {
    let tabs = tabs(|_| {}).unwrap();
    let schema = &tabs.version("v1").unwrap().schema;

    let object =
        |finalizers: &str| parse(json_text!({"metadata": {"finalizers": finalizers}}).as_bytes()).unwrap();
    let new = object(r#"["a","example.com","example.com/b","orphan","old"]"#);
    let old = object(r#"["old"]"#);
    let new = FieldValue::root(&new, schema);
    let old = FieldValue::root(&old, schema);

    let warnings = tabs.validation.warnings(&new, Some(&old));
    let common = "to avoid accidental conflicts with other finalizer writers";
    assert_eq!(
        warnings,
        [
            format!(r#"metadata.finalizers: "a": prefer a domain-qualified finalizer name {common}"#),
            format!(
                r#"metadata.finalizers: "example.com": prefer a domain-qualified finalizer name including a path (/) {common}"#
            ),
        ]
    );
    assert!(tabs.validation.subresource_warnings(&new, &old, "status").is_empty());
}

#[test]
fn terminating_crd_forbids_creates() {
    assert_eq!(tabs(|_| {}).unwrap().validation.create_forbidden(), None);

    let terminating = tabs(|crd| {
        *crd.entry_at(&["metadata", "deletionTimestamp"]).unwrap() = "2026-01-01T00:00:00Z".into();
    });
    assert_eq!(terminating.unwrap().validation.create_forbidden(), Some(CREATE_FORBIDDEN));
}

#[test]
fn stable_versions_come_first() {
    let order =
        ["v10", "v2", "v1", "v11beta2", "v10beta3", "v3beta1", "v12alpha1", "v11alpha2", "foo1", "foo10"];
    let mut sorted = order;
    sorted.reverse();

    sorted.sort_by(|a, b| compare_versions(b, a));
    assert_eq!(sorted, order);
}
