//! Request limits, and all checks that need no stored state. Each implementation runs them before it proposes or sends
//! a request, so that an invalid request fails with the same error everywhere.

use std::collections::BTreeSet;

use crate::{Compare, Error, KeyRange, Op, RangeRequest, Result, Target, Txn};

/// Limits of one request. The defaults are etcd's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Largest [size](Txn::size) of a transaction, in bytes. The default is 1.5 MiB.
    pub request_bytes: usize,
    /// Most compares, and most operations in each list, of a transaction. The default is 128.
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
        let most = self.compares.len().max(self.success.len()).max(self.failure.len());
        if most > limits.txn_ops {
            return Err(Error::TooManyOps);
        }
        let compared = self.compares.iter().map(|compare| compare.range.start());
        let named = self.success.iter().chain(&self.failure).map(op_key);
        if compared.chain(named).any(|key| key.is_empty()) {
            return Err(Error::EmptyKey);
        }
        check_overlaps(&self.success)?;
        check_overlaps(&self.failure)?;
        if self.size() > limits.request_bytes {
            return Err(Error::TooLarge);
        }
        Ok(())
    }
}

impl RangeRequest {
    /// Validates the request.
    ///
    /// # Errors
    /// [`Error::EmptyKey`].
    pub fn check(&self) -> Result<()> {
        if self.range.start().is_empty() { Err(Error::EmptyKey) } else { Ok(()) }
    }
}

fn compare_size(compare: &Compare) -> usize {
    let given = match &compare.target {
        Target::Value(value) => value.len(),
        _ => 0,
    };
    OP_BYTES + range_size(&compare.range) + given
}

fn op_size(op: &Op) -> usize {
    OP_BYTES
        + match op {
            Op::Put { key, value, .. } => key.len() + value.len(),
            Op::Delete { range } => range_size(range),
            Op::Range(request) => range_size(&request.range),
        }
}

fn range_size(range: &KeyRange) -> usize {
    match range {
        KeyRange::Key(key) | KeyRange::From(key) => key.len(),
        KeyRange::Between { start, end } => start.len() + end.len(),
    }
}

fn op_key(op: &Op) -> &bytes::Bytes {
    match op {
        Op::Put { key, .. } => key,
        Op::Delete { range } => range.start(),
        Op::Range(request) => request.range.start(),
    }
}

/// Rejects a list that puts a key twice, or puts and deletes it. All its changes have the same revision, at which a key
/// has only one value. Deletes may overlap.
fn check_overlaps(ops: &[Op]) -> Result<()> {
    if ops.len() < 2 {
        return Ok(());
    }
    let mut puts = BTreeSet::new();
    for op in ops {
        if let Op::Put { key, .. } = op
            && !puts.insert(&key[..])
        {
            return Err(Error::DuplicateKey);
        }
    }
    for op in ops {
        if let Op::Delete { range } = op
            && let Some(bounds) = range.bounds()
            && puts.range::<[u8], _>(bounds).next().is_some()
        {
            return Err(Error::DuplicateKey);
        }
    }
    Ok(())
}
