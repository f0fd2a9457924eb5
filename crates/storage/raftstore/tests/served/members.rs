//! Members in one process, each with a data directory and sockets on the loopback interface.

use super::pki::Pki;
use crate::fixtures::{options, wait_until_voting};
use futures_util::future::join_all;
use pintle_launcher::free_ports;
use pintle_raftstore::etcd_api;
use pintle_raftstore::node::{Node, Options, StartError};
use pintle_raftstore::peers::{self, GrpcTransport, PeerTls};
use pintle_raftstore::raft::RaftTimeouts;
use pintle_raftstore::serve::{AllowedClients, Listener, ServerTls, serve};
use pintle_testkit::eventually;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// A running member. Dropping it stops the member abruptly, like a kill.
struct Running {
    node: Node,
    serving: JoinSet<()>,
    closing: CancellationToken,
}

/// Members of a cluster. The entry of a stopped member is `None`.
pub(crate) struct Members {
    running: Vec<Option<Running>>,
    peer_urls: Vec<String>,
    client_urls: Vec<String>,
    directory: TempDir,
    setup: Setup,
}

/// Options for all members.
#[derive(Default)]
pub(crate) struct Setup {
    pub(crate) tls: Option<Tls>,
    /// By default those of [`options`].
    pub(crate) timeouts: Option<RaftTimeouts>,
}

/// TLS files for all sockets of the members, and the authority that they trust.
pub(crate) struct Tls {
    pub(crate) pki: Pki,
    pub(crate) members: AllowedClients,
}

impl Members {
    /// Starts a new cluster and waits until it has a leader.
    pub(crate) async fn start(count: usize) -> Members {
        Members::start_on(count, |_, _| {}).await
    }

    /// Like [`start`](Self::start), with data directories that `prepare` fills for members with these URLs.
    pub(crate) async fn start_on(count: usize, prepare: impl FnOnce(&[String], &Path)) -> Members {
        Members::start_as(count, Setup::default(), prepare).await
    }

    /// Like [`start`](Self::start), with TLS.
    pub(crate) async fn start_with_tls(count: usize, tls: Tls) -> Members {
        let setup = Setup { tls: Some(tls), timeouts: None };
        Members::start_as(count, setup, |_, _| {}).await
    }

    /// Like [`start`](Self::start), with all options.
    pub(crate) async fn start_as(
        count: usize,
        setup: Setup,
        prepare: impl FnOnce(&[String], &Path),
    ) -> Members {
        let scheme = if setup.tls.is_some() { "https" } else { "http" };
        // Bind the sockets first: member IDs depend on the URLs.
        let peers = sockets(count, scheme).await;
        let clients = sockets(count, scheme).await;
        let urls = |sockets: &[Listener]| -> Vec<String> {
            sockets.iter().map(|socket| socket.url.clone()).collect()
        };
        let peer_urls = urls(&peers);
        let client_urls = urls(&clients);

        let directory = TempDir::new().unwrap();
        prepare(&peer_urls, directory.path());
        let mut members = Members { running: Vec::new(), peer_urls, client_urls, directory, setup };

        // Start all members together. A single one would fail its first election and wait for the next.
        let starting = peers.into_iter().zip(clients).enumerate();
        let starting = starting.map(|(index, (peer, client))| members.run(index, peer, client));
        let running = join_all(starting).await;
        members.running = running.into_iter().map(Some).collect();

        members.leader().await;

        for index in 0..count {
            wait_until_voting(members.node(index)).await;
        }
        members
    }

    pub(crate) fn client_urls(&self) -> Vec<String> {
        self.client_urls.clone()
    }

    /// Returns the certificates of the members.
    pub(crate) fn pki(&self) -> &Pki {
        &self.setup.tls.as_ref().expect("the members use TLS").pki
    }

    pub(crate) fn path(&self, index: usize) -> PathBuf {
        self.directory.path().join(index.to_string())
    }

    /// Stops a member properly.
    pub(crate) async fn stop(&mut self, index: usize) {
        if let Some(mut member) = self.running[index].take() {
            member.closing.cancel();
            member.node.stop().await;
            while member.serving.join_next().await.is_some() {}
        }
    }

    /// Stops all members, one after the other.
    pub(crate) async fn stop_all(&mut self) {
        for index in 0..self.running.len() {
            self.stop(index).await;
        }
    }

    /// Restarts a stopped member with the same URLs.
    pub(crate) async fn restart(&mut self, index: usize) {
        self.restart_with(index, |_| {}).await;
    }

    /// Restarts a stopped member with the same URLs and other flags.
    pub(crate) async fn restart_with(&mut self, index: usize, change: impl FnOnce(&mut Options)) {
        let peer = Listener::bind(&self.peer_urls[index]).await.unwrap();
        let client = Listener::bind(&self.client_urls[index]).await.unwrap();
        let mut options = options(&self.path(index), index, &self.peer_urls);
        change(&mut options);
        self.running[index] = Some(self.run_with(options, peer, client).await);
    }

