//! PriorityLevelConfiguration of flowcontrol.apiserver.k8s.io/v1beta1 to v1beta3.

use super::move_field;
use crate::fields::put;
use pintle_meta::Value;

const SHARES: [&str; 3] = ["spec", "limited", "nominalConcurrencyShares"];
const DEFAULT_SHARES: i64 = 30;
/// Annotation by which v1beta3 tells zero shares from missing ones.
const KEEPS_ZERO: [&str; 3] =
    ["metadata", "annotations", "flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares"];

/// v1beta1 and v1beta2 have another name for the shares.
pub(super) fn convert_priority_level(object: &mut Value) {
    move_field(object, &["spec", "limited", "assuredConcurrencyShares"], &SHARES);
}

/// Upstream: v1beta3.SetDefaults_PriorityLevelConfiguration
pub(super) fn convert_v1beta3_priority_level(object: &mut Value) {
    let keeps_zero = object.take_at(&KEEPS_ZERO).is_some();
    if !keeps_zero && object.at(&SHARES) == Some(&Value::Int(0)) {
        put(object, &SHARES, DEFAULT_SHARES);
    }
}
