//! Documents that are assembled from parts, with a cache that keeps all of them and with one that keeps none.

use super::*;
use crate::served::{Group, ServedResources};
use pintle_cache::Caches;
use pintle_catalog::custom;
use pintle_config::{FeatureGates, RuntimeConfig};
use pintle_meta::value::parse;
use pintle_meta::{KubernetesVersion, Value};
use pintle_schema::Resource;
use pintle_schema::openapi::proto::{self, Form};
use pintle_schema::types::SchemaCache;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::UNIX_EPOCH;

/// A custom resource, and how often its CRD has been read since it was made.
struct Crd {
    resource: Arc<Resource>,
    reads: Arc<AtomicUsize>,
}

fn crd(kind: &str, description: &str) -> Crd {
    let text = r#"{"spec":{"group":"example.com","versions":[{"name":"v1","served":true,"storage":true,
        "schema":{"openAPIV3Schema":{"type":"object","description":"TEXT"}}}]},
        "status":{"acceptedNames":{"plural":"LOWERs","singular":"LOWER","kind":"KIND","listKind":"KINDList"},
        "conditions":[{"type":"Established","status":"True"}]}}"#;
    let text = text.replace("LOWER", &kind.to_lowercase()).replace("KIND", kind).replace("TEXT", description);
    let crd = parse(text.as_bytes()).unwrap();

    let reads = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&reads);
    let stored = crd.clone();
    let source: custom::CrdSource = Arc::new(move || {
        counted.fetch_add(1, Ordering::Relaxed);
        stored.clone()
    });
    Crd { resource: Arc::new(custom::resource(&crd, 1, &source, &SchemaCache::default()).unwrap()), reads }
}

fn documents_of(crds: &[&Crd]) -> Documents {
    let group = Group::new("example.com".into(), crds.iter().map(|crd| &crd.resource));
    Documents::new(Arc::new([]), KubernetesVersion::DEFAULT, UNIX_EPOCH).with_custom(group.iter(), UNIX_EPOCH)
}

fn document<'a>(generator: &OpenApiGenerator, documents: &'a Documents, form: Form) -> Document<'a> {
    match form {
        Form::V2 => documents.v2(generator),
        Form::V3 => documents.v3("apis/example.com/v1", generator).unwrap(),
    }
}

async fn read(generator: &OpenApiGenerator, document: &Document<'_>, encoding: Encoding) -> Vec<u8> {
    let mut reader = generator.read(document, encoding).await;
    let mut bytes = Vec::new();
    while let Some(piece) = reader.next().await {
        bytes.extend_from_slice(&piece);
    }
    bytes
}

fn definitions(document: &Value, form: Form) -> &Value {
    match form {
        Form::V2 => &document["definitions"],
        Form::V3 => &document["components"]["schemas"],
    }
}

#[tokio::test]
async fn document_is_the_same_whatever_the_cache_keeps_and_in_both_encodings() {
    let crds = ["Tab", "Pane", "Frame"].map(|kind| crd(kind, kind));
    let documents = documents_of(&crds.each_ref());
    let roomy = OpenApiGenerator::new(&Caches::default(), "");
    let no_room = Caches::default();
    no_room.set_limit(0);
    let tight = OpenApiGenerator::new(&no_room, "");

    for form in [Form::V2, Form::V3] {
        let document = document(&roomy, &documents, form);
        let json = read(&roomy, &document, Encoding::Json).await;
        let protobuf = read(&roomy, &document, Encoding::Protobuf).await;
        assert!(read(&tight, &document, Encoding::Json).await == json);
        assert!(read(&tight, &document, Encoding::Protobuf).await == protobuf);

        let parsed = parse(&json).unwrap();
        assert!(parsed["paths"].get("/apis/example.com/v1/namespaces/{namespace}/panes").is_some());
        assert_eq!(definitions(&parsed, form)["com.example.v1.Pane"].text_at(&["description"]), "Pane");
        let decoded = |bytes: &[u8]| proto::decode(form, bytes, &|yaml| yaml.into()).unwrap();
        assert!(decoded(&protobuf) == decoded(&proto::encode(form, &parsed)));
    }
}

#[tokio::test]
async fn crd_is_read_once_for_each_form_and_never_for_a_hash() {
    let generator = OpenApiGenerator::new(&Caches::default(), "");
    let [tab, pane] = ["Tab", "Pane"].map(|kind| crd(kind, ""));
    let before = documents_of(&[&tab]);
    let after = documents_of(&[&tab, &pane]);

    assert_ne!(before.v3_index(&generator).hash, after.v3_index(&generator).hash);
    assert_ne!(before.v2(&generator).hash, after.v2(&generator).hash);
    assert_eq!(tab.reads.load(Ordering::Relaxed), 0);

    for documents in [&before, &after, &after] {
        for form in [Form::V2, Form::V3] {
            read(&generator, &document(&generator, documents, form), Encoding::Json).await;
        }
    }
    assert_eq!([&tab, &pane].map(|crd| crd.reads.load(Ordering::Relaxed)), [2, 2]);
}

#[test]
fn hash_follows_the_schema_and_the_program_and_not_the_server() {
    let hashes = |description, commit| {
        let generator = OpenApiGenerator::new(&Caches::default(), commit);
        let documents = documents_of(&[&crd("Tab", description)]);
        [Form::V2, Form::V3].map(|form| document(&generator, &documents, form).hash)
    };

    let first = hashes("a", "1");
    assert_eq!(hashes("a", "1"), first);
    for other in [hashes("b", "1"), hashes("a", "2")] {
        assert!(other.iter().all(|hash| !first.contains(hash)));
    }
}

#[tokio::test]
async fn parts_of_a_replaced_crd_leave_the_cache() {
    let caches = Caches::default();
    let generator = OpenApiGenerator::new(&caches, "");
    let documents = documents_of(&[&crd("Tab", "old")]);
    read(&generator, &document(&generator, &documents, Form::V3), Encoding::Json).await;

    generator.forget_replaced(&documents);
    assert_ne!(caches.bytes(), 0);
    generator.forget_replaced(&documents_of(&[&crd("Tab", "new")]));
    assert_eq!(caches.bytes(), 0);
}

#[tokio::test]
async fn openapi_describes_only_served_versions() {
    let mut runtime_config = RuntimeConfig::default();
    runtime_config.set("api/all", false).unwrap();
    runtime_config.set("storage.k8s.io/v1beta1", true).unwrap();
    let served = ServedResources::new(&runtime_config, FeatureGates::default(), UNIX_EPOCH);
    let documents = served.documents();
    let generator = OpenApiGenerator::new(&Caches::default(), "");

    let has = |name| documents.v3(name, &generator).is_some();
    assert!(!has("apis/batch") && !has("apis/storage.k8s.io/v1") && has("apis/storage.k8s.io/v1beta1"));

    let v2 = String::from_utf8(read(&generator, &documents.v2(&generator), Encoding::Json).await).unwrap();
    assert!(v2.contains("io.k8s.api.storage.v1beta1.VolumeAttributesClass"));
    assert!(!v2.contains("/apis/batch/") && !v2.contains("io.k8s.api.storage.v1.StorageClass"));

    let by_default = ServedResources::new(&RuntimeConfig::default(), FeatureGates::default(), UNIX_EPOCH);
    assert_ne!(by_default.documents().v2(&generator).hash, documents.v2(&generator).hash);
}
