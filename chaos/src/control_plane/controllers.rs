//! The API server that runs the controllers dies, and another one must take over.

use super::api::{CONFIG_MAPS, Response, config_map};
use super::plane::ControlPlane;
use crate::failure::Failure;
use pintle_chaos::bounds::Bound;
use rand::Rng;
use serde_json::json;
use tokio::time::Instant;

const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/pintle-controllers";

impl ControlPlane {
    /// Kills or pauses the holder of the Lease until the garbage collector of another server works. A paused
    /// server then continues as if it still held the Lease.
    pub(super) async fn stop_controllers(&mut self) -> Result<(), Failure> {
        self.heal().await?;
        let leader = self.controllers_leader().await?;
        let other = (leader + 1) % self.servers.len();

        let stopped = Instant::now();
        if self.nemesis.random.random_bool(0.5) {
            self.nemesis.kill_process(&mut self.processes[leader]).await?;
            self.nemesis.note("killed");
        } else {
            self.processes[leader].set_paused(true)?;
            self.nemesis.note("paused");
        }

        let mut garbage = config_map("garbage", "");
        garbage["metadata"]["ownerReferences"] = json!([
            {"apiVersion": "v1", "kind": "ConfigMap", "name": "absent", "uid": "00000000-0000-4000-8000-000000000000"}
        ]);
        self.until_success(other, "accept a write", async |api| api.apply(CONFIG_MAPS, &garbage).await)
            .await?;

        let target = format!("{CONFIG_MAPS}/garbage");
        let what = "see the garbage collector of a new leader work";
        self.poll(other, what, async |api| api.get(&target).await, Response::is_not_found).await?;
        self.nemesis.recovered(Bound::TAKEOVER, stopped);

        self.processes[leader].set_paused(false)?;
        self.processes[leader].start()
    }

    /// Index of the server that holds the Lease. Its identity ends with its address.
    async fn controllers_leader(&mut self) -> Result<usize, Failure> {
        let suffixes: Vec<String> =
            self.servers.iter().map(|server| format!("_{}", server.address)).collect();
        let holder = |lease: &Response| {
            let identity = lease.body["spec"]["holderIdentity"].as_str()?;
            suffixes.iter().position(|suffix| identity.ends_with(suffix))
        };

        let what = "see a leader of the controllers";
        let lease =
            self.poll(0, what, async |api| api.get(LEASE).await, |lease| holder(lease).is_some()).await?;
        Ok(holder(&lease).unwrap_or_default())
    }
}
