//! The replicated state machine: `apply(state, command) -> applied`. The same commands in the same order lead to the
//! same state on every member.
//!
//! ```text
//! Command --> txn.rs (compares, operations) --> changes: records of one revision --> store, watches
//!             range.rs (reads in transactions)  response to the client
//! ```
//!
//! It must not depend on clocks, random numbers, the order of hash maps, or limits set by flags: those are checked
//! before a command is proposed. An unknown command stops the member.

pub mod auth;
mod command;
mod leases;
mod range;
mod txn;

pub use command::{NESTED_TXNS_MAX, changes_no_keys, decode, operations};
pub use leases::{GrantedLease, Lease, Leases};
pub use range::{Selection, select, select_chunk};
pub(crate) use range::{has_revision_filters, is_ordered_by_key, key_value};
pub use txn::{ReadTxn, select_read_txn};

use crate::disk::DiskError;
use crate::key_index::{Change, Damaged, KeyIndex, LeaseRecord, PackedKey, RecordReader};
use auth::{AuthError, Rights};
use pintle_wire::etcdserverpb::{LeaseGrantRequest, TxnResponse};
use pintle_wire::pintle::command::Command;
use pintle_wire::pintle::command::command::Command as Body;
use std::sync::Arc;

/// Newest cluster version that this program supports.
///
/// | version | adds |
/// |---|---|
/// | 1 | members announce the version that they support |
/// | 2 | checkpoints of leases |
/// | 3 | compressed logs, state databases, snapshots and backups; value files beside sled |
/// | 4 | users, roles and tenants. A cluster goes to this version only when it gets the first of them |
pub const CLUSTER_VERSION_MAX: u32 = 4;

/// Cluster version of a new cluster, and the oldest one that this program writes. Older data is raised when it is read.
pub const CLUSTER_VERSION_MIN: u32 = 3;

/// Revision of an empty store.
const FIRST_REVISION: u64 = 1;

/// The replicated state without its records.
#[derive(Clone, Debug)]
pub struct State {
    /// The revision of the last write.
    pub revision: u64,
    /// Compacted revision; older ones can't be read. 0 when nothing was compacted. It is above `revision` only while the
    /// state [awaits its first revision](State::awaits_first_revision).
    pub compacted: u64,
    /// Keys with their versions.
    pub index: KeyIndex,
    /// Leases with their keys.
    pub leases: Leases,
    /// Cluster version, which every member supports.
    pub cluster_version: u32,
    /// Users, roles and tenants.
    pub rights: Arc<Rights>,
}

/// Exclusive access to the state while a command is applied. A command with many changes releases it in between; others
/// then read the revision before it, because its changes have a newer one.
pub trait StateGuard {
    /// The state.
    fn state(&self) -> &State;

    /// The state, to change it.
    fn state_mut(&mut self) -> &mut State;

    /// Lets waiting threads access the state.
    fn yield_lock(&mut self);
}

/// A state without concurrent readers.
impl StateGuard for State {
    fn state(&self) -> &State {
        self
    }

    fn state_mut(&mut self) -> &mut State {
        self
    }

    fn yield_lock(&mut self) {}
}

/// Result of a command.
#[derive(Debug)]
pub struct Applied {
    /// Response to the client.
    pub result: Result<CommandResponse, CommandError>,
    /// The changes of one revision, in order; empty when nothing was written.
    pub changes: Vec<Change>,
}

/// Response to a successful command.
#[derive(Clone, Debug, PartialEq)]
pub enum CommandResponse {
    /// A transaction.
    Txn(TxnResponse),
    /// No content: for all other commands, and for a transaction whose response would be too large.
    Done,
    /// A lease, with its id and its time to live in seconds.
    Lease {
        /// Its id.
        id: i64,
        /// Seconds.
        ttl: i64,
    },
}

/// Why a command was rejected without a change. Clients match on etcd's texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// Below the compacted revision.
    #[error("etcdserver: mvcc: required revision has been compacted")]
    Compacted,
    /// Above the current revision.
    #[error("etcdserver: mvcc: required revision is a future revision")]
    FutureRevision,
    /// No such lease.
    #[error("etcdserver: requested lease not found")]
    LeaseNotFound,
    /// The lease's id is taken.
    #[error("etcdserver: lease already exists")]
    LeaseExists,
    /// A put that keeps the value or lease of a key that does not exist.
    #[error("etcdserver: key not found")]
    KeyNotFound,
    /// The user lacks a permission, or a change of users and roles is invalid.
    #[error("{}", auth::error_text(*.0))]
    Auth(AuthError),
}

