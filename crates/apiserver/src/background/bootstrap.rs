//! Creates the bootstrap objects of a cluster: namespaces, priority classes, flow control, RBAC policy, APIServices,
//! the Service `kubernetes`. Existing objects are not changed, except that roles, bindings and flow control objects
//! are reconciled, and a status is added that an interrupted start did not write. APIServices follow the served
//! versions.

mod api_services;

use super::flow_control::{self, ConfigController, ensurer};
use super::rbac_policy::{PREDECESSORS, Predecessor, Reconciliation, reconcile, successor};
use super::{authentication_trust, repair, service_ranges, settings};
use futures_util::{StreamExt, stream};
use pintle_auth::rbac::GROUP as RBAC;
use pintle_config::{AuthorizationMode, StartHook, WorkQueue};
use pintle_handlers::{Server, loopback};
use pintle_meta::{Object, Status, Str, Value};
use pintle_resources::{API_REGISTRATION_GROUP, ResourceEndpoint, ServedResources};
use pintle_retry::{Backoff, Outage};
use std::sync::Arc;
use std::time::Duration;

/// Delays after failures to create an object.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));

/// Objects that are created at the same time, so that storage commits them together.
const PARALLEL_CREATES: usize = 32;

/// Wait after a failure to copy a role or binding.
const PRIME_RETRY: Duration = Duration::from_secs(1);

/// Resources whose bootstrap objects are recreated after a deletion.
const RECREATED: [&str; 5] =
    ["namespaces", flow_control::LEVELS, flow_control::SCHEMAS, "servicecidrs", "services"];
/// Interval at which they are checked.
const RECREATED_EVERY: Duration = Duration::from_secs(60);

/// Bootstrap object.
pub(super) struct BootstrapObject {
    /// API group of its resource.
    pub(super) group: Str,
    /// Plural of its resource.
    pub(super) resource: Str,
    /// The object. Its `status` is written separately if a create does not store it.
    pub(super) object: Value,
}

impl BootstrapObject {
    /// Whether a server with these resources creates this object. It needs those of the other groups itself.
    fn is_wanted(&self, served: &ServedResources) -> bool {
        match self.group.as_str() {
            API_REGISTRATION_GROUP => api_services::is_served(&self.object, served),
            RBAC | "scheduling.k8s.io" | flow_control::GROUP => served.is_served(&self.group, &self.resource),
            _ => true,
        }
    }

    /// Start hooks that create this object in kube-apiserver.
    fn start_hooks(&self) -> &'static [StartHook] {
        match (self.group.as_str(), self.resource.as_str()) {
            (RBAC, _) => &[StartHook::RbacBootstrapRoles],
            ("scheduling.k8s.io", _) => &[StartHook::SystemPriorityClasses],
            (flow_control::GROUP, _) => &[StartHook::PriorityAndFairnessConfig],
            ("apiregistration.k8s.io", _) => {
                &[StartHook::Autoregistration, StartHook::AutoregisterCompletion]
            }
            ("networking.k8s.io", _) => &[StartHook::KubernetesServiceCidr],
            (_, "namespaces") => &[StartHook::SystemNamespaces],
            (_, "services") => &[StartHook::KubernetesService],
            _ if self.object.name() == settings::AUTHENTICATION => &[StartHook::ClusterAuthenticationInfo],
            _ => &[StartHook::LegacyTokenTracking],
        }
    }
}

/// Start hooks that pass without an object.
const OTHER_HOOKS: [StartHook; 4] = [
    StartHook::Informers,
    StartHook::StorageReadiness,
    StartHook::ServiceIpRepair,
    StartHook::BootstrapObjects,
];

/// Adds the start hooks at once. The returned task creates all bootstrap objects, with retries while storage fails. Then
/// it recreates deleted objects of the resources in `RECREATED`.
pub(super) fn run(
    server: Arc<Server>,
    flow_controller: Option<Arc<ConfigController>>,
) -> impl Future<Output = ()> {
    let wanted = all(&server);
    let hooks = wanted.iter().flat_map(BootstrapObject::start_hooks).chain(&OTHER_HOOKS);
    hooks.for_each(|hook| server.start_hooks.add(*hook));
    make_all(server, wanted, flow_controller)
}

