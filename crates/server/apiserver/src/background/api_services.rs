//! Watches the APIServices, and checks their extension servers. Each API server routes by its own checks,
//! because their networks may differ. Only the one that holds a Lease writes the condition `Available`, so
//! that it does not flap.

use super::leader;
use futures_util::future::{AbortHandle, abortable};
use futures_util::stream::{FuturesUnordered, StreamExt};
use metrics::counter;
use pintle_catalog::custom::set_condition;
use pintle_config::LeaseTimes;
use pintle_handlers::{Server, StartHook, loopback};
use pintle_meta::{Object, Status, Str, Value};
use pintle_resources::{API_REGISTRATION_GROUP, Availability, CachedResource, Extension};
use pintle_retry::{Outage, OutageChange};
use pintle_storage::Revision;
use pintle_watchcache::{Freshness, Informer};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::sync::watch::{Receiver, Sender};
use tokio::time::{Instant, sleep, timeout};

const LEASE: &str = "pintle-api-services";
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Interval between the checks of a server that is available.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Interval between the checks of a server that is unavailable.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Shortest interval between two checks, however often the Service changes.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(50);
/// Interval at which OpenAPI documents are fetched.
const DOCUMENTS_INTERVAL: Duration = Duration::from_secs(60);
/// Longest time for which extension servers keep a new server unready.
const FIRST_CHECKS_TIMEOUT: Duration = Duration::from_secs(5);

/// Adds the start hooks at once. The returned task runs until it is dropped.
pub(super) fn run(server: Arc<Server>) -> impl Future<Output = ()> {
    server.lifecycle.start_hooks.add(StartHook::ApiServiceRegistration);
    server.lifecycle.start_hooks.add(StartHook::ApiServiceDiscovery);
    watch_and_check(server)
}

async fn watch_and_check(server: Arc<Server>) {
    server.storage.cache.wait_ready().await;

    let api_services = CachedResource::new(&server.storage.cache, API_REGISTRATION_GROUP, "apiservices");
    // Signals each change of the APIServices, and each check.
    let updates = Sender::new(());
    let changed = Notify::new();

    tokio::join!(
        Informer::run(api_services.view(), |_| changed.notify_one()),
        sync_after_changes(&server, &api_services, &changed, &updates),
        check_all(&server, &updates),
        pass_start_hooks(&server, updates.subscribe()),
        report(&server, &api_services, updates.subscribe()),
    );
}

/// Without the wait for the first checks, each restart would show healthy extension servers as stale, and drop them
/// from OpenAPI.
async fn pass_start_hooks(server: &Server, updates: Receiver<()>) {
    wait_until(updates.clone(), || server.apis.aggregation.api_services().is_some()).await;
    server.lifecycle.start_hooks.pass(StartHook::ApiServiceRegistration);

    let is_checked = |extension: &Arc<Extension>| {
        extension.has_tried_documents() || extension.availability().is_some_and(|found| !found.is_available())
    };
    let all_checked = wait_until(updates, || server.apis.aggregation.extensions().iter().all(is_checked));
    if timeout(FIRST_CHECKS_TIMEOUT, all_checked).await.is_err() {
        tracing::info!("an extension server has not responded yet; starting without it");
    }
    server.lifecycle.start_hooks.pass(StartHook::ApiServiceDiscovery);
}

async fn sync_after_changes(
    server: &Server,
    api_services: &CachedResource,
    changed: &Notify,
    updates: &Sender<()>,
) {
    let mut outage = Outage::default();
    loop {
        let outcome = sync(server, api_services).await;
        if let Some(OutageChange::Began(status)) = outage.record(&outcome) {
            tracing::warn!(%status, "APIService sync failed; retrying");
        }
        if outcome.is_err() {
            sleep(RETRY_DELAY).await;
            continue;
        }

        updates.send_replace(());
        changed.notified().await;
        // Thousands of CRDs may be created at once, each with an APIService.
        sleep(CHECK_INTERVAL_MIN).await;
    }
}

