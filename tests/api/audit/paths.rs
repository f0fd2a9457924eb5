//! Every route that discovery lists is audited. A request is served as what it is authorized and audited as, or not
//! at all.

use super::{Audited, stages};
use crate::fixtures::{CRDS, crd_with_schema};
use pintle_tests::{Protocol, TOKEN, request};
use serde_json::json;

const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

/// Subresources whose requests are long-running, besides watches.
const LONG_RUNNING: [&str; 5] = ["attach", "exec", "log", "portforward", "proxy"];

#[tokio::test]
async fn empty_segments_do_not_lead_to_another_resource_or_object() {
    let audited = Audited::start("- level: Metadata", &[]).await;
    let mut crd = crd_with_schema("foos", "Cluster", "Foo", &json!({"type": "object"}));
    crd["spec"]["versions"][0]["subresources"] = json!({"status": {}});
    audited.server.create(CRDS, &crd).await;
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
        let text = reply.text();
        assert!(reply.status == status && text.contains(message), "{method} {path}: {text}");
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

    let warning = reply.header("warning");
    assert!(warning.contains("extra space before the bearer token"), "{warning}");
    let events = audited.until("spaces", "ResponseComplete").await;
    assert_eq!(events[0].text_at(&["user", "username"]), "system:anonymous");
    audited.server.stop().await;
}

#[tokio::test]
async fn every_route_has_one_event_for_each_stage() {
    let audited = Audited::start("- level: Metadata", &[]).await;
    let routes = audited.server.routes().await;
    assert!(routes.len() > 500, "{}", routes.len());

    let mut connection = audited.server.connect(Protocol::H2).await;
    for (index, route) in routes.iter().enumerate() {
        let id = format!("route-{index}");
        connection.send(route.request(&[("authorization", TOKEN), ("audit-id", &id)])).await.unwrap();
    }

    // A stream ends without a wait for its last event. The shutdown writes all.
    drop(connection);
    audited.server.stop().await;

    let log = std::fs::read_to_string(audited.directory.path().join("audit.log")).unwrap();
    let mut events = std::collections::HashMap::<String, Vec<_>>::new();
    for line in log.lines() {
        let event = pintle_meta::value::parse(line.as_bytes()).unwrap();
        events.entry(event.text_at(&["auditID"]).to_owned()).or_default().push(event);
    }

    for (index, route) in routes.iter().enumerate() {
        let events = events.get(&format!("route-{index}")).unwrap_or_else(|| panic!("no event of {route:?}"));
        let subresource = route.resource.split('/').nth(1).unwrap_or_default();
        let is_long = route.verb == "watch" || LONG_RUNNING.contains(&subresource);
        let wanted: &[&str] = if is_long {
            &["RequestReceived", "ResponseStarted", "ResponseComplete"]
        } else {
            &["RequestReceived", "ResponseComplete"]
        };
        assert_eq!(stages(events), wanted, "{route:?}");

        let last = events.last().unwrap();
        assert_eq!(last.text_at(&["requestURI"]), route.target);
        if !route.verb.is_empty() {
            assert_eq!(last.text_at(&["verb"]), route.verb, "{route:?}");
            let reference = ["resource", "subresource"].map(|name| last.text_at(&["objectRef", name]));
            assert_eq!(reference.join("/").trim_end_matches('/'), route.resource);
        }
    }
}
