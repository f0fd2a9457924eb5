//! Response headers that clients, caches and audit logs depend on, over HTTP/1.1 and HTTP/2.

use crate::fixtures::{AGGREGATED, CONFIG_MAPS};
use pintle_tests::{Connection, Identity, Protocol, Reply, Server, request};

const V2_PROTOBUF: &str = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf";

/// Starts a server, and opens a connection with each protocol.
async fn each(who: Identity) -> (Server, [Connection; 2]) {
    let server = Server::in_memory();
    let connections = [server.connect(who, Protocol::H1).await, server.connect(who, Protocol::H2).await];
    (server, connections)
}

#[tokio::test]
async fn audit_id_is_returned_or_generated() {
    let (server, connections) = each(Identity::Admin).await;
    for mut connection in connections {
        let echoed = connection.get("/api/v1/namespaces", &[("audit-id", "my-own-id")]).await;
        assert_eq!(echoed.header("audit-id"), "my-own-id");
        let generated = connection.get("/api/v1/namespaces", &[]).await;
        assert_eq!(generated.header("audit-id").len(), 36, "a UUID: {generated:?}");
        let rejected = connection.get("/no/such/path", &[("audit-id", "rejected-id")]).await;
        assert_eq!((rejected.status, rejected.header("audit-id")), (404, "rejected-id"));
    }
    server.stop().await;
}

#[tokio::test]
async fn responses_have_a_date_and_are_not_cached() {
    let (server, connections) = each(Identity::Admin).await;
    for mut connection in connections {
        for path in ["/api/v1/namespaces/default", "/api/v1/namespaces/absent", "/version", "/readyz"] {
            let reply = connection.get(path, &[]).await;
            assert_eq!(reply.header("cache-control"), "no-cache, private", "{path}");
            assert!(reply.header("date").ends_with(" GMT"), "{path}: {reply:?}");
        }
    }
    server.stop().await;
}

#[tokio::test]
async fn options_of_the_server_needs_no_user() {
    let server = Server::in_memory();
    // Over HTTP/2, the client needs a scheme and an authority.
    let absolute = http::Uri::builder().scheme("https").authority("localhost").path_and_query("*");

    for (protocol, uri) in
        [(Protocol::H1, http::Uri::from_static("*")), (Protocol::H2, absolute.build().unwrap())]
    {
        let mut options = request("OPTIONS", "/", &[], "");
        *options.uri_mut() = uri;

        let mut connection = server.connect(Identity::Anonymous, protocol).await;
        let reply = connection.send(options).await.unwrap();
        assert_eq!(reply.status, 200, "{protocol:?}");
        assert_eq!(reply.header("content-length"), "0");
        assert_eq!(reply.header("audit-id"), "");
    }
    server.stop().await;
}

/// Sends a GET twice, the second time with the entity tag of the first response.
async fn revalidated(connection: &mut Connection, path: &str, accept: &str) -> (Reply, Reply) {
    let first = connection.get(path, &[("accept", accept)]).await;
    let tag = first.header("etag").to_owned();
    assert!(tag.len() > 2 && tag.starts_with('"') && tag.ends_with('"'), "{path}: {:?}", first.headers);
    let second = connection.get(path, &[("accept", accept), ("if-none-match", &tag)]).await;
    assert_eq!((first.status, second.status, second.header("etag")), (200, 304, tag.as_str()), "{path}");
    assert!(second.body.is_empty(), "{path}");
    (first, second)
}

#[tokio::test]
async fn discovery_supports_if_none_match() {
    let (server, connections) = each(Identity::Admin).await;
    for mut connection in connections {
        for path in ["/api", "/apis"] {
            let (first, _) = revalidated(&mut connection, path, AGGREGATED).await;
            assert_eq!(first.header("content-type"), AGGREGATED);
            assert_eq!(first.header("cache-control"), "public");
            assert_eq!(first.header("vary"), "Accept");
            let indented = connection.get(&format!("{path}?pretty=true"), &[("accept", AGGREGATED)]).await;
            assert!(indented.text().starts_with("{\n  \"kind\""), "{path}");
        }
    }
    server.stop().await;
}

#[tokio::test]
async fn openapi_supports_if_none_match_and_immutable_urls() {
    let (server, connections) = each(Identity::Admin).await;
    for mut connection in connections {
        for accept in ["application/json", V2_PROTOBUF] {
            let (first, _) = revalidated(&mut connection, "/openapi/v2", accept).await;
            assert_eq!(first.header("vary"), "Accept");
        }
        revalidated(&mut connection, "/openapi/v3/apis/apps/v1", "application/json").await;

        let index = connection.get("/openapi/v3", &[]).await;
        let (_, rest) = index.text().split_once("/openapi/v3/apis/apps/v1?hash=").unwrap();
        let hash = rest.split('"').next().unwrap();
        let hashed = connection.get(&format!("/openapi/v3/apis/apps/v1?hash={hash}"), &[]).await;
        assert_eq!((hashed.status, hashed.header("cache-control")), (200, "public, immutable"));
        let wrong = connection.get("/openapi/v3/apis/apps/v1?hash=0000", &[]).await;
        let location = format!("/openapi/v3/apis/apps/v1?hash={hash}");
        assert_eq!((wrong.status, wrong.header("location")), (301, location.as_str()));
    }
    server.stop().await;
}

