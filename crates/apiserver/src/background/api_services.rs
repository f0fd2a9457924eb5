//! Watches the APIServices, and checks their extension servers. Each API server routes by its own checks,
//! because their networks may differ. Only the one that holds a Lease writes the condition `Available`, so
//! that it does not flap.

use super::leader;
use futures_util::future::{AbortHandle, abortable};
use futures_util::stream::{FuturesUnordered, StreamExt};
use metrics::counter;
use pintle_catalog::custom::set_condition;
use pintle_handlers::{Server, loopback};
use pintle_meta::{Object, Status, Value};
use pintle_resources::{API_REGISTRATION_GROUP, Availability, CachedResource, Extension};
use pintle_retry::{Outage, OutageChange};
use pintle_storage::Revision;
use pintle_watchcache::{Freshness, Informer};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::sync::watch::{Receiver, Sender};
use tokio::time::{Instant, sleep, timeout};

const LEASE: &str = "pintle-api-services";
/// Wait after a failure.
const RETRY: Duration = Duration::from_secs(1);
/// Intervals between the checks of a server that is unavailable, and of one that is available.
const CHECK_INTERVALS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(5));
/// Shortest interval between two checks, however often the Service changes.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(50);
/// Interval at which OpenAPI documents are fetched.
const DOCUMENTS_INTERVAL: Duration = Duration::from_secs(60);

/// Runs until the future is dropped.
pub(super) async fn run(server: Arc<Server>) {
    server.cache.wait_ready().await;
    let api_services = CachedResource::new(&server.cache, API_REGISTRATION_GROUP, "apiservices");
    // Tells of each change of the APIServices, and of each check.
    let news = Sender::new(());
    let changed = Notify::new();
    tokio::join!(
        Informer::run(api_services.view(), |_| changed.notify_one()),
        sync_after_changes(&server, &api_services, &changed, &news),
        check_all(&server, &news),
        report(&server, &api_services, news.subscribe()),
    );
}

async fn sync_after_changes(
    server: &Server,
    api_services: &CachedResource,
    changed: &Notify,
    news: &Sender<()>,
) {
    let mut outage = Outage::default();
    loop {
        let outcome = sync(server, api_services).await;
        if let Some(OutageChange::Began(status)) = outage.record(&outcome) {
            tracing::warn!(%status, "APIService sync failed; retrying");
        }
        if outcome.is_err() {
            sleep(RETRY).await;
            continue;
        }

        news.send_replace(());
        changed.notified().await;
        // Thousands of CRDs may be created at once, each with an APIService.
        sleep(CHECK_INTERVAL_MIN).await;
    }
}

async fn sync(server: &Server, api_services: &CachedResource) -> Result<(), Status> {
    let entries = api_services.list("", Freshness::Any).await?;
    let objects = entries.iter().map(|entry| api_services.object(entry)).collect::<Result<Vec<_>, _>>()?;
    server.aggregation.sync(&objects);
    server.aggregation.synced_revision().set(entries.revision());
    Ok(())
}

/// Keeps one loop of checks for each extension.
async fn check_all(server: &Server, news: &Sender<()>) {
    let (mut changes, mut loops) = (news.subscribe(), FuturesUnordered::new());
    let mut running: Vec<(Arc<Extension>, AbortHandle)> = Vec::new();
    loop {
        let extensions = server.aggregation.extensions();
        let gone = running
            .extract_if(.., |(known, _)| !extensions.iter().any(|extension| Arc::ptr_eq(extension, known)));
        if gone.map(|(_, handle)| handle.abort()).count() > 0 {
            publish_documents(server);
        }
        for extension in extensions {
            if !running.iter().any(|(known, _)| Arc::ptr_eq(&extension, known)) {
                let (checks, handle) = abortable(check(server, Arc::clone(&extension), news));
                loops.push(checks);
                running.push((extension, handle));
            }
        }
        tokio::select! {
            _ = changes.changed() => {}
            Some(_) = loops.next() => {}
        }
    }
}

