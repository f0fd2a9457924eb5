//! Compares, the conditions of a transaction (etcd's server/etcdserver/txn, applyCompare).

use super::State;
use super::range::signed;
use crate::key_index::{ChangeId, Damaged, RecordReader, Span, Version};
use bytes::Bytes;
use pintle_wire::etcdserverpb::Compare;
use pintle_wire::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use std::cmp::Ordering;

/// Whether a compare is true for every key of its range, or for a single key that does not exist.
pub(super) fn is_true(state: &State, values: &dyn RecordReader, compare: &Compare) -> Result<bool, Damaged> {
    let span = Span::of(&compare.key, &compare.range_end);
    let mut exists = false;
    for found in state.index.range(&span, Some(state.revision)) {
        exists = true;
        let value = match (compare.target(), found.value) {
            (CompareTarget::Value, Some(value)) => value.clone(),
            (CompareTarget::Value, None) => values.get(found.version.at)?.value,
            _ => Bytes::new(),
        };
        if !matches(compare, Some(&found.version), &value) {
            return Ok(false);
        }
    }
    // A key that does not exist has revisions, version and lease of zero, and no value to compare.
    Ok(exists || (compare.target() != CompareTarget::Value && matches(compare, None, &Bytes::new())))
}

fn matches(compare: &Compare, version: Option<&Version>, value: &Bytes) -> bool {
    let number = |have: u64, given: i64| signed(have).cmp(&given);
    let zero = Version::deletion(ChangeId { revision: 0, sub: 0 });
    let have = version.unwrap_or(&zero);
    let order = match (compare.target(), &compare.target_union) {
        (CompareTarget::Version, Some(TargetUnion::Version(given))) => number(have.version, *given),
        (CompareTarget::Create, Some(TargetUnion::CreateRevision(given))) => number(have.created, *given),
        (CompareTarget::Mod, Some(TargetUnion::ModRevision(given))) => number(have.at.revision, *given),
        (CompareTarget::Value, Some(TargetUnion::Value(given))) => value.cmp(given),
        (CompareTarget::Lease, Some(TargetUnion::Lease(given))) => have.lease.cmp(given),
        // A missing target value is zero, as usual in protobuf.
        (CompareTarget::Version, _) => number(have.version, 0),
        (CompareTarget::Create, _) => number(have.created, 0),
        (CompareTarget::Mod, _) => number(have.at.revision, 0),
        (CompareTarget::Value, _) => value.as_ref().cmp(&[]),
        (CompareTarget::Lease, _) => have.lease.cmp(&0),
    };
    match compare.result() {
        CompareResult::Equal => order == Ordering::Equal,
        CompareResult::NotEqual => order != Ordering::Equal,
        CompareResult::Greater => order == Ordering::Greater,
        CompareResult::Less => order == Ordering::Less,
    }
}