    /// Waits until a running member without an ID is a voter. It is restarted if it asks for that, as its program would.
    pub(crate) async fn await_rejoin(&mut self, index: usize) {
        let node = self.node(index).clone();
        let failure = tokio::select! {
            () = wait_until_voting(&node) => None,
            failure = node.failure() => Some(failure),
        };
        drop(node);

        if let Some(failure) = failure {
            assert!(failure.is_repaired_by_restart(), "{failure}");
            self.stop(index).await;
            self.restart(index).await;
        }
        eventually!(self.node(index).is_voter() && self.node(index).voter_sets().len() == 1).await;
    }

    pub(crate) fn peer_urls(&self) -> &[String] {
        &self.peer_urls
    }

    /// Starts a member that was added with the URL of `peer`. Returns its index.
    pub(crate) async fn join(&mut self, peer: Listener) -> usize {
        let client = socket("http").await;
        self.peer_urls.push(peer.url.clone());
        self.client_urls.push(client.url.clone());

        let index = self.running.len();
        let mut options = options(&self.path(index), index, &self.peer_urls);
        options.existing = true;
        let member = self.run_with(options, peer, client).await;
        self.running.push(Some(member));
        index
    }

    /// Waits until all running members agree on a leader and returns its index.
    pub(crate) async fn leader(&self) -> usize {
        let agreed = || {
            let running = self.running.iter().flatten();
            let leaders: Vec<_> = running.map(|member| member.node.leadership().leader).collect();
            let first = leaders[0]?;
            if leaders.iter().any(|leader| *leader != Some(first)) {
                return None;
            }

            self.running.iter().position(|member| {
                member.as_ref().is_some_and(|member| member.node.identity().member == first)
            })
        };
        eventually!(agreed(), "no leader").await
    }

    /// Makes a member publish its name and its client URL, and with them the cluster version that it supports.
    pub(crate) async fn announce(&self, index: usize) {
        let urls = vec![self.client_urls[index].clone()];
        eventually!(self.node(index).announce(&index.to_string(), urls.clone()).await).await;
    }

    pub(crate) fn id(&self, index: usize) -> u64 {
        self.node(index).identity().member
    }

    pub(crate) fn node(&self, index: usize) -> &Node {
        &self.running[index].as_ref().expect("the member runs").node
    }

    async fn run(&self, index: usize, peer_socket: Listener, client_socket: Listener) -> Running {
        self.run_with(options(&self.path(index), index, &self.peer_urls), peer_socket, client_socket).await
    }

    async fn run_with(
        &self,
        mut options: Options,
        peer_socket: Listener,
        client_socket: Listener,
    ) -> Running {
        let (peer_tls, listener_tls) = match &self.setup.tls {
            None => (PeerTls::default(), [None, None]),
            Some(Tls { pki, members }) => {
                let load = |allowed| ServerTls::load(pki.server(allowed)).unwrap();
                (pki.client(Some("member")), [Some(load(AllowedClients::Any)), Some(load(members.clone()))])
            }
        };

        options.timeouts = self.setup.timeouts.unwrap_or(options.timeouts);
        options.resource_limits.corrupt_check_interval = None;

        let transport = GrpcTransport::new(peer_tls).unwrap();
        let node = start_until_admitted(options, &transport).await;

        let mut serving = JoinSet::new();
        let closing = CancellationToken::new();
        let options = etcd_api::Options {
            progress_interval: Duration::from_millis(100),
            has_certificate_users: self.setup.tls.is_some(),
            token_ttl: Duration::MAX,
            bcrypt_cost: 4,
            ..Default::default()
        };
        let clients = etcd_api::routes(node.clone(), options);
        let members = peers::routes(node.clone());
        let served = [(client_socket, clients), (peer_socket, members)];
        for ((socket, routes), tls) in served.into_iter().zip(listener_tls) {
            let stop = closing.clone();
            let url = socket.url.clone();
            serving.spawn(async move { serve(socket, tls, routes, stop).await.unwrap() });
            wait_listening(&url).await;
        }
        Running { node, serving, closing }
    }
}

/// A start that waits for other members is repeated, as the program does.
async fn start_until_admitted(options: Options, transport: &GrpcTransport) -> Node {
    eventually!(match Node::start(options.clone(), transport).await {
        Err(error @ StartError::Waiting(_)) => Err(error),
        started => Ok(started.unwrap()),
    })
    .await
}

/// Waits until the socket is listened on.
pub(crate) async fn wait_listening(url: &str) {
    let (_, address) = url.split_once("://").unwrap();
    eventually!(tokio::net::TcpStream::connect(address).await.is_ok(), "nobody listens on {url}").await;
}

async fn sockets(count: usize, scheme: &str) -> Vec<Listener> {
    let mut sockets = Vec::new();
    for _ in 0..count {
        sockets.push(socket(scheme).await);
    }
    sockets
}

/// Binds a port that stays free while its member is stopped, and that no other member of this process gets.
pub(crate) async fn socket(scheme: &str) -> Listener {
    let port = free_ports(1).unwrap()[0];
    Listener::bind(&format!("{scheme}://127.0.0.1:{port}")).await.unwrap()
}

impl Drop for Running {
    fn drop(&mut self) {
        self.closing.cancel();
        self.serving.abort_all();
    }
}
