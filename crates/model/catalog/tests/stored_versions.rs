//! Objects that are stored in another version than today's storage version, in JSON and in protobuf.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use pintle_catalog::catalog;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Object, Value, base64};
use pintle_samples::recordings;
use pintle_schema::form::{self, StoredError};
use pintle_schema::{Resource, decode, protobuf, serve, yaml};
use pintle_testkit::pki::Subject;
use std::collections::BTreeSet;

#[test]
fn objects_get_the_defaults_and_conversions_of_their_version() {
    let cases = document(include_str!("stored_versions.yaml"));
    for case in cases.as_list().unwrap() {
        let stored = &case["stored"];
        let served = read_in_both_encodings(stored);

        for (path, expected) in case["served"].as_map().unwrap().iter() {
            let keys: Vec<&str> = path.split('.').collect();
            let found = served.at(&keys).unwrap_or(&Value::Null);
            let differences = recordings::differences(found, expected);
            assert!(
                differences.is_empty(),
                "{} {}: {path}: {differences:?}",
                stored.api_version(),
                stored.kind()
            );
        }
    }
}

/// The published objects have all fields set, each text to a value that names its field.
#[test]
fn no_text_of_a_removed_version_is_lost() {
    let Some(fixtures) = recordings::fixtures() else { return };
    let mut compared = 0;
    for resource in catalog().resources() {
        for removed in resource.removed_versions() {
            let kind = &removed.kind;
            if kind.kind == "APIService" {
                // Kubernetes publishes none.
                continue;
            }

            let file = fixtures.join(format!("{}.{}.{}.json", kind.group, kind.version, kind.kind));
            let json = std::fs::read(&file).unwrap();
            let served = read(resource, &json).unwrap();
            let from_protobuf = read(resource, &std::fs::read(file.with_extension("pb")).unwrap()).unwrap();
            assert_eq!(recordings::differences(&from_protobuf, &served), Vec::<String>::new(), "{kind}");

            let stored = parse(&json).unwrap();
            let mut lost = &texts(&stored) - &texts(&served);
            lost.remove(stored.api_version());
            lost.remove(stored.resource_version());
            // In a pod spec, `serviceAccount` is an alias that gets the value of `serviceAccountName`.
            lost.remove("serviceAccountValue");
            assert_eq!(lost, BTreeSet::new(), "{kind}");
            compared += 1;
        }
    }
    assert!(compared >= 55, "only {compared} versions");
}

#[test]
fn autoscaler_of_v1_is_served_in_v1_with_its_metrics() {
    let autoscalers = resource_of("HorizontalPodAutoscaler");
    let stored = document(
        "{apiVersion: autoscaling/v1, kind: HorizontalPodAutoscaler, status: {currentCPUUtilizationPercentage: 5}}",
    );
    let storage = autoscalers.storage.as_ref().unwrap();
    let version = autoscalers.version("v1").unwrap();

    let served = form::from_stored(autoscalers, storage, version, &to_json(&stored), 1).unwrap();
    assert_eq!(
        served.text_at(&["metadata", "annotations", "autoscaling.alpha.kubernetes.io/current-metrics"]),
        r#"[{"type":"Resource","resource":{"name":"cpu","currentAverageUtilization":5,"currentAverageValue":"0"}}]"#
    );
}

#[test]
fn other_kinds_and_versions_are_errors() {
    let deployments = resource_of("Deployment");
    let schema = &deployments.storage.as_ref().unwrap().schema;
    for (api_version, kind) in [
        ("apps/v1alpha1", "Deployment"),
        ("apps/v2", "Deployment"),
        ("batch/v1", "Deployment"),
        ("v1", "Deployment"),
        ("apps/v1", "StatefulSet"),
        ("extensions/v1beta1", "ReplicaSet"),
        ("apps/v1", ""),
        ("", "Deployment"),
    ] {
        let stored = Value::from([("kind", kind.into()), ("apiVersion", api_version.into())]);
        let expected = format!("no kind {kind:?} is registered for version {api_version:?} of this resource");

        for bytes in [to_json(&stored), protobuf::encode_with_envelope(schema, &stored).unwrap().to_vec()] {
            assert_eq!(read(deployments, &bytes).unwrap_err().to_string(), expected);
            assert_eq!(serve::protobuf(deployments, &deployments.versions[0], &bytes, 1), None);
        }
    }
}

#[test]
fn signer_of_a_v1beta1_request_follows_from_its_content() {
    const CLIENT: &str = "kubernetes.io/kube-apiserver-client-kubelet";
    const SERVING: &str = "kubernetes.io/kubelet-serving";
    const UNKNOWN: &str = "kubernetes.io/legacy-unknown";
    for (organization, name, hosts, usages, expected) in [
        ("system:nodes", "system:node:a", &[][..], "client auth", CLIENT),
        ("system:nodes", "system:node:a", &[], "client auth, key encipherment", CLIENT),
        ("system:nodes", "system:node:a", &["192.0.2.1"], "server auth", SERVING),
        ("system:nodes", "system:node:a", &["a.example"], "client auth", UNKNOWN),
        ("system:nodes", "system:node:a", &[], "server auth", UNKNOWN),
        ("system:nodes", "system:node:a", &[], "client auth, code signing", UNKNOWN),
        ("system:nodes", "a", &[], "client auth", UNKNOWN),
        ("system:masters", "system:node:a", &[], "client auth", UNKNOWN),
    ] {
        let request = Subject::hosts(hosts).user(name, organization).request();
        let request = base64::encode(request.pem.as_bytes());

        let stored = document(&format!(
            "{{apiVersion: certificates.k8s.io/v1beta1, kind: CertificateSigningRequest,
              spec: {{request: {request}, usages: [digital signature, {usages}]}}}}"
        ));
        let served = read_in_both_encodings(&stored);
        assert_eq!(served.text_at(&["spec", "signerName"]), expected, "{organization} {name} {usages}");
    }
}

fn read_in_both_encodings(stored: &Value) -> Value {
    let resource = resource_of(stored.kind());
    let served = read(resource, &to_json(stored)).unwrap();
    assert_eq!(served.group_version_kind().unwrap(), resource.versions[0].kind);

    let kind = stored.group_version_kind().unwrap();
    let removed = resource.removed_versions().iter().find(|removed| removed.kind == kind);
    let schema = removed.map(|removed| &removed.schema).or(catalog().kind(&kind)).unwrap();
    let decoded = decode::value(stored.clone(), schema).unwrap();
    assert_eq!(decoded.strict, Vec::<String>::new(), "{kind}");

    let from_protobuf =
        read(resource, &protobuf::encode_with_envelope(schema, &decoded.value).unwrap()).unwrap();
    assert_eq!(recordings::differences(&from_protobuf, &served), Vec::<String>::new(), "{kind}");
    served
}

/// The stored object in the preferred version.
fn read(resource: &Resource, bytes: &[u8]) -> Result<Value, StoredError> {
    form::from_stored(resource, resource.storage.as_ref().unwrap(), &resource.versions[0], bytes, 1)
}

fn resource_of(kind: &str) -> &'static Resource {
    catalog().resources().iter().find(|resource| resource.names.kind == kind).unwrap()
}

fn document(text: &str) -> Value {
    yaml::parse(text.as_bytes()).unwrap().value
}

fn texts(value: &Value) -> BTreeSet<&str> {
    match value {
        Value::String(text) => BTreeSet::from([text.as_str()]),
        Value::List(items) => items.iter().flat_map(texts).collect(),
        Value::Map(members) => members.values().flat_map(texts).collect(),
        _ => BTreeSet::new(),
    }
}