/// Why a member must stop.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    /// A record that the command needs is damaged.
    #[error(transparent)]
    Damaged(#[from] Damaged),
    /// The command was written by a newer version, although the cluster version should prevent that.
    #[error("the log contains a command that this version does not support; run a newer version")]
    UnknownCommand,
    /// A log entry can't be decoded.
    #[error("the log contains an entry that can't be decoded: {0}")]
    Undecodable(#[from] prost::DecodeError),
    /// The state database can't be written.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The member has stopped.
    #[error("the store is closed")]
    Closed,
    /// The store has stopped after an earlier error.
    #[error("the store has stopped because an earlier entry could not be applied")]
    EarlierEntryFailed,
}

impl Default for State {
    fn default() -> State {
        State {
            revision: FIRST_REVISION,
            compacted: 0,
            index: KeyIndex::default(),
            leases: Leases::default(),
            cluster_version: CLUSTER_VERSION_MIN,
            rights: Arc::default(),
        }
    }
}

/// Applies a command. Its changes are in the index afterwards; the caller must store the records before others can read
/// them. If nothing waits for the response (`is_awaited`), a transaction returns [`CommandResponse::Done`].
///
/// # Errors
/// [`ApplyError`]: the member must stop, because the state may be partly changed.
pub fn apply(
    guard: &mut impl StateGuard,
    values: &dyn RecordReader,
    command: Command,
    is_awaited: bool,
) -> Result<Applied, ApplyError> {
    let body = command.command.ok_or(ApplyError::UnknownCommand)?;
    if !command.is_from_member
        && let Err(error) = guard.state().check_command(&command.user, &body)
    {
        return Ok(without_changes(Err(CommandError::Auth(error))));
    }

    match body {
        Body::Txn(request) => {
            let mut writer = txn::TxnWriter::begin(guard, values, is_awaited);
            match writer.run(&request)? {
                Ok(response) => Ok(Applied { result: Ok(response), changes: writer.commit() }),
                Err(error) => Ok(without_changes(Err(error))),
            }
        }
        Body::LeaseRevoke(request) => Ok(revoke(guard, values, request.id)),
        Body::Compact(request) => Ok(without_changes(guard.state_mut().compact(request.revision))),
        Body::LeaseGrant(request) => Ok(without_changes(guard.state_mut().grant(&request))),
        Body::LeaseCheckpoint(command) => {
            guard.state_mut().leases.checkpoint(&command);
            Ok(without_changes(Ok(CommandResponse::Done)))
        }
        Body::AuthChange(command) => {
            let changed = guard.state().rights.changed(command.change.ok_or(ApplyError::UnknownCommand)?);
            let applied = changed.map(|rights| guard.state_mut().set_rights(Arc::new(rights)));
            Ok(without_changes(applied.map(|()| CommandResponse::Done).map_err(CommandError::Auth)))
        }
        Body::Login(login) if guard.state().rights.accepts_login(&login.user, &login.password) => {
            Ok(without_changes(Ok(CommandResponse::Done)))
        }
        Body::Login(_) => Ok(without_changes(Err(CommandError::Auth(AuthError::WrongPassword)))),
        Body::FirstRevision(first) => {
            guard.state_mut().begin_at(first.revision);
            Ok(without_changes(Ok(CommandResponse::Done)))
        }
        Body::ClusterVersion(request) if request.version > CLUSTER_VERSION_MAX => {
            Err(ApplyError::UnknownCommand)
        }
        Body::ClusterVersion(request) => {
            let state = guard.state_mut();
            state.cluster_version = state.cluster_version.max(request.version);
            Ok(without_changes(Ok(CommandResponse::Done)))
        }
    }
}

/// Revokes a lease and deletes its keys at one revision. The lease exists until its keys are deleted.
fn revoke(guard: &mut impl StateGuard, values: &dyn RecordReader, id: i64) -> Applied {
    let Some(keys) = guard.state_mut().leases.take_keys(id) else {
        return without_changes(Err(CommandError::LeaseNotFound));
    };

    let mut writer = txn::TxnWriter::begin(guard, values, false);
    writer.delete_all(keys.keys().map(PackedKey::to_bytes));
    let changes = writer.commit();

    guard.state_mut().leases.remove(id);
    Applied { result: Ok(CommandResponse::Done), changes }
}

impl State {
    /// Applies a command to a state without concurrent readers, as [`apply`] does.
    ///
    /// # Errors
    /// As [`apply`].
    pub fn apply(&mut self, values: &dyn RecordReader, command: Command) -> Result<Applied, ApplyError> {
        apply(self, values, command, true)
    }

    /// Replaces the users, roles and tenants. The keys of a new tenant are counted.
    pub(crate) fn set_rights(&mut self, rights: Arc<Rights>) {
        self.index.measure_directories(rights.state().tenants.iter().map(|tenant| tenant.name.as_bytes()));
        self.rights = rights;
    }

    /// Whether the state was restored, and no leader has logged the revision from which it continues. Even the current
    /// revision is compacted until then, which is true of no other state.
    pub fn awaits_first_revision(&self) -> bool {
        self.compacted > self.revision
    }

    /// Continues a restored state from `revision`. A new leader may repeat the command before it has applied that of
    /// its predecessor, so later ones have no effect.
    fn begin_at(&mut self, revision: u64) {
        if self.awaits_first_revision() {
            self.revision = revision.max(self.compacted);
            self.compacted = self.revision;
        }
    }

    /// Sets the compacted revision. The caller removes older versions.
    fn compact(&mut self, revision: i64) -> Result<CommandResponse, CommandError> {
        let revision = u64::try_from(revision).unwrap_or_default();
        if revision <= self.compacted {
            return Err(CommandError::Compacted);
        }
        if revision > self.revision {
            return Err(CommandError::FutureRevision);
        }

        self.compacted = revision;
        Ok(CommandResponse::Done)
    }

    fn grant(&mut self, request: &LeaseGrantRequest) -> Result<CommandResponse, CommandError> {
        if !self.leases.grant(LeaseRecord::new(request.id, request.ttl)) {
            return Err(CommandError::LeaseExists);
        }
        Ok(CommandResponse::Lease { id: request.id, ttl: request.ttl })
    }

    /// Checks that `revision` (0 for the current one) can be read.
    ///
    /// # Errors
    /// [`CommandError::Compacted`], [`CommandError::FutureRevision`].
    pub fn check_readable(&self, revision: i64) -> Result<(), CommandError> {
        match u64::try_from(revision).unwrap_or_default() {
            0 => Ok(()),
            revision if revision > self.revision => Err(CommandError::FutureRevision),
            revision if revision < self.compacted => Err(CommandError::Compacted),
            _ => Ok(()),
        }
    }
}

fn without_changes(result: Result<CommandResponse, CommandError>) -> Applied {
    Applied { result, changes: Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key_index::{ChangeId, Record};
    use pintle_wire::etcdserverpb::request_op::Request;
    use pintle_wire::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest};
    use pintle_wire::pintle::command::{FirstRevision, LeaseRevoke};

    /// A reader for tests that read no values.
    #[derive(Debug)]
    pub(super) struct NoRecords;

    impl RecordReader for NoRecords {
        fn get(&self, at: ChangeId) -> Result<Record, Damaged> {
            Err(Damaged { at, reason: "it was not kept".to_owned() })
        }
    }

    /// The keys that concurrent readers see.
    pub(super) fn keys(state: &State) -> Vec<String> {
        let request = RangeRequest {
            key: vec![0].into(),
            range_end: vec![0].into(),
            keys_only: true,
            ..RangeRequest::default()
        };
        let found = select(state, &request, state.revision).finish([]);
        found.kvs.into_iter().map(|kv| String::from_utf8(kv.key.into()).unwrap()).collect()
    }

    /// A state that records what others see whenever the lock is released.
    struct Recorded {
        state: State,
        seen: Vec<(u64, usize, usize)>,
    }

    impl StateGuard for Recorded {
        fn state(&self) -> &State {
            &self.state
        }

        fn state_mut(&mut self) -> &mut State {
            &mut self.state
        }

        fn yield_lock(&mut self) {
            self.seen.push((
                self.state.revision,
                keys(&self.state).len(),
                self.state.leases.all_granted().count(),
            ));
        }
    }

    fn txn(requests: impl IntoIterator<Item = Request>) -> Command {
        let success = requests.into_iter().map(|request| RequestOp { request: Some(request) }).collect();
        Command {
            command: Some(Body::Txn(TxnRequest { success, ..TxnRequest::default() })),
            ..Command::default()
        }
    }

    #[test]
    fn readers_see_all_changes_of_a_long_command_or_none() {
        let mut recorded = Recorded { state: State::default(), seen: Vec::new() };
        let grant = LeaseGrantRequest { id: 7, ttl: 1 };
        recorded
            .state
            .apply(&NoRecords, Command { command: Some(Body::LeaseGrant(grant)), ..Command::default() })
            .unwrap();

        let puts = (0..5000).map(|number| {
            let key = format!("{number:04}").into();
            Request::RequestPut(PutRequest { key, lease: i64::from(number % 2) * 7, ..PutRequest::default() })
        });
        apply(&mut recorded, &NoRecords, txn(puts), true).unwrap();
        assert_eq!(std::mem::take(&mut recorded.seen), [(1, 0, 1); 4]);

        let revoke =
            Command { command: Some(Body::LeaseRevoke(LeaseRevoke { id: 7 })), ..Command::default() };
        assert_eq!(apply(&mut recorded, &NoRecords, revoke, true).unwrap().changes.len(), 2500);
        assert_eq!(std::mem::take(&mut recorded.seen), [(2, 5000, 1); 2]);
        assert_eq!(keys(&recorded.state).len(), 2500);

        let all = DeleteRangeRequest { key: vec![0].into(), range_end: vec![0].into(), prev_kv: false };
        let deleted =
            apply(&mut recorded, &NoRecords, txn([Request::RequestDeleteRange(all)]), true).unwrap();
        assert_eq!(deleted.changes.len(), 2500);
        assert_eq!(recorded.seen, [(3, 2500, 0); 2]);
        assert_eq!((recorded.state.revision, keys(&recorded.state).len()), (4, 0));
    }

    #[test]
    fn only_the_first_revision_after_a_restore_counts() {
        let begin_at = |state: &mut State, revision| {
            let command = Some(Body::FirstRevision(FirstRevision { revision }));
            state.apply(&NoRecords, Command { command, ..Command::default() }).unwrap();
            (state.revision, state.compacted)
        };

        let mut restored = State { revision: 10, compacted: 11, ..State::default() };
        assert_eq!(begin_at(&mut restored.clone(), 5), (11, 11), "revisions never go back");
        assert_eq!(begin_at(&mut restored, 500), (500, 500));
        assert_eq!(begin_at(&mut restored, 600), (500, 500));
        assert_eq!(begin_at(&mut State::default(), 500), (1, 0));
    }

    #[test]
    fn responses_that_are_not_awaited_read_no_values() {
        let all = |prev_kv| DeleteRangeRequest { key: vec![0].into(), range_end: vec![0].into(), prev_kv };
        let put = |prev_kv| PutRequest { key: "k".into(), prev_kv, ..PutRequest::default() };
        let range = RangeRequest { key: "k".into(), ..RangeRequest::default() };
        let reading_txn = txn([Request::RequestRange(range), Request::RequestPut(put(true))]);

        let mut state = State::default();
        state.apply(&NoRecords, txn([Request::RequestPut(put(false))])).unwrap();

        // Its value can't be read.
        assert!(matches!(state.clone().apply(&NoRecords, reading_txn.clone()), Err(ApplyError::Damaged(_))));

        for command in [reading_txn, txn([Request::RequestDeleteRange(all(true))])] {
            let applied = apply(&mut state, &NoRecords, command, false).unwrap();
            assert_eq!((applied.result, applied.changes.len()), (Ok(CommandResponse::Done), 1));
        }
        assert_eq!(state.revision, 4);
    }

    #[test]
    fn equal_items_are_sorted_by_key_in_both_sort_orders() {
        use pintle_wire::etcdserverpb::range_request::{SortOrder, SortTarget};

        let mut state = State::default();
        for keys in [["b", "d"], ["a", "c"]] {
            let put = |key: &str| PutRequest { key: key.to_owned().into(), ..PutRequest::default() };
            state.apply(&NoRecords, txn(keys.map(|key| Request::RequestPut(put(key))))).unwrap();
        }

        let sorted = |target: SortTarget, order: SortOrder| {
            let request = RangeRequest {
                key: vec![0].into(),
                range_end: vec![0].into(),
                sort_target: target.into(),
                sort_order: order.into(),
                ..RangeRequest::default()
            };
            let found = select(&state, &request, state.revision);
            let values = found.change_ids().map(|_| bytes::Bytes::new()).collect::<Vec<_>>();
            let keys = found.finish(values).kvs.into_iter().map(|kv| kv.key);
            String::from_utf8(keys.collect::<Vec<_>>().concat()).unwrap()
        };

        assert_eq!(sorted(SortTarget::Mod, SortOrder::Ascend), "bdac");
        assert_eq!(sorted(SortTarget::Mod, SortOrder::Descend), "acbd");
        assert_eq!(sorted(SortTarget::Create, SortOrder::Descend), "acbd");
        assert_eq!(sorted(SortTarget::Version, SortOrder::Descend), "abcd");
        assert_eq!(sorted(SortTarget::Value, SortOrder::Descend), "abcd");
        assert_eq!(sorted(SortTarget::Value, SortOrder::None), "abcd");
        assert_eq!(sorted(SortTarget::Key, SortOrder::Descend), "dcba");
    }
}
