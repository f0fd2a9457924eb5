//! Malformed and hostile requests. The server responds as kube-apiserver does or closes the connection; it
//! keeps running, and its memory use stays bounded.

mod bodies;
mod certificates;
mod connections;
mod floods;
mod frames;
mod heads;
mod requests;

use pintle_tests::{Identity, Protocol, Server};

/// Maximum growth of resident memory during a test, in KiB.
const GROWTH_MAX: u64 = 128 * 1024;

/// Server under test that must survive bad input.
struct Victim {
    server: Server,
    before: Option<u64>,
}

impl Victim {
    async fn new() -> Victim {
        let server = Server::in_memory();
        // The first requests load data that the server loads once.
        let mut connection = server.connect(Identity::Admin, Protocol::H2).await;
        assert_eq!(connection.get("/api/v1/namespaces", &[]).await.status, 200);
        let before = server.resident();
        Victim { server, before }
    }

    /// Asserts that the server is ready, has not panicked and uses little more memory than before; then stops
    /// it.
    async fn assert_healthy(mut self) {
        assert!(self.server.is_running());
        for protocol in Protocol::ALL {
            let mut connection = self.server.connect(Identity::Admin, protocol).await;
            assert_eq!(connection.get("/readyz", &[]).await.text(), "ok");
        }

        if let (Some(before), Some(after)) = (self.before, self.server.resident()) {
            assert!(after < before + GROWTH_MAX, "resident memory went from {before} to {after} KiB");
        }

        let log = self.server.log();
        assert!(!log.contains("panicked"), "{log}");
        self.server.stop().await;
    }
}
