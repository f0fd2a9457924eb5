//! Keys that a transaction puts and deletes. All its changes have the same revision, at which a key can change only
//! once (etcd's checkIntervals in server/etcdserver/api/v3rpc/key.go).

use pintle_storage::Error;
use pintle_wire::etcdserverpb::RequestOp;
use pintle_wire::etcdserverpb::request_op::Request;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// Rejects operations that change the same key twice, unless only one of them can run. etcd misses two cases: a
/// deletion after a put in an earlier nested transaction, and a deletion of all keys from a given one.
///
/// # Errors
/// [`Error::DuplicateKey`].
pub(super) fn check_changed_once(operations: &[RequestOp]) -> Result<(), Error> {
    match operations {
        [] => Ok(()),
        // The usual transaction has one operation, so there is nothing to compare.
        [operation] if !matches!(operation.request, Some(Request::RequestTxn(_))) => Ok(()),
        operations => changes(operations).map(drop),
    }
}

/// Boundary of an interval: before a key, after a key, or after all keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Edge<'a> {
    At { key: &'a [u8], is_after: bool },
    End,
}

/// Changes of a list of operations and its nested lists.
#[derive(Default)]
struct Changes<'a> {
    puts: BTreeSet<&'a [u8]>,
    /// Disjoint intervals, from start to end.
    deletes: BTreeMap<Edge<'a>, Edge<'a>>,
}

fn changes(operations: &[RequestOp]) -> Result<Changes<'_>, Error> {
    let mut changes = Changes::default();
    for operation in operations {
        match &operation.request {
            Some(Request::RequestPut(put)) => changes.put(&put.key)?,
            Some(Request::RequestDeleteRange(delete)) => {
                let (start, end) = interval(&delete.key, &delete.range_end);
                changes.delete(start, end)?;
            }
            Some(Request::RequestTxn(inner)) => {
                let branches = self::changes(&inner.success)?.or(self::changes(&inner.failure)?);
                changes = changes.and(branches)?;
            }
            Some(Request::RequestRange(_)) | None => {}
        }
    }
    Ok(changes)
}

/// Interval of the keys of a request, see [`Span::of`](crate::key_index::Span::of).
fn interval<'a>(key: &'a [u8], range_end: &'a [u8]) -> (Edge<'a>, Edge<'a>) {
    let end = match range_end {
        [] => Edge::At { key, is_after: true },
        [0] => Edge::End,
        end => Edge::before(end),
    };
    (Edge::before(key), end)
}

impl<'a> Edge<'a> {
    fn before(key: &'a [u8]) -> Edge<'a> {
        Edge::At { key, is_after: false }
    }
}

impl<'a> Changes<'a> {
    fn put(&mut self, key: &'a [u8]) -> Result<(), Error> {
        if self.deletes(key) {
            return Err(Error::DuplicateKey);
        }

        let is_new = self.puts.insert(key);
        if is_new { Ok(()) } else { Err(Error::DuplicateKey) }
    }

    fn delete(&mut self, start: Edge<'a>, end: Edge<'a>) -> Result<(), Error> {
        if self.puts_within(start, end) {
            return Err(Error::DuplicateKey);
        }
        self.add_deletion(start, end);
        Ok(())
    }

    fn deletes(&self, key: &[u8]) -> bool {
        let at = Edge::before(key);
        // The intervals are disjoint, so only the last one that starts at or before the key can contain it.
        self.deletes.range(..=at).next_back().is_some_and(|(_, end)| *end > at)
    }

    fn puts_within(&self, start: Edge<'a>, end: Edge<'a>) -> bool {
        if start >= end {
            return false;
        }

        let start = match start {
            Edge::At { key, is_after: false } => Bound::Included(key),
            Edge::At { key, is_after: true } => Bound::Excluded(key),
            Edge::End => return false,
        };
        let end = match end {
            Edge::At { key, is_after: false } => Bound::Excluded(key),
            Edge::At { key, is_after: true } => Bound::Included(key),
            Edge::End => Bound::Unbounded,
        };

        self.puts.range::<[u8], _>((start, end)).next().is_some()
    }

    /// Adds an interval and merges it with adjacent and overlapping ones.
    fn add_deletion(&mut self, mut start: Edge<'a>, mut end: Edge<'a>) {
        if start >= end {
            return;
        }

        while let Some((&other_start, &other_end)) = self.deletes.range(..=end).next_back()
            && other_end >= start
        {
            self.deletes.remove(&other_start);
            start = start.min(other_start);
            end = end.max(other_end);
        }
        self.deletes.insert(start, end);
    }

