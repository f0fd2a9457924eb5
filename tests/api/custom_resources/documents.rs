//! OpenAPI documents of custom resources.

use super::{CRDS, Cluster, POLL_INTERVAL, crd, text};
use tokio::time::sleep;

#[tokio::test]
async fn openapi_documents_are_updated_with_the_crds() {
    let mut cluster = Cluster::start().await;
    let schema = |field: &str| {
        format!(
            r#"{{"type":"object","properties":{{"spec":{{"type":"object","properties":{{"{field}":{{"type":"string"}}}}}}}}}}"#
        )
    };
    cluster.ok("POST", CRDS, &crd("foos", "Namespaced", &schema("color"), "")).await;
    assert_eq!(cluster.status("GET", "/apis/example.com/v1/foos", "").await, 200);
    let address = |index: &pintle_meta::Value| {
        index["paths"]["apis/example.com/v1"].text_at(&["serverRelativeURL"]).to_owned()
    };
    let first = address(&cluster.ok("GET", "/openapi/v3", "").await);
    // The address has the hash of the document: a client that knows it never asks again.
    let document = cluster.ok("GET", &first, "").await;
    let foos = &document["components"]["schemas"]["com.example.v1.Foos"];
    assert_eq!(text(&foos["properties"]["spec"]["properties"]), r#"{"color":{"type":"string"}}"#);
    assert!(document["paths"].get("/apis/example.com/v1/namespaces/{namespace}/foos/{name}").is_some());
    let v2 = cluster.ok("GET", "/openapi/v2", "").await;
    assert!(v2["definitions"].get("com.example.v1.Foos").is_some());
    assert!(v2["definitions"].get("io.k8s.api.core.v1.Pod").is_some());
    let path = format!("{CRDS}/foos.example.com");
    let stored = cluster.ok("GET", &path, "").await;
    cluster.ok("PUT", &path, &text(&stored).replace("color", "size")).await;
    let mut second = first.clone();
    while second == first {
        sleep(POLL_INTERVAL).await;
        second = address(&cluster.ok("GET", "/openapi/v3", "").await);
    }
    assert!(text(&cluster.ok("GET", &second, "").await).contains(r#""size":{"type":"string"}"#));
    cluster.server.stop().await;
}