async fn make_all(
    server: Arc<Server>,
    wanted: Vec<BootstrapObject>,
    flow_controller: Option<Arc<ConfigController>>,
) {
    let queue = WorkQueue::new("bootstrap_objects");
    loopback::without_webhooks(start(&server, &wanted, &queue, flow_controller.as_deref())).await;
    tracing::debug!("all bootstrap objects exist");
    tokio::join!(recreate(&server, &wanted, &queue), authentication_trust::run(&server));
}

async fn recreate(server: &Arc<Server>, wanted: &[BootstrapObject], queue: &WorkQueue) {
    loop {
        tokio::time::sleep(RECREATED_EVERY).await;
        for wanted in wanted.iter().filter(|wanted| RECREATED.contains(&wanted.resource.as_str())) {
            // A webhook that is down for one object must not hold up the others.
            if let Err(status) = queue.run(make(server, wanted)).await {
                let name = wanted.object.name();
                tracing::warn!(resource = %wanted.resource, name, %status, "bootstrap object creation failed; retrying");
            }
        }
        remove_obsolete_flow_control(server, wanted).await;
        service_ranges::extend(server).await;
    }
}

async fn remove_obsolete_flow_control(server: &Arc<Server>, wanted: &[BootstrapObject]) {
    let is_default = |plural: &str, name: &str| {
        wanted.iter().any(|default| default.resource == plural && default.object.name() == name)
    };
    ensurer::remove_obsolete(server, is_default).await;
}

/// Creates all bootstrap objects, and passes their start hooks.
async fn start(
    server: &Arc<Server>,
    wanted: &[BootstrapObject],
    queue: &WorkQueue,
    flow_controller: Option<&ConfigController>,
) {
    server.cache.wait_ready().await;
    server.start_hooks.pass(StartHook::Informers);
    server.start_hooks.pass(StartHook::StorageReadiness);

    // The defaults must not be created before this has succeeded: they may grant more.
    for predecessor in &PREDECESSORS {
        while let Err(status) = prime(server, predecessor, wanted).await {
            tracing::warn!(name = predecessor.name, %status, "copy of a default role or binding failed; retrying");
            tokio::time::sleep(PRIME_RETRY).await;
        }
    }

    api_services::sync_stored(server, wanted).await;

    // An object only depends on those of earlier resources.
    let mut remaining = wanted;
    for objects in wanted.chunk_by(|one, next| one.resource == next.resource) {
        let create = |object| make_with_retries(server, object, queue);
        queue.run(stream::iter(objects).for_each_concurrent(PARALLEL_CREATES, create)).await;

        remaining = &remaining[objects.len()..];
        for hooks in objects.iter().map(BootstrapObject::start_hooks) {
            if remaining.iter().all(|later| later.start_hooks() != hooks) {
                hooks.iter().for_each(|hook| server.start_hooks.pass(*hook));
            }
        }
    }
    remove_obsolete_flow_control(server, wanted).await;
    if let Some(controller) = flow_controller {
        controller.sync_at_start().await;
    }
    authentication_trust::update(server).await;
    service_ranges::extend(server).await;
    // Before the first allocation: Services of older versions may have ClusterIPs that are not allocated yet.
    repair::look(server).await;
    server.start_hooks.pass(StartHook::ServiceIpRepair);
    server.start_hooks.pass(StartHook::BootstrapObjects);
}