async fn sync(server: &Server, api_services: &CachedResource) -> Result<(), Status> {
    let entries = api_services.list_with_unreadable(Freshness::Any).await?;
    let previous = server.apis.aggregation.api_services().unwrap_or_default();

    let mut objects = Vec::new();
    let mut unreadable = BTreeSet::new();
    for entry in entries.iter() {
        match api_services.object(entry) {
            Ok(object) => objects.push(object),
            Err(status) => {
                let name = entry.name();
                unreadable.insert(Str::from(name));
                if !previous.unreadable().contains(name) {
                    tracing::error!(name, %status, "APIService decoding failed; serving the others");
                }
            }
        }
    }

    // Controllers that delete objects wait until all resources are known.
    let has_all = unreadable.is_empty();
    server.apis.aggregation.sync(&objects, unreadable);
    if has_all {
        server.apis.aggregation.synced_revision().set(entries.revision());
    }
    Ok(())
}

/// The check loop of one extension.
struct RunningCheck {
    extension: Arc<Extension>,
    abort: AbortHandle,
}

/// Keeps one loop of checks for each extension.
async fn check_all(server: &Server, updates: &Sender<()>) {
    let mut changes = updates.subscribe();
    let mut loops = FuturesUnordered::new();
    let mut running: Vec<RunningCheck> = Vec::new();

    loop {
        let extensions = server.apis.aggregation.extensions();

        let is_removed = |check: &mut RunningCheck| {
            !extensions.iter().any(|extension| Arc::ptr_eq(extension, &check.extension))
        };
        let mut any_removed = false;
        for removed in running.extract_if(.., is_removed) {
            removed.abort.abort();
            any_removed = true;
        }
        if any_removed {
            publish_documents(server);
        }

        for extension in extensions {
            let is_running = running.iter().any(|check| Arc::ptr_eq(&extension, &check.extension));
            if !is_running {
                let (checks, abort) = abortable(check(server, Arc::clone(&extension), updates));
                loops.push(checks);
                running.push(RunningCheck { extension, abort });
            }
        }

        tokio::select! {
            _ = changes.changed() => {}
            Some(_) = loops.next() => {}
        }
    }
}

/// Checks one extension at intervals and after each change of its Service, and fetches its documents.
async fn check(server: &Server, extension: Arc<Extension>, updates: &Sender<()>) {
    let mut last: Option<Availability> = None;
    let mut fetched: Option<Instant> = None;

    loop {
        let service_changed = server.apis.aggregation.services().next_change(&extension.service).await;
        let availability = extension.check(Duration::ZERO).await;
        let is_available = availability.is_available();

        let reason = availability.reason;
        if last.as_ref().is_none_or(|last| last.reason != reason) {
            tracing::info!(api_service = %extension.name, reason, detail = availability.message, "availability changed");
        }
        if !is_available && last.as_ref().is_none_or(Availability::is_available) {
            let name = extension.name.to_string();
            counter!("aggregator_unavailable_apiservice_total", "name" => name, "reason" => reason)
                .increment(1);
            fetched = None;
        }
        last = Some(availability);
        updates.send_replace(());

        if is_available && fetched.is_none_or(|fetched| fetched.elapsed() >= DOCUMENTS_INTERVAL) {
            fetched = Some(Instant::now());
            let documents_changed = extension.refresh_documents().await;
            if documents_changed {
                publish_documents(server);
            }
            updates.send_replace(());
        }

        let interval = if is_available { CHECK_INTERVAL } else { RECHECK_INTERVAL };
        if timeout(interval, service_changed).await.is_ok() {
            extension.close_idle_connections();
            sleep(CHECK_INTERVAL_MIN).await;
        }
    }
}

