//! Requests with invalid names, paths, parameters, methods or headers.

use super::Victim;
use crate::fixtures::CONFIG_MAPS;
use pintle_tests::{Identity, Protocol, request};
use serde_json::json;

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
