//! Stage of authentication.

use crate::server::Server;
use pintle_audit::Audit;
use pintle_auth::Identified;
use pintle_config::Gate;
use pintle_context::{Received, Warnings};
use pintle_identity::{ANONYMOUS, API_SERVER_USER, UNAUTHENTICATED};
use pintle_meta::Status;
use pintle_transport::ClientConnection;

/// Request during its authentication, when it has no audit record yet. If its client disconnects, it is
/// dropped, and audited without a user.
pub(super) struct PendingLogin<'a> {
    audit: &'a Audit,
    /// `None` after [`finish`](Self::finish).
    received: Option<Box<Received>>,
}

impl<'a> PendingLogin<'a> {
    pub(super) fn new(audit: &'a Audit, received: Box<Received>) -> PendingLogin<'a> {
        PendingLogin { audit, received: Some(received) }
    }

    pub(super) fn request(&self) -> &Received {
        self.received.as_ref().expect("only `finish` takes the request")
    }

    pub(super) fn finish(mut self) -> Box<Received> {
        self.received.take().expect("only `finish` takes the request")
    }
}

impl Drop for PendingLogin<'_> {
    fn drop(&mut self) {
        if let Some(received) = &mut self.received {
            drop(self.audit.open(received, None));
        }
    }
}

/// Finds the user of a request.
pub(super) async fn authenticate(
    server: &Server,
    received: &Received,
    warnings: &Warnings,
) -> Result<Identified, Status> {
    let identified = pintle_auth::authenticate(
        &server.access.authentication,
        server.config.feature_gates,
        received,
        warnings,
    )
    .await;

    if received.head.version == http::Version::HTTP_2 {
        classify_connection(server, &received.client, &identified);
    }
    identified
}

/// Applies what the user of a request means for its HTTP/2 connection.
fn classify_connection(server: &Server, client: &ClientConnection, identified: &Result<Identified, Status>) {
    if is_unauthenticated(identified) {
        // CVE-2023-44487: over HTTP/2, unauthenticated clients could cause much work at little cost. They get one
        // request for each connection.
        if server.config.feature_gates.is_enabled(Gate::UnauthenticatedHTTP2DOSMitigation) {
            client.last_request.cancel();
        }
        return;
    }

    // The loopback client and peers want this very server.
    if identified.as_ref().is_ok_and(|identified| identified.user().name != API_SERVER_USER) {
        server.network.movable_connections.add(&client.handover, &client.goaway);
    }
}

/// Whether the request is anonymous, or its authentication failed.
fn is_unauthenticated(identified: &Result<Identified, Status>) -> bool {
    let Ok(identified) = identified else { return true };
    identified.user().name == ANONYMOUS || identified.user().is_in(UNAUTHENTICATED)
}
