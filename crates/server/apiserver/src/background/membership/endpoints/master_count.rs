//! Endpoints without keys (`--endpoint-reconciler-type=master-count`): each API server adds its own address.
//! The addresses of killed servers stay until there are more than `--apiserver-count`.
//!
//! Upstream: reconcilers.masterCountEndpointReconciler

use super::super::{Renewals, stopping, with_timeout};
use super::objects::{Addresses, Ports};
use super::publish::publish;
use pintle_handlers::Server;
use std::sync::Arc;
use tokio::time::sleep_until;

/// Adds the address of this server until a shutdown begins, and then removes it.
pub(super) async fn run(server: &Arc<Server>, count: usize) {
    let own = server.config.advertise_address.to_string();
    let mut renewals = Renewals::new("endpoint", "the endpoint of this server");
    let mut ports = Ports::Replace;

    loop {
        let next = renewals.run(publish(server, Addresses::With(&own, count), ports)).await;
        ports = Ports::Keep;
        tokio::select! {
            () = stopping(server) => break,
            () = sleep_until(next) => {}
        }
    }

    if let Err(status) = with_timeout(publish(server, Addresses::Without(&own), Ports::Keep)).await {
        tracing::warn!(%status, "endpoint of this server not removed");
    }
}
