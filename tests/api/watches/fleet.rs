//! Storage members, several API servers with one certificate, and a load balancer for them.

use super::client::World;
use parking_lot::Mutex;
use pintle_testkit::pki::Subject;
use pintle_testkit::process::Process;
use pintle_tests::member::Plan;
use pintle_tests::{Apiserver, Balancer, Directory, pintle, wait_for_turn};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Number of API servers at a time.
const APISERVERS: usize = 3;

#[derive(Debug)]
pub(crate) struct Fleet {
    pub(crate) plan: Plan,
    balancer: Balancer,
    apiservers: Vec<Option<Apiserver>>,
    directory: Directory,
    members: Vec<Option<Process>>,
    /// Program of the next server that starts.
    program: PathBuf,
}

/// How an API server is stopped.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Loss {
    /// Graceful shutdown.
    Stopped,
    /// SIGKILL.
    Killed,
}

impl Fleet {
    /// Starts `members` storage members and the API servers, all with this program.
    pub(crate) async fn start(program: &Path, members: usize) -> Fleet {
        wait_for_turn();

        let directory = Directory::new();
        Subject::hosts(&["127.0.0.1"]).self_signed().write(directory.path(), "server");
        let plan = Plan::new(members, "fleet");
        let balancer = Balancer::start().await;
        let program = program.to_owned();
        let mut fleet =
            Fleet { plan, balancer, apiservers: Vec::new(), directory, members: Vec::new(), program };

        fleet.members = (0..members).map(|index| Some(fleet.member(index))).collect();
        fleet.plan.healthy().await;
        for _ in 0..APISERVERS {
            let apiserver = fleet.apiserver(true).await;
            fleet.apiservers.push(Some(apiserver));
        }
        fleet
    }

    fn member(&self, index: usize) -> Process {
        let directory = self.directory.path().join(Plan::name(index));
        let cluster = self.plan.initial_cluster();
        self.plan.start_program(&self.program, index, &directory, &["--initial-cluster", &cluster])
    }

    /// Upgrades all storage members to the current program, one after the other. API servers that start later
    /// run it too.
    pub(crate) async fn upgrade_storage(&mut self) {
        self.program = pintle().to_owned();
        for index in 0..self.members.len() {
            self.members[index].take().unwrap().stop().await;
            self.members[index] = Some(self.member(index));
            self.plan.healthy().await;
        }
    }

    /// State for clients of the load balancer.
    pub(crate) fn world(&self, orderly: bool) -> Arc<World> {
        Arc::new(self.world_at(self.balancer.address(), orderly))
    }

    fn world_at(&self, address: SocketAddr, orderly: bool) -> World {
        World {
            address,
            certificate: self.directory.path().join("server.crt"),
            orderly,
            storage_restarts: Default::default(),
            acknowledged: Default::default(),
            faults: Mutex::default(),
        }
    }

    pub(crate) fn apiserver_count(&self) -> usize {
        self.apiservers.len()
    }

    /// Stops one API server and starts a new one at its index. The load balancer removes the old one before
    /// the stop (`remove_first`) or after it, and may send clients to the new one before that is ready
    /// (`ready` is false).
    pub(crate) async fn replace(&mut self, index: usize, loss: Loss, remove_first: bool, ready: bool) {
        let old = self.apiservers[index].take().unwrap();
        let address = old.address();
        if remove_first {
            self.balancer.remove(address);
        }
        match loss {
            Loss::Stopped => old.stop().await,
            Loss::Killed => old.kill(),
        }
        self.balancer.remove(address);
        self.apiservers[index] = Some(self.apiserver(ready).await);
    }

    /// State for clients of this API server alone.
    pub(crate) fn only(&self, index: usize) -> Arc<World> {
        let apiserver = self.apiservers[index].as_ref().unwrap();
        Arc::new(self.world_at(apiserver.address(), true))
    }

    async fn apiserver(&self, ready: bool) -> Apiserver {
        let servers = self.plan.etcd_servers();
        let certificate = format!("--tls-cert-file={}", self.directory.path().join("server.crt").display());
        let key = format!("--tls-private-key-file={}", self.directory.path().join("server.key").display());
        // No controller creates service accounts for the pods.
        let accounts = "--disable-admission-plugins=ServiceAccount";
        let program = self.program.clone();
        let start = move || Apiserver::start_program(&program, &[&servers, &certificate, &key, accounts]);
        let apiserver = tokio::task::spawn_blocking(start).await.unwrap();

        if ready {
            let world = self.world_at(apiserver.address(), true);
            super::client::Client::new(&Arc::new(world)).until_ready().await;
        }
        self.balancer.add(apiserver.address());
        apiserver
    }
}
