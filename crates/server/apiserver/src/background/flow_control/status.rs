//! The condition `Dangling` of FlowSchemas: whether their priority level is missing.
//!
//! Upstream: flowcontrol.cfgMeal.presyncFlowSchemaStatus

use super::{GROUP, Objects, Progress, SCHEMAS, specs};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use pintle_handlers::{ManagedLoopback, Server};
use pintle_meta::{Object, Status, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const MANAGER: &str = "api-priority-and-fairness-config-consumer-v1";

/// Updates of one FlowSchema in [`WINDOW`]. Servers that disagree would otherwise overwrite each other
/// without end.
const UPDATES_MAX: usize = 6;
const WINDOW: Duration = Duration::from_secs(60);
/// Updates that run at the same time, so that storage commits them together.
const PARALLEL_UPDATES: usize = 16;

#[derive(Default)]
pub(super) struct StatusWriter {
    /// Times of the updates in the last [`WINDOW`], by FlowSchema.
    recent: Mutex<BTreeMap<String, Vec<Instant>>>,
}

impl StatusWriter {
    /// Corrects the conditions that are wrong.
    ///
    /// # Errors
    /// One of the failed updates.
    pub(super) async fn write(&self, server: &Arc<Server>, objects: &Objects) -> Result<Progress, Status> {
        let endpoint = server.served().preferred(GROUP, SCHEMAS);
        let Some(endpoint) = endpoint.and_then(|endpoint| endpoint.with_subresource("status")) else {
            return Ok(Progress::Done);
        };

        let client = ManagedLoopback { server, endpoint: &endpoint, manager: MANAGER };
        let now = server.sources.timestamp();
        let levels: BTreeSet<&str> = objects.levels.iter().map(|level| level.name()).collect();
        self.forget_old_updates();

        let mut outcome = Ok(Progress::Done);
        let mut updates = Vec::new();
        for schema in &objects.schemas {
            let has_level = levels.contains(specs::level_name(schema));
            let Some(configuration) = correction(schema, has_level, &now) else { continue };
            if self.may_update(schema.name()) {
                updates.push(self.update(client, configuration));
            } else {
                outcome = Ok(Progress::Postponed);
            }
        }

        let mut updates = stream::iter(updates).buffered(PARALLEL_UPDATES);
        while let Some(updated) = updates.next().await {
            if let Err(status) = updated {
                outcome = Err(status);
            }
        }
        outcome
    }

    async fn update(&self, client: ManagedLoopback<'_>, configuration: Value) -> Result<(), Status> {
        let name = configuration.name().to_owned();
        match client.apply(configuration).await {
            // The FlowSchema has changed since it was read, so another sync follows.
            Err(status) if matches!(status.code, 404 | 409) => Ok(()),
            // A failure counts, too: a webhook that denies the update would be called at each retry.
            updated => {
                self.count_update(name);
                updated
            }
        }
    }

    fn count_update(&self, name: String) {
        self.recent.lock().entry(name).or_default().push(Instant::now());
    }

    fn may_update(&self, name: &str) -> bool {
        self.recent.lock().get(name).map_or(0, Vec::len) < UPDATES_MAX
    }

    fn forget_old_updates(&self) {
        self.recent.lock().retain(|_, times| {
            times.retain(|time| time.elapsed() < WINDOW);
            !times.is_empty()
        });
    }
}

/// Configuration that corrects the condition; `None` if it is right.
fn correction(schema: &Value, has_level: bool, now: &str) -> Option<Value> {
    let (status, reason, ending) = if has_level {
        ("False", "Found", "and it exists")
    } else {
        ("True", "NotFound", "but there is no such object")
    };
    let level = specs::level_name(schema);
    let message =
        format!("This FlowSchema references the PriorityLevelConfiguration object named {level:?} {ending}");
    let wanted = Value::from([
        ("type", "Dangling".into()),
        ("status", status.into()),
        ("lastTransitionTime", now.into()),
        ("reason", reason.into()),
        ("message", message.into()),
    ]);

    let is_wanted = |condition: &Value| {
        ["type", "status", "reason", "message"].iter().all(|key| condition.get(key) == wanted.get(key))
    };
    if schema.items_at(&["status", "conditions"]).iter().any(is_wanted) {
        return None;
    }

    // With the resourceVersion, only one of several servers writes, and none from a stale cache.
    let metadata = Value::from([
        ("name", schema.name().into()),
        ("uid", schema.uid().into()),
        ("resourceVersion", schema.resource_version().into()),
    ]);
    let status = Value::from([("conditions", [wanted].into_iter().collect())]);
    Some(Value::from([("metadata", metadata), ("status", status)]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_flow_schema_gets_six_updates_a_minute() {
        let writer = StatusWriter::default();
        for _ in 0..6 {
            assert!(writer.may_update("disputed"));
            writer.count_update("disputed".to_owned());
        }
        writer.forget_old_updates();
        assert!(!writer.may_update("disputed"));
        assert!(writer.may_update("other"));

        tokio::time::advance(WINDOW).await;
        writer.forget_old_updates();
        assert!(writer.may_update("disputed"));
    }
}
