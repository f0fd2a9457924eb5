//! Background loops of the API server: bootstrap objects, repair of ClusterIPs and node ports, storage health checks and
//! metrics, compaction, endpoints and identity of the server, the index of roles, custom resources, configuration files,
//! labels of used legacy tokens, and controllers for clusters without a controller manager. All loops end on shutdown.
//! They write objects only through the pipeline that requests use.

mod api_services;
pub(crate) mod authentication_config;
mod authentication_trust;
pub(crate) mod authorization_config;
mod bootstrap;
mod compaction;
mod controllers;
mod crds;
mod leader;
mod legacy_tokens;
mod membership;
mod rbac_policy;
mod repair;
mod service_ranges;
mod settings;
mod storage_health;
mod storage_metrics;

use controllers::{cluster_role_aggregation, service_accounts};
use pintle_handlers::Server;
use pintle_meta::Status;
use pintle_resources::CachedResource;
use pintle_watchcache::{Delivery, Freshness, Start, WatchRequest, Watcher};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Starts all loops.
pub(crate) fn start(server: &Arc<Server>, tasks: &TaskTracker, stop: &CancellationToken) {
    tasks.spawn(stop.clone().run_until_cancelled_owned(bootstrap::run(Arc::clone(server))));
    let (rbac, until) = (server.rbac.clone(), stop.clone());
    tasks.spawn(async move { until.run_until_cancelled(rbac.run_informer()).await });
    let (of, until) = (Arc::clone(server), stop.clone());
    tasks.spawn(async move { until.run_until_cancelled(storage_health::run(of)).await });
    let (of, until) = (Arc::clone(server), stop.clone());
    tasks.spawn(async move { until.run_until_cancelled(repair::run(of)).await });
    let (of, until) = (Arc::clone(server), stop.clone());
    tasks.spawn(async move { until.run_until_cancelled(compaction::run(of)).await });
    let (of, until) = (Arc::clone(server), stop.clone());
    tasks.spawn(async move { until.run_until_cancelled(storage_metrics::sizes(of)).await });
    let (of, until) = (Arc::clone(server), stop.clone());
    tasks.spawn(async move { until.run_until_cancelled(storage_metrics::counts(of)).await });
    let (of, until) = (Arc::clone(server), stop.clone());
    tasks.spawn(async move { until.run_until_cancelled(crds::run(of)).await });
    tasks.spawn(stop.clone().run_until_cancelled_owned(api_services::run(Arc::clone(server))));
    if server.config.controllers.is_some() {
        tasks.spawn(stop.clone().run_until_cancelled_owned(controllers::run(Arc::clone(server))));
    }
    membership::start(server, tasks, stop);
    if server.config.aggregated_cluster_roles {
        let (of, until) = (Arc::clone(server), stop.clone());
        tasks.spawn(async move { until.run_until_cancelled(cluster_role_aggregation::run(of)).await });
    }
    let (of, until) = (Arc::clone(server), stop.clone());
    tasks.spawn(async move { until.run_until_cancelled(legacy_tokens::run(of)).await });
    if server.config.default_service_accounts {
        let (of, until) = (Arc::clone(server), stop.clone());
        tasks.spawn(async move { until.run_until_cancelled(service_accounts::run(of)).await });
    }
}

/// Starts a watch of all objects of a resource, for [`changed`].
async fn watch(resource: &CachedResource) -> Result<Watcher, Status> {
    let watch = resource.view().watch(WatchRequest::new(Start::Live(Freshness::Any))).await;
    watch.map_err(|error| Status::internal(error.to_string()))
}

/// Waits for the next changes. False if the watch has ended.
async fn changed(changes: &mut Watcher) -> bool {
    let mut delivery = Some(changes.next().await);
    while let Some(next) = delivery {
        if let Delivery::Ended(_) = next {
            return false;
        }
        delivery = changes.try_next();
    }
    true
}
