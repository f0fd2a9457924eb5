//! Metrics of the API server: a scrape of a running server is compared with kube-apiserver's metrics and with
//! `docs/reference/metrics.md`, and requests are counted by what they do.

mod coverage;
mod deleted_objects;
mod requests;
pub(crate) mod scrape;

use pintle_tests::Apiserver;

/// Starts a server with storage in memory, and waits until it is ready.
async fn ready(flags: &[&str]) -> Apiserver {
    let server = Apiserver::start(&[&["--embedded-storage=memory"], flags].concat());
    server.until("/readyz", 200).await;
    server
}
