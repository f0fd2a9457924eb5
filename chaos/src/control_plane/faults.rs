//! Faults of API servers, and of their connections to storage. If the server that runs the controllers dies, another
//! one must take over.
//!
//! In a handover, one API server gets more than its share of the connections, and hands some over. It begins with the
//! oldest, which carry the requests and watches of the workload.

use super::api::{Api, CONFIG_MAPS, Response, config_map};
use super::plane::ControlPlane;
use crate::failure::Failure;
use crate::https;
use pintle_chaos::bounds::Bound;
use pintle_launcher::Relay;
use rand::Rng;
use serde_json::json;
use tokio::time::Instant;

const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/pintle-controllers";

/// Further connections. With so many, the server hands over several in one round.
const CROWD: usize = 30;

/// Kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ApiFault {
    /// SIGKILL of one API server.
    Kill,
    /// SIGKILL of all API servers.
    KillAll,
    /// SIGKILL of all API servers and members.
    KillEverything,
    /// SIGSTOP of one API server.
    Hold,
    /// Network partition between an API server and all members.
    Cut,
    /// Storage applies the requests of an API server, and its responses are lost.
    LoseResponses,
    /// An API server has too many connections, and hands over those of the workload.
    Crowd,
    /// The wall clock of an API server jumps.
    ClockJump,
    /// The API server that runs the controllers is killed or paused until another one has taken over.
    DeadControllers,
    /// An admission webhook does not respond.
    HangingWebhook,
    /// SIGKILL of one member of the second storage cluster.
    KillSecond,
    /// SIGKILL of all its members.
    KillSecondAll,
    /// SIGSTOP of all its members.
    HoldSecondAll,
    /// The storage is restored from a backup twice, against the manual: revisions are used again.
    RestoreTwice,
    /// The storage is restored from a backup as the manual says, while clients write and watch.
    Restore,
    /// Updates of a few large objects fill the disks with history.
    FillDisks,
}

/// All kinds of faults, with their names and frequencies relative to the faults of storage.
pub(super) const API_FAULTS: [(ApiFault, &str, u32); 16] = [
    (ApiFault::Kill, "kill-apiserver", 44),
    (ApiFault::KillAll, "kill-apiservers", 8),
    (ApiFault::KillEverything, "kill-everything", 4),
    (ApiFault::Hold, "hold-apiserver", 10),
    (ApiFault::Cut, "cut-apiserver", 10),
    (ApiFault::LoseResponses, "lose-responses", 24),
    (ApiFault::Crowd, "crowd-apiserver", 6),
    (ApiFault::ClockJump, "clock-jump-apiserver", 3),
    (ApiFault::DeadControllers, "dead-controllers", 4),
    (ApiFault::HangingWebhook, "hanging-webhook", 4),
    (ApiFault::KillSecond, "kill-second", 24),
    (ApiFault::KillSecondAll, "kill-second-all", 8),
    (ApiFault::HoldSecondAll, "hold-second-all", 8),
    (ApiFault::RestoreTwice, "restore-twice", 2),
    (ApiFault::Restore, "restore", 2),
    (ApiFault::FillDisks, "history-fills-disks", 6),
];

impl ApiFault {
    pub(super) fn name(self) -> &'static str {
        API_FAULTS.iter().find(|(fault, ..)| *fault == self).map_or("", |(_, name, _)| name)
    }

    /// Whether it loses acknowledged writes, and so can't be a part of a round.
    pub(super) fn is_restore(self) -> bool {
        matches!(self, ApiFault::Restore | ApiFault::RestoreTwice)
    }

    /// Whether the fault can be injected into this control plane.
    pub(super) fn is_possible(self, plane: &ControlPlane) -> bool {
        let cluster = &plane.cluster;
        match self {
            ApiFault::HangingWebhook | ApiFault::RestoreTwice | ApiFault::Restore => true,
            ApiFault::FillDisks => plane.has_small_disks,
            // The faults of storage hit this server.
            _ if cluster.is_embedded() => false,
            ApiFault::Cut => cluster.environment.network.supports_faults(),
            ApiFault::ClockJump => cluster.environment.faketime.is_some(),
            ApiFault::KillSecond | ApiFault::KillSecondAll | ApiFault::HoldSecondAll => {
                !plane.second.is_empty()
            }
            _ => true,
        }
    }
}

