//! Life of CRDs and their objects, also at the limit of depth.

use super::{crd, custom_object, kind, object_schema};
use crate::fixtures::{
    CRDS, PROTOBUF, RAW, crd_with_schema, json_text, open_schema, webhook_conversion, with, with_raw,
};
use http_body_util::BodyExt;
use pintle_tests::{Cluster, Protocol, TOKEN, request};
use serde_json::{Value as Json, json};

const OBJECTS: &str = "/apis/example.com/v1/namespaces/default";

const JARS: &str = "/apis/example.com/v1/jars";

fn object(kind: &str, name: &str) -> Json {
    with(custom_object(kind, name), &json!({"spec": {}}))
}

#[tokio::test]
async fn resource_is_served_as_soon_as_its_crd_exists() {
    let mut cluster = Cluster::start().await;
    for plural in ["foos", "foosbars", "bars"] {
        cluster.ok("POST", CRDS, &crd(plural, "Namespaced", &open_schema())).await;
        // Without a wait: there is never a wrong 404.
        cluster.ok("POST", &format!("{OBJECTS}/{plural}"), &object(&kind(plural), plural)).await;
    }
    assert_eq!(cluster.names(&format!("{OBJECTS}/foos")).await, ["foos"]);
    assert_eq!(cluster.names("/apis/example.com/v1/foosbars").await, ["foosbars"]);

    // No path of one resource reaches the objects of another.
    for path in [
        "namespaces/../foos",
        "namespaces/%2e%2e/foosbars/default",
        "foos/..%2ffoosbars%2fdefault%2ffoosbars",
    ] {
        let reply = cluster.send("GET", &format!("/apis/example.com/v1/{path}"), "").await;
        assert!(!reply.text().contains(r#""name":""#) || reply.status >= 400, "{path}: {}", reply.text());
    }

    let found = cluster.ok("GET", "/apis/example.com/v1", "").await;
    assert_eq!(found["resources"].as_list().unwrap().len(), 3);
    let registered = "/apis/apiregistration.k8s.io/v1/apiservices/v1.example.com";
    cluster.server.until(registered, 200).await;

    // The objects of a deleted CRD are gone, and no others.
    cluster.ok("DELETE", &format!("{CRDS}/foos.example.com"), "").await;
    cluster.server.until(&format!("{CRDS}/foos.example.com"), 404).await;
    // As in kube-apiserver, the route goes when an informer has seen the deletion.
    cluster.server.until(&format!("{OBJECTS}/foos"), 404).await;
    assert_eq!(cluster.names(&format!("{OBJECTS}/foosbars")).await, ["foosbars"]);
    cluster.ok("POST", CRDS, &crd("foos", "Namespaced", &open_schema())).await;
    assert!(cluster.names(&format!("{OBJECTS}/foos")).await.is_empty());

    for plural in ["foos", "foosbars", "bars"] {
        cluster.ok("DELETE", &format!("{CRDS}/{plural}.example.com"), "").await;
    }
    cluster.server.until(registered, 404).await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn paths_have_the_scope_of_the_crd() {
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &crd("shops", "Cluster", &open_schema())).await;
    cluster.ok("POST", "/apis/example.com/v1/shops", &object("Shops", "one")).await;
    for path in [&format!("{OBJECTS}/shops/one"), &format!("{OBJECTS}/shops"), "/apis/example.com/v2/shops"] {
        assert_eq!(cluster.status("GET", path, "").await, 404, "{path}");
    }

    cluster.ok("POST", CRDS, &crd("goods", "Namespaced", &open_schema())).await;
    assert_eq!(cluster.status("GET", "/apis/example.com/v1/goods/one", "").await, 404);
    cluster.server.stop().await;
}

#[tokio::test]
async fn deletion_of_a_crd_waits_for_the_finalizers_of_its_objects() {
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &crd("foos", "Namespaced", &open_schema())).await;
    let mut with_finalizer = object("Foos", "held");
    with_finalizer["metadata"]["finalizers"] = json!(["example.com/hold"]);
    cluster.ok("POST", &format!("{OBJECTS}/foos"), &with_finalizer).await;

    let mut watching = cluster.server.connect(Protocol::H2).await;
    let watch = request("GET", "/apis/example.com/v1/foos?watch=1", &[("authorization", TOKEN)], "");
    let mut events = watching.open(watch).await.unwrap().into_body();

    cluster.ok("DELETE", &format!("{CRDS}/foos.example.com"), "").await;
    let rejected = cluster.send("POST", &format!("{OBJECTS}/foos"), &object("Foos", "late")).await;
    assert!(rejected.status >= 400 && rejected.text().contains("terminating"), "{}", rejected.text());
    let left = cluster.ok("GET", &format!("{OBJECTS}/foos/held"), "").await;
    assert_eq!(left.text_at(&["metadata", "name"]), "held");

    cluster.ok("PATCH", &format!("{OBJECTS}/foos/held"), r#"{"metadata":{"finalizers":null}}"#).await;
    cluster.server.until(&format!("{CRDS}/foos.example.com"), 404).await;

    // The watch ends, so that its client learns that there is nothing to watch any more.
    let mut seen = String::new();
    while let Some(frame) = events.frame().await {
        seen.push_str(std::str::from_utf8(frame.unwrap().data_ref().unwrap()).unwrap());
    }
    assert!(seen.starts_with(r#"{"type":"ADDED""#), "{seen}");
    cluster.server.stop().await;
}

#[tokio::test]
async fn names_in_use_are_not_accepted() {
    let mut cluster = Cluster::start().await;
    let short = |plural: &str| {
        let mut crd = crd_with_schema(plural, "Namespaced", &kind(plural), &open_schema());
        crd["spec"]["names"]["shortNames"] = json!(["x"]);
        crd
    };
    cluster.ok("POST", CRDS, &short("foos")).await;
    assert_eq!(cluster.status("GET", &format!("{OBJECTS}/foos"), "").await, 200);

    cluster.ok("POST", CRDS, &short("bars")).await;
    assert_eq!(cluster.status("GET", &format!("{OBJECTS}/bars"), "").await, 404);
    let rejected = cluster.ok("GET", &format!("{CRDS}/bars.example.com"), "").await;
    assert!(json_text(&rejected).contains(r#""reason":"ShortNamesConflict""#), "{}", json_text(&rejected));

    // The name is free once the other CRD is gone.
    cluster.ok("DELETE", &format!("{CRDS}/foos.example.com"), "").await;
    cluster.server.until(&format!("{OBJECTS}/bars"), 200).await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn objects_are_subject_to_their_schema() {
    let mut cluster = Cluster::start().await;
    let spec = json!({
        "type": "object",
        "properties": {"size": {"type": "integer", "default": 3, "maximum": 5}, "color": {"type": "string"}},
        "x-kubernetes-validations": [{"rule": "self.size != 5 || has(self.color)"}],
    });
    cluster.ok("POST", CRDS, &crd("foos", "Namespaced", &object_schema(json!({"spec": spec})))).await;
    let foos = format!("{OBJECTS}/foos");
    let with_spec = |name: &str, spec: Json| with(custom_object("Foos", name), &json!({"spec": spec}));

    let created = cluster.ok("POST", &foos, &with_spec("one", json!({"other": 1}))).await;
    assert_eq!(json_text(&created["spec"]), r#"{"size":3}"#);
    let strict = format!("{foos}?fieldValidation=Strict");
    cluster
        .send("POST", &strict, &with_spec("two", json!({"other": 1})))
        .await
        .assert_contains(400, "unknown field");

    for (spec, problem) in [
        (json!({"size": 6}), "should be less than or equal to 5"),
        (json!({"size": "x"}), "must be of type integer"),
        (json!({"size": 5}), "failed rule: self.size != 5 || has(self.color)"),
    ] {
        cluster.send("POST", &foos, &with_spec("two", spec)).await.assert_contains(422, problem);
    }
    cluster.ok("POST", &foos, &with_spec("two", json!({"size": 5, "color": "red"}))).await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn object_that_was_served_as_stored_gets_the_defaults_of_a_changed_crd() {
    let with_size = |size: Json| {
        let spec = object_schema(json!({"size": size}));
        crd("foos", "Namespaced", &object_schema(json!({"spec": spec})))
    };
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &with_size(json!({"type": "integer"}))).await;
    let foos = format!("{OBJECTS}/foos");
    let one = format!("{foos}/one");
    cluster.ok("POST", &foos, &object("Foos", "one")).await;
    let decoded = cluster.send("GET", &one, "").await;
    let copied = cluster.send("GET", &one, "").await;
    assert_eq!((copied.status, copied.text()), (200, decoded.text()));

    let defaulted = with_size(json!({"type": "integer", "default": 3}));
    cluster.ok("PATCH", &format!("{CRDS}/foos.example.com"), &defaulted).await;
    let served = cluster.until(&one, |object| json_text(&object["spec"]) == r#"{"size":3}"#).await;
    let listed = cluster.ok("GET", &foos, "").await;
    assert_eq!(json_text(&listed["items"]), format!("[{}]", json_text(&served)));
    cluster.server.stop().await;
}

#[tokio::test]
async fn crd_with_an_invalid_ca_bundle_is_served_but_not_published() {
    let mut cluster = Cluster::start().await;
    let client = json!({"service": {"namespace": "default", "name": "none"}, "caBundle": "eA=="});
    let mut crd = crd_with_schema("foos", "Namespaced", "Foos", &open_schema());
    crd["spec"]["conversion"] = webhook_conversion(&client);
    cluster.ok("POST", CRDS, &crd).await;
    assert!(cluster.names(&format!("{OBJECTS}/foos")).await.is_empty());
    assert_eq!(cluster.status("GET", "/openapi/v3/apis/example.com/v1", "").await, 404);
    assert_eq!(cluster.status("GET", "/apis/example.com/v1", "").await, 404);

    let repair = r#"{"spec":{"conversion":{"webhook":{"clientConfig":{"caBundle":null}}}}}"#;
    cluster.ok("PATCH", &format!("{CRDS}/foos.example.com"), repair).await;
    cluster.server.until("/apis/example.com/v1", 200).await;
    assert!(cluster.names(&format!("{OBJECTS}/foos")).await.is_empty());
    cluster.server.stop().await;
}

#[tokio::test]
async fn stored_list_is_rejected_by_rules_in_the_items_of_an_object() {
    let with_type = |ty: &str| {
        let items = json!({"type": "integer", "x-kubernetes-validations": [{"rule": "self < 10"}]});
        crd("tabs", "Namespaced", &object_schema(json!({"list": {"type": ty, "items": items}})))
    };
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &with_type("array")).await;
    let tab = r#"{"apiVersion":"example.com/v1","kind":"Tabs","metadata":{"name":"a"},"list":[1]}"#;
    cluster.ok("POST", &format!("{OBJECTS}/tabs"), tab).await;

    cluster.ok("PATCH", &format!("{CRDS}/tabs.example.com"), &with_type("object")).await;
    // A write by the old CRD gets 503.
    let rejected = loop {
        let reply =
            cluster.send("PATCH", &format!("{OBJECTS}/tabs/a"), r#"{"metadata":{"labels":{"a":"b"}}}"#).await;
        if reply.status != 503 {
            break reply;
        }
    };
    rejected.assert_contains(422, "rule compiler init");
}

#[tokio::test]
async fn rules_in_a_field_without_a_type_are_skipped_whatever_its_name() {
    let items = json!({"type": "integer", "x-kubernetes-validations": [{"rule": "self < 10"}]});
    let untyped = json!({"x-kubernetes-preserve-unknown-fields": true, "items": items});
    let schema = object_schema(json!({"1st": untyped, "second": untyped}));
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &crd("tabs", "Namespaced", &schema)).await;

    let tab = with(custom_object("Tabs", "a"), &json!({"1st": [11], "second": [11]}));
    cluster.ok("POST", &format!("{OBJECTS}/tabs"), &tab).await;
}

fn jar(name: &str, levels: usize) -> String {
    let spec = format!("{}1{}", r#"{"a":"#.repeat(levels), "}".repeat(levels));
    with_raw(&with(custom_object("Jars", name), &json!({"spec": RAW})), &spec)
}

/// Managed fields make an object deeper than its request, and a list makes it deeper still.
#[tokio::test]
async fn accepted_objects_can_be_listed_and_deleted() {
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &crd("jars", "Cluster", &open_schema())).await;

    let rejected = cluster.send("POST", JARS, &jar("deeper", 9_997)).await;
    rejected.assert_contains(422, "may not be nested more than 9990 levels deep");

    assert_eq!(cluster.status("POST", JARS, &jar("deep", 9_980)).await, 201);
    for path in [JARS, &format!("{JARS}/deep"), &format!("{JARS}?pretty=true")] {
        let response = cluster.send("GET", path, "").await;
        assert_eq!(response.status, 200, "{path}");
        assert!(pintle_meta::value::check_depth(response.text().as_bytes()).is_ok(), "{path}");
        assert!(response.text().len() < 1_000_000, "{path}");
    }
    assert_eq!(cluster.status("DELETE", &format!("{JARS}/deep"), "").await, 200);
    cluster.server.stop().await;
}

#[tokio::test]
async fn deepest_crd_can_be_listed_in_protobuf() {
    let mut cluster = Cluster::start().await;
    let list = |items: String, _| with_raw(&json!({"type": "array", "items": RAW}), &items);
    let spec = (0..998).fold(r#"{"type":"string"}"#.to_owned(), list);
    let schema = with_raw(&object_schema(json!({"spec": RAW})), &spec);
    cluster.ok("POST", CRDS, &crd("jars", "Cluster", &schema)).await;

    let response = cluster.client.get(CRDS, &[("authorization", TOKEN), ("accept", PROTOBUF)]).await;
    assert_eq!(response.status, 200);
    cluster.server.stop().await;
}
