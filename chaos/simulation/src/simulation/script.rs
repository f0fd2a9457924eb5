//! The steps that the sweep and the mishaps share: single writes, stops, and waits for a condition.

use super::{SECOND, Simulation};
use crate::network::Address;
use bytes::Bytes;
use parking_lot::Mutex;
use pintle_raftstore::node::Node;
use pintle_wire::etcdserverpb::{PutRequest, RangeRequest};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Time after which a cluster that has not recovered counts as stopped.
const RECOVERY_TIMEOUT: u64 = 8 * SECOND;
/// Interval at which a condition is checked.
const POLL_INTERVAL: u64 = SECOND / 50;

/// The state of a member when something happens to its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moment {
    Running,
    Stopped,
    Killed,
    /// After a power loss during a write.
    PowerLoss,
}

/// A simulation whose only client writes one new key after the other.
pub(super) struct Script {
    pub(super) simulation: Simulation,
    /// The writes that were acknowledged.
    pub(super) acknowledged: Arc<Mutex<BTreeMap<Bytes, Bytes>>>,
    keys: u64,
}

impl Script {
    pub(super) fn new(simulation: Simulation) -> Script {
        Script { simulation, acknowledged: Arc::default(), keys: 0 }
    }

    pub(super) fn stop(&mut self, address: Address, moment: Moment) -> Result<(), String> {
        if moment == Moment::Running {
            return Ok(());
        }
        if moment == Moment::Stopped
            && let Some(up) = self.simulation.net.up(address)
        {
            self.simulation.hosts[address].is_stopping = true;
            let stopping = up.runtime.spawn(async move { up.node.stop().await });
            self.wait_until("a member does not stop", |_| stopping.is_finished())?;
        }

        self.simulation.crash(address, moment == Moment::PowerLoss);
        self.simulation.hosts[address].restart_at = None;
        Ok(())
    }

    /// The acknowledged writes that any member lacks. A member that returns something else is an error.
    pub(super) fn lost_keys(&mut self) -> Result<BTreeSet<Bytes>, String> {
        // A read may be the first to find the damage, which is then repaired.
        if let Ok(lost) = self.compare_with_acknowledged() {
            return Ok(lost);
        }
        self.run_for(SECOND);
        self.await_recovery()?;
        self.compare_with_acknowledged()
    }

    fn compare_with_acknowledged(&self) -> Result<BTreeSet<Bytes>, String> {
        let mut lost = BTreeSet::new();
        for node in self.simulation.nodes() {
            for (key, value) in &*self.acknowledged.lock() {
                let request = RangeRequest { key: key.clone(), ..RangeRequest::default() };
                let found = node
                    .store()
                    .range(&request)
                    .map_err(|error| format!("{key:?} can't be read: {error}"))?;
                match found.kvs.first() {
                    Some(found) => assert_eq!(found.value, value, "{key:?} has another value"),
                    None => {
                        lost.insert(key.clone());
                    }
                }
            }
        }
        Ok(lost)
    }

    /// Writes a new key, and waits until all running members have applied that.
    pub(super) fn write(&mut self) -> Result<(), String> {
        let deadline = self.simulation.net.now() + RECOVERY_TIMEOUT;
        while self.simulation.net.now() < deadline {
            self.wait_until("there is no leader", |simulation| simulation.leader().is_some())?;
            let Some((key, writing)) = self.begin_write() else { continue };
            while !writing.is_finished() && self.simulation.net.now() < deadline {
                self.simulation.step();
            }

            if self.acknowledged.lock().contains_key(&key) {
                let revision = self.simulation.nodes().map(|node| node.revision()).max();
                while self.simulation.nodes().any(|node| Some(node.revision()) < revision) {
                    self.simulation.step();
                    if self.simulation.net.now() > deadline {
                        return Err("a member does not apply a write".to_owned());
                    }
                }
                return Ok(());
            }
        }
        Err("no write is acknowledged".to_owned())
    }

    /// Sends a write to the leader, if there is one. Many values are large enough for a value file.
    pub(super) fn begin_write(&mut self) -> Option<(Bytes, tokio::task::JoinHandle<()>)> {
        let up = self.simulation.net.up(self.simulation.leader()?)?;
        let random = &mut self.simulation.random;
        let words = random.choose(&[2, 40, 200, 300]);
        let value: Bytes = (0..words).flat_map(|_| random.number().to_le_bytes()).collect();
        self.keys += 1;
        let key = Bytes::from(format!("/{}", self.keys));

        let acknowledged = Arc::clone(&self.acknowledged);
        let put = PutRequest { key: key.clone(), value, ..PutRequest::default() };
        let writing = up.runtime.spawn(async move {
            if up.node.put(put.clone()).await.is_ok() {
                acknowledged.lock().insert(put.key, put.value);
            }
        });
        Some((key, writing))
    }

    pub(super) fn await_recovery(&mut self) -> Result<(), String> {
        self.wait_until("the cluster does not recover", Simulation::is_settled)
    }

    pub(super) fn wait_until(
        &mut self,
        failure: &str,
        is_done: impl Fn(&Simulation) -> bool,
    ) -> Result<(), String> {
        let deadline = self.simulation.net.now() + RECOVERY_TIMEOUT;
        while !is_done(&self.simulation) {
            if self.simulation.net.now() > deadline || !self.simulation.violations.is_empty() {
                return Err(failure.to_owned());
            }
            self.run_for(POLL_INTERVAL);
        }
        Ok(())
    }

    pub(super) fn run_for(&mut self, time: u64) {
        let end = self.simulation.net.now() + time;
        while self.simulation.net.now() < end {
            self.simulation.step();
        }
    }
}

/// Whether all members have completed their first start, as far as `node` knows.
pub(super) fn knows_clients(node: &Node) -> bool {
    node.introduce_for_peer().members.iter().all(|member| !member.client_urls.is_empty())
}