impl ControlPlane {
    /// Injects a fault, and returns at its end.
    pub(super) async fn inject(&mut self, fault: ApiFault) -> Result<(), Failure> {
        self.nemesis.begin(fault.name());
        let injected = match fault {
            ApiFault::Kill => self.kill_one().await,
            ApiFault::KillAll => self.kill_all(0).await,
            ApiFault::KillEverything => self.kill_all(self.cluster.len()).await,
            ApiFault::Hold => self.hold().await,
            ApiFault::Cut => self.cut_off().await,
            ApiFault::LoseResponses => self.lose_responses().await,
            ApiFault::Crowd => self.crowd().await,
            ApiFault::ClockJump => self.jump_clock().await,
            ApiFault::DeadControllers => self.stop_controllers().await,
            ApiFault::HangingWebhook => self.hang_webhook().await,
            ApiFault::KillSecond => self.kill_second_member().await,
            ApiFault::KillSecondAll => self.kill_second_cluster().await,
            ApiFault::HoldSecondAll => self.hold_second_cluster().await,
            ApiFault::RestoreTwice => self.restore_twice().await,
            ApiFault::Restore => self.restore().await,
            ApiFault::FillDisks => self.fill_disks().await,
        };

        injected.map_err(|failure| failure.under(fault.name()))
    }

    async fn kill_one(&mut self) -> Result<(), Failure> {
        let index = self.any_server();
        self.nemesis.kill_process(&mut self.processes[index]).await?;
        self.nemesis.sleep(10..400).await;
        self.nemesis.expect_progress().await;

        self.processes[index].start()
    }

    /// Kills all API servers, and this number of members.
    async fn kill_all(&mut self, members: usize) -> Result<(), Failure> {
        for index in 0..members {
            self.nemesis.kill(&mut self.cluster, index).await?;
        }
        for process in &mut self.processes {
            self.nemesis.kill_process(process).await?;
        }

        for process in &mut self.processes {
            process.start()?;
        }
        (0..members).try_for_each(|index| self.cluster.run(index))
    }

    /// The server continues with an outdated cache, and with requests that its clients have given up.
    async fn hold(&mut self) -> Result<(), Failure> {
        let index = self.any_server();
        self.processes[index].set_paused(true)?;
        self.nemesis.sleep(500..7000).await;
        self.nemesis.expect_progress().await;

        self.processes[index].set_paused(false)
    }

    /// Clients still reach the server, and must not get outdated responses.
    async fn cut_off(&mut self) -> Result<(), Failure> {
        // The first server would reach the members through the relay.
        let index = self.nemesis.random.random_range(1..self.servers.len());
        let members = self.cluster.len();
        self.cluster.environment.network.isolate(members + index, 0..members)?;
        self.nemesis.sleep(1000..12_000).await;
        self.nemesis.expect_progress().await;

        self.cluster.environment.network.heal()
    }

    /// The server can't know whether its writes are applied, and must not repeat them.
    async fn lose_responses(&mut self) -> Result<(), Failure> {
        for _ in 0..4 {
            self.until_success(0, "reach storage", async |api| api.get("/api/v1/namespaces/default").await)
                .await?;
            self.nemesis.sleep(100..300).await;

            self.relays.iter().for_each(Relay::lose_responses);
            self.nemesis.sleep(200..700).await;
            self.relays.iter().for_each(Relay::reset);
        }
        Ok(())
    }

    async fn jump_clock(&mut self) -> Result<(), Failure> {
        let Some(library) = self.cluster.environment.faketime.clone() else { return Ok(()) };
        let index = self.any_server();
        let clock = self.nemesis.restart_with_clock(&mut self.processes[index], &library).await?;
        self.heal().await?;

        self.nemesis.jump(&clock).await
    }

    pub(super) fn any_server(&mut self) -> usize {
        self.nemesis.random.random_range(0..self.servers.len())
    }

    /// Kills or pauses the holder of the Lease until the garbage collector of another server works. A paused
    /// server then continues as if it still held the Lease.
    async fn stop_controllers(&mut self) -> Result<(), Failure> {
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

    /// Keeps further connections to a server open until it has handed over one more.
    async fn crowd(&mut self) -> Result<(), Failure> {
        // A server hands over nothing while a peer is unready.
        self.heal().await?;

        let index = self.any_server();
        let metrics = async |api: &Api| api.get("/metrics").await;
        let before = handovers(&self.until_success(index, "report its metrics", metrics).await?);

        let mut crowd = Vec::new();
        for _ in 0..CROWD {
            let connection = https::connection(&self.servers[index].kubeconfig, None).await;
            let client = Api(connection.map_err(Failure::Connection)?);

            // A connection counts from its first authenticated request.
            self.until_success(index, "accept a connection", async |_| client.get("/api").await).await?;
            crowd.push(client);
        }

        self.poll(index, "hand over a connection", metrics, |response| handovers(response) > before).await?;

        // The watches of that connection end within five seconds.
        self.nemesis.sleep(5000..6000).await;
        self.nemesis.expect_progress().await;
        Ok(())
    }
}

/// Number of connections that a server has handed over, from its metrics.
fn handovers(metrics: &Response) -> u64 {
    let scrape = metrics.body.as_str().unwrap_or_default().parse::<pintle_telemetry::Scrape>();
    scrape.map_or(0, |scrape| scrape.sum("pintle_connection_handovers_total", &[]) as u64)
}
