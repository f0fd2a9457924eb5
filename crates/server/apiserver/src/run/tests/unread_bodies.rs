//! Requests that fail before their body is read.

use super::cluster::Cluster;
use super::server::{Reply, TOKEN, head};
use futures_util::FutureExt;
use std::future::poll_fn;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// A client that receives a response during its upload may report a broken stream instead of the error.
#[tokio::test(flavor = "local", start_paused = true)]
async fn small_body_is_read_before_an_error_response() {
    let cluster = Cluster::new();
    let server = cluster.start(cluster.config(1)).await;

    for (token, path, content_type, status) in [
        ("forged", "/api/v1/namespaces", "application/json", 401),
        (TOKEN, "/no/such/path", "application/json", 404),
        (TOKEN, "/api/v1/namespaces/default", "application/json", 405),
        (TOKEN, "/api/v1/namespaces", "image/png", 415),
    ] {
        let mut connection = server.connect().await;
        let (mut response, mut upload) =
            connection.send_request(head("POST", path, token, content_type), false).unwrap();
        let early = timeout(Duration::from_millis(900), &mut response).await;
        assert!(early.is_err(), "{path} {content_type}: {early:?}");

        upload.send_data(vec![b' '; 10_000].into(), true).unwrap();
        assert_eq!(Reply::read(response).await.status, status, "{path} {content_type}");

        sleep(Duration::from_secs(1)).await;
        let reset = poll_fn(|context| upload.poll_reset(context)).now_or_never();
        assert!(reset.is_none(), "{path} {content_type}: {reset:?}");
    }
    server.until("/readyz", 200).await;
}
