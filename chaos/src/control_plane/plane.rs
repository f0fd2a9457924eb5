//! The processes of both tiers: their start, their recovery after faults, and their end.

use super::api::{Api, CONFIG_MAPS, Response, config_map};
use super::probes;
use super::relay::Relay;
use super::second_storage;
use crate::clients::Outages;
use crate::cluster::{Cluster, HEAL_MAX, Member, Process};
use crate::failure::Failure;
use crate::https;
use crate::nemesis::Nemesis;
use pintle_storage::suite::free_ports;
use serde_json::json;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// Delay before a request is repeated.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// API server, running or stopped.
#[derive(Debug)]
pub(super) struct ApiServer {
    pub(super) process: Process,
    pub(super) address: SocketAddr,
    pub(super) api: Api,
}

/// A storage cluster with its API servers.
#[derive(Debug)]
pub(super) struct ControlPlane {
    pub(super) cluster: Cluster,
    /// Members of the second storage cluster; none without one.
    pub(super) second: Vec<Member>,
    pub(super) servers: Vec<ApiServer>,
    /// The first API server reaches the members through it. The others connect directly.
    pub(super) relay: Relay,
    pub(super) nemesis: Nemesis,
    _probes: JoinSet<()>,
}

impl ControlPlane {
    /// Prepares API servers for a cluster, with the program of its members. [`heal`](Self::heal) starts them.
    pub(super) async fn new(
        cluster: Cluster,
        second: Vec<Member>,
        apiservers: usize,
        nemesis: Nemesis,
        outages: &Arc<Outages>,
    ) -> Result<ControlPlane, Failure> {
        let members: Vec<SocketAddr> = cluster
            .members
            .iter()
            .map(|member| SocketAddr::new(member.address, member.client_port))
            .collect();
        let relay = Relay::start(cluster.environment.network.own_address(), members.clone()).await?;

        let mut servers = Vec::new();
        for index in 0..apiservers {
            let storage = if index == 0 { &relay.addresses } else { &members };
            let mut server = new_server(&cluster, index, storage).await?;
            server.process.arguments.extend(second_storage::flag(&second));
            servers.push(server);
        }

        let probes = probes::start(servers.iter().map(|server| server.api.clone()), outages);
        Ok(ControlPlane { cluster, second, servers, relay, nemesis, _probes: probes })
    }

    /// Starts all stopped processes, and waits until each API server is ready and accepts writes.
    pub(super) async fn heal(&mut self) -> Result<(), Failure> {
        for member in &mut self.second {
            member.process.start()?;
        }
        for server in &mut self.servers {
            server.process.start()?;
        }
        self.cluster.heal().await?;

        for index in 0..self.servers.len() {
            self.insist(index, "become ready", async |api| api.get("/readyz").await).await?;

            let write = async |api: &Api| {
                api.apply(CONFIG_MAPS, &config_map("healed", &rand::random::<u64>().to_string())).await
            };
            self.insist(index, "accept a write", write).await?;
        }
        Ok(())
    }

    /// Repeats a request to a server until it succeeds. `what` completes "the server did not".
    pub(super) async fn insist(
        &mut self,
        index: usize,
        what: &str,
        request: impl AsyncFn(&Api) -> Response,
    ) -> Result<Response, Failure> {
        self.poll(index, what, request, Response::is_success).await
    }

    /// Repeats a request to a server until its response is the expected one.
    pub(super) async fn poll(
        &mut self,
        index: usize,
        what: &str,
        request: impl AsyncFn(&Api) -> Response,
        is_expected: impl Fn(&Response) -> bool,
    ) -> Result<Response, Failure> {
        let ApiServer { process, api, .. } = &mut self.servers[index];
        let deadline = Instant::now() + HEAL_MAX;
        loop {
            let response = request(api).await;
            if is_expected(&response) {
                return Ok(response);
            }

            if process.has_exited() {
                let log = process.log.tail();
                return Err(self.cluster.unhealthy(format!("{} stopped by itself:\n{log}", process.name)));
            }
            if Instant::now() > deadline {
                return Err(self.cluster.unhealthy(format!(
                    "{} did not {what} within {} s; its last response: {}",
                    process.name,
                    HEAL_MAX.as_secs(),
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
        for process in members.chain(self.servers.iter_mut().map(|server| &mut server.process)) {
            self.nemesis.check_for_exit(process).await?;
        }
        Ok(())
    }

    /// Kills all processes. Their files are kept after a failed run.
    pub(super) async fn stop(mut self, is_good: bool) {
        for server in &mut self.servers {
            // The processes end with this one in any case.
            let _ = server.process.kill().await;
        }
        for member in &mut self.second {
            let _ = member.process.kill().await;
        }
        self.cluster.stop(is_good).await;
    }
}

async fn new_server(cluster: &Cluster, index: usize, storage: &[SocketAddr]) -> Result<ApiServer, Failure> {
    let network = &cluster.environment.network;
    let namespace = cluster.len() + index;
    let port = if network.supports_faults() { 6443 } else { free_ports(1)?[0] };
    let address = SocketAddr::new(network.address(namespace), port);

    let binary = &cluster.members[0].process.binary;
    let mut process =
        Process::new(format!("api{index}"), binary, &cluster.directory, network.enter(namespace));
    process.arguments = arguments(cluster, address, storage);

    let kubeconfig = write_kubeconfig(cluster, &process.name, address)?;
    let connection = https::connection(&kubeconfig, None).await.map_err(Failure::Connection)?;
    Ok(ApiServer { process, address, api: Api(connection) })
}

fn arguments(cluster: &Cluster, address: SocketAddr, storage: &[SocketAddr]) -> Vec<String> {
    let endpoints: Vec<String> = storage.iter().map(|member| format!("https://{member}")).collect();
    // Endpoints can't have a loopback address.
    let reconciler = if address.ip().is_loopback() { "none" } else { "lease" };
    let mut arguments = vec![
        "apiserver".to_owned(),
        format!("--etcd-servers={}", endpoints.join(",")),
        format!("--bind-address={}", address.ip()),
        format!("--advertise-address={}", address.ip()),
        format!("--secure-port={}", address.port()),
        format!("--endpoint-reconciler-type={reconciler}"),
        "--authorization-mode=RBAC".to_owned(),
        "--controllers=true".to_owned(),
    ];

    let certificates = &cluster.environment.certificates;
    arguments.extend(certificates.flags("etcd-cafile", "etcd-certfile", "etcd-keyfile"));
    arguments.extend(certificates.flags("client-ca-file", "tls-cert-file", "tls-private-key-file"));
    arguments
}

fn write_kubeconfig(cluster: &Cluster, name: &str, address: SocketAddr) -> Result<PathBuf, Failure> {
    let certificates = &cluster.environment.certificates;
    let kubeconfig = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": name,
        "contexts": [{"name": name, "context": {"cluster": name, "user": "admin"}}],
        "clusters": [{"name": name, "cluster": {
            "server": format!("https://{address}"),
            "certificate-authority": certificates.authority.to_string_lossy(),
        }}],
        "users": [{"name": "admin", "user": {
            "client-certificate": certificates.certificate.to_string_lossy(),
            "client-key": certificates.key.to_string_lossy(),
        }}],
    });

    let path = cluster.directory.join(format!("{name}.kubeconfig"));
    std::fs::write(&path, kubeconfig.to_string())?;
    Ok(path)
}