    /// Combines the changes of two lists that both run. Compares the smaller list with the larger one, so that the work
    /// grows almost linearly with the number of operations, however they are nested.
    fn and(self, other: Changes<'a>) -> Result<Changes<'a>, Error> {
        let (small, mut large) = self.by_size(other);

        // Compare everything before adding: the two branches of one list may put and delete the same key.
        let conflict = small.puts.iter().any(|key| large.puts.contains(key) || large.deletes(key))
            || small.deletes.iter().any(|(start, end)| large.puts_within(*start, *end));
        if conflict {
            return Err(Error::DuplicateKey);
        }

        large.add_all(small);
        Ok(large)
    }

    /// Combines the changes of two lists of which only one runs.
    fn or(self, other: Changes<'a>) -> Changes<'a> {
        let (small, mut large) = self.by_size(other);
        large.add_all(small);
        large
    }

    fn add_all(&mut self, other: Changes<'a>) {
        self.puts.extend(other.puts);
        for (start, end) in other.deletes {
            self.add_deletion(start, end);
        }
    }

    /// Returns the smaller list first.
    fn by_size(self, other: Changes<'a>) -> (Changes<'a>, Changes<'a>) {
        let size = |changes: &Changes<'_>| changes.puts.len() + changes.deletes.len();
        if size(&self) < size(&other) { (self, other) } else { (other, self) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key_index::Span;
    use bytes::Bytes;
    use pintle_testkit::random::Rng;
    use pintle_wire::etcdserverpb::{DeleteRangeRequest, PutRequest, TxnRequest};

    /// A change and the branches that lead to it: the number of each nested transaction, and which of its branches.
    struct Change {
        branches: Vec<(usize, bool)>,
        keys: Span,
        is_put: bool,
    }

    /// Lists all changes, to compare each pair.
    fn list(operations: &[RequestOp], branches: &[(usize, bool)], next: &mut usize, all: &mut Vec<Change>) {
        for operation in operations {
            let mut add = |keys, is_put| all.push(Change { branches: branches.to_vec(), keys, is_put });
            match operation.request.as_ref().unwrap() {
                Request::RequestPut(put) => add(Span::Key(put.key.clone()), true),
                Request::RequestDeleteRange(delete) => add(Span::of(&delete.key, &delete.range_end), false),
                Request::RequestTxn(inner) => {
                    *next += 1;
                    let number = *next;
                    for (is_success, within) in [(true, &inner.success), (false, &inner.failure)] {
                        list(within, &[branches, &[(number, is_success)]].concat(), next, all);
                    }
                }
                Request::RequestRange(_) => {}
            }
        }
    }

    fn conflicts(operations: &[RequestOp]) -> bool {
        let mut all = Vec::new();
        list(operations, &[], &mut 0, &mut all);

        let exclude = |change: &Change, other: &Change| {
            change.branches.iter().any(|(txn, branch)| other.branches.contains(&(*txn, !branch)))
        };
        let overlap = |change: &Change, other: &Change| match (&change.keys, other.is_put) {
            (Span::Key(key), _) if change.is_put => other.keys.contains(key),
            (keys, true) => matches!(&other.keys, Span::Key(key) if keys.contains(key)),
            _ => false,
        };

        all.iter().enumerate().any(|(index, change)| {
            all[..index].iter().any(|other| overlap(change, other) && !exclude(change, other))
        })
    }

    fn random_key(rng: &mut Rng) -> Bytes {
        (0..rng.range(1..3)).map(|_| rng.choose(b"abcdefgh")).collect()
    }

    fn random_operations(rng: &mut Rng, depth: u64) -> Vec<RequestOp> {
        (0..rng.below(4)).map(|_| RequestOp { request: Some(random_request(rng, depth)) }).collect()
    }

    fn random_request(rng: &mut Rng, depth: u64) -> Request {
        match rng.below(if depth == 0 { 4 } else { 7 }) {
            0..=2 => Request::RequestPut(PutRequest { key: random_key(rng), ..PutRequest::default() }),
            3 => {
                let range_end = match rng.below(8) {
                    0 => Bytes::from_static(b"\0"),
                    1..=3 => random_key(rng),
                    _ => Bytes::new(),
                };
                let key = random_key(rng);
                Request::RequestDeleteRange(DeleteRangeRequest { key, range_end, prev_kv: false })
            }
            _ => {
                let success = random_operations(rng, depth - 1);
                let failure = random_operations(rng, depth - 1);
                Request::RequestTxn(TxnRequest { compare: Vec::new(), success, failure })
            }
        }
    }

    /// Comparing each pair would take minutes.
    #[test]
    fn compares_a_hundred_thousand_operations_quickly() {
        let operation = |number: u32| {
            let key = Bytes::copy_from_slice(&number.to_be_bytes());
            let is_put = number.is_multiple_of(2);
            let put = PutRequest { key: key.clone(), ..PutRequest::default() };
            let delete = DeleteRangeRequest { key, ..DeleteRangeRequest::default() };
            let request = if is_put { Request::RequestPut(put) } else { Request::RequestDeleteRange(delete) };
            RequestOp { request: Some(request) }
        };
        let inner = |(number, success): (usize, Vec<RequestOp>)| {
            let (success, failure) =
                if number.is_multiple_of(3) { (success, Vec::new()) } else { (Vec::new(), success) };
            let inner = TxnRequest { compare: Vec::new(), success, failure };
            RequestOp { request: Some(Request::RequestTxn(inner)) }
        };

        let mut operations: Vec<RequestOp> = (0..1 << 17).map(operation).collect();
        while operations.len() > 128 {
            operations = operations.chunks(100).map(<[_]>::to_vec).enumerate().map(inner).collect();
        }

        assert!(check_changed_once(&operations).is_ok());
        operations.push(operation(1 << 16));
        assert!(check_changed_once(&operations).is_err());
    }

    #[test]
    fn finds_the_same_conflicts_as_comparing_each_pair() {
        let mut rng = Rng::new(7);
        let mut conflict_count = 0;

        for number in 0..20_000 {
            let operations = random_operations(&mut rng, 3);
            let expected = conflicts(&operations);
            conflict_count += u32::from(expected);
            assert_eq!(check_changed_once(&operations).is_err(), expected, "{number}: {operations:?}");
        }

        assert!((2_000..18_000).contains(&conflict_count), "{conflict_count} transactions have a conflict");
    }
}
