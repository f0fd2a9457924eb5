//! The storage cluster, the API servers and their clients, which advance in steps of a millisecond.

use super::api_server::{ApiServer, FIRST_ADDRESS};
use super::connection::Clients;
use super::faults::Faults;
use super::machine::switch_to_storage;
use super::members::{MemberConnector, MemberNames, NODES};
use super::probes::Probes;
use super::settings::{self, ApiSeed, CERTIFICATE_FILE};
use super::valve::Valve;
use super::webhook;
use crate::checks::FIRST_REVISION;
use crate::host::{Flags, set_time};
use crate::network::{CLIENTS, Network, Sockets};
use crate::random::Random;
use crate::simulation::{SECOND, Simulation};
use futures_util::FutureExt;
use pintle_chaos::bounds::Bound;
use pintle_raftstore::node::Node;
use std::fs;
use std::io;
use std::path::Path;

/// Time within which an undisturbed API server must acknowledge a write while storage has a healthy majority.
const WRITE_WITHIN: u64 = Bound::FAILOVER.tight.as_secs() * SECOND;
/// Time for which a new API server waits on purpose if only one of its three endpoints responds, and has no data.
const EMPTY_MINORITY_WAIT: u64 = 20 * SECOND;
/// Factor for the memory and log limits of the members, which are made for values of a few bytes.
const STORAGE_SCALE: u64 = 64;

/// Everything that is simulated.
pub(super) struct ControlPlane {
    pub(super) storage: Simulation,
    pub(super) net: Network,
    pub(super) sockets: Sockets,
    pub(super) servers: Vec<ApiServer>,
    pub(super) clients: Clients,
    pub(super) probes: Probes,
    pub(super) faults: Faults,
    pub(super) random: Random,
    /// The last time at which storage was a sole voter without data.
    empty_until: u64,
}

impl ControlPlane {
    /// Starts storage and the probes, but no server. `directory` has the files of the servers.
    pub(super) fn start(
        seed: &ApiSeed,
        directory: &Path,
        has_one_member: bool,
        mut random: Random,
    ) -> io::Result<ControlPlane> {
        let mut storage = Simulation::new(random.fork(), seed.prints_trace);
        storage.scale = STORAGE_SCALE;
        if has_one_member {
            set_time(0);
            storage.begin_cluster();
            storage.hosts[0].flags = Flags::initial(vec![0]);
            storage.start(0);
        } else {
            storage.start_members();
        }

        let net = storage.net.clone();
        let sockets = Sockets::new(net.clone(), random.fork());
        let config = settings::draw(directory, &mut random);
        let names = MemberNames::new();
        let new_server = |index| {
            let members = MemberConnector {
                from: FIRST_ADDRESS + index,
                net: net.clone(),
                sockets: sockets.clone(),
                names: names.clone(),
                watches: Valve::default(),
            };
            ApiServer::new(settings::of_server(&config, index), members)
        };
        let servers: Vec<ApiServer> = (0..seed.api_servers).map(new_server).collect();

        let clients = Clients::new(&servers);
        let probes = Probes::start(&clients, &net);
        let faults = Faults::default();
        let certificate = fs::read(directory.join(CERTIFICATE_FILE))?;
        let wanted = faults.webhook.subscribe();
        clients.spawn(webhook::administer(clients.connections.clone(), certificate, wanted));

        Ok(ControlPlane { storage, net, sockets, servers, clients, probes, faults, random, empty_until: 0 })
    }

    pub(super) fn step(&mut self) {
        switch_to_storage(self.net.now());
        self.storage.step();
        // Before the responses to a commit are on their way.
        self.continue_faults();

        let now = self.net.now();
        let receivers = self.sockets.deliver();
        for server in &mut self.servers {
            self.storage.violations.extend(server.step(now, &receivers));
        }
        self.clients.step(now, &receivers);
        switch_to_storage(now);

        if now.is_multiple_of(SECOND / 10) {
            self.probes.set_restores(self.storage.restores(), now);
            self.check_progress();
        }
    }

    pub(super) fn has_violations(&self) -> bool {
        !self.storage.violations.is_empty()
    }

    /// Steps until the condition holds. Returns false after a violation, or after `limit` microseconds.
    pub(super) fn step_until(&mut self, limit: u64, mut condition: impl FnMut(&Self) -> bool) -> bool {
        let deadline = self.net.now() + limit;
        while !self.has_violations() && self.net.now() < deadline {
            if condition(self) {
                return true;
            }
            self.step();
        }
        false
    }

    /// Runs a client to its end, with the same limits as [`step_until`](Self::step_until).
    pub(super) fn complete<T: Send + 'static>(
        &mut self,
        limit: u64,
        client: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let task = self.clients.spawn(client);
        self.step_until(limit, |_| task.is_finished());
        // A panic is reported by the next step.
        task.now_or_never()?.ok()
    }

    /// Connector from the machine of the clients to storage.
    pub(super) fn operator(&self) -> MemberConnector {
        MemberConnector { from: CLIENTS, watches: Valve::default(), ..self.servers[0].members.clone() }
    }

    /// The running member with the highest revision.
    pub(super) fn newest_node(&self) -> Option<Node> {
        let nodes = NODES.filter_map(|address| self.net.up(address)).map(|up| up.node);
        nodes.max_by_key(Node::revision)
    }

    /// How long a server has acknowledged no write without an excuse, in microseconds.
    pub(super) fn time_without_progress(&self, index: usize) -> u64 {
        let server = &self.servers[index];
        let Some(healthy_since) = self.storage.healthy_since() else { return 0 };
        if !server.is_running() {
            return 0;
        }

        let since = healthy_since.max(server.disturbed_until).max(self.probes.last_acknowledged(index));
        self.net.now().saturating_sub(since)
    }

    fn check_progress(&mut self) {
        let is_empty_and_alone = |node: Node| {
            node.revision() == FIRST_REVISION && node.voter_sets().iter().all(|voters| voters.len() == 1)
        };
        if self.newest_node().is_some_and(is_empty_and_alone) {
            self.empty_until = self.net.now();
        }

        for index in 0..self.servers.len() {
            // The wait is excused only for as long as its cause has lasted.
            let since = self.net.now() - self.time_without_progress(index);
            let limit = WRITE_WITHIN + self.empty_until.saturating_sub(since).min(EMPTY_MINORITY_WAIT);
            if self.time_without_progress(index) > limit {
                self.storage.violations.push(format!(
                    "API server {} has acknowledged no write for {} s until {} ms, although it is connected to a \
                     healthy majority; its last failure: {}",
                    self.servers[index].address,
                    limit / SECOND,
                    self.net.now() / 1000,
                    self.probes.last_failure(index),
                ));
            }
        }
    }
}
