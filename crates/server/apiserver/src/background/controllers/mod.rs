//! Controllers for a cluster without a controller manager. One API server runs them, and only while no
//! kube-controller-manager renews its Lease. [`leader_election`] is the exception.
//!
//! Each has the same parts: watches add keys to a [`queue`], and a sync function reconciles the objects of a
//! key.

pub(super) mod cluster_role_aggregation;
mod expiry;
mod extensions;
mod garbage_collector;
pub(super) mod leader_election;
mod lister;
mod namespace_deletion;
mod protection;
mod queue;
mod quota_change;
mod quota_status;
mod root_ca;
pub(super) mod service_accounts;
mod tokens;
mod type_checking;

use super::leader::{self, Observation};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use pintle_config::LeaseTimes;
use pintle_handlers::{KeyCheck, Server};
use pintle_resources::CachedResource;
use pintle_storage::ClusterIndex;
use pintle_watchcache::Freshness;
use std::sync::Arc;
use tokio::task::JoinSet;

const LEASE: &str = "pintle-controllers";
const CONTROLLER_MANAGER_LEASE: &str = "kube-controller-manager";

/// Runs until the shutdown is announced.
pub(super) async fn run(server: Arc<Server>) {
    wait_until_able_to_lead(&server).await;

    let work = || server.storage.cache.restart_on_reload(|| run_without_controller_manager(&server));
    leader::lead(&server, LEASE, LeaseTimes::default(), work, std::future::pending()).await;
}

async fn wait_until_able_to_lead(server: &Server) {
    server.storage.cache.wait_ready().await;
    // A leader without its keys would keep the work from servers that can do it.
    server.storage.key_checks.wait_for(ClusterIndex::MAIN, KeyCheck::has_passed).await;
}

/// Runs the controllers whenever there is no controller manager.
async fn run_without_controller_manager(server: &Arc<Server>) {
    let leases = CachedResource::new(&server.storage.cache, "coordination.k8s.io", "leases");
    let mut observed = Observation::default();
    let mut running = JoinSet::new();
    let mut was_held = None;

    loop {
        match leases.get(leader::NAMESPACE, CONTROLLER_MANAGER_LEASE, Freshness::Any).await {
            Ok(lease) => {
                let is_held = lease.is_some_and(|lease| observed.is_held(&lease));
                if was_held != Some(is_held) {
                    was_held = Some(is_held);
                    // Dropping the previous set aborts its tasks.
                    if is_held {
                        running = JoinSet::new();
                        tracing::info!(
                            "kube-controller-manager holds its Lease; the built-in controllers are stopped"
                        );
                    } else {
                        let started = controllers(server).into_iter();
                        running = started.map(|work| super::on_request_threads(server, work)).collect();
                        tracing::info!("the built-in controllers are running");
                    }
                }
            }
            Err(status) => tracing::debug!(%status, "Lease of kube-controller-manager not read"),
        }

        if let Some(Err(error)) = running.try_join_next() {
            tracing::error!(%error, "a controller has failed; starting all again");
            was_held = None;
        }

        tokio::time::sleep(leader::POLL_INTERVAL).await;
    }
}

fn controllers(server: &Arc<Server>) -> Vec<BoxFuture<'static, ()>> {
    let shared = || Arc::clone(server);
    let mut controllers = vec![
        garbage_collector::run(shared()).boxed(),
        namespace_deletion::run(shared()).boxed(),
        quota_status::run(shared()).boxed(),
        root_ca::run(shared()).boxed(),
        tokens::run(shared()).boxed(),
        expiry::run(shared()).boxed(),
        protection::run(shared()).boxed(),
        type_checking::run(shared()).boxed(),
    ];

    // With their own flags, these two run on every server.
    if !server.config.default_service_accounts {
        controllers.push(service_accounts::run(shared()).boxed());
    }
    if !server.config.aggregated_cluster_roles {
        controllers.push(cluster_role_aggregation::run(shared()).boxed());
    }
    controllers
}

#[cfg(test)]
mod runtime_config_tests;
#[cfg(test)]
mod tests;
