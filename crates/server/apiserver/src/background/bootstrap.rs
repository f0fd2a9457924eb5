//! Creates the bootstrap objects of a cluster: namespaces, priority classes, flow control, RBAC policy,
//! APIServices, the Service `kubernetes`. Existing objects are not changed, except that roles, bindings and
//! flow control objects are reconciled, and a status is added that an interrupted start did not write.
//! APIServices follow the served versions. An object that can't be read is skipped, and created after its
//! deletion.

mod api_services;

use super::flow_control::{self, ConfigController, ensurer};
use super::membership::version_record;
use super::rbac_policy::{PREDECESSORS, Predecessor, Reconciliation, reconcile, successor};
use super::work_queue::WorkQueue;
use super::{authentication_trust, repair, service_ranges, settings};
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use pintle_auth::rbac::GROUP as RBAC;
use pintle_config::AuthorizationMode;
use pintle_handlers::{KeyCheck, Server, StartHook, loopback};
use pintle_meta::{Object, Status, Str, Value};
use pintle_resources::{API_REGISTRATION_GROUP, ResourceEndpoint, ServedResources, decode_entry};
use pintle_retry::{Backoff, Outage, next_tick};
use pintle_watchcache::{Error as CacheError, Freshness};
use std::sync::Arc;
use std::time::Duration;

/// Delays after failures to create an object.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));

/// Objects that are created at the same time, so that storage commits them together.
const PARALLEL_CREATES: usize = 32;

/// Wait after a failure to copy a role or binding.
const PRIME_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Resources whose bootstrap objects are recreated after a deletion.
const RECREATED: [&str; 5] =
    ["namespaces", flow_control::LEVELS, flow_control::SCHEMAS, "servicecidrs", "services"];
/// Interval at which they are checked.
const RECREATE_INTERVAL: Duration = Duration::from_secs(60);

/// Interval at which unreadable objects are looked up in the watch cache.
const REPAIR_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Bootstrap object whose stored value can't be decrypted or decoded.
struct Unreadable<'a>(&'a BootstrapObject);

