//! Watches FlowSchemas and priority levels, configures flow control with them, and writes the status of the
//! FlowSchemas. Until the watch cache has them, the mandatory ones apply.
//!
//! Upstream: flowcontrol.configController

pub(super) mod ensurer;
mod series;
mod specs;
mod status;

use pintle_handlers::Server;
use pintle_meta::{Status, Value};
use pintle_resources::CachedResource;
use pintle_retry::{Outage, OutageChange};
use pintle_watchcache::{Freshness, Informer};
use series::Series;
use status::StatusWriter;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

pub(super) const GROUP: &str = "flowcontrol.apiserver.k8s.io";
pub(super) const SCHEMAS: &str = "flowschemas";
pub(super) const LEVELS: &str = "prioritylevelconfigurations";

/// Delay before a sync that could not do everything is repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// Shortest interval between two syncs, however often the objects change.
const SYNC_INTERVAL_MIN: Duration = Duration::from_millis(20);

/// The two resources in the watch cache.
struct Resources {
    levels: CachedResource,
    schemas: CachedResource,
}

/// Their objects at one time.
struct Objects {
    levels: Vec<Arc<Value>>,
    schemas: Vec<Arc<Value>>,
}

/// Whether a sync has left work for later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    Done,
    Postponed,
}

/// Runs until the future is dropped.
pub(super) async fn run(server: Arc<Server>) {
    let series = Series::observe(&server);
    server.cache.wait_ready().await;

    let resources = Resources::new(&server);
    let changed = Notify::new();
    tokio::join!(
        Informer::run(resources.levels.view(), |_| changed.notify_one()),
        Informer::run(resources.schemas.view(), |_| changed.notify_one()),
        sync_after_changes(&server, &resources, &series, &changed),
    );
}

/// Writes the status of all FlowSchemas once, so that a server that is ready has no such writes left. After a
/// failure, [`run`] writes it later.
pub(super) async fn write_first_status(server: &Arc<Server>) {
    if !server.flow_control.has_levels() || !server.served().is_served(GROUP, SCHEMAS) {
        return;
    }

    let written = match Resources::new(server).list(Freshness::Latest).await {
        Ok(objects) => StatusWriter::default().write(server, &objects).await,
        Err(status) => Err(status),
    };
    if let Err(status) = written {
        tracing::warn!(%status, "FlowSchema status update failed; retrying after the start");
    }
}

async fn sync_after_changes(server: &Arc<Server>, resources: &Resources, series: &Series, changed: &Notify) {
    let mut outage = Outage::default();
    let mut writer = StatusWriter::default();
    loop {
        let outcome = sync(server, resources, series, &mut writer).await;
        if let Some(OutageChange::Began(status)) = outage.record(&outcome) {
            tracing::warn!(%status, "flow control sync failed; retrying");
        }

        if matches!(outcome, Ok(Progress::Done)) {
            changed.notified().await;
        } else {
            let _is_changed = timeout(RETRY_INTERVAL, changed.notified()).await;
        }
        sleep(SYNC_INTERVAL_MIN).await;
    }
}

/// The status comes second: clients take it as the sign that a FlowSchema is in effect.
async fn sync(
    server: &Arc<Server>,
    resources: &Resources,
    series: &Series,
    writer: &mut StatusWriter,
) -> Result<Progress, Status> {
    let objects = resources.list(Freshness::Any).await?;
    let levels = objects.levels.iter().map(|level| specs::level(level)).collect();
    let schemas = objects.schemas.iter().map(|schema| specs::schema(schema)).collect();
    server.flow_control.configure(levels, schemas);
    series.keep_only(&objects);

    if !server.is_bootstrapped() {
        return Ok(Progress::Postponed);
    }
    writer.write(server, &objects).await
}

impl Resources {
    fn new(server: &Server) -> Resources {
        Resources {
            levels: CachedResource::new(&server.cache, GROUP, LEVELS),
            schemas: CachedResource::new(&server.cache, GROUP, SCHEMAS),
        }
    }

    async fn list(&self, freshness: Freshness) -> Result<Objects, Status> {
        let schemas = list(&self.schemas, freshness).await?;
        let levels = list(&self.levels, freshness).await?;
        Ok(Objects { levels, schemas })
    }
}

async fn list(resource: &CachedResource, freshness: Freshness) -> Result<Vec<Arc<Value>>, Status> {
    let entries = resource.list("", freshness).await?;
    entries.iter().map(|entry| resource.object(entry)).collect()
}
