//! Loads the values that were dropped because the keys belonged to no registered resource.

use pintle_storage::KeyRange;
use tokio::time::{Instant, sleep};

use super::Reflector;
use super::initial_list::read_range;
use crate::context::CacheContext;
use crate::resource::ResourceCache;

/// Retries until all values of the resource are loaded.
pub(crate) async fn load(reflector: &Reflector, resource: &ResourceCache, context: &CacheContext) {
    let mut backoff = context.timing.backoff;
    loop {
        match read_range(context, KeyRange::prefix(resource.prefix.to_vec())).await {
            Ok((revision, kvs)) => {
                // From this revision on, each missing value was either read or has been replaced by a newer one.
                let deadline = Instant::now() + context.timing.outage_timeout;
                if reflector.synced.wait_for(revision, deadline).await {
                    resource.set_missing_values(kvs);
                    return;
                }
            }
            // The reflector logs the outage.
            Err(error) => tracing::debug!(%error, "values of a new resource could not be read; retrying"),
        }

        sleep(backoff.next_delay()).await;
    }
}