#[tokio::test]
async fn unknown_and_duplicate_fields_return_warning_headers() {
    let (server, connections) = each(Identity::Admin).await;
    for (number, mut connection) in connections.into_iter().enumerate() {
        // Text, because it has a key twice.
        let body = r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"NAME"},
            "dat":{},"data":{"a":"1","a":"2"}}"#;
        let body = body.replace("NAME", &format!("w{number}"));
        let reply = connection.post(CONFIG_MAPS, body).await;
        let warnings = reply.headers.get_all("warning").iter().map(|value| value.to_str().unwrap());
        let expected = [r#"299 - "unknown field \"dat\"""#, r#"299 - "duplicate field \"data.a\"""#];
        assert_eq!((reply.status, warnings.collect::<Vec<_>>()), (201, expected.to_vec()));
    }
    server.stop().await;
}

#[tokio::test]
async fn too_large_resource_version_returns_retry_after() {
    let (server, connections) = each(Identity::Admin).await;
    for mut connection in connections {
        let ahead = connection.get("/api/v1/namespaces?resourceVersion=99999999", &[]).await;
        assert_eq!((ahead.status, ahead.header("retry-after")), (504, "1"), "{}", ahead.text());
    }
    server.stop().await;
}

/// A challenge could not tell the client how to get a token.
#[tokio::test]
async fn unauthenticated_requests_return_no_challenge() {
    let server = Server::in_memory();
    for protocol in Protocol::ALL {
        let mut connection = server.connect(Identity::Anonymous, protocol).await;
        let forged = connection.get("/api/v1/pods", &[("authorization", "Bearer forged")]).await;
        assert_eq!((forged.status, forged.header("www-authenticate")), (401, ""));
        assert_eq!(forged.header("content-type"), "application/json");
        let mut connection = server.connect(Identity::Anonymous, protocol).await;
        let anonymous = connection.get("/api/v1/pods", &[]).await;
        assert_eq!(anonymous.status, 403);
    }
    server.stop().await;
}

#[tokio::test]
async fn content_type_depends_on_the_accept_header() {
    let (server, connections) = each(Identity::Admin).await;
    let table = "application/json;as=Table;v=v1;g=meta.k8s.io";
    for mut connection in connections {
        for (path, accept, content_type) in [
            ("/api/v1/namespaces", "*/*", "application/json"),
            ("/api/v1/namespaces", "application/yaml", "application/yaml"),
            ("/api/v1/namespaces", table, "application/json"),
            ("/version", "*/*", "application/json"),
            ("/readyz", "*/*", "text/plain; charset=utf-8"),
            ("/no/such/path", "*/*", "text/plain; charset=utf-8"),
            ("/api/v1/namespaces?watch=true&timeoutSeconds=1", "application/json", "application/json"),
        ] {
            let reply = connection.get(path, &[("accept", accept)]).await;
            assert_eq!(reply.header("content-type"), content_type, "{path} as {accept}");
        }

        // Routes don't support `application/*`; documents without a route do.
        let available = "application/json, application/yaml, application/vnd.kubernetes.protobuf";
        let by_route = format!("406: Not Acceptable\\n\\nAvailable representations: {available}");
        let by_form = format!("only the following media types are accepted: {available}");
        for (path, accept, code, words) in [
            ("/apis", "application/*", 200, "\"APIGroupList\""),
            ("/apis/apps", "application/*", 200, "\"APIGroup\""),
            ("/apis/apps", "text/html", 406, &by_form),
            ("/api", "application/*", 406, &by_route),
            ("/api/v1", "text/html", 406, &by_route),
            ("/apis/apps/v1", "application/*", 406, &by_route),
            ("/api/v1/namespaces/default", "application/*", 406, &by_route),
            ("/version", "application/yaml", 406, "Available representations: application/json"),
        ] {
            let reply = connection.get(path, &[("accept", accept)]).await;
            assert_eq!(reply.status, code, "{path} as {accept}");
            assert!(reply.text().contains(words), "{path} as {accept}: {}", reply.text());
        }

        let neither = connection.get("/api/v1/namespaces", &[("accept", "image/png")]).await;
        assert_eq!((neither.status, neither.header("content-type")), (406, "application/json"));
    }
    server.stop().await;
}
