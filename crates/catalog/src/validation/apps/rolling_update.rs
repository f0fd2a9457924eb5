//! `rollingUpdate` of each workload: how many pods may be unavailable or surplus.

use super::{at_most_100_percent, is_zero, validate_positive_int_or_percent};
use pintle_schema::validation::{ErrorList, FieldValue, validate_nonnegative_field};

/// Deployment: not both limits are 0.
///
/// Upstream: apps.ValidateRollingUpdateDeployment
pub(super) fn validate_rolling_update_deployment(update: &FieldValue<'_>, errors: &mut ErrorList) {
    let max_unavailable = update.get("maxUnavailable");
    let max_surge = update.get("maxSurge");
    validate_positive_int_or_percent(&max_unavailable, errors);
    validate_positive_int_or_percent(&max_surge, errors);

    if is_zero(&max_unavailable) && is_zero(&max_surge) {
        errors.push(max_unavailable.invalid("may not be 0 when `maxSurge` is 0"));
    }
    at_most_100_percent(&max_unavailable, errors);
}

/// DaemonSet: exactly one limit is not 0.
///
/// Upstream: apps.ValidateRollingUpdateDaemonSet
pub(super) fn validate_rolling_update_daemon_set(update: &FieldValue<'_>, errors: &mut ErrorList) {
    let max_unavailable = update.get("maxUnavailable");
    let max_surge = update.get("maxSurge");
    validate_positive_int_or_percent(&max_unavailable, errors);
    validate_positive_int_or_percent(&max_surge, errors);
    at_most_100_percent(&max_unavailable, errors);
    at_most_100_percent(&max_surge, errors);

    match (is_zero(&max_unavailable), is_zero(&max_surge)) {
        (false, false) => errors.push(max_surge.invalid("may not be set when maxUnavailable is non-zero")),
        (true, true) => errors.push(max_unavailable.required("cannot be 0 when maxSurge is 0")),
        _ => {}
    }
}

/// StatefulSet: pods with an ordinal below `partition` are not updated.
///
/// Upstream: apps.validateRollingUpdateStatefulSet
pub(super) fn validate_rolling_update_stateful_set(update: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_nonnegative_field(&update.get("partition"), errors);

    let max_unavailable = update.get("maxUnavailable");
    if max_unavailable.is_set() {
        validate_positive_int_or_percent(&max_unavailable, errors);
        if is_zero(&max_unavailable) {
            errors.push(max_unavailable.invalid("cannot be 0"));
        }
        at_most_100_percent(&max_unavailable, errors);
    }
}