fn publish_documents(server: &Server) {
    let extensions = server.apis.aggregation.extensions();
    let documents = extensions
        .iter()
        .map(|extension| (format!("apis/{}/{}", extension.group, extension.version), extension.documents()));

    server.change_served(|served| {
        let merged = served.documents().with_extensions(documents.collect(), server.sources.now());
        served.with_documents(merged)
    });
}

/// Writes the conditions while this server is the leader. There is no election while there are no extensions.
async fn report(server: &Arc<Server>, api_services: &CachedResource, updates: Receiver<()>) {
    if server.config.is_frozen_copy() {
        return;
    }

    let start_revision = api_services.view().last_change();
    let write_all = || keep_conditions_written(server, api_services, updates.clone(), start_revision);
    let has_extensions = || !server.apis.aggregation.extensions().is_empty();

    while !server.lifecycle.stopping.announced.is_cancelled() {
        let first_added = wait_until(updates.clone(), has_extensions);
        if server.lifecycle.stopping.announced.run_until_cancelled(first_added).await.is_some() {
            let last_removed = wait_until(updates.clone(), || !has_extensions());
            leader::lead(server, LEASE, LeaseTimes::default(), write_all, last_removed).await;
        }
    }
}

/// Tests `condition` now and after each update. Also returns if there can be no more updates.
async fn wait_until(mut updates: Receiver<()>, condition: impl Fn() -> bool) {
    while !condition() {
        if updates.changed().await.is_err() {
            return;
        }
    }
}

/// Writes the conditions after each update. So the next check retries a failed write.
async fn keep_conditions_written(
    server: &Arc<Server>,
    api_services: &CachedResource,
    mut updates: Receiver<()>,
    start_revision: Revision,
) {
    let mut outage = Outage::default();
    loop {
        let outcome = write_conditions(server, api_services, start_revision).await;
        if let Some(OutageChange::Began(status)) = outage.record(&outcome) {
            tracing::warn!(%status, "update of the condition Available of an APIService failed; retrying");
        }

        if updates.changed().await.is_err() {
            return;
        }
    }
}

/// Writes the conditions of all extensions. Returns the last error that is not caused by a change of an
/// APIService.
async fn write_conditions(
    server: &Arc<Server>,
    api_services: &CachedResource,
    start_revision: Revision,
) -> Result<(), Status> {
    let mut outcome = Ok(());
    for extension in server.apis.aggregation.extensions() {
        if let Err(status) = write_condition(server, api_services, &extension, start_revision).await
            && !matches!(status.code, 404 | 409)
        {
            outcome = Err(status);
        }
    }
    outcome
}

/// `start_revision` is the revision up to which objects were stored before this server started.
async fn write_condition(
    server: &Arc<Server>,
    api_services: &CachedResource,
    extension: &Extension,
    start_revision: Revision,
) -> Result<(), Status> {
    let stored = api_services.get("", &extension.name, Freshness::Any).await?;
    let Some(stored) = stored.filter(|stored| extension.is_of(stored)) else { return Ok(()) };
    let Some(availability) = extension.availability() else { return Ok(()) };
    let endpoint = server.served().preferred(API_REGISTRATION_GROUP, "apiservices");
    let Some(endpoint) = endpoint.and_then(|endpoint| endpoint.with_subresource("status")) else {
        return Ok(());
    };

    // Releases without aggregation stored no condition, and an upgrade leaves stored objects as they are.
    // Clients treat a missing condition as unavailable, so it is first written when the check passes or the
    // object is edited.
    let is_older =
        stored.resource_version().parse().is_ok_and(|revision: u64| revision <= start_revision.get());
    if is_older && !availability.is_available() && stored.items_at(&["status", "conditions"]).is_empty() {
        return Ok(());
    }

    let mut changed = Value::clone(&stored);
    let now = server.sources.timestamp();
    let condition = (availability.status(), availability.reason, availability.message.as_str());
    set_condition(&mut changed, "Available", condition, &now);

    if changed != *stored {
        loopback::update(server, &endpoint, changed).await?;
    }
    Ok(())
}
