//! Storage members, several API servers with one certificate, and a load balancer for them.

use pintle_testkit::eventually;
use pintle_testkit::pki::Subject;
use pintle_testkit::process::Process;
use pintle_tests::member::Plan;
use pintle_tests::{Apiserver, Connection, Directory, Protocol, Relay, Reply, TOKEN, pintle};
use std::path::{Path, PathBuf};

/// Number of API servers at a time.
pub(crate) const APISERVERS: usize = 3;

#[derive(Debug)]
pub(crate) struct Fleet {
    pub(crate) plan: Plan,
    pub(crate) balancer: Relay,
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
        let directory = Directory::new();
        Subject::hosts(&["127.0.0.1"]).self_signed().write(directory.path(), "server");
        let plan = Plan::new(members, "fleet");
        let balancer = Relay::start([127, 0, 0, 1], &[]).await.unwrap();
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

    /// Restarts a storage member with the current program. API servers that start later run it too.
    pub(crate) async fn upgrade_member(&mut self, index: usize) {
        self.program = pintle().to_owned();
        self.members[index].take().unwrap().stop().await;
        self.members[index] = Some(self.member(index));
        self.plan.healthy().await;
    }

    /// The certificate of all API servers.
    pub(crate) fn certificate(&self) -> PathBuf {
        self.directory.path().join("server.crt")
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

    /// Sends a GET to the API server at this index, past the load balancer.
    pub(crate) async fn get(&self, index: usize, path: &str) -> Reply {
        let mut connection = self.connect(self.apiservers[index].as_ref().unwrap()).await;
        connection.get(path, &[("authorization", TOKEN)]).await
    }

    /// Waits until the watch cache of each API server has reached a revision.
    pub(crate) async fn wait_for_caches(&self, revision: u64) {
        for index in 0..APISERVERS {
            eventually!(self.get(index, "/readyz").await.status == 200).await;
            for resource in ["configmaps", "pods"] {
                let path = format!(
                    "/api/v1/{resource}?resourceVersion={revision}&resourceVersionMatch=NotOlderThan"
                );
                eventually!(self.get(index, &path).await.status == 200).await;
            }
        }
    }

    async fn connect(&self, apiserver: &Apiserver) -> Connection {
        Connection::to(apiserver.address(), &self.certificate(), Protocol::H2).await.unwrap()
    }

    async fn apiserver(&self, ready: bool) -> Apiserver {
        let servers = self.plan.etcd_servers();
        let certificate = format!("--tls-cert-file={}", self.certificate().display());
        let key = format!("--tls-private-key-file={}", self.directory.path().join("server.key").display());
        // The checks must know of each compaction, however long the test takes.
        let compaction = "--etcd-compaction-interval=0";
        let program = self.program.clone();
        let start = move || Apiserver::start_program(&program, &[&servers, &certificate, &key, compaction]);
        let apiserver = tokio::task::spawn_blocking(start).await.unwrap();

        if ready {
            let mut connection = self.connect(&apiserver).await;
            eventually!(connection.get("/readyz", &[("authorization", TOKEN)]).await.status == 200).await;
        }
        self.balancer.add(apiserver.address());
        apiserver
    }
}
