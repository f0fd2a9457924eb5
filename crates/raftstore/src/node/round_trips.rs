//! Measures the round-trip time to each other member, as etcd does with its prober. Other requests are not suitable:
//! their responses wait for disks and quorums.

use super::Inner;
use crate::histograms::ROUND_TRIP;
use futures_util::future::join_all;
use metrics::{Histogram, histogram};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Interval between measurements.
const INTERVAL: Duration = Duration::from_secs(5);

/// Measures until the member stops.
pub(super) async fn measure_round_trips(inner: Arc<Inner>) {
    let mut histograms: HashMap<u64, Histogram> = HashMap::new();
    while inner.consensus.wait_for_other_members().await.is_ok() {
        tokio::time::sleep(INTERVAL).await;

        let others = inner.consensus.members().into_iter().filter(|other| other.id != inner.identity.member);
        let probes = others.map(|other| {
            let register = || histogram!(ROUND_TRIP, "To" => format!("{:x}", other.id));
            let histogram = histograms.entry(other.id).or_insert_with(register).clone();
            let peer = inner.peers.peer(other.id, &other.member);
            async move {
                let started = Instant::now();
                if peer.introduce().await.is_ok() {
                    histogram.record(started.elapsed().as_secs_f64());
                }
            }
        });
        let probes: Vec<_> = probes.collect();
        join_all(probes).await;
    }
}
