//! Estimates how much smaller a copy of the state is because it compresses the records that were written before
//! compression began. Without it, an upgraded member would ask for the space of a plain copy, and might never make one.

use super::read::visible;
use super::shared::Shared;
use crate::compression::Compressor;
use crate::key_index::{Damaged, SizedChange};
use crate::records::Records;
use parking_lot::Mutex;
use std::sync::{Arc, Weak};

/// Smaller states are not sampled.
const STORED_MIN: u64 = 1 << 20;
/// Maximum number of samples.
const SAMPLES: u64 = 256;
/// Bytes of a sample, unless one record is longer. Not more than in a block, so that it does not compress better.
const SAMPLE_BYTES: u64 = 15 << 10;

/// The last estimate in bytes, and the state database that it is for. Later databases are written with compression.
#[derive(Debug, Default)]
pub(super) struct CompressionGain(Mutex<Option<(Weak<Records>, u64)>>);

impl CompressionGain {
    /// Bytes that compression would save on the visible ones of these records. 0 while that is unknown.
    pub(super) fn of(&self, records: &Records) -> u64 {
        match &*self.0.lock() {
            Some((sampled, bytes)) if std::ptr::eq(sampled.as_ptr(), records) => *bytes,
            Some(_) | None => 0,
        }
    }

    /// Estimates again, until nothing is left to gain. Call it after each compaction. Blocks.
    pub(super) fn update(&self, shared: &Shared, records: &Arc<Records>) {
        let was_estimated = self.0.lock().is_some();
        let cluster_version = shared.state.read().state.cluster_version;
        let has_nothing_to_gain = was_estimated && self.of(records) == 0;
        if has_nothing_to_gain || !shared.options.compression.follow(cluster_version) {
            return;
        }

        let bytes = estimate(shared, records).unwrap_or_else(|error| {
            tracing::warn!(%error, "can't sample the state database; its data counts as it is stored");
            0
        });
        *self.0.lock() = Some((Arc::downgrade(records), bytes));
    }
}

/// Divides the records into stretches of equal size, and compresses the end of each. So the chance of a record to be
/// in a sample follows its length.
fn estimate(shared: &Shared, records: &Records) -> Result<u64, Damaged> {
    if records.stored_size() < STORED_MIN {
        return Ok(0);
    }

    // In the order in which a copy writes them. A database that a snapshot has replaced is never copied.
    let compacted = shared.state.read().state.compacted;
    let Ok(changes) = visible(shared, records, compacted, u64::MAX, |change| change) else { return Ok(0) };
    let stretch_bytes = (bytes_of(&changes) / SAMPLES).max(SAMPLE_BYTES);

    let mut gain = 0;
    let mut start = 0;
    let mut bytes = 0;
    for (last, change) in changes.iter().enumerate() {
        bytes += u64::from(change.bytes);
        if bytes >= stretch_bytes {
            gain += gain_of(records, &changes[start..=last])?;
            start = last + 1;
            bytes = 0;
        }
    }
    Ok(gain)
}

fn gain_of(records: &Records, stretch: &[SizedChange]) -> Result<u64, Damaged> {
    let mut first = stretch.len() - 1;
    let mut bytes = u64::from(stretch[first].bytes);
    while first > 0 && bytes + u64::from(stretch[first - 1].bytes) <= SAMPLE_BYTES {
        first -= 1;
        bytes += u64::from(stretch[first].bytes);
    }

    let sample = &stretch[first..];
    let is_compressed = records.stored_size_of(sample) < bytes;
    if is_compressed {
        return Ok(0);
    }

    let ids: Vec<_> = sample.iter().map(|change| change.at).collect();
    let mut plain = Vec::new();
    for record in records.find_all_once(&ids)?.iter().flatten() {
        record.encode_into(&mut plain);
    }

    let Some(compressed) = Compressor::default().compress(&plain) else { return Ok(0) };
    let saved = (plain.len() - compressed.len()) as u64;
    let stored = bytes_of(stretch).min(records.stored_size_of(stretch));
    Ok(stored * saved / plain.len() as u64)
}

fn bytes_of(changes: &[SizedChange]) -> u64 {
    changes.iter().map(|change| u64::from(change.bytes)).sum()
}
