//! Transactions (etcd's server/etcdserver/txn.go). All compares are evaluated first, then all operations are checked,
//! then they run: nothing is rolled back.

use super::range::{Selection, header, key_value, select, signed};
use super::{ApplyError, CommandError, CommandResponse, State, StateGuard};
use crate::key_index::{Change, ChangeId, Damaged, Record, RecordReader, Span, Version};
use bytes::Bytes;
use pintle_wire::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::response_op::Response;
use pintle_wire::etcdserverpb::{
    Compare, DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse, RangeRequest, RangeResponse,
    RequestOp, ResponseOp, TxnRequest, TxnResponse,
};
use pintle_wire::mvccpb::KeyValue;
use prost::Message;
use std::cmp::Ordering;

/// Maximum size of a response in bytes, which gRPC clients accept.
const RESPONSE_MAX: usize = i32::MAX as usize;
/// Number of changes after which waiting threads can access the state.
const CHANGES_AT_ONCE: usize = 1024;

/// A revision that is being written. The index and leases have its changes already; the records are stored afterwards.
pub(super) struct TxnWriter<'a, G> {
    guard: &'a mut G,
    values: &'a dyn RecordReader,
    changes: Vec<Change>,
    /// Remaining bytes for the response; with 0, nothing is read for it.
    response_bytes_left: usize,
}

/// The branch that a transaction takes, and those of the nested transactions in it, in order.
struct Path {
    succeeded: bool,
    nested: Vec<Path>,
}

