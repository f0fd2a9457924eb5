//! A selectable field that is read from stored bytes has the same text as in the decoded object with its defaults.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use pintle_catalog::catalog;
use pintle_meta::Str;
use pintle_meta::value::parse;
use pintle_samples::documents::{self, Choices};
use pintle_schema::resource::Version;
use pintle_schema::serve::StoredField;
use pintle_schema::{Resource, Type, decode, form, protobuf};
use pintle_testkit::random::Rng;

/// Enough for each field of a Pod's status to occur beside the selected one.
const CASES: usize = 2_000;

#[test]
fn each_selectable_field_equals_that_of_the_decoded_object() {
    let mut checked = Vec::new();
    for resource in catalog().resources() {
        let Some(storage) = &resource.storage else { continue };
        let Some(version) = resource.version(&storage.kind.version) else { continue };
        if version.kind != storage.kind {
            continue;
        }

        for name in version.selectable_fields.iter().map(|selectable| selectable.field.as_str()) {
            if !name.starts_with("metadata.")
                && let Some(field) = StoredField::new(resource, version, name)
            {
                compare_with_decoded(resource, version, name, &field);
                checked.push(name);
            }
        }
    }

    for name in ["status.podIP", "spec.hostNetwork", "spec.clusterIP", "involvedObject.uid", "type"] {
        assert!(checked.contains(&name), "{name}");
    }
}

fn compare_with_decoded(resource: &Resource, version: &Version, name: &str, field: &StoredField) {
    let path: Vec<&str> = name.split('.').collect();
    let owned_path: Vec<Str> = path.iter().copied().map(Str::from).collect();
    let is_bool = matches!(version.schema.type_at(&owned_path), Some(Type::Bool));
    let mut rng = Rng::new(1);
    let mut compared = 0;

    for case in 0..CASES {
        let random: Vec<u8> = (0..200).map(|_| rng.below(256) as u8).collect();
        let mut document = documents::document(&mut Choices(&random), version);
        if case % 4 == 0 {
            *document.entry_at(&path).unwrap() = if is_bool { true.into() } else { "set".into() };
        }
        // It is stored without its defaults, as by a server that did not have them yet.
        let document = decode::value(document, &version.schema).unwrap().value;
        let stored = protobuf::encode_with_envelope(&version.schema, &document).unwrap();
        let Some(text) = field.text(&stored) else { continue };

        let served =
            form::from_stored(resource, resource.storage.as_ref().unwrap(), version, &stored, 1).unwrap();
        let computed = resource.strategy.selectable_field(&served, name);
        assert_eq!(text, computed.as_deref().unwrap_or(served.text_at(&path)), "{name} of {document:?}");
        compared += 1;
    }
    assert!(compared >= CASES / 4, "{name} was read only {compared} times");
}

#[test]
fn pod_is_decoded_only_if_a_default_may_apply_or_it_is_damaged() {
    let pods = catalog().resource("", "pods").unwrap();
    let version = pods.version("v1").unwrap();

    for (name, members, expected) in [
        ("status.podIP", r#""status":{}"#, Some("")),
        ("status.podIP", r#""status":{"podIPs":[{"ip":"a"}]}"#, None),
        ("status.podIP", r#""status":{"podIP":"b","podIPs":[{"ip":"a"}]}"#, Some("b")),
        ("spec.serviceAccountName", r#""spec":{"serviceAccount":"a"}"#, None),
        ("spec.schedulerName", r#""spec":{}"#, None),
        ("spec.hostNetwork", r#""spec":{}"#, Some("false")),
    ] {
        let json = format!(r#"{{"kind":"Pod","apiVersion":"v1",{members}}}"#);
        let stored =
            protobuf::encode_with_envelope(&version.schema, &parse(json.as_bytes()).unwrap()).unwrap();
        let field = StoredField::new(pods, version, name).unwrap();

        assert_eq!(field.text(&stored), expected, "{name} of {json}");
        assert_eq!(field.text(json.as_bytes()), None);
        for end in 0..stored.len() {
            assert_eq!(field.text(&stored[..end]), None);
        }
    }
}