/// Object that every cluster has from its first start.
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

    /// Whether it is stored, but can't be decrypted or decoded.
    async fn is_unreadable(&self, server: &Server) -> bool {
        let Some(endpoint) = server.served().preferred(&self.group, &self.resource) else { return false };
        let Some(prefix) = endpoint.storage_prefix() else { return false };
        let view = server.storage.cache.resource(prefix);

        let namespace = if endpoint.is_namespaced() { Some(self.object.namespace()) } else { None };
        match view.get(&view.key(namespace, self.object.name()), Freshness::Any).await {
            Ok(found) => found
                .entry
                .is_some_and(|entry| decode_entry(&endpoint.resource, endpoint.version(), &entry).is_err()),
            Err(error) => matches!(error, CacheError::Undecryptable(_)),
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

/// Adds the start hooks at once. The returned task creates all bootstrap objects, with retries while storage
/// fails. Then it recreates deleted objects of the resources in `RECREATED`.
pub(super) fn run(
    server: Arc<Server>,
    flow_controller: Option<Arc<ConfigController>>,
) -> impl Future<Output = ()> {
    let wanted = if server.config.is_frozen_copy() { Vec::new() } else { wanted_objects(&server) };

    let hooks = wanted.iter().flat_map(BootstrapObject::start_hooks).chain(&OTHER_HOOKS);
    for hook in hooks {
        server.lifecycle.start_hooks.add(*hook);
    }

    ensure_all(server, wanted, flow_controller)
}

async fn ensure_all(
    server: Arc<Server>,
    wanted: Vec<BootstrapObject>,
    flow_controller: Option<Arc<ConfigController>>,
) {
    if server.config.is_frozen_copy() {
        server.storage.cache.wait_ready().await;
        for hook in OTHER_HOOKS {
            server.lifecycle.start_hooks.pass(hook);
        }
        return;
    }

    let queue = WorkQueue::new("bootstrap_objects");
    let skipped =
        loopback::without_webhooks(start(&server, &wanted, &queue, flow_controller.as_deref())).await;
    tracing::debug!("all bootstrap objects exist");

    let repairs: Vec<_> =
        skipped.into_iter().map(|object| ensure_after_repair(&server, object, &queue)).collect();
    tokio::join!(recreate(&server, &wanted, &queue), join_all(repairs), authentication_trust::run(&server));
}

/// Ensures an unreadable object when it is deleted, or readable again.
async fn ensure_after_repair(server: &Arc<Server>, wanted: &BootstrapObject, queue: &WorkQueue) {
    loop {
        while wanted.is_unreadable(server).await {
            tokio::time::sleep(REPAIR_POLL_INTERVAL).await;
        }
        if ensure_with_retries(server, wanted, queue).await.is_ok() {
            return;
        }
    }
}

async fn recreate(server: &Arc<Server>, wanted: &[BootstrapObject], queue: &WorkQueue) {
    loop {
        next_tick(RECREATE_INTERVAL).await;

        for wanted in wanted.iter().filter(|wanted| RECREATED.contains(&wanted.resource.as_str())) {
            // A webhook that is down for one object must not hold up the others.
            if let Err(status) = queue.run(ensure(server, wanted)).await {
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

/// Creates all bootstrap objects, and passes their start hooks. Returns those that are unreadable.
async fn start<'a>(
    server: &Arc<Server>,
    wanted: &'a [BootstrapObject],
    queue: &WorkQueue,
    flow_controller: Option<&ConfigController>,
) -> Vec<&'a BootstrapObject> {
    server.storage.cache.wait_ready().await;
    server.lifecycle.start_hooks.pass(StartHook::Informers);
    server.lifecycle.start_hooks.pass(StartHook::StorageReadiness);

    wait_for_keys(server, wanted).await;

    // The defaults must not be created before this has succeeded: they may grant more.
    for predecessor in &PREDECESSORS {
        while let Err(status) = prime(server, predecessor, wanted).await {
            tracing::warn!(name = predecessor.name, %status, "copy of a default role or binding failed; retrying");
            tokio::time::sleep(PRIME_RETRY_DELAY).await;
        }
    }

    api_services::sync_stored(server, wanted).await;

    let skipped = create_in_order(server, wanted, queue).await;

    remove_obsolete_flow_control(server, wanted).await;
    if let Some(controller) = flow_controller {
        controller.sync_at_start().await;
    }
    authentication_trust::update(server).await;
    version_record::update_at_start(server).await;
    service_ranges::extend(server).await;

    // Before the first allocation: Services of older versions may have ClusterIPs that are not allocated yet.
    repair::run_once(server).await;

    server.lifecycle.start_hooks.pass(StartHook::ServiceIpRepair);
    server.lifecycle.start_hooks.pass(StartHook::BootstrapObjects);
    skipped
}

/// With a wrong key, the server would write objects that no other server can read.
async fn wait_for_keys(server: &Server, wanted: &[BootstrapObject]) {
    for objects in wanted.chunk_by(|one, next| one.resource == next.resource) {
        let Some(endpoint) = server.served().preferred(&objects[0].group, &objects[0].resource) else {
            continue;
        };
        let Some(prefix) = endpoint.storage_prefix() else { continue };

        let resource = endpoint.group_resource();
        let has_keys = |check: &KeyCheck| match check {
            KeyCheck::Pending | KeyCheck::Postponed => false,
            KeyCheck::Failed(missing) => missing.iter().all(|key| key.resource != resource),
            KeyCheck::Passed => true,
        };
        server.storage.key_checks.wait_for(server.storage.clusters.index_of(prefix), has_keys).await;
    }
}

/// Creates the objects resource by resource, since an object only depends on those of earlier resources. A
/// start hook passes when its last object exists. Returns those that are unreadable.
async fn create_in_order<'a>(
    server: &Arc<Server>,
    wanted: &'a [BootstrapObject],
    queue: &WorkQueue,
) -> Vec<&'a BootstrapObject> {
    let mut skipped = Vec::new();
    let mut remaining = wanted;
    for objects in wanted.chunk_by(|one, next| one.resource == next.resource) {
        let creates: Vec<_> =
            objects.iter().map(|object| ensure_with_retries(server, object, queue)).collect();
        let outcomes: Vec<_> =
            queue.run(stream::iter(creates).buffer_unordered(PARALLEL_CREATES).collect()).await;
        for outcome in outcomes {
            if let Err(Unreadable(object)) = outcome {
                skipped.push(object);
            }
        }

        remaining = &remaining[objects.len()..];
        for hooks in objects.iter().map(BootstrapObject::start_hooks) {
            if remaining.iter().any(|later| later.start_hooks() == hooks) {
                continue;
            }
            for hook in hooks {
                server.lifecycle.start_hooks.pass(*hook);
            }
        }
    }
    skipped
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

    if default.is_unreadable(server).await
        || loopback::get_stored(server, &endpoint, &default.object).await?.is_some()
    {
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
async fn ensure_with_retries<'a>(
    server: &Arc<Server>,
    wanted: &'a BootstrapObject,
    queue: &WorkQueue,
) -> Result<(), Unreadable<'a>> {
    let mut backoff = BACKOFF;
    let mut outage = Outage::default();

    while let Err(status) = ensure(server, wanted).await {
        let resource = &wanted.resource;
        let name = wanted.object.name();

        if wanted.is_unreadable(server).await {
            tracing::error!(%resource, name, %status, "bootstrap object can't be read; delete it, and it is created again");
            return Err(Unreadable(wanted));
        }

        // Another API server creates the object at the same time.
        let raced = status.code == 409;
        if !is_temporary(&status) && !raced {
            tracing::error!(%resource, name, %status, "bootstrap object rejected; skipping it");
            return Ok(());
        }

        // One warning per object is enough: `storage_health` logs the outage, too.
        let is_first_failure = !raced && outage.begin();
        if is_first_failure {
            tracing::warn!(%resource, name, %status, "bootstrap object creation failed; retrying");
        } else {
            tracing::debug!(%resource, name, %status, "bootstrap object creation failed; retrying");
        }

        queue.retry();
        tokio::time::sleep(backoff.next_delay()).await;
    }
    Ok(())
}

fn is_temporary(status: &Status) -> bool {
    status.code >= 500 || status.code == 429
}

fn wanted_objects(server: &Server) -> Vec<BootstrapObject> {
    let defaults = pintle_catalog::feature_gates::bootstrap(server.config.feature_gates);
    let mut wanted: Vec<BootstrapObject> = defaults
        .into_iter()
        .map(|default| BootstrapObject {
            group: default.group,
            resource: default.resource,
            object: default.object,
        })
        .collect();

    // Without its authorizer, the default policy would only widen what users pass in the escalation check.
    if !server.config.authorization.modes.contains(&AuthorizationMode::Rbac) {
        wanted.retain(|object| object.group != RBAC);
    }

    let served = server.served();
    wanted.extend(api_services::of_other_versions());
    wanted.retain(|object| object.is_wanted(&served));

    wanted.extend(settings::objects(&server.config, server.sources.now()));
    wanted
}

/// Creates one object if it does not exist. If a create does not store the status, a second write adds it. If
/// the server stops between the two, the next start adds the status.
async fn ensure(server: &Arc<Server>, wanted: &BootstrapObject) -> Result<(), Status> {
    let served = server.served();
    let Some(endpoint) = served.preferred(&wanted.group, &wanted.resource) else {
        return Ok(());
    };
    if wanted.group == flow_control::GROUP {
        return ensurer::ensure(server, &endpoint, &wanted.object).await;
    }

    // An object that was deleted in the meantime is created by the next check.
    let Some(found) = get_or_create(server, &endpoint, &wanted.object).await? else { return Ok(()) };

    if wanted.group == RBAC {
        return reconcile_rbac(server, &endpoint, &found, &wanted.object).await;
    }
    add_missing_status(server, endpoint, found, &wanted.object).await
}

/// `None` if another client has created the object at the same time, and it is already deleted.
async fn get_or_create(
    server: &Arc<Server>,
    endpoint: &ResourceEndpoint,
    wanted: &Value,
) -> Result<Option<Value>, Status> {
    if let Some(found) = loopback::get_cached(server, endpoint, wanted).await? {
        return Ok(Some(found));
    }

    match loopback::create(server, endpoint, wanted.clone()).await {
        Ok(created) => Ok(Some(created)),
        Err(status) if status.code == 409 => loopback::get_stored(server, endpoint, wanted).await,
        Err(status) => Err(status),
    }
}

async fn add_missing_status(
    server: &Arc<Server>,
    endpoint: ResourceEndpoint,
    mut found: Value,
    wanted: &Value,
) -> Result<(), Status> {
    let has_status = |object: &Value| object.get("status").is_some_and(|status| !status.is_empty());
    if has_status(&found) || !has_status(wanted) {
        return Ok(());
    }
    let Some(status_endpoint) = endpoint.with_subresource("status") else { return Ok(()) };

    if let Some(slot) = found.entry_at(&["status"]) {
        *slot = wanted["status"].clone();
    }
    loopback::update(server, &status_endpoint, found).await?;
    Ok(())
}

/// Adds to an existing role or binding what this version expects.
async fn reconcile_rbac(
    server: &Arc<Server>,
    endpoint: &ResourceEndpoint,
    found: &Value,
    expected: &Value,
) -> Result<(), Status> {
    let resource = endpoint.group_resource();
    let name = found.name();

    match reconcile(found, expected) {
        Reconciliation::None => Ok(()),
        Reconciliation::Update(object) => {
            tracing::info!(%resource, name, "adding rules or subjects that this version needs");
            loopback::update(server, endpoint, object).await?;
            Ok(())
        }
        Reconciliation::Recreate => {
            tracing::info!(%resource, name, "recreating the binding, whose role differs from the default");
            loopback::delete(server, endpoint, found).await?;
            loopback::create(server, endpoint, expected.clone()).await?;
            Ok(())
        }
    }
}

#[cfg(test)]
pub(super) mod tests;
