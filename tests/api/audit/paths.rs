//! A request is served as what it is authorized and audited as, or not at all.

use super::Audited;
use pintle_tests::{Protocol, request};

const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

#[tokio::test]
async fn empty_segments_do_not_lead_to_another_resource_or_object() {
    let audited = Audited::start("- level: Metadata", &[]).await;
    let crd = r#"{"metadata":{"name":"foos.example.com"},"spec":{"group":"example.com","scope":"Cluster",
        "names":{"plural":"foos","kind":"Foo"},"versions":[{"name":"v1","served":true,"storage":true,
        "subresources":{"status":{}},"schema":{"openAPIV3Schema":{"type":"object"}}}]}}"#;
    let created = audited.server.post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd).await;
    assert_eq!(created.status, 201, "{}", created.text());
    audited.server.until("/apis/example.com/v1/foos", 200).await;

    let service = r#"{"metadata":{"name":"s"},"spec":{"ports":[{"port":80}]}}"#;
    for (method, path, status, message) in [
        ("GET", "/apis//v1/namespaces/default", 404, "404 page not found"),
        ("GET", "/apis//v1", 404, "404 page not found"),
        ("GET", "/api/v1/namespaces//nodes", 404, "could not find the requested resource"),
        (
            "GET",
            "/api/v1/namespaces/default/namespaces/default",
            404,
            "could not find the requested resource",
        ),
        (
            "POST",
            "/api/v1/namespaces/default/services/s/proxy/namespaces//x",
            404,
            r#"services \"s\" not found"#,
        ),
        ("POST", "/api/v1/namespaces//services/s/proxy", 400, "Namespace parameter required."),
        (
            "GET",
            "/api/v1/namespaces/default/pods//exec?fieldSelector=metadata.name=p",
            400,
            "name must be provided",
        ),
        ("PUT", "/api/v1/namespaces/default/services//status", 400, r#""name must be provided""#),
        ("PUT", "/apis/example.com/v1/foos//status", 400, r#""name must be provided""#),
        ("PATCH", "/apis/example.com/v1/foos", 400, r#""name must be provided""#),
    ] {
        let reply = audited.send("empty", method, path, &JSON, service).await;
        assert!(
            reply.status == status && reply.text().contains(message),
            "{method} {path}: {}",
            reply.text()
        );
    }
    audited.server.stop().await;
}

#[tokio::test]
async fn list_with_an_invalid_option_has_no_name() {
    let audited = Audited::start("- level: Metadata", &[]).await;
    for (option, name) in
        [("limit=1", "a"), ("limit=x", ""), ("timeoutSeconds=", ""), ("labelSelector=!!", "")]
    {
        let path = format!("/api/v1/secrets?fieldSelector=metadata.name=a&{option}");
        audited.send(option, "GET", &path, &[], "").await;
        let events = audited.until(option, "ResponseComplete").await;
        assert_eq!(events[0].text_at(&["objectRef", "name"]), name, "{option}");
    }
    audited.server.stop().await;
}

#[tokio::test]
async fn token_after_two_spaces_is_ignored_with_a_warning() {
    let audited = Audited::start("- level: Metadata", &[]).await;
    let headers = [("authorization", "Bearer  a-token-for-tests"), ("audit-id", "spaces")];
    let mut connection = audited.server.connect(Protocol::H1).await;
    let reply = connection.send(request("GET", "/version", &headers, "")).await.unwrap();

    assert!(
        reply.header("warning").contains("extra space before the bearer token"),
        "{}",
        reply.header("warning")
    );
    let events = audited.until("spaces", "ResponseComplete").await;
    assert_eq!(events[0].text_at(&["user", "username"]), "system:anonymous");
    audited.server.stop().await;
}
