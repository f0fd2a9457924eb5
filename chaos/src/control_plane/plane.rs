//! The processes of both tiers: their start, their recovery after faults, and their end.

use super::api::{Api, CONFIG_MAPS, Response, config_map};
use super::servers::{ApiServer, storage_flags};
use super::{Args, second_storage};
use crate::cluster::{Cluster, HEAL_TIMEOUT, Member, Process};
use crate::failure::Failure;
use crate::nemesis::Nemesis;
use crate::workload::Outages;
use pintle_chaos::bounds::Bound;
use pintle_launcher::{Relay, Signal};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

/// Delay before a request is repeated.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Pause between two writes of a probe.
const PAUSE: Duration = Duration::from_millis(100);
/// Time after which a probe sends its next write without a response to the earlier ones.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(300);
/// Number of writes for each read.
const WRITES_PER_READ: u64 = 3;

/// A storage cluster with its API servers.
#[derive(Debug)]
pub(super) struct ControlPlane {
    pub(super) cluster: Cluster,
    /// Members of the second storage cluster; none without one.
    pub(super) second: Vec<Member>,
    pub(super) servers: Vec<ApiServer>,
    /// The process of each server. None with embedded storage: that process is the member of the cluster.
    pub(super) processes: Vec<Process>,
    /// The first API server reaches the members through these. The others connect directly.
    pub(super) relays: Vec<Relay>,
    pub(super) nemesis: Nemesis,
    pub(super) has_small_disks: bool,
    probes: JoinSet<()>,
}

impl ControlPlane {
    /// Prepares API servers for a cluster that has not started, with the program of its members.
    pub(super) async fn new(
        args: &Args,
        cluster: Cluster,
        nemesis: Nemesis,
    ) -> Result<ControlPlane, Failure> {
        let members: Vec<SocketAddr> = cluster.members.iter().map(Member::client_address).collect();
        let mut relays = Vec::new();
        for member in &members {
            relays.push(Relay::start(cluster.environment.network.own_address(), &[*member]).await?);
        }

        let mut plane = ControlPlane {
            second: if args.second_storage { second_storage::members(&cluster)? } else { Vec::new() },
            servers: Vec::new(),
            processes: Vec::new(),
            relays,
            cluster,
            nemesis,
            has_small_disks: args.small_disks,
            probes: JoinSet::new(),
        };

        if args.embedded {
            plane.embed_storage(args).await?;
        }
        for _ in 0..args.separate_servers() {
            plane.add_server(args, &members).await?;
        }
        Ok(plane)
    }

    async fn embed_storage(&mut self, args: &Args) -> Result<(), Failure> {
        let name = self.cluster.members[0].process.name.clone();
        let server = ApiServer::new(&self.cluster, name, 0).await?;

        self.cluster.members[0].embedded_in = Some(server.arguments(&self.cluster, args));
        self.servers.push(server);
        Ok(())
    }

    async fn add_server(&mut self, args: &Args, members: &[SocketAddr]) -> Result<(), Failure> {
        let cluster = &self.cluster;
        let index = self.servers.len();
        let namespace = cluster.len() + index;
        let server = ApiServer::new(cluster, format!("api{index}"), namespace).await?;

        let binary = &cluster.members[0].process.binary;
        let enter = cluster.environment.network.enter(namespace);
        let mut process = Process::new(server.name.clone(), binary, &cluster.directory, enter);
        let relayed: Vec<SocketAddr> = self.relays.iter().map(Relay::address).collect();
        let storage = if index == 0 { &relayed } else { members };
        process.arguments = server.arguments(cluster, args);
        process.arguments.extend(storage_flags(cluster, storage));
        process.arguments.extend(second_storage::flag(&self.second, cluster));

        self.servers.push(server);
        self.processes.push(process);
        Ok(())
    }

    /// Starts all processes and the probes. If the storage cluster `grows`, its first member starts alone.
    pub(super) async fn start(&mut self, grows: bool, outages: &Arc<Outages>) -> Result<(), Failure> {
        self.cluster.start(grows).await?;
        self.probes = start_probes(self.servers.iter().map(|server| server.api.clone()), outages);

        self.heal().await
    }

    /// Ends all faults, and waits until each API server is ready and accepts writes. That must not take longer than
    /// [`Bound::RECOVERY`].
    pub(super) async fn heal(&mut self) -> Result<(), Failure> {
        let fault_ended = Instant::now();
        for member in &mut self.second {
            member.process.start()?;
        }
        for process in &mut self.processes {
            process.start()?;
        }
        self.cluster.heal().await?;

        for index in 0..self.servers.len() {
            self.until_success(index, "become ready", async |api| api.get("/readyz").await).await?;

            let write = async |api: &Api| {
                api.apply(CONFIG_MAPS, &config_map("healed", &rand::random::<u64>().to_string())).await
            };
            self.until_success(index, "accept a write", write).await?;
        }

        self.nemesis.recovered(Bound::RECOVERY, fault_ended);
        Ok(())
    }

