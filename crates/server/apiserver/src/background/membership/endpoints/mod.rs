//! Endpoints of the Service `kubernetes`: the addresses of all API servers that are ready.
//!
//! ```text
//! masterleases/IP, renewed by each server --keys--> addresses --objects, publish--> Endpoints, EndpointSlice
//! ```

mod keys;
mod master_count;
mod objects;
mod publish;

use super::key_changes::KeyChanges;
use super::server_key::ServerKey;
use super::{MASTER_LEASES, RETRY_DELAY, Renewals, TIMEOUT, is_stopping, ready, stopping, with_timeout};
use crate::background::work_queue::WorkQueue;
use futures_util::FutureExt;
use objects::{Addresses, Ports};
use pintle_catalog::validation::is_endpoint_ip;
use pintle_config::EndpointReconciler;
use pintle_handlers::Server;
use pintle_meta::{Status, Value};
use pintle_retry::Outage;
use std::sync::Arc;
use tokio::time::{sleep, sleep_until};

/// Keeps the endpoints until a shutdown begins, and then removes the address of this server.
///
/// Upstream: kubernetesservice.Controller
pub(super) async fn run(server: Arc<Server>) {
    let address = server.config.advertise_address;
    let reconciler = server.config.membership.endpoint_reconciler;
    if reconciler == EndpointReconciler::None {
        return;
    }
    if !is_endpoint_ip(address) {
        // The Endpoints object would be invalid, also on the other servers.
        tracing::info!(
            %address,
            "the Service `kubernetes` gets no endpoint of this server: pods can't reach its advertised address"
        );
        return;
    }

    if !ready(&server).await {
        return;
    }

    match reconciler {
        EndpointReconciler::MasterCount(count) => master_count::run(&server, count).await,
        EndpointReconciler::Lease | EndpointReconciler::None => run_with_keys(&server).await,
    }
}

/// Upstream: reconcilers.leaseEndpointReconciler
async fn run_with_keys(server: &Arc<Server>) {
    let address = server.config.advertise_address.to_string();
    let mut key = ServerKey::new(server, MASTER_LEASES, &address, object(&address));
    let mut renewals = Renewals::new("endpoint", "the endpoint of this server");
    let mut controller = EndpointsController::new(server);

    while !is_stopping(server) {
        let next = renewals.run(key.renew(server)).await;
        // An update that hangs holds up neither the next renewal nor the removal.
        tokio::select! {
            () = controller.run() => {}
            () = sleep_until(next) => {}
            () = stopping(server).then(|()| sleep(TIMEOUT)) => {}
        }
    }

    let removal = async {
        key.remove(server).await?;
        // Also if the key had expired.
        let addresses = keys::addresses(server).await?;
        publish::publish(server, Addresses::All(&addresses), Ports::Keep).await
    };
    if let Err(status) = with_timeout(removal).await {
        tracing::warn!(%status, "endpoint of this server not removed; the other API servers remove it soon");
    }
}

/// Updates the endpoints when API servers come and go.
struct EndpointsController<'a> {
    server: &'a Arc<Server>,
    changes: KeyChanges,
    /// The first update after the start also sets the port, which may have changed.
    ports: Ports,
    queue: WorkQueue,
    outage: Outage,
}

impl EndpointsController<'_> {
    fn new(server: &Arc<Server>) -> EndpointsController<'_> {
        EndpointsController {
            server,
            changes: keys::changes(server),
            ports: Ports::Replace,
            queue: WorkQueue::new("kubernetes_endpoints"),
            outage: Outage::default(),
        }
    }

    /// Updates the endpoints now and after each change, until a shutdown begins.
    async fn run(&mut self) {
        let server = self.server;
        while !is_stopping(server) {
            let outcome = self.queue.clone().run(self.update()).await;
            tokio::select! {
                () = self.wait_for_next_update(outcome) => {}
                () = stopping(server) => {}
            }
        }
    }

    async fn wait_for_next_update(&mut self, last: Result<(), Status>) {
        match last {
            Ok(()) => {
                self.outage.end();
                self.changes.next(keys::storage(self.server)).await;
            }
            Err(status) => {
                if self.outage.begin() {
                    tracing::warn!(%status, "update of the endpoints of the Service `kubernetes` failed; retrying");
                }
                self.queue.retry();
                sleep(RETRY_DELAY).await;
            }
        }
    }

    async fn update(&mut self) -> Result<(), Status> {
        let addresses = keys::addresses(self.server).await?;
        // This server runs, so an empty list is wrong. Its next renewal corrects it.
        if !addresses.is_empty() {
            publish::publish(self.server, Addresses::All(&addresses), self.ports).await?;
            self.ports = Ports::Keep;
        }
        Ok(())
    }
}

/// Value of the key of the server with this address.
fn object(address: &str) -> Value {
    let list = |value: Value| [value].into_iter().collect::<Value>();
    let addresses = list(Value::from([("ip", address.into())]));
    let subsets = list(Value::from([("addresses", addresses)]));
    Value::from([("metadata", Value::map()), ("subsets", subsets)])
}
