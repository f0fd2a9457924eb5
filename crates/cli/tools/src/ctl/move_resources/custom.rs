//! Moves of custom resources. API servers find them by a [record](pintle_catalog::storage_keys::placement_keys) in the main
//! cluster, which the move writes or deletes. So one of the two clusters must be the main one.

use super::error::MoveError::{self, Source, Target};
use super::transfer::Transfer;
use pintle_catalog::storage_keys::placement_keys::{self, prefix_of_crd};
use pintle_sources::Sources;
use pintle_storage::{
    Compare, Error as StorageError, KeyRange, KeyValue, Op, RangeRequest, Revision, Storage, Txn,
    is_custom_prefix, override_covers,
};

const CRD_PREFIX: &str = "apiextensions.k8s.io/customresourcedefinitions";

/// What makes API servers serve a custom resource from the target.
pub(super) enum Switch {
    /// Its prefix; the source is the main cluster.
    FromMain(String),
    /// Its prefix; the target is the main cluster.
    ToMain(String),
}

impl Transfer<'_> {
    /// Replaces each `GROUP/*` by the resources of its CRDs, and plans their switches.
    pub(super) async fn find_custom_resources(&mut self) -> Result<(), MoveError> {
        let entries: Vec<String> =
            self.prefixes.iter().filter(|prefix| is_custom_prefix(prefix)).cloned().collect();
        if entries.is_empty() {
            return Ok(());
        }

        let in_source = self.defined_in(self.source).await.map_err(Source)?;
        let in_target = self.defined_in(self.target).await.map_err(Target)?;
        if in_source.is_empty() == in_target.is_empty() {
            return Err(MoveError::NoMainCluster);
        }
        let is_from_main = in_target.is_empty();
        let mut defined = if is_from_main { in_source } else { in_target };

        for entry in &entries {
            if !defined.iter().any(|prefix| override_covers(entry, prefix)) {
                return Err(MoveError::NoCrd(entry.clone()));
            }
            self.prefixes.remove(entry);
        }
        defined.retain(|prefix| entries.iter().any(|entry| override_covers(entry, prefix)));

        for prefix in defined {
            self.prefixes.insert(prefix.clone());
            let is_recorded = self.check_record(&prefix, is_from_main).await?;
            if !is_from_main {
                self.switches.push(Switch::ToMain(prefix));
            } else if !is_recorded {
                self.switches.push(Switch::FromMain(prefix));
            }
        }
        Ok(())
    }

    /// Makes API servers serve the copies, unless an original was written after `started`.
    pub(super) async fn switch_custom_resources(&self, started: Revision) -> Result<(), MoveError> {
        for switch in &self.switches {
            match switch {
                Switch::FromMain(prefix) => {
                    let fence = placement_keys::fences(self.storage_prefix, prefix) + Sources.uuid().as_str();
                    self.write_target(Op::put(fence.clone(), "")).await?;

                    let record = placement_keys::record(self.storage_prefix, prefix);
                    self.write_source_if_copied(prefix, started, Op::put(record, fence)).await?;
                }
                Switch::ToMain(prefix) => {
                    // The record first: without its fence, the command could not be repeated.
                    self.write_target(Op::delete(placement_keys::record(self.storage_prefix, prefix)))
                        .await?;

                    let fences = KeyRange::prefix(placement_keys::fences(self.storage_prefix, prefix));
                    self.write_source_if_copied(prefix, started, Op::delete_range(fences)).await?;
                }
            }
        }
        Ok(())
    }

    async fn write_source_if_copied(&self, prefix: &str, started: Revision, op: Op) -> Result<(), MoveError> {
        let txn = Txn::new().when(Compare::not_written_after(self.range(prefix), started)).then(op);
        if self.source.txn(txn).await.map_err(Source)?.succeeded {
            Ok(())
        } else {
            Err(MoveError::SourceChanged)
        }
    }

    /// Prefixes of the resources of all CRDs in a cluster.
    async fn defined_in(&self, storage: &dyn Storage) -> Result<Vec<String>, StorageError> {
        let crds = storage.range(RangeRequest::new(self.range(CRD_PREFIX)).keys_only()).await?;
        let prefix_of = |crd: &KeyValue| prefix_of_crd(String::from_utf8_lossy(&crd.key).rsplit('/').next()?);
        Ok(crds.kvs.iter().filter_map(prefix_of).collect())
    }

    /// Whether the resource has a record. Fails if that names a third cluster.
    async fn check_record(&self, prefix: &str, is_from_main: bool) -> Result<bool, MoveError> {
        let record = RangeRequest::new(KeyRange::key(placement_keys::record(self.storage_prefix, prefix)));
        let fences = RangeRequest::new(KeyRange::prefix(placement_keys::fences(self.storage_prefix, prefix)));

        let (records, fences) = if is_from_main {
            (
                self.source.range(record).await.map_err(Source)?,
                self.target.range(fences).await.map_err(Target)?,
            )
        } else {
            (
                self.target.range(record).await.map_err(Target)?,
                self.source.range(fences).await.map_err(Source)?,
            )
        };

        let Some(record) = records.kvs.first() else { return Ok(false) };
        if fences.kvs.iter().any(|fence| record.bytes() == Ok(&fence.key)) {
            return Ok(true);
        }
        Err(MoveError::InThirdCluster(prefix.to_owned()))
    }
}
