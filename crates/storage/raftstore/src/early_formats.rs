//! Reads the formats of cluster versions 0 to 2, which release 0.1.0 wrote, and every release up to 0.4.0 until it had
//! raised the version. What is read has version 3, so no other module knows them, and nothing writes them.
//!
//! | file | difference |
//! |---|---|
//! | snapshot, backup | the format in its preamble is 1. Before version 2, its header ends before the checkpoints of leases |
//! | state database | before version 2, its metadata ends before the checksum of those checkpoints |
//!
//! Their records and log entries are not compressed. That needs no code, because version 3 also has such ones.

use crate::records::StateMetadata;
use crate::state_machine::CLUSTER_VERSION_MIN;
use bytes::Bytes;

/// Format in the preamble of their snapshots.
pub(crate) const SNAPSHOT_FORMAT: u32 = 1;
/// First cluster version with checkpoints of leases.
const VERSION_WITH_CHECKPOINTS: u32 = 2;

/// The format that a snapshot with this stored metadata must have, if it is an early one.
pub(crate) fn snapshot_format(stored: &StateMetadata) -> Option<u32> {
    if stored.cluster_version < CLUSTER_VERSION_MIN { Some(SNAPSHOT_FORMAT) } else { None }
}

/// Raises stored metadata to version 3. `rest` is what follows the leases, where version 3 has `checkpoint_bytes` about
/// their checkpoints. In both files, zeros there mean that no lease has one.
pub(crate) fn raise(stored: &mut StateMetadata, rest: &mut Bytes, checkpoint_bytes: usize) {
    if stored.cluster_version < VERSION_WITH_CHECKPOINTS {
        *rest = vec![0; checkpoint_bytes].into();
    }
    stored.cluster_version = stored.cluster_version.max(CLUSTER_VERSION_MIN);
}