/// Creates a missing role or binding from the one that it was split from, if that exists.
async fn prime(
    server: &Arc<Server>,
    predecessor: &Predecessor,
    wanted: &[BootstrapObject],
) -> Result<(), Status> {
    let Some(endpoint) = server.served().preferred(RBAC, predecessor.resource) else { return Ok(()) };
    let is_successor = |default: &&BootstrapObject| {
        default.resource == predecessor.resource && default.object.name() == predecessor.successor
    };
    let Some(default) = wanted.iter().find(is_successor) else { return Ok(()) };
    if loopback::get_stored(server, &endpoint, &default.object).await?.is_some() {
        return Ok(());
    }

    let named = loopback::named("", predecessor.name);
    let existing = loopback::get_stored(server, &endpoint, &named).await?;
    let Some(copy) = existing.and_then(|existing| successor(&existing, &default.object)) else {
        return Ok(());
    };
    match loopback::create(server, &endpoint, copy).await {
        Err(status) if status.code != 409 => Err(status),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Creates one object. Retries until it exists or is rejected.
async fn make_with_retries(server: &Arc<Server>, wanted: &BootstrapObject, queue: &WorkQueue) {
    let mut backoff = BACKOFF;
    let mut outage = Outage::default();
    while let Err(status) = make(server, wanted).await {
        let (resource, name) = (&wanted.resource, wanted.object.name());
        // Another API server creates the object at the same time.
        let raced = status.code == 409;
        if !is_temporary(&status) && !raced {
            tracing::error!(%resource, name, %status, "bootstrap object rejected; skipping it");
            return;
        }
        // One warning per object is enough: `storage_health` logs the outage, too.
        if raced || !outage.begin() {
            tracing::debug!(%resource, name, %status, "bootstrap object creation failed; retrying");
        } else {
            tracing::warn!(%resource, name, %status, "bootstrap object creation failed; retrying");
        }
        queue.retry();
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

fn is_temporary(status: &Status) -> bool {
    status.code >= 500 || status.code == 429
}

fn all(server: &Server) -> Vec<BootstrapObject> {
    let mut wanted: Vec<BootstrapObject> =
        pintle_catalog::feature_gates::bootstrap(server.config.feature_gates)
            .into_iter()
            .map(|made| BootstrapObject { group: made.group, resource: made.resource, object: made.object })
            .collect();

    // Without its authorizer, the default policy would only widen what users pass in the escalation check.
    if !server.config.authorization.modes.contains(&AuthorizationMode::Rbac) {
        wanted.retain(|object| object.group != RBAC);
    }

    let served = server.served();
    wanted.extend(api_services::of_prerelease_versions());
    wanted.retain(|object| object.is_wanted(&served));

    wanted.extend(settings::objects(&server.config, server.sources.now()));
    wanted
}

/// Creates one object if it does not exist. If a create does not store the status, a second write adds it. If the
/// server stops between the two, the next start adds the status.
async fn make(server: &Arc<Server>, wanted: &BootstrapObject) -> Result<(), Status> {
    let served = server.served();
    let Some(endpoint) = served.preferred(&wanted.group, &wanted.resource) else {
        return Ok(());
    };
    if wanted.group == flow_control::GROUP {
        return ensurer::ensure(server, &endpoint, &wanted.object).await;
    }

    let has_status = |object: &Value| object.get("status").is_some_and(|status| !status.is_empty());
    let found = match loopback::get_cached(server, &endpoint, &wanted.object).await? {
        Some(found) => Some(found),
        None => match loopback::create(server, &endpoint, wanted.object.clone()).await {
            Ok(created) => Some(created),
            Err(status) if status.code == 409 => {
                loopback::get_stored(server, &endpoint, &wanted.object).await?
            }
            Err(status) => return Err(status),
        },
    };
    if wanted.group == RBAC {
        let Some(found) = found else { return Ok(()) };
        return make_current(server, &endpoint, &found, &wanted.object).await;
    }
    // An object that was deleted in the meantime is created by the next check.
    let Some(mut object) = found.filter(|found| !has_status(found)) else { return Ok(()) };
    let Some(status) = wanted.object.get("status").filter(|status| !status.is_empty()) else { return Ok(()) };
    let Some(endpoint) = endpoint.with_subresource("status") else { return Ok(()) };
    if let Some(slot) = object.entry_at(&["status"]) {
        *slot = status.clone();
    }
    loopback::update(server, &endpoint, object).await.map(drop)
}

/// Adds to an existing role or binding what this version expects.
async fn make_current(
    server: &Arc<Server>,
    endpoint: &ResourceEndpoint,
    found: &Value,
    expected: &Value,
) -> Result<(), Status> {
    let (resource, name) = (endpoint.group_resource(), found.name());
    match reconcile(found, expected) {
        Reconciliation::None => Ok(()),
        Reconciliation::Update(object) => {
            tracing::info!(%resource, name, "adding rules or subjects that this version needs");
            loopback::update(server, endpoint, object).await.map(drop)
        }
        Reconciliation::Recreate => {
            tracing::info!(%resource, name, "recreating the binding, whose role differs from the default");
            loopback::delete(server, endpoint, found).await?;
            loopback::create(server, endpoint, expected.clone()).await.map(drop)
        }
    }
}

#[cfg(test)]
pub(super) mod tests;
