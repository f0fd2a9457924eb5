//! The condition `Dangling` of FlowSchemas: whether their priority level is missing.
//!
//! Upstream: flowcontrol.cfgMeal.presyncFlowSchemaStatus

use super::{GROUP, Objects, Progress, SCHEMAS, specs};
use futures_util::{StreamExt, stream};
use pintle_handlers::{ManagedLoopback, Server};
use pintle_meta::{Object, Status, Value};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const MANAGER: &str = "api-priority-and-fairness-config-consumer-v1";

/// Updates of one FlowSchema in [`WINDOW`]. Servers that disagree would otherwise overwrite each other without end.
const UPDATES_MAX: usize = 6;
const WINDOW: Duration = Duration::from_secs(60);
/// Updates that run at the same time, so that storage commits them together.
const PARALLEL_UPDATES: usize = 16;

#[derive(Default)]
pub(super) struct StatusWriter {
    recent: Vec<Update>,
}

struct Update {
    name: String,
    time: Instant,
}

impl StatusWriter {
    /// Corrects the conditions that are wrong.
    ///
    /// # Errors
    /// One of the failed updates.
    pub(super) async fn write(
        &mut self,
        server: &Arc<Server>,
        objects: &Objects,
    ) -> Result<Progress, Status> {
        let endpoint = server.served().preferred(GROUP, SCHEMAS);
        let Some(endpoint) = endpoint.and_then(|endpoint| endpoint.with_subresource("status")) else {
            return Ok(Progress::Done);
        };
        let client = ManagedLoopback { server, endpoint: &endpoint, manager: MANAGER };
        let now = server.sources.timestamp();

        let mut outcome = Ok(Progress::Done);
        let mut updates = Vec::new();
        for schema in &objects.schemas {
            let has_level = objects.levels.iter().any(|level| level.name() == specs::level_name(schema));
            let Some(configuration) = correction(schema, has_level, &now) else { continue };
            if self.may_update(schema.name()) {
                updates.push(apply(client, configuration));
            } else {
                outcome = Ok(Progress::Postponed);
            }
        }

        let mut updates = stream::iter(updates).buffered(PARALLEL_UPDATES);
        while let Some(updated) = updates.next().await {
            match updated {
                Ok(name) => self.recent.push(Update { name, time: Instant::now() }),
                // The FlowSchema has changed since it was read, so another sync follows.
                Err(status) if matches!(status.code, 404 | 409) => {}
                Err(status) => outcome = Err(status),
            }
        }
        outcome
    }

    fn may_update(&mut self, name: &str) -> bool {
        self.recent.retain(|update| update.time.elapsed() < WINDOW);
        self.recent.iter().filter(|update| update.name == name).count() < UPDATES_MAX
    }
}

/// Returns the name of the FlowSchema.
async fn apply(client: ManagedLoopback<'_>, configuration: Value) -> Result<String, Status> {
    let name = configuration.name().to_owned();
    client.apply(configuration).await?;
    Ok(name)
}

/// Configuration that corrects the condition; `None` if it is right.
fn correction(schema: &Value, has_level: bool, now: &str) -> Option<Value> {
    let ending = if has_level { "and it exists" } else { "but there is no such object" };
    let level = specs::level_name(schema);
    let wanted = Value::from([
        ("type", "Dangling".into()),
        ("status", if has_level { "False" } else { "True" }.into()),
        ("lastTransitionTime", now.into()),
        ("reason", if has_level { "Found" } else { "NotFound" }.into()),
        (
            "message",
            format!(
                "This FlowSchema references the PriorityLevelConfiguration object named {level:?} {ending}"
            )
            .into(),
        ),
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
        let mut writer = StatusWriter::default();
        for _ in 0..6 {
            assert!(writer.may_update("disputed"));
            writer.recent.push(Update { name: "disputed".to_owned(), time: Instant::now() });
        }
        assert!(!writer.may_update("disputed"));
        assert!(writer.may_update("other"));

        tokio::time::advance(WINDOW).await;
        assert!(writer.may_update("disputed"));
    }
}
