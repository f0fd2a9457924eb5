//! Opens a directory that is whole. That is all the repair that a member does with its own files:
//!
//! | damaged | repair |
//! |---|---|
//! | the state database, a snapshot | built again from the other one and the log |
//! | segments whose entries the state has | set aside, after a verified snapshot |
//! | `member.json`, its copy, the witness of the log | written again |

use super::Recovery;
use super::inspection::{FoundFiles, describe_damage, unreadable_log};
use super::start::blocking;
use crate::log::{self, Callback, Log, LogError};
use crate::node::directory::member_file::MemberJson;
use crate::node::{DataDirError, Part, StartError};
use crate::raft;
use crate::store::{self, Store, UnusableDatabase};
use std::io;
use std::sync::Arc;
use tokio::sync::oneshot;

impl Recovery {
    pub(super) async fn open(&self, files: FoundFiles) -> Result<(Log, Arc<Store>), StartError> {
        self.take_member_file()?;
        self.data_dir.guard_against_etcd();

        // A snapshot may have been renamed just before a crash. Make that durable before the log is purged up to it.
        let synced = self.fenced_data_dir().snapshot_files()?.sync();
        synced.map_err(|source| DataDirError::Io { path: self.data_dir.path().join("snapshots"), source })?;

        let repairs = needed_repairs(&files, &self.member_file.contents());
        let (mut log, store) = blocking(move || open_files(files)).await??;
        store.set_reserve(self.options.resource_limits.reserve_bytes);
        let store = Arc::new(store);
        if let Some(applied) = store.applied() {
            durably(|done| raft::begin_after_state(&mut log, applied, done)).await?;
        }
        if log.is_new() {
            durably(|done| {
                log.append(Vec::new(), done);
                Ok(())
            })
            .await?;
        }

        self.record_log(&log);
        for (part, damage) in repairs {
            self.member_file.note_repair(part, &damage);
        }
        self.replace_missing_snapshot(&log, &store).await?;
        Ok((log, store))
    }

    /// Writes `member.json` and its copy as those of this process, which also repairs them.
    fn take_member_file(&self) -> Result<(), DataDirError> {
        let path = self.data_dir.path();
        self.member_file.check_owner().map_err(|source| DataDirError::Io { path, source })?;

        if let Err(error) = self.member_file.repair() {
            // A member with a full disk has to start.
            tracing::warn!(%error, "can't write member.json and its copy; the scrub tries again");
        } else if let Some((name, reason)) = self.member_file.damage().first().filter(|_| self.had_identity) {
            self.member_file.note_repair(Part::Member, &format!("{name}: {reason}"));
        }
        if self.state().is_in_raft() {
            self.use_up_consent()?;
        }
        Ok(())
    }

    /// Records that the log exists and continues the state. Call it only when that is durable: otherwise a crash would
    /// look like a loss.
    fn record_log(&self, log: &Log) {
        let has_witness = log.scrubber().has_witness();
        let recorded = self.member_file.change(|contents| {
            contents.log = true;
            contents.witness = has_witness;
            contents.logs_first = true;
        });
        if let Err(error) = recorded {
            // A member with a full disk has to start. The next start tries again.
            tracing::warn!(%error, "can't record that this member has a log; a lost log may go unnoticed");
        }
    }

    /// Makes a snapshot reach the beginning of the log, so that the state database can be built again.
    async fn replace_missing_snapshot(&self, log: &Log, store: &Arc<Store>) -> Result<(), StartError> {
        let purged = log.state().purged.map(|purged| purged.index);
        if store.newest_snapshot().map(|file| file.entry_id.index) >= purged {
            return Ok(());
        }

        let store = Arc::clone(store);
        if let Err(error) = blocking(move || store.snapshot()).await? {
            tracing::error!(%error, "can't write a snapshot; until then only the state database has all data");
        }
        Ok(())
    }
}

/// Blocks.
fn open_files(FoundFiles { mut log, state }: FoundFiles) -> Result<(Log, Store), StartError> {
    let store = state.open()?;
    let vote = raft::latest_vote(&log).map_err(unreadable_log)?;

    if !log.damage().is_empty() {
        let applied = store.applied().expect("only a state can make a damaged log whole");
        // The state database alone is not durable.
        store.verified_snapshot().map_err(store::OpenError::Snapshot)?;
        log = log.drop_damaged(&raft::state_after(applied, vote.clone()))?;
    }

    let mut log = log.open(vote.clone())?;
    if let Some(vote) = vote.filter(|vote| log.state().vote.as_ref() != Some(vote)) {
        // Nobody needs to wait for it, because the witness has it already. A failure is final for the whole log.
        log.save_vote(vote, Box::new(drop));
    }
    Ok((log, store))
}

/// What is damaged in whole files. The store itself counts the snapshots that it can't use.
fn needed_repairs(FoundFiles { log, state }: &FoundFiles, member: &MemberJson) -> Vec<(Part, String)> {
    let mut repairs = Vec::new();
    if let Some(damage) = describe_damage(log) {
        repairs.push((Part::Log, damage));
    } else if log.has_lost_witness() {
        repairs.push((Part::Log, format!("{} is missing or damaged", log::WITNESS_FILE)));
    }

    let unusable = state.unusable_databases();
    let is_damaged = unusable.iter().any(|database| matches!(database, UnusableDatabase::Damaged(_)));
    let is_missing = match state.database_error() {
        Some(error) => error.is_read(),
        // A crash may leave only an incomplete database, but a member that stops leaves a complete one.
        None => !state.has_database() && (unusable.is_empty() || log.was_closed()),
    };
    // A member that has recorded its peers has had a state database. A restored one has only a snapshot.
    if is_damaged || (is_missing && member.peers.is_some() && member.log) {
        repairs.push((Part::State, "the state database is damaged, missing or unreadable".to_owned()));
    }

    let purged = log.run().state().purged.map(|purged| purged.index);
    if state.snapshot_entry().map(|entry| entry.index) < purged && !state.has_unusable_snapshots() {
        repairs.push((Part::Snapshot, "the snapshot is missing".to_owned()));
    }
    repairs
}

/// Waits for the change of the log that `queue` begins.
async fn durably(queue: impl FnOnce(Callback) -> io::Result<()>) -> Result<(), StartError> {
    let (sender, written) = oneshot::channel();
    // Nobody receives the outcome if the start was cancelled.
    queue(Box::new(move |outcome| drop(sender.send(outcome)))).map_err(unreadable_log)?;
    let outcome = written.await.unwrap_or(Err(LogError::Closed));
    outcome.map_err(|error| unreadable_log(io::Error::other(error)))
}
