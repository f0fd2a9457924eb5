//! Paths that need no credentials.

use pintle_tests::{Apiserver, Protocol};

#[tokio::test]
async fn health_and_version_need_no_credentials_under_rbac() {
    let server = Apiserver::in_memory(&[]).await;
    for (path, status) in [
        ("/livez", 200),
        ("/livez?verbose", 200),
        ("/readyz", 200),
        ("/healthz", 200),
        ("/version", 200),
        ("/version/", 200),
        ("/livez/ping", 403),
        ("/metrics", 403),
        ("/api", 403),
        ("/api/v1/namespaces", 403),
    ] {
        for protocol in Protocol::ALL {
            let reply = server.connect(protocol).await.get(path, &[]).await;
            assert_eq!(reply.status, status, "{path}: {}", reply.text());
        }
    }
    server.stop().await;

    let closed = Apiserver::in_memory(&["--anonymous-auth=false"]).await;
    assert_eq!(closed.connect(Protocol::H1).await.get("/livez", &[]).await.status, 401);
    closed.stop().await;
}
