//! Compares, the conditions of a transaction (etcd's server/etcdserver/txn, applyCompare).

use super::State;
use super::range::signed;
use crate::key_index::{ChangeId, Damaged, RecordReader, Span, Version};
use bytes::Bytes;
use pintle_wire::etcdserverpb::Compare;
use pintle_wire::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use std::cmp::Ordering;

/// Whether all compares are true. Those after the first false one are not evaluated.
pub(super) fn apply_compares(
    state: &State,
    values: &dyn RecordReader,
    compares: &[Compare],
) -> Result<bool, Damaged> {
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
