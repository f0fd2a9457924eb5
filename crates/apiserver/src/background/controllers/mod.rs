//! Controllers for a cluster without a controller manager. One API server runs them, and only while no
//! kube-controller-manager renews its Lease.
//!
//! Each has the same parts: watches add keys to a [`queue`], and a function brings the objects of a key into order.

pub(super) mod cluster_role_aggregation;
mod expiry;
mod extensions;
mod garbage_collector;
mod lister;
mod namespace_deletion;
mod protection;
mod queue;
mod quota_status;
mod root_ca;
pub(super) mod service_accounts;
mod tokens;
mod type_checking;

use super::leader::{self, Observation};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use pintle_handlers::Server;
use pintle_resources::CachedResource;
use pintle_watchcache::Freshness;
use std::sync::Arc;
use tokio::task::JoinSet;

const LEASE: &str = "pintle-controllers";
const CONTROLLER_MANAGER_LEASE: &str = "kube-controller-manager";

/// Runs until the shutdown is announced.
pub(super) async fn run(server: Arc<Server>) {
    server.cache.wait_ready().await;
    leader::lead(&server, LEASE, || give_way(&server), std::future::pending()).await;
}

/// Runs the controllers whenever there is no controller manager.
async fn give_way(server: &Arc<Server>) {
    let (leases, mut observed) =
        (CachedResource::new(&server.cache, "coordination.k8s.io", "leases"), Observation::default());
    let (mut running, mut was_there) = (JoinSet::new(), None);
    loop {
        match leases.get(leader::NAMESPACE, CONTROLLER_MANAGER_LEASE, Freshness::Any).await {
            Ok(lease) => {
                let is_there = lease.is_some_and(|lease| observed.is_held(&lease));
                if was_there.replace(is_there) != Some(is_there) {
                    running = if is_there { JoinSet::new() } else { all(server).into_iter().collect() };
                    match is_there {
                        true => tracing::info!(
                            "kube-controller-manager holds its Lease; the built-in controllers are stopped"
                        ),
                        false => tracing::info!("the built-in controllers are running"),
                    }
                }
            }
            Err(status) => tracing::debug!(%status, "Lease of kube-controller-manager not read"),
        }
        if let Some(Err(error)) = running.try_join_next() {
            tracing::error!(%error, "a controller has failed; starting all again");
            was_there = None;
        }
        tokio::time::sleep(leader::POLL_INTERVAL).await;
    }
}

fn all(server: &Arc<Server>) -> Vec<BoxFuture<'static, ()>> {
    let shared = || Arc::clone(server);
    let mut all = vec![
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
    all.extend((!server.config.default_service_accounts).then(|| service_accounts::run(shared()).boxed()));
    all.extend(
        (!server.config.aggregated_cluster_roles).then(|| cluster_role_aggregation::run(shared()).boxed()),
    );
    all
}

#[cfg(test)]
mod runtime_config_tests;
#[cfg(test)]
mod tests;