impl<'a, G: StateGuard> TxnWriter<'a, G> {
    /// Begins a revision. Without a waiting client nothing is read for the response, which saves memory on followers
    /// and during recovery.
    pub(super) fn begin(
        guard: &'a mut G,
        values: &'a dyn RecordReader,
        is_awaited: bool,
    ) -> TxnWriter<'a, G> {
        let response_bytes_left = if is_awaited { RESPONSE_MAX } else { 0 };
        TxnWriter { guard, values, changes: Vec::new(), response_bytes_left }
    }

    fn state(&self) -> &State {
        self.guard.state()
    }

    /// Runs a transaction or rejects all of it. Returns [`CommandResponse::Done`] when the response would be
    /// incomplete.
    pub(super) fn run(
        &mut self,
        request: &TxnRequest,
    ) -> Result<Result<CommandResponse, CommandError>, ApplyError> {
        let path = self.compare_to_path(request)?;
        if let Err(error) = self.check_txn(request, &path) {
            return Ok(Err(error));
        }

        let response = self.execute_txn(request, &path)?;
        let response =
            if self.builds_response() { CommandResponse::Txn(response) } else { CommandResponse::Done };
        Ok(Ok(response))
    }

    /// Deletes keys that exist.
    pub(super) fn delete_all(&mut self, keys: impl IntoIterator<Item = Bytes>) {
        for key in keys {
            let before = self.state().index.get(&key);
            let deletion = Version::deletion(self.next_at());
            self.write(key, before, deletion, Bytes::new());
        }
    }

    /// Returns the changes, and increments the revision if there are any.
    pub(super) fn commit(self) -> Vec<Change> {
        if !self.changes.is_empty() {
            self.guard.state_mut().revision += 1;
        }
        self.changes
    }

    /// Evaluates all compares before anything is written, so that nested ones see the state before the transaction,
    /// too.
    fn compare_to_path(&self, request: &TxnRequest) -> Result<Path, Damaged> {
        let succeeded = apply_compares(self.state(), self.values, &request.compare)?;

        let mut nested = Vec::new();
        for operation in branch(request, succeeded) {
            if let Some(Request::RequestTxn(inner)) = &operation.request {
                nested.push(self.compare_to_path(inner)?);
            }
        }
        Ok(Path { succeeded, nested })
    }

    fn check_txn(&self, request: &TxnRequest, path: &Path) -> Result<(), CommandError> {
        let mut nested = path.nested.iter();
        for operation in branch(request, path.succeeded) {
            match &operation.request {
                Some(Request::RequestRange(range)) => self.state().check_readable(range.revision)?,
                Some(Request::RequestPut(put)) => self.check_put(put)?,
                Some(Request::RequestTxn(inner)) => {
                    self.check_txn(inner, nested.next().expect("a path for each inner transaction"))?;
                }
                Some(Request::RequestDeleteRange(_)) | None => {}
            }
        }
        Ok(())
    }

    fn check_put(&self, put: &PutRequest) -> Result<(), CommandError> {
        if (put.ignore_value || put.ignore_lease) && self.state().index.get(&put.key).is_none() {
            return Err(CommandError::KeyNotFound);
        }
        if put.lease != 0 && self.state().leases.get(put.lease).is_none() {
            return Err(CommandError::LeaseNotFound);
        }
        Ok(())
    }

    fn execute_txn(&mut self, request: &TxnRequest, path: &Path) -> Result<TxnResponse, Damaged> {
        let mut nested = path.nested.iter();
        let operations = branch(request, path.succeeded);
        let mut responses = Vec::with_capacity(operations.len());

        for operation in operations {
            let response = match &operation.request {
                Some(Request::RequestRange(range)) => Some(Response::ResponseRange(self.range(range)?)),
                Some(Request::RequestPut(put)) => Some(Response::ResponsePut(self.put(put)?)),
                Some(Request::RequestDeleteRange(delete)) => {
                    Some(Response::ResponseDeleteRange(self.delete_range(delete)?))
                }
                Some(Request::RequestTxn(inner)) => {
                    let path = nested.next().expect("a path for each inner transaction");
                    Some(Response::ResponseTxn(self.execute_txn(inner, path)?))
                }
                None => None,
            };
            responses.push(ResponseOp { response });
        }

        Ok(TxnResponse {
            header: Some(header(self.current_revision())),
            succeeded: path.succeeded,
            responses,
        })
    }

    /// The revision that reads within the transaction see.
    fn current_revision(&self) -> u64 {
        self.state().revision + u64::from(!self.changes.is_empty())
    }

    fn next_at(&self) -> ChangeId {
        let sub = u32::try_from(self.changes.len()).expect("the operations of a transaction are bounded");
        ChangeId { revision: self.state().revision + 1, sub }
    }

    fn fetch(&self, at: ChangeId) -> Result<Record, Damaged> {
        // The records of this revision are not stored yet.
        let is_uncommitted = at.revision > self.state().revision;
        if is_uncommitted && let Some(change) = self.changes.get(at.sub as usize) {
            return Ok(change.record.clone());
        }
        self.values.get(at)
    }

    /// The value of `version`, which is the current one of `key`.
    fn current_value(&self, key: &[u8], version: &Version) -> Result<Bytes, Damaged> {
        match self.state().index.value(key) {
            Some(value) => Ok(value.clone()),
            None => Ok(self.fetch(version.at)?.value),
        }
    }

    fn builds_response(&self) -> bool {
        self.response_bytes_left > 0
    }

    /// Subtracts the size of a part of the response.
    fn add_to_response(&mut self, part: &impl Message) {
        self.response_bytes_left = self.response_bytes_left.saturating_sub(part.encoded_len());
    }

    fn range(&mut self, request: &RangeRequest) -> Result<RangeResponse, Damaged> {
        if !self.builds_response() {
            return Ok(RangeResponse::default());
        }

        let selection = select(self.state(), request, self.current_revision());
        let ids: Vec<ChangeId> = selection.change_ids().collect();
        let mut values = Vec::with_capacity(ids.len());
        for chunk in ids.chunks(CHANGES_AT_ONCE) {
            for at in chunk {
                values.push(self.fetch(*at)?.value);
            }
            if chunk.len() == CHANGES_AT_ONCE {
                self.guard.yield_lock();
            }
        }

        let response = selection.finish(values);
        self.add_to_response(&response);
        Ok(response)
    }

    fn put(&mut self, put: &PutRequest) -> Result<PutResponse, Damaged> {
        let before = self.state().index.get(&put.key);
        let prev_kv = match before {
            Some(version) if put.prev_kv => self.prev_kv(&put.key, &version)?,
            _ => None,
        };
        let value = match before {
            Some(version) if put.ignore_value => self.current_value(&put.key, &version)?,
            _ => put.value.clone(),
        };

        let lease = if put.ignore_lease { before.map_or(0, |version| version.lease) } else { put.lease };
        let at = self.next_at();
        let version = match before {
            Some(before) => Version { at, created: before.created, version: before.version + 1, lease },
            None => Version { at, created: at.revision, version: 1, lease },
        };

        self.write(put.key.clone(), before, version, value);
        Ok(PutResponse { header: Some(header(self.current_revision())), prev_kv })
    }

    /// The previous version of a key, if the response contains it.
    fn prev_kv(&mut self, key: &Bytes, version: &Version) -> Result<Option<KeyValue>, Damaged> {
        if !self.builds_response() {
            return Ok(None);
        }

        let kv = key_value(key.clone(), version, self.current_value(key, version)?);
        self.add_to_response(&kv);
        Ok(Some(kv))
    }

    fn delete_range(&mut self, delete: &DeleteRangeRequest) -> Result<DeleteRangeResponse, Damaged> {
        let mut rest = Some(Span::of(&delete.key, &delete.range_end));
        let mut deleted = 0;
        let mut prev_kvs = Vec::new();

        while let Some(span) = rest {
            let found = self.state().index.range(&span, None).take(CHANGES_AT_ONCE);
            let found: Vec<(Bytes, Version)> =
                found.map(|found| (found.key.to_bytes(), found.version)).collect();
            let last_of_full_step = found.get(CHANGES_AT_ONCE - 1);
            rest = last_of_full_step.map(|(last, _)| span.after(last));
            deleted += i64::try_from(found.len()).unwrap_or(i64::MAX);

            for (key, version) in found {
                if delete.prev_kv
                    && let Some(prev_kv) = self.prev_kv(&key, &version)?
                {
                    prev_kvs.push(prev_kv);
                }
                let at = self.next_at();
                self.write(key, Some(version), Version::deletion(at), Bytes::new());
            }
        }

        Ok(DeleteRangeResponse { header: Some(header(self.current_revision())), deleted, prev_kvs })
    }

    fn write(&mut self, key: Bytes, before: Option<Version>, version: Version, value: Bytes) {
        let state = self.guard.state_mut();
        let record = state.index.push(&Record { key, value, version });
        let record = record.expect("a key changes at most once in a revision");
        state.leases.reattach(&record.key, before.map_or(0, |version| version.lease), version.lease);

        self.changes.push(Change { record, before: before.map(|version| version.at) });
        // Readers see none of the changes meanwhile: they read at `State::revision`, which only `commit` raises.
        if self.changes.len().is_multiple_of(CHANGES_AT_ONCE) {
            self.guard.yield_lock();
        }
    }
}

