//! Writes that show whether the cluster makes progress. The other clients can't: all of them may be waiting
//! for a member that does not respond.

use super::Client;
use crate::network::Address;
use crate::simulation::{HOSTS, SECOND};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use pintle_storage::{Op, Txn};
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::interval;

const KEY: &str = "/probe";
/// Time without an acknowledged write after which all members are probed, and interval of probes.
const PROBED_EVERY: u64 = SECOND / 2;

impl Client {
    /// Sends a write to every member while there is no progress, without waiting for earlier ones.
    pub(crate) async fn probe(self) {
        let mut ticks = interval(Duration::from_micros(PROBED_EVERY));
        let mut probes = FuturesUnordered::new();
        while !self.records.is_stopped.load(Ordering::Relaxed) {
            tokio::select! {
                biased;
                Some(()) = probes.next() => continue,
                _ = ticks.tick() => {}
            }

            if self.records.last_write.load(Ordering::Relaxed) + PROBED_EVERY < self.net.now() {
                let hosts = (0..HOSTS).filter(|host| self.net.up(*host).is_some());
                probes.extend(hosts.map(|host| self.probe_node(host)));
            }
        }
    }

    async fn probe_node(&self, host: Address) {
        // `txn_on` records the outcome.
        let _ = self.txn_on(host, Txn::new().then(Op::put(KEY, "probe"))).await;
    }
}
