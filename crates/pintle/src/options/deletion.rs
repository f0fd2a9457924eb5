//! Flags of deletes.

use crate::flags::FlagValues;
use pintle_config::DeletionConfig;

/// Reads the settings. As in kube-apiserver, there is always at least one worker.
pub(super) fn read(flags: &FlagValues) -> DeletionConfig {
    let workers = usize::try_from(flags.int("delete-collection-workers")).unwrap_or_default();
    DeletionConfig {
        garbage_collection: flags.bool("enable-garbage-collector"),
        collection_workers: workers.max(1),
    }
}
