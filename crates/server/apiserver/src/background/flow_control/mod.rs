//! Watches FlowSchemas and priority levels, configures flow control with them, and writes the status of the
//! FlowSchemas. Until the watch cache has them, the mandatory ones apply.
//!
//! Upstream: flowcontrol.configController

pub(super) mod ensurer;
mod specs;
mod status;

use pintle_handlers::Server;
use pintle_meta::{Status, Value};
use pintle_resources::CachedResource;
use pintle_retry::{Outage, OutageChange};
use pintle_watchcache::{Freshness, Informer};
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

/// Controller of a server that has priority and fairness.
pub(super) struct ConfigController {
    server: Arc<Server>,
    levels: CachedResource,
    schemas: CachedResource,
    status: StatusWriter,
}

/// Levels and FlowSchemas at one time.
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

impl ConfigController {
    /// Returns `None` if priority and fairness is off.
    pub(super) fn new(server: &Arc<Server>) -> Option<Arc<ConfigController>> {
        if !server.flows.priority.has_levels() {
            return None;
        }

        Some(Arc::new(ConfigController {
            server: Arc::clone(server),
            levels: CachedResource::new(&server.storage.cache, GROUP, LEVELS),
            schemas: CachedResource::new(&server.storage.cache, GROUP, SCHEMAS),
            status: StatusWriter::default(),
        }))
    }

    /// Runs until the future is dropped.
    pub(super) async fn run(self: Arc<Self>) {
        self.server.storage.cache.wait_ready().await;

        let changed = Notify::new();
        tokio::join!(
            Informer::run(self.levels.view(), |_| changed.notify_one()),
            Informer::run(self.schemas.view(), |_| changed.notify_one()),
            self.sync_after_changes(&changed),
        );
    }

    /// Syncs once, so that a server that is ready has its FlowSchemas in effect, and no status left to write.
    /// [`run`](Self::run) syncs again after the start.
    pub(super) async fn sync_at_start(&self) {
        if !self.server.served().is_served(GROUP, SCHEMAS) {
            return;
        }

        let written = match self.configure(Freshness::Latest).await {
            Ok(objects) => self.status.write(&self.server, &objects).await,
            Err(status) => Err(status),
        };
        if let Err(status) = written {
            tracing::warn!(%status, "flow control sync failed; retrying after the start");
        }
    }

    async fn sync_after_changes(&self, changed: &Notify) {
        let mut outage = Outage::default();
        loop {
            let outcome = self.sync().await;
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
    async fn sync(&self) -> Result<Progress, Status> {
        // Read first, so that one whole sync follows that of the start, which may have older objects.
        let is_bootstrapped = self.server.is_bootstrapped();
        let objects = self.configure(Freshness::Any).await?;

        if !is_bootstrapped {
            return Ok(Progress::Postponed);
        }
        self.status.write(&self.server, &objects).await
    }

    /// Puts the objects into effect, and returns them.
    ///
    /// # Errors
    /// If one can't be read. The others are in effect then, but no status may call it missing.
    async fn configure(&self, freshness: Freshness) -> Result<Objects, Status> {
        let schemas = list(&self.schemas, freshness).await?;
        let levels = list(&self.levels, freshness).await?;
        let failure = levels.failure.or(schemas.failure);
        let objects = Objects { levels: levels.objects, schemas: schemas.objects };

        let levels = objects.levels.iter().map(|level| specs::level(level)).collect();
        let schemas = objects.schemas.iter().map(|schema| specs::schema(schema)).collect();
        self.server.flows.priority.configure(levels, schemas);

        match failure {
            Some(status) => Err(status),
            None => Ok(objects),
        }
    }
}

/// The objects of a resource that can be read.
struct Listed {
    objects: Vec<Arc<Value>>,
    /// Why one of the others can't.
    failure: Option<Status>,
}

async fn list(resource: &CachedResource, freshness: Freshness) -> Result<Listed, Status> {
    let entries = resource.list_with_unreadable(freshness).await?;

    let mut listed = Listed { objects: Vec::new(), failure: None };
    for entry in entries.iter() {
        match resource.object(entry) {
            Ok(object) => listed.objects.push(object),
            Err(status) => listed.failure = Some(status),
        }
    }
    Ok(listed)
}
