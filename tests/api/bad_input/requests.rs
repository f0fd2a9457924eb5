//! Requests with invalid names, paths, parameters, methods or headers.

use super::Victim;
use super::frames::{self, ACK, DATA, END_STREAM, HEADERS, PING, PREFACE, RST_STREAM, SETTINGS};
use crate::fixtures::CONFIG_MAPS;
use pintle_tests::{Identity, Protocol, request};
use serde_json::json;
use std::time::Duration;
use tokio::io::AsyncWriteExt;

#[tokio::test]
async fn create_with_invalid_name_returns_422() {
    let victim = Victim::new().await;
    let mut connection = victim.server.connect(Identity::Admin, Protocol::H2).await;
    for name in ["UPPER", "-a", "a_b", "a..b", "", " ", "a/b", &"a".repeat(254)] {
        let body = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
        let reply = connection.post(CONFIG_MAPS, body.to_string()).await;
        assert_eq!(reply.status, 422, "{name:?}: {}", reply.text());
    }
    victim.assert_healthy().await;
}

#[tokio::test]
async fn unusual_paths_and_parameters_get_a_response() {
    let victim = Victim::new().await;
    for protocol in Protocol::ALL {
        let mut connection = victim.server.connect(Identity::Admin, protocol).await;
        for (path, status) in [
            ("/api/v1/namespaces?no-such-parameter=1", 200),
            ("/api/v1/namespaces?limit=none", 400),
            ("/api/v1/namespaces?limit=99999999999999999999", 400),
            ("/api/v1/namespaces?labelSelector=a%20in%20(", 400),
            ("/api/v1/namespaces?fieldSelector=metadata.nonsense%3Da", 400),
            ("/api/v1/namespaces?continue=nonsense", 400),
            ("/api/v1/namespaces?resourceVersion=nonsense", 400),
            ("/api/v1/namespaces?%zz=%zz", 200),
            ("/api/v1/namespaces/%00", 404),
            ("/api/v1/namespaces/..%2f..", 404),
            ("/api/v1/nonsense", 404),
            ("/api/v9/pods", 404),
            ("//api//v1", 404),
            ("/%ff", 404),
        ] {
            let reply = connection.get(path, &[]).await;
            assert_eq!(reply.status, status, "{protocol:?} {path}: {}", reply.text());
        }
    }
    victim.assert_healthy().await;
}

/// A client that receives a response during its upload may report a broken stream instead of the error.
#[tokio::test]
async fn small_body_is_read_before_an_error_response() {
    let victim = Victim::new().await;
    for (who, method, path, content_type) in [
        (Identity::Anonymous, "POST", "/api/v1/namespaces", "application/json"),
        (Identity::Admin, "POST", "/no/such/path", "application/json"),
        (Identity::Admin, "POST", "/api/v1/namespaces/default", "application/json"),
        (Identity::Admin, "POST", "/api/v1/namespaces", "image/png"),
    ] {
        let mut stream = victim.server.tls(who, &["h2"]).await;
        let head = [
            (":method", method),
            (":scheme", "https"),
            (":authority", "a"),
            (":path", path),
            ("authorization", if who == Identity::Anonymous { "Bearer forged" } else { "" }),
            ("content-type", content_type),
        ];
        let request = [PREFACE, &frames::frame(SETTINGS, 0, 0, &[]), &frames::head(0, 1, &head)].concat();
        stream.write_all(&request).await.unwrap();

        // Gives a server that does not wait for the body the time to respond.
        tokio::time::sleep(Duration::from_millis(200)).await;
        let body = frames::frame(DATA, END_STREAM, 1, &[b' '; 10_000]);
        stream.write_all(&[body, frames::frame(PING, 0, 0, &[0; 8])].concat()).await.unwrap();

        let mut has_response = false;
        let mut has_pong = false;
        while !(has_response && has_pong) {
            let frame = frames::next(&mut stream).await.expect("a response");
            assert_ne!(frame.kind, RST_STREAM, "{method} {path} {content_type}");
            has_response |= frame.kind <= HEADERS && frame.flags & END_STREAM != 0;
            has_pong |= frame.kind == PING && frame.flags & ACK != 0;
        }
    }
    victim.assert_healthy().await;
}

#[tokio::test]
async fn unsupported_methods_return_405_and_large_headers_431() {
    let victim = Victim::new().await;
    for protocol in Protocol::ALL {
        for (method, status) in [("TRACE", 405), ("NONSENSE", 405), ("OPTIONS", 405)] {
            let mut connection = victim.server.connect(Identity::Admin, protocol).await;
            let reply = connection.send(request(method, "/api/v1/namespaces", &[], "")).await.unwrap();
            assert_eq!(reply.status, status, "{protocol:?} {method}: {}", reply.text());
        }

        let mut connection = victim.server.connect(Identity::Admin, protocol).await;
        let large = "x".repeat(4 * 1024 * 1024);
        if let Ok(reply) = connection.send(request("GET", "/api", &[("x-large", &large)], "")).await {
            assert_eq!(reply.status, 431, "{protocol:?}: {}", reply.text());
        }
    }
    victim.assert_healthy().await;
}
