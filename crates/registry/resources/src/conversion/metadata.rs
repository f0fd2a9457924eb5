//! Reads of metadata, which must go on while a webhook is down: the garbage collector, quotas and the deletion of
//! namespaces depend on them.
//!
//! A webhook may change labels and annotations, so it is still asked first. All other metadata is the same in every
//! version.

use super::Conversions;
use crate::no_memory_status;
use pintle_flowcontrol::memory::NoMemory;
use pintle_meta::Status;
use pintle_schema::Resource;
use pintle_schema::resource::Version;
use pintle_watchcache::Entry;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Longest wait for the conversion of one batch.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Failures that take this long start a pause. Without it, each event of a watch would wait again.
const SLOW_FAILURE: Duration = Duration::from_millis(500);
/// Time in which reads of metadata don't ask the webhook.
const PAUSE: Duration = Duration::from_secs(10);

impl Conversions {
    /// [`Conversions::entries`] for a caller that reads only metadata. If the webhook fails or is slow, it gets the
    /// stored entries.
    ///
    /// # Errors
    /// 429 if there is no memory for the conversion.
    pub(super) async fn metadata(
        &self,
        resource: &Resource,
        version: &Version,
        stored: &[Arc<Entry>],
    ) -> Result<Vec<Arc<Entry>>, Status> {
        let name = resource.group_resource();
        if self.paused.get(&name).is_some() {
            return Ok(stored.to_vec());
        }

        let started = Instant::now();
        let conversion = self.entries(resource, version, stored);
        if let Ok(Ok(converted)) = timeout(TIMEOUT, conversion).await {
            return Ok(converted);
        }
        if self.payer.as_ref().is_some_and(|payer| payer.lacks_memory()) {
            return Err(no_memory_status(NoMemory));
        }

        if started.elapsed() >= SLOW_FAILURE {
            tracing::warn!(resource = %name, "conversion webhook does not respond; serving metadata as it is stored");
            self.paused.insert(name, (), PAUSE);
        }
        Ok(stored.to_vec())
    }
}
