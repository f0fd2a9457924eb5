//! Request limits, and all checks that need no stored state. Each implementation runs them before it proposes or sends
//! a request, so that an invalid request fails with the same error everywhere.

use std::collections::BTreeSet;

use crate::{Compare, Error, KeyRange, Op, RangeRequest, Result, Target, Txn};

/// Limits of one request. The defaults are etcd's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Largest [size](Txn::size) of a transaction, in bytes. The default is 1.5 MiB.
    pub request_bytes: usize,
    /// Most compares, and most operations in each list, of a transaction. A nested one may have what the
    /// longest lists around it leave. The default is 128.
    pub txn_ops: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits { request_bytes: 1536 * 1024, txn_ops: 128 }
    }
}

/// Size of a compare or operation without its keys and values.
const OP_BYTES: usize = 16;

impl Txn {
    /// Size of the transaction in bytes: all keys and values, and a fixed overhead for each compare and operation. The
    /// encoded request may differ by a few bytes per operation.
    pub fn size(&self) -> usize {
        let compares = self.compares.iter().map(compare_size);
        let ops = self.success.iter().chain(&self.failure).map(op_size);
        compares.chain(ops).sum()
    }

    /// Validates the transaction.
    ///
    /// # Errors
    /// [`Error::TooManyOps`], [`Error::EmptyKey`], [`Error::DuplicateKey`] (in either list, even if it would not run)
    /// or [`Error::TooLarge`], in this order.
    pub fn check(&self, limits: &Limits) -> Result<()> {
        self.check_ops(limits.txn_ops)?;
        check_overlaps(&self.success)?;
        check_overlaps(&self.failure)?;

        if self.size() > limits.request_bytes {
            return Err(Error::TooLarge);
        }
        Ok(())
    }

    /// Upstream: v3rpc.checkTxnRequest
    fn check_ops(&self, ops_max: usize) -> Result<()> {
        let longest = self.compares.len().max(self.success.len()).max(self.failure.len());
        let nested_ops_max = ops_max.checked_sub(longest).ok_or(Error::TooManyOps)?;

        self.compares.iter().try_for_each(|compare| check_key(compare.range.start()))?;
        self.success.iter().chain(&self.failure).try_for_each(|op| match op {
            Op::Put { key, .. } => check_key(key),
            Op::Delete { range } => check_key(range.start()),
            Op::Range(request) => request.check(),
            Op::Txn(nested) => nested.check_ops(nested_ops_max),
        })
    }
}

impl RangeRequest {
    /// Validates the request.
    ///
    /// # Errors
    /// [`Error::EmptyKey`].
    pub fn check(&self) -> Result<()> {
        check_key(self.range.start())
    }
}

fn compare_size(compare: &Compare) -> usize {
    let value_size = match &compare.target {
        Target::Value(value) => value.len(),
        _ => 0,
    };
    OP_BYTES + range_size(&compare.range) + value_size
}

fn op_size(op: &Op) -> usize {
    OP_BYTES
        + match op {
            Op::Put { key, value, .. } => key.len() + value.len(),
            Op::Delete { range } => range_size(range),
            Op::Range(request) => range_size(&request.range),
            Op::Txn(nested) => nested.size(),
        }
}

fn range_size(range: &KeyRange) -> usize {
    match range {
        KeyRange::Key(key) | KeyRange::From(key) => key.len(),
        KeyRange::Between { start, end } => start.len() + end.len(),
    }
}

fn check_key(key: &[u8]) -> Result<()> {
    if key.is_empty() { Err(Error::EmptyKey) } else { Ok(()) }
}

/// Rejects a list that puts a key twice, or puts and deletes it. All its changes have the same revision, at which a key
/// has only one value. Deletes may overlap.
fn check_overlaps(ops: &[Op]) -> Result<()> {
    match ops {
        [] | [Op::Put { .. } | Op::Delete { .. } | Op::Range(_)] => Ok(()),
        _ => Changes::of(ops).map(drop),
    }
}

/// What a list of operations may change.
#[derive(Default)]
struct Changes<'a> {
    puts: BTreeSet<&'a [u8]>,
    deletes: Vec<&'a KeyRange>,
}

impl<'a> Changes<'a> {
    fn of(ops: &'a [Op]) -> Result<Changes<'a>> {
        let mut earlier = Changes::default();
        for op in ops {
            let mut changes = Changes::default();
            match op {
                Op::Put { key, .. } => {
                    changes.puts.insert(&key[..]);
                }
                Op::Delete { range } => changes.deletes.push(range),
                Op::Range(_) => {}
                // Only one of its lists runs, so they may overlap.
                Op::Txn(nested) => {
                    changes = Changes::of(&nested.success)?;
                    changes.add(Changes::of(&nested.failure)?);
                }
            }

            if !changes.puts.is_disjoint(&earlier.puts)
                || changes.deletes_put_of(&earlier)
                || earlier.deletes_put_of(&changes)
            {
                return Err(Error::DuplicateKey);
            }
            earlier.add(changes);
        }
        Ok(earlier)
    }

    fn add(&mut self, other: Changes<'a>) {
        self.puts.extend(other.puts);
        self.deletes.extend(other.deletes);
    }

    fn deletes_put_of(&self, other: &Changes<'_>) -> bool {
        let mut ranges = self.deletes.iter().filter_map(|range| range.bounds());
        ranges.any(|bounds| other.puts.range::<[u8], _>(bounds).next().is_some())
    }
}
