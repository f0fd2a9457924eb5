//! `rollingUpdate` of each workload: how many pods may be unavailable or surplus.

use super::int_or_percent::{at_most_100_percent, int_or_percent, is_zero};
use pintle_schema::validation::{ErrorList, FieldValue, non_negative};

/// Deployment: not both limits are 0.
///
/// Upstream: apps.ValidateRollingUpdateDeployment
pub(super) fn of_deployment(update: &FieldValue<'_>, errors: &mut ErrorList) {
    let unavailable = update.get("maxUnavailable");
    let surge = update.get("maxSurge");
    int_or_percent(&unavailable, errors);
    int_or_percent(&surge, errors);
    if is_zero(&unavailable) && is_zero(&surge) {
        errors.push(unavailable.invalid("may not be 0 when `maxSurge` is 0"));
    }
    at_most_100_percent(&unavailable, errors);
}

/// DaemonSet: exactly one limit is not 0.
///
/// Upstream: apps.ValidateRollingUpdateDaemonSet
pub(super) fn of_daemon_set(update: &FieldValue<'_>, errors: &mut ErrorList) {
    let unavailable = update.get("maxUnavailable");
    let surge = update.get("maxSurge");
    int_or_percent(&unavailable, errors);
    int_or_percent(&surge, errors);
    at_most_100_percent(&unavailable, errors);
    at_most_100_percent(&surge, errors);
    match (is_zero(&unavailable), is_zero(&surge)) {
        (false, false) => errors.push(surge.invalid("may not be set when maxUnavailable is non-zero")),
        (true, true) => errors.push(unavailable.required("cannot be 0 when maxSurge is 0")),
        _ => {}
    }
}

/// StatefulSet: pods with an ordinal below `partition` are not updated.
///
/// Upstream: apps.validateRollingUpdateStatefulSet
pub(super) fn of_stateful_set(update: &FieldValue<'_>, errors: &mut ErrorList) {
    non_negative(&update.get("partition"), errors);
    let unavailable = update.get("maxUnavailable");
    if unavailable.is_set() {
        int_or_percent(&unavailable, errors);
        if is_zero(&unavailable) {
            errors.push(unavailable.invalid("cannot be 0"));
        }
        at_most_100_percent(&unavailable, errors);
    }
}
