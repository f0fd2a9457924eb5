//! Storage members, several API servers with one certificate, and a load balancer for them.

use super::client::World;
use parking_lot::Mutex;
use pintle_tests::member::{Member, Plan};
use pintle_tests::{Apiserver, Balancer, Directory, pintle};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Number of API servers at a time.
const FRONTENDS: usize = 3;

#[derive(Debug)]
pub(crate) struct Fleet {
    pub(crate) plan: Plan,
    balancer: Balancer,
    frontends: Vec<Option<Apiserver>>,
    directory: Directory,
    members: Vec<Option<Member>>,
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
        let directory = Directory::new();
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        directory.write("server.crt", &made.cert.pem());
        directory.write("server.key", &made.signing_key.serialize_pem());
        let plan = Plan::new(members, "fleet");
        let (balancer, program) = (Balancer::start().await, program.to_owned());
        let mut fleet =
            Fleet { plan, balancer, frontends: Vec::new(), directory, members: Vec::new(), program };
        fleet.members = (0..members).map(|place| Some(fleet.member(place))).collect();
        fleet.plan.healthy().await;
        for _ in 0..FRONTENDS {
            let frontend = fleet.frontend(true).await;
            fleet.frontends.push(Some(frontend));
        }
        fleet
    }

    fn member(&self, place: usize) -> Member {
        let directory = self.directory.path().join(Plan::name(place));
        let cluster = self.plan.initial_cluster();
        self.plan.start_program(&self.program, place, &directory, &["--initial-cluster", &cluster])
    }

    /// Upgrades all storage members to the current program, one after the other. API servers that start later run it
    /// too.
    pub(crate) async fn upgrade_storage(&mut self) {
        self.program = pintle().to_owned();
        for place in 0..self.members.len() {
            self.members[place].take().unwrap().stop().await;
            self.members[place] = Some(self.member(place));
            self.plan.healthy().await;
        }
    }

    /// State for clients of the load balancer.
    pub(crate) fn world(&self, orderly: bool) -> Arc<World> {
        Arc::new(World {
            address: self.balancer.address(),
            certificate: self.directory.path().join("server.crt"),
            orderly,
            storage_restarts: Default::default(),
            acknowledged: Default::default(),
            faults: Mutex::default(),
        })
    }

    pub(crate) fn places(&self) -> usize {
        self.frontends.len()
    }

    /// Stops one API server and starts a new one at its index. The load balancer removes the old one before the stop
    /// (`remove_first`) or after it, and may send clients to the new one before that is ready (`ready` is false).
    pub(crate) async fn replace(&mut self, place: usize, loss: Loss, remove_first: bool, ready: bool) {
        let old = self.frontends[place].take().unwrap();
        let address = old.address();
        if remove_first {
            self.balancer.remove(address);
        }
        match loss {
            Loss::Stopped => old.stop().await,
            Loss::Killed => old.kill(),
        }
        self.balancer.remove(address);
        self.frontends[place] = Some(self.frontend(ready).await);
    }

    /// State for clients of this API server alone.
    pub(crate) fn only(&self, place: usize) -> Arc<World> {
        let frontend = self.frontends[place].as_ref().unwrap();
        let World { certificate, .. } = &*self.world(true);
        Arc::new(World {
            address: frontend.address(),
            certificate: certificate.clone(),
            orderly: true,
            storage_restarts: Default::default(),
            acknowledged: Default::default(),
            faults: Mutex::default(),
        })
    }

    async fn frontend(&self, ready: bool) -> Apiserver {
        let servers = format!("--etcd-servers={}", self.plan.clients.join(","));
        let certificate = format!("--tls-cert-file={}", self.directory.path().join("server.crt").display());
        let key = format!("--tls-private-key-file={}", self.directory.path().join("server.key").display());
        // No controller creates service accounts for the pods.
        let accounts = "--disable-admission-plugins=ServiceAccount";
        let program = self.program.clone();
        let start = move || Apiserver::start_program(&program, &[&servers, &certificate, &key, accounts]);
        let frontend = tokio::task::spawn_blocking(start).await.unwrap();
        if ready {
            let world = World { address: frontend.address(), ..Arc::into_inner(self.world(true)).unwrap() };
            super::client::Client::new(&Arc::new(world)).until_ready().await;
        }
        self.balancer.add(frontend.address());
        frontend
    }
}