/// Result of a read-only transaction; the values of its selections are read afterwards.
#[derive(Debug)]
pub struct ReadTxn {
    current_revision: u64,
    succeeded: bool,
    /// Selections of the range requests, in order.
    pub selections: Vec<Selection>,
}

/// Evaluates a transaction that has only range requests.
///
/// # Errors
/// [`Damaged`] when a compare needs a damaged record. The inner error is that of the first range whose revision can't
/// be read.
pub fn select_read_txn(
    state: &State,
    values: &dyn RecordReader,
    request: &TxnRequest,
) -> Result<Result<ReadTxn, CommandError>, Damaged> {
    let succeeded = apply_compares(state, values, &request.compare)?;

    let mut selections = Vec::new();
    for operation in branch(request, succeeded) {
        let Some(Request::RequestRange(range)) = &operation.request else { continue };
        if let Err(error) = state.check_readable(range.revision) {
            return Ok(Err(error));
        }
        selections.push(select(state, range, state.revision));
    }

    Ok(Ok(ReadTxn { current_revision: state.revision, succeeded, selections }))
}

impl ReadTxn {
    /// Builds the response from those of the ranges.
    pub fn finish(self, ranges: impl IntoIterator<Item = RangeResponse>) -> TxnResponse {
        let response = |range| ResponseOp { response: Some(Response::ResponseRange(range)) };
        let responses = ranges.into_iter().map(response).collect();
        TxnResponse { header: Some(header(self.current_revision)), succeeded: self.succeeded, responses }
    }
}

fn branch(request: &TxnRequest, succeeded: bool) -> &[RequestOp] {
    if succeeded { &request.success } else { &request.failure }
}

/// Whether all compares are true. Those after the first false one are not evaluated. Compares are the conditions of a
/// transaction (etcd's applyCompare).
fn apply_compares(state: &State, values: &dyn RecordReader, compares: &[Compare]) -> Result<bool, Damaged> {
    for compare in compares {
        if !apply_compare(state, values, compare)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether a compare is true for every key of its range, or for a single key that does not exist.
fn apply_compare(state: &State, values: &dyn RecordReader, compare: &Compare) -> Result<bool, Damaged> {
    let span = Span::of(&compare.key, &compare.range_end);
    let mut exists = false;
    for found in state.index.range(&span, Some(state.revision)) {
        exists = true;
        let value = match (compare.target(), found.value) {
            (CompareTarget::Value, Some(value)) => value.clone(),
            (CompareTarget::Value, None) => values.get(found.version.at)?.value,
            _ => Bytes::new(),
        };
        if !compare_kv(compare, &found.version, &value) {
            return Ok(false);
        }
    }
    if exists {
        return Ok(true);
    }

    // A key that does not exist has revisions, version and lease of zero, and no value to compare.
    let absent = Version::deletion(ChangeId { revision: 0, sub: 0 });
    Ok(compare.target() != CompareTarget::Value && compare_kv(compare, &absent, &Bytes::new()))
}

fn compare_kv(compare: &Compare, kv: &Version, value: &Bytes) -> bool {
    let number = |stored: u64, target: i64| signed(stored).cmp(&target);
    let order = match (compare.target(), &compare.target_union) {
        (CompareTarget::Version, Some(TargetUnion::Version(target))) => number(kv.version, *target),
        (CompareTarget::Create, Some(TargetUnion::CreateRevision(target))) => number(kv.created, *target),
        (CompareTarget::Mod, Some(TargetUnion::ModRevision(target))) => number(kv.at.revision, *target),
        (CompareTarget::Value, Some(TargetUnion::Value(target))) => value.cmp(target),
        (CompareTarget::Lease, Some(TargetUnion::Lease(target))) => kv.lease.cmp(target),
        // A missing target value is zero, as usual in protobuf.
        (CompareTarget::Version, _) => number(kv.version, 0),
        (CompareTarget::Create, _) => number(kv.created, 0),
        (CompareTarget::Mod, _) => number(kv.at.revision, 0),
        (CompareTarget::Value, _) => value.as_ref().cmp(&[]),
        (CompareTarget::Lease, _) => kv.lease.cmp(&0),
    };

    match compare.result() {
        CompareResult::Equal => order == Ordering::Equal,
        CompareResult::NotEqual => order != Ordering::Equal,
        CompareResult::Greater => order == Ordering::Greater,
        CompareResult::Less => order == Ordering::Less,
    }
}
