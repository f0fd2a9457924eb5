//! Flags of flow control.

use super::OptionErrors;
use super::read::count;
use crate::flags::FlagValues;
use pintle_config::ConcurrencyConfig;

/// Reads the limits of concurrent requests.
pub(super) fn read(flags: &FlagValues, errors: &mut OptionErrors) -> ConcurrencyConfig {
    let config = ConcurrencyConfig {
        priority_and_fairness: flags.bool("enable-priority-and-fairness"),
        reads: errors.take(count(flags, "max-requests-inflight")),
        writes: errors.take(count(flags, "max-mutating-requests-inflight")),
        batch_node_heartbeats: flags.bool("batch-node-heartbeats"),
    };

    if config.priority_and_fairness && config.reads == 0 && config.writes == 0 {
        errors.add(
            "--max-requests-inflight and --max-mutating-requests-inflight are both 0, which leaves no seats; for no limit, \
             add --enable-priority-and-fairness=false",
        );
    }
    config
}
