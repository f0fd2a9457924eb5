//! The machine of all clients, and their connections.

use super::api_server::ApiServer;
use super::connection::ServerConnection;
use super::machine::Machine;
use super::valve::Valve;
use crate::network::{Address, CLIENTS};
use pintle_guarantees::{Connection, Options, Workload};
use std::future::pending;
use std::sync::Arc;
use tokio::task::JoinHandle;

/// The machine of all clients.
pub(super) struct Clients {
    /// One for each API server.
    pub(super) connections: Vec<Arc<ServerConnection>>,
    /// For each API server, the valve of the watches on it.
    pub(super) watches: Vec<Valve>,
    machine: Machine,
}

impl Clients {
    pub(super) fn new(servers: &[ApiServer]) -> Clients {
        let watches: Vec<Valve> = servers.iter().map(|_| Valve::default()).collect();
        let connect = |(server, valve): (&ApiServer, &Valve)| {
            Arc::new(ServerConnection::new(server.port.clone(), valve.clone()))
        };
        let connections = servers.iter().zip(&watches).map(connect).collect();

        Clients { connections, watches, machine: Machine::new(CLIENTS, 0) }
    }

    pub(super) fn start_workload(&self, options: Options) -> Workload {
        let connections =
            self.connections.iter().map(|connection| Arc::clone(connection) as Arc<dyn Connection>).collect();
        let _entered = self.machine.handle().enter();
        Workload::start(connections, options)
    }

    /// Runs a client, until the end of the run at the latest.
    pub(super) fn spawn<T: Send + 'static>(
        &self,
        client: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        self.machine.handle().spawn(client)
    }

    pub(super) fn step(&mut self, now: u64, receivers: &[Address]) {
        if self.machine.is_due(now, receivers) {
            self.machine.run(now, 0, pending::<()>());
        }
    }
}