/// Checks one extension at intervals and after each change of its Service, and fetches its documents.
async fn check(server: &Server, extension: Arc<Extension>, news: &Sender<()>) {
    let mut last: Option<Availability> = None;
    let mut fetched: Option<Instant> = None;
    loop {
        let moved = server.aggregation.services().next_change(&extension.service).await;
        let now = extension.check(Duration::ZERO).await;
        if last.as_ref().is_none_or(|last| last.reason != now.reason) {
            tracing::info!(api_service = %extension.name, reason = now.reason, detail = now.message, "availability changed");
        }
        if !now.is_available() && last.as_ref().is_none_or(Availability::is_available) {
            counter!("aggregator_unavailable_apiservice_total", "name" => extension.name.to_string(), "reason" => now.reason).increment(1);
            fetched = None;
        }
        news.send_replace(());
        if now.is_available() && fetched.is_none_or(|fetched| fetched.elapsed() >= DOCUMENTS_INTERVAL) {
            fetched = Some(Instant::now());
            if extension.refresh_documents().await {
                publish_documents(server);
            }
        }
        let interval = if now.is_available() { CHECK_INTERVALS.1 } else { CHECK_INTERVALS.0 };
        last = Some(now);
        if timeout(interval, moved).await.is_ok() {
            extension.close_idle_connections();
            sleep(CHECK_INTERVAL_MIN).await;
        }
    }
}

fn publish_documents(server: &Server) {
    let extensions = server.aggregation.extensions();
    let documents = extensions
        .iter()
        .map(|extension| (format!("apis/{}/{}", extension.group, extension.version), extension.documents()));
    server.change_served(|served| {
        served.with_documents(served.documents().with_extensions(documents.collect(), server.sources.now()))
    });
}

/// Writes the conditions while this server is the leader. There is no election while there are no extensions.
async fn report(server: &Arc<Server>, api_services: &CachedResource, news: Receiver<()>) {
    let at_start = api_services.view().last_change();
    let until = |has_extensions: bool| {
        let mut news = news.clone();
        async move {
            while server.aggregation.extensions().is_empty() == has_extensions && news.changed().await.is_ok()
            {
            }
        }
    };
    let write_all = || async {
        let mut news = news.clone();
        let mut outage = Outage::default();
        loop {
            // The next check writes them again.
            let outcome = write_conditions(server, api_services, at_start).await;
            if let Some(OutageChange::Began(status)) = outage.record(&outcome) {
                tracing::warn!(%status, "update of the condition Available of an APIService failed; retrying");
            }
            if news.changed().await.is_err() {
                return;
            }
        }
    };
    while !server.stopping.announced.is_cancelled() {
        if server.stopping.announced.run_until_cancelled(until(true)).await.is_some() {
            leader::lead(server, LEASE, write_all, until(false)).await;
        }
    }
}

/// Writes the conditions of all extensions. Returns the last error that is not caused by a change of an APIService.
async fn write_conditions(
    server: &Arc<Server>,
    api_services: &CachedResource,
    at_start: Revision,
) -> Result<(), Status> {
    let mut outcome = Ok(());
    for extension in server.aggregation.extensions() {
        if let Err(status) = write_condition(server, api_services, &extension, at_start).await
            && !matches!(status.code, 404 | 409)
        {
            outcome = Err(status);
        }
    }
    outcome
}

/// `at_start` is the revision up to which objects were stored before this server started.
async fn write_condition(
    server: &Arc<Server>,
    api_services: &CachedResource,
    extension: &Extension,
    at_start: Revision,
) -> Result<(), Status> {
    let stored =
        api_services.get("", &extension.name, Freshness::Any).await?.filter(|stored| extension.is_of(stored));
    let endpoint = server
        .served()
        .preferred(API_REGISTRATION_GROUP, "apiservices")
        .and_then(|endpoint| endpoint.with_subresource("status"));
    let (Some(stored), Some(found), Some(endpoint)) = (stored, extension.availability(), endpoint) else {
        return Ok(());
    };
    // Releases without aggregation stored no condition, and an upgrade leaves stored objects as they are. Clients treat
    // a missing condition as unavailable, so it is first written when the check passes or the object is edited.
    let is_older = stored.resource_version().parse().is_ok_and(|revision: u64| revision <= at_start.get());
    if is_older && !found.is_available() && stored.items_at(&["status", "conditions"]).is_empty() {
        return Ok(());
    }
    let mut changed = Value::clone(&stored);
    let now = server.sources.timestamp();
    set_condition(&mut changed, "Available", (found.status(), found.reason, &found.message), &now);
    if changed == *stored { Ok(()) } else { loopback::update(server, &endpoint, changed).await.map(drop) }
}
