//! Connections of a client. hyper keeps one HTTP/2 connection to a server, and queues the requests beyond its
//! limit of streams. Go opens another connection, so the pool has as many hyper clients as that takes. It also has
//! one for each endpoint that is chosen for a request, because hyper tells connections apart only by their URL.
//!
//! Upstream: http2.clientConnPool.getClientConn

use super::dialer::Endpoint;
use super::stream_limit::StreamLimit;
use super::{Dialer, IDLE_TIMEOUT};
use crate::server::Body;
use hyper_util::client::legacy::Client;
use std::sync::Arc;
use tokio::time::Instant;

/// Connections that were opened with the same certificates.
#[derive(Debug)]
pub(super) struct Pool {
    pub(super) tls_generation: u64,
    members: Vec<Member>,
}

/// One HTTP/2 connection, or any number with HTTP/1.1.
#[derive(Debug)]
struct Member {
    client: Client<Dialer, Body>,
    /// `None` if the dialer chooses the server of each connection.
    endpoint: Option<Endpoint>,
    limit: StreamLimit,
    /// Each request in progress has a clone.
    reservation: Reservation,
    last_used: Instant,
}

/// Counts as a stream in use until it is dropped.
#[derive(Clone, Debug, Default)]
pub(super) struct Reservation(Arc<()>);

impl Pool {
    pub(super) fn new(tls_generation: u64) -> Pool {
        Pool { tls_generation, members: Vec::new() }
    }

    /// Reserves a stream of the first client for `endpoint` that has one, so that the last ones become idle after a
    /// burst.
    pub(super) fn reserve(
        &mut self,
        dialer: &Dialer,
        endpoint: Option<Endpoint>,
        new_client: impl FnOnce(Dialer) -> Client<Dialer, Body>,
    ) -> (&Client<Dialer, Body>, Reservation) {
        let now = Instant::now();
        self.members.retain(|member| member.requests() > 0 || now - member.last_used < IDLE_TIMEOUT);

        let has_room =
            |member: &Member| member.endpoint == endpoint && member.requests() < member.limit.get();
        let with_room = self.members.iter().position(has_room);
        let index = with_room.unwrap_or(self.members.len());
        if with_room.is_none() {
            let (dialer, limit) = dialer.with_own_stream_limit();
            let client = new_client(dialer.with_endpoint(endpoint.clone()));
            let reservation = Reservation::default();
            self.members.push(Member { client, endpoint, limit, reservation, last_used: now });
        }

        let member = &mut self.members[index];
        member.last_used = now;
        (&member.client, member.reservation.clone())
    }
}

impl Member {
    fn requests(&self) -> usize {
        Arc::strong_count(&self.reservation.0) - 1
    }
}
