//! Creates a state database, empty or from a snapshot. It is valid only once it is finished: the metadata is written
//! last.

use super::block::{META_KEY, RIGHTS_KEY, UNFINISHED_KEY};
use super::block_index::{BlockIndex, BlockPacker};
use super::lease_set::LeaseChecksums;
use super::metadata::{DiskMetadata, SetChecksum, StateMetadata};
use super::{RecordLimits, Records};
use crate::counters::Counters;
use crate::disk::{Batch, Disk, DiskError};
use crate::key_index::{LeaseRecord, Record};
use std::sync::Arc;

/// Size of a batch in bytes.
const BATCH_BYTES: usize = 1 << 20;

/// A state database that is being created.
#[derive(Debug)]
pub(crate) struct DiskBuilder {
    disk: Arc<dyn Disk>,
    packer: BlockPacker,
    block_index: BlockIndex,
    records: SetChecksum,
    /// Whether each batch is flushed, so that a sync of the log never waits behind more than one.
    flushes_batches: bool,
}

impl DiskBuilder {
    /// Starts with an empty disk.
    pub(crate) fn new(disk: Arc<dyn Disk>) -> Result<DiskBuilder, DiskError> {
        // This key tells a start that the metadata is not written yet, rather than lost.
        let mut batch = Batch::default();
        batch.put(UNFINISHED_KEY.to_vec(), vec![1]);
        disk.write(batch)?;

        Ok(DiskBuilder {
            disk,
            packer: BlockPacker::new(),
            block_index: BlockIndex::default(),
            records: SetChecksum::default(),
            flushes_batches: true,
        })
    }

    /// Writes further batches without waiting for a flush of each.
    pub(crate) fn stop_flushing_batches(&mut self) {
        self.flushes_batches = false;
    }

    /// Writes and flushes what was added, so that [`DiskBuilder::finish`] has little to do.
    pub(crate) fn flush(&mut self) -> Result<(), DiskError> {
        self.write_provisional()?;
        self.disk.flush()
    }

    /// Adds the next record, in the order of change ids.
    pub(crate) fn add(&mut self, record: &Record) -> Result<(), DiskError> {
        self.packer.add(record, &mut self.records);
        if self.packer.bytes < BATCH_BYTES {
            return Ok(());
        }

        if self.flushes_batches { self.flush() } else { self.write_provisional() }
    }

    /// Number of bytes on disk of the records in the batches that were written.
    pub(crate) fn written_bytes(&self) -> u64 {
        self.block_index.stored()
    }

    /// Completes and flushes the database.
    pub(crate) fn finish(
        self,
        metadata: StateMetadata,
        leases: &[LeaseRecord],
        limits: RecordLimits,
        counters: Arc<Counters>,
    ) -> Result<Records, DiskError> {
        let disk = Arc::clone(&self.disk);
        let records = self.complete(metadata, leases, limits, counters)?;
        disk.flush()?;
        Ok(records)
    }

    /// As [`DiskBuilder::finish`], without the flush. Shortly after one, it does not wait for the disk.
    pub(crate) fn complete(
        mut self,
        metadata: StateMetadata,
        leases: &[LeaseRecord],
        limits: RecordLimits,
        counters: Arc<Counters>,
    ) -> Result<Records, DiskError> {
        // A value file would have to be synced before the last batch.
        self.packer.batch.separates_values = false;
        self.packer.close();
        self.write_provisional()?;

        let mut checksums = LeaseChecksums::default();
        for lease in leases {
            checksums.add(lease, &mut self.packer.batch);
        }

        // One atomic batch turns the incomplete database into a valid one.
        let meta = DiskMetadata { metadata: metadata.clone(), records: self.records, leases: checksums };
        self.packer.batch.put(META_KEY.to_vec(), meta.encode());
        if !metadata.rights.encoded().is_empty() {
            self.packer.batch.put(RIGHTS_KEY.to_vec(), metadata.rights.encoded().to_vec());
        }
        self.packer.batch.remove(UNFINISHED_KEY.to_vec());
        self.write()?;

        Ok(Records::start(self.disk, self.block_index, meta, limits, counters))
    }

    fn write_provisional(&mut self) -> Result<(), DiskError> {
        self.packer.batch.is_provisional = true;
        self.write()
    }

    fn write(&mut self) -> Result<(), DiskError> {
        let packer = std::mem::replace(&mut self.packer, BlockPacker::new());
        self.disk.write(packer.batch)?;

        for (first, entry) in packer.blocks {
            self.block_index.set(first, entry);
        }
        // The open block continues in the next batch.
        self.packer.open = packer.open;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemoryDisk;
    use crate::key_index::{ChangeId, Version};
    use bytes::Bytes;

    /// Number of keys that are durable after a few batches were added.
    fn flushed_keys(stops_flushing: bool) -> usize {
        let disk = MemoryDisk::default();
        let mut builder = DiskBuilder::new(Arc::new(disk.clone())).unwrap();
        if stops_flushing {
            builder.stop_flushing_batches();
        }

        let value = Bytes::from(vec![1; BATCH_BYTES]);
        for revision in 2..5 {
            let at = ChangeId { revision, sub: 0 };
            let version = Version { at, created: revision, version: 1, lease: 0 };
            let key = Bytes::from(revision.to_string());
            builder.add(&Record { key, value: value.clone(), version }).unwrap();
        }

        disk.lose_power(|| false);
        let mut keys = 0;
        disk.damage(|content| keys = content.len());
        keys
    }

    #[test]
    fn batches_are_flushed_until_that_is_stopped() {
        assert!(flushed_keys(false) > 0);
        assert_eq!(flushed_keys(true), 0);
    }
}
