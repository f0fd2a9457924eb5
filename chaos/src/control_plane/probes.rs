//! Clients that show whether the control plane makes progress. Unlike the workload, they run all the time.

use super::api::{Api, CONFIG_MAPS, config_map};
use crate::clients::Outages;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

/// Pause between two writes of a probe.
const PAUSE: Duration = Duration::from_millis(100);
/// Time after which a probe sends its next write without a response to the earlier ones.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(300);
/// Number of writes for each read.
const WRITES_PER_READ: u64 = 3;

/// Starts one probe for each server. Dropping the result stops them.
pub(super) fn start(servers: impl Iterator<Item = Api>, outages: &Arc<Outages>) -> JoinSet<()> {
    servers
        .enumerate()
        .map(|(index, api)| probe(api, format!("probe-{index}"), Arc::clone(outages)))
        .collect()
}

async fn probe(api: Api, name: String, outages: Arc<Outages>) {
    let mut attempts = JoinSet::new();
    for number in 0_u64.. {
        attempts.spawn(attempt(api.clone(), name.clone(), number, Arc::clone(&outages)));

        // A request that hangs on a silent member says nothing about the next one, so both run concurrently.
        let all_ended = async { while attempts.join_next().await.is_some() {} };
        let _hangs = timeout(RESPONSE_TIMEOUT, all_ended).await;
        sleep(PAUSE).await;
    }
}

async fn attempt(api: Api, name: String, number: u64, outages: Arc<Outages>) {
    // Each value is new, so no write is acknowledged without storage.
    let sent = Instant::now();
    let is_written = api.apply(CONFIG_MAPS, &config_map(&name, &number.to_string())).await.is_success();
    if is_written {
        outages.written(sent);
    }

    // Reads may work while writes don't, as on full disks.
    let is_read_due = !is_written || number.is_multiple_of(WRITES_PER_READ);
    if is_read_due && api.get(&format!("{CONFIG_MAPS}/{name}")).await.is_success() {
        outages.read();
    }
}