    /// The process of a server, which may be that of a member too.
    pub(super) fn server_process(&mut self, index: usize) -> &mut Process {
        if self.cluster.is_embedded() {
            &mut self.cluster.members[0].process
        } else {
            &mut self.processes[index]
        }
    }

    /// Ends the process that `choose` returns with SIGTERM.
    pub(super) async fn shut_down(
        &mut self,
        choose: impl Fn(&mut ControlPlane) -> &mut Process,
    ) -> Result<(), Failure> {
        let process = choose(self);
        process.signal(Signal::TERM)?;

        if !process.await_end(HEAL_TIMEOUT).await? {
            process.kill().await?;
            self.nemesis.note("killed, because SIGTERM took too long");
        }
        Ok(())
    }

    /// Repeats a request to a server until it succeeds. `what` completes "the server did not".
    pub(super) async fn until_success(
        &mut self,
        index: usize,
        what: &str,
        request: impl AsyncFn(&Api) -> Response,
    ) -> Result<Response, Failure> {
        self.poll(index, what, request, Response::is_success).await
    }

    /// Deletes an object through the first server, until it is not found.
    pub(super) async fn delete(&mut self, what: &str, target: &str) -> Result<(), Failure> {
        self.poll(0, what, async |api| api.delete(target).await, Response::is_not_found).await.map(drop)
    }

    /// Repeats a request to a server until its response is the expected one.
    pub(super) async fn poll(
        &mut self,
        index: usize,
        what: &str,
        request: impl AsyncFn(&Api) -> Response,
        is_expected: impl Fn(&Response) -> bool,
    ) -> Result<Response, Failure> {
        let api = self.servers[index].api.clone();
        let limit = Bound::RECOVERY.real();
        let deadline = Instant::now() + limit;

        loop {
            let response = request(&api).await;
            if is_expected(&response) {
                return Ok(response);
            }

            let process = self.server_process(index);
            if process.has_exited() {
                let what = format!("{} stopped by itself:\n{}", process.name, process.log.tail());
                return Err(self.cluster.unhealthy(what));
            }
            if Instant::now() > deadline {
                return Err(self.cluster.unhealthy(format!(
                    "{} did not {what} within {} s; its last response: {}",
                    self.servers[index].name,
                    limit.as_secs(),
                    response.body
                )));
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Records a violation for each process that has stopped by itself, and starts it again.
    pub(super) async fn check_for_exits(&mut self) -> Result<(), Failure> {
        let members =
            self.cluster.members.iter_mut().chain(&mut self.second).map(|member| &mut member.process);
        for process in members.chain(&mut self.processes) {
            self.nemesis.check_for_exit(process).await?;
        }
        Ok(())
    }

    /// Kills all processes. Their files are kept after a failed run.
    pub(super) async fn stop(mut self, has_passed: bool) {
        for process in &mut self.processes {
            // The processes end with this one in any case.
            let _ = process.kill().await;
        }
        for member in &mut self.second {
            let _ = member.process.kill().await;
        }
        self.cluster.stop(has_passed).await;
    }
}

/// Clients that show whether the control plane makes progress. Unlike the workload, they run all the time.
///
/// Starts one probe for each server. Dropping the result stops them.
fn start_probes(servers: impl Iterator<Item = Api>, outages: &Arc<Outages>) -> JoinSet<()> {
    servers
        .enumerate()
        .map(|(index, api)| probe(api, format!("probe-{index}"), Arc::clone(outages)))
        .collect()
}

async fn probe(api: Api, name: String, outages: Arc<Outages>) {
    let mut attempts = JoinSet::new();
    for number in 0_u64.. {
        attempts.spawn(attempt(api.clone(), name.clone(), number, Arc::clone(&outages)));

        // A request that hangs on a silent member says nothing about the next one, so both run concurrently.
        let all_ended = async { while attempts.join_next().await.is_some() {} };
        let _hangs = timeout(RESPONSE_TIMEOUT, all_ended).await;
        sleep(PAUSE).await;
    }
}

async fn attempt(api: Api, name: String, number: u64, outages: Arc<Outages>) {
    // Each value is new, so no write is acknowledged without storage.
    let sent = Instant::now();
    let is_written = api.apply(CONFIG_MAPS, &config_map(&name, &number.to_string())).await.is_success();
    if is_written {
        outages.written(sent);
    }

    // Reads may work while writes don't, as on full disks.
    let is_read_due = !is_written || number.is_multiple_of(WRITES_PER_READ);
    if is_read_due && api.get(&format!("{CONFIG_MAPS}/{name}")).await.is_success() {
        outages.read();
    }
}
