//! `--balance-connections`: a server with more than its share of the HTTP/2 connections hands some over, because
//! their clients would otherwise never use a new server.
//!
//! Each server publishes its number in the key that it renews anyway, so this loop only reads. Storage deletes a
//! key that is not renewed, so no number is much older than that time to live.

mod policy;

use super::{RENEW_INTERVAL, peer_endpoint, peers, ready, stopping, with_timeout};
use pintle_handlers::Server;
use pintle_meta::Str;
use pintle_transport::MovableConnections;
use policy::{Decision, Policy};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time between two decisions. Peers publish nothing new earlier.
const ROUND: Duration = RENEW_INTERVAL;

/// Balances the connections until a shutdown begins.
pub(in crate::background) async fn run(server: Arc<Server>) {
    if !server.config.connections.balance || !ready(&server).await {
        return;
    }

    tokio::select! {
        () = stopping(&server) => {}
        () = balance(&server) => {}
    }
}

async fn balance(server: &Server) {
    let connections = &server.network.movable_connections;
    let mut policy = Policy::new();
    let mut last_result = Decision::Keep.label();

    loop {
        let peers = peer_connections(server).await;
        let own = connections.count();
        let decision = match &peers {
            Some(peers) => policy.decide(own, peers, Instant::now()),
            None => Decision::Unknown,
        };

        let result = decision.label();
        metrics::counter!("pintle_connection_balance_rounds_total", "result" => result).increment(1);
        if result != last_result {
            tracing::info!(result, own, ?peers, "balancing of connections changed its state");
            last_result = result;
        }

        match decision {
            Decision::HandOver(count) => hand_over(connections, count).await,
            Decision::Keep | Decision::Paused | Decision::Unknown => sleep(ROUND).await,
        }
    }
}

/// Connections of each peer that has started, by the name of its key. `None` if storage does not respond, or if
/// one peer publishes no number: it is unready, or kube-apiserver.
async fn peer_connections(server: &Server) -> Option<BTreeMap<Str, usize>> {
    let objects = match with_timeout(peers::read_objects(server)).await {
        Ok(objects) => objects,
        Err(status) => {
            // The loop of `peers` warns of the outage.
            tracing::debug!(%status, "read of the other API servers failed; handing over no connections");
            return None;
        }
    };

    let mut counts = BTreeMap::new();
    for (name, object) in objects {
        if peer_endpoint::address_in(&object).is_some() {
            counts.insert(name, peer_endpoint::connections_in(&object)?);
        }
    }
    Some(counts)
}

/// Hands over `count` connections, spread over one round.
async fn hand_over(connections: &MovableConnections, count: usize) {
    let interval = ROUND.div_f64(count as f64);

    for _ in 0..count {
        if connections.hand_over_oldest() {
            metrics::counter!("pintle_connection_handovers_total").increment(1);
        }
        sleep(interval).await;
    }
}
