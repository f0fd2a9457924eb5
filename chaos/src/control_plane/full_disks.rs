//! `--small-disks`: updates of a few objects fill the disks with history. Nobody deletes, compacts or enlarges
//! anything: the compactions of the API servers must free the space.

use super::Args;
use super::api::{CONFIG_MAPS, Response, config_map};
use super::plane::ControlPlane;
use crate::failure::Failure;
use crate::nemesis::{Fault, within};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::join_all;
use pintle_chaos::bounds::Bound;
use pintle_guarantees::version_of;
use pintle_storage::{Error, KeyRange, RangeRequest, Revision, Storage};
use rand::seq::IndexedRandom;
use rand::{Rng, RngCore};
use serde_json::Value;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Size of a small disk: what the manual requires for about 10 MiB of data, with the default reserve.
const SMALL_DEVICE_BYTES: u64 = 512 << 20;
/// Size of a disk that two rounds do not fill, even with a copy of the data directory.
const LARGE_DEVICE_BYTES: u64 = 1 << 30;
/// Value of --etcd-compaction-interval. Even a slow machine must fill the disks in less than twice this time.
const COMPACTION_INTERVAL: Duration = Duration::from_secs(45);
/// Timeout for the disks to fill.
const FILL_TIMEOUT: Duration = Duration::from_secs(300);
/// Number of objects that are updated, all at once.
const OBJECTS: usize = 4;
/// Random bytes in each update.
const RANDOM_BYTES: usize = 640 << 10;
/// Pause after updates of which none has succeeded.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// What may happen while the disks are full.
const FAULTS: [Option<Fault>; 4] = [None, Some(Fault::Kill), Some(Fault::KillAll), Some(Fault::PowerLossAll)];

/// Size of the disk of each member.
pub(super) fn device_bytes(args: &Args) -> u64 {
    if args.small_disks { SMALL_DEVICE_BYTES } else { LARGE_DEVICE_BYTES }
}

/// Flag of the API servers.
pub(super) fn compaction_flag() -> String {
    format!("--etcd-compaction-interval={}s", COMPACTION_INTERVAL.as_secs())
}

/// For each object, the resourceVersion of its last acknowledged update; 0 without one.
type Acknowledged = [u64; OBJECTS];

impl ControlPlane {
    /// Fills the disks, sometimes while a member is down, and sometimes kills members while they are full.
    pub(super) async fn fill_disks(&mut self) -> Result<(), Failure> {
        self.heal().await?;
        if self.cluster.len() > 2 && self.nemesis.random.random_ratio(1, 3) {
            let index = self.nemesis.random.random_range(0..self.cluster.len());
            self.nemesis.kill(&mut self.cluster, index).await?;
            self.nemesis.note("one member down");
        }

        let acknowledged = self.update_until_full().await?;
        let last = self.cluster.client()?.revision().await.map_err(Failure::Ended)?;
        let fault = FAULTS.choose(&mut self.nemesis.random).copied().flatten();
        if let Some(fault) = fault
            && fault.is_possible(&self.cluster)
        {
            self.nemesis.apply_fault(&mut self.cluster, fault).await?;
            self.nemesis.note(fault.name());
        }

        self.await_free_space(last).await?;
        self.check_and_delete(acknowledged).await
    }

    /// Updates the objects until writes are rejected for lack of space, and for some seconds more.
    async fn update_until_full(&mut self) -> Result<Acknowledged, Failure> {
        let pressure = Duration::from_millis(self.nemesis.random.random_range(500..4000));
        let deadline = Instant::now() + FILL_TIMEOUT;
        let mut acknowledged = Acknowledged::default();
        let mut full_since: Option<Instant> = None;

        while full_since.is_none_or(|since| since.elapsed() < pressure) {
            let update = async |index: usize| {
                self.servers[index % self.servers.len()].api.apply(CONFIG_MAPS, &large_object(index)).await
            };
            let responses = join_all((0..OBJECTS).map(update)).await;

            for (version, response) in acknowledged.iter_mut().zip(&responses) {
                *version = response.version().unwrap_or(*version);
            }
            if responses.iter().any(Response::is_no_space) {
                full_since.get_or_insert_with(Instant::now);
            } else if full_since.is_none() && Instant::now() > deadline {
                let what = format!("no write was rejected for lack of space within {FILL_TIMEOUT:?}");
                return Err(self.cluster.unhealthy(what));
            }
            if !responses.iter().any(Response::is_success) {
                sleep(RETRY_INTERVAL).await;
            }
        }
        Ok(acknowledged)
    }

    /// Writes may succeed earlier, but the disks can be full again until the `last` revision is compacted.
    async fn await_free_space(&mut self, last: Revision) -> Result<(), Failure> {
        let bound = Bound::free_space(COMPACTION_INTERVAL);
        let fault_ended = Instant::now();
        self.cluster.heal().await?;

        let storage = self.cluster.client()?;
        let before_last =
            RangeRequest::new(KeyRange::key("/")).at(Revision::new(last.get().saturating_sub(1)));
        let is_compacted =
            async || matches!(storage.range(before_last.clone()).await, Err(Error::Compacted { .. }));
        if !within(bound.real(), is_compacted).await {
            let what =
                format!("the history that has filled the disks was not compacted within {:?}", bound.real());
            return Err(self.cluster.unhealthy(what));
        }

        self.heal().await?;
        self.nemesis.recovered(bound, fault_ended);
        Ok(())
    }

    async fn check_and_delete(&mut self, acknowledged: Acknowledged) -> Result<(), Failure> {
        for (index, version) in acknowledged.into_iter().enumerate() {
            let target = format!("{CONFIG_MAPS}/{}", name(index));
            let is_certain = |response: &Response| response.is_success() || response.is_not_found();
            let stored =
                self.poll(0, "serve an object", async |api| api.get(&target).await, is_certain).await?;

            // An update with an unknown outcome may have followed.
            if version_of(&stored.body).unwrap_or_default() < version {
                self.nemesis.add_violation(format!("the acknowledged version {version} of {target} is lost"));
            }

            let large = large_object(index);
            self.until_success(0, "accept a large write", async |api| api.apply(CONFIG_MAPS, &large).await)
                .await?;
            self.delete("delete an object", &target).await?;
        }
        Ok(())
    }
}

fn name(index: usize) -> String {
    format!("large-{index}")
}

/// A ConfigMap with a new value that compression can't shrink much.
fn large_object(index: usize) -> Value {
    let mut bytes = vec![0; RANDOM_BYTES];
    rand::rng().fill_bytes(&mut bytes);

    config_map(&name(index), &STANDARD.encode(bytes))
}
