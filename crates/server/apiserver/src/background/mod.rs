//! Background loops of the API server: bootstrap objects, repair of ClusterIPs and node ports, storage health
//! checks and metrics, compaction, endpoints and identity of the server, the index of roles, the
//! access of open watches, custom resources, configuration files, encryption at rest, labels of used legacy tokens,
//! cleanup of caches, and controllers for clusters without a controller manager. All loops end on shutdown. They
//! write objects only through the pipeline that requests use.

mod accounts;
mod admission_manifests;
mod api_services;
pub(crate) mod authentication_config;
mod authentication_trust;
pub(crate) mod authorization_config;
mod bootstrap;
mod cleanup;
mod compaction;
mod controllers;
mod crds;
mod encryption;
mod flow_control;
pub(crate) mod history;
mod leader;
mod legacy_tokens;
mod membership;
pub(crate) mod rbac_policy;
mod repair;
pub(crate) mod revocations;
mod service_ranges;
mod settings;
mod storage_health;
pub(crate) mod storage_metrics;
pub(crate) mod work_queue;

use controllers::{cluster_role_aggregation, leader_election, service_accounts};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use pintle_config::Gate;
use pintle_flowcontrol::Flow;
use pintle_handlers::{Server, StartHook};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Spawns the loops on `tasks`. They run until `stop` is cancelled.
pub(crate) fn start(server: &Arc<Server>, tasks: &TaskTracker, stop: &CancellationToken) {
    let spawn = |work: BoxFuture<'static, ()>| {
        tasks.spawn(stop.clone().run_until_cancelled_owned(work));
    };
    let shared = || Arc::clone(server);

    // First, because other loops wait for its check of the keys.
    spawn(encryption::start(shared()).boxed());

    let flow_controller = flow_control::ConfigController::new(server);
    spawn(bootstrap::run(shared(), flow_controller.clone()).boxed());
    spawn(server.access.rbac.clone().run_informers().boxed());
    spawn(Arc::clone(&server.access.authorization).check_watches().boxed());
    spawn(storage_health::run(shared()).boxed());
    spawn(compaction::run(shared()).boxed());
    spawn(storage_metrics::sizes(shared()).boxed());
    spawn(storage_metrics::counts(shared()).boxed());
    spawn(accounts::run(shared()).boxed());
    spawn(history::run(shared()).boxed());
    spawn(cleanup::drop_unused_values(shared()).boxed());
    spawn(cleanup::forget_replaced_resources(shared()).boxed());
    spawn(on_request_threads(server, crds::run(shared()).boxed()));
    spawn(api_services::run(shared()).boxed());
    spawn(legacy_tokens::run(shared()).boxed());
    spawn(membership::peers::run(shared()).boxed());
    spawn(membership::balancing::run(shared()).boxed());
    if !server.config.is_frozen_copy() {
        spawn(repair::run(shared()).boxed());
        spawn(membership::expired_leases::run(shared()).boxed());
        membership::start(server).into_iter().for_each(spawn);
    }

    if let Some(reloading) = admission_manifests::start(shared()) {
        spawn(reloading.boxed());
    }
    if let Some(controller) = flow_controller {
        spawn(controller.run().boxed());
    }
    if server.config.controllers.is_some() {
        spawn(controllers::run(shared()).boxed());
    }
    if server.config.feature_gates.is_enabled(Gate::CoordinatedLeaderElection) {
        server.lifecycle.start_hooks.pass(StartHook::CoordinatedLeaderElection);
        spawn(on_request_threads(server, leader_election::run(shared()).boxed()));
    }
    if server.config.aggregated_cluster_roles {
        spawn(on_request_threads(server, cluster_role_aggregation::run(shared()).boxed()));
    }
    if server.config.default_service_accounts {
        spawn(service_accounts::run(shared()).boxed());
    }
}

/// Moves a loop to the request threads, because it validates objects that clients have written. For example, the garbage
/// collector removes a finalizer of a custom object, and the patterns of its CRD compute for seconds.
fn on_request_threads(server: &Server, work: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
    let threads = &server.flows.threads;
    if !threads.are_available() {
        return work;
    }

    let flow = Arc::new(Flow::new("controllers", "", "", true, 0));
    threads.spawn(&flow, &Arc::default(), work).boxed()
}
