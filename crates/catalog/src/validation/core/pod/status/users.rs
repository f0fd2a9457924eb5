//! Users that containers run as.

use super::STATUSES;
use crate::feature_gates::FeatureGates;
use crate::validation::pod::validate_id;
use pintle_meta::{KubernetesVersion, names};
use pintle_schema::validation::{ErrorList, FieldValue};

/// The users of all containers.
///
/// Upstream: core.validateContainerStatusUsers, core.validateLinuxContainerUser
pub(super) fn validate_container_status_users(
    status: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    let os = spec.get("os.name").text();
    for (statuses, _) in STATUSES {
        for container_status in status.get(statuses).items() {
            let user = container_status.get("user");
            let linux = user.get("linux");
            if !linux.is_set() {
                continue;
            }

            match os {
                "windows" => errors.push(linux.forbidden("cannot be set for a windows pod")),
                "" | "linux" => {
                    validate_uid(&linux.get("uid"), gates, errors);
                    validate_id(&linux.get("gid"), errors);
                    linux.get("supplementalGroups").items().for_each(|group| validate_id(&group, errors));
                }
                _ => {}
            }
        }
    }
}

/// An image can have any user id of Linux, also one that a pod spec can't ask for.
fn validate_uid(uid: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    const MAX: i64 = u32::MAX as i64;

    if gates.version() < KubernetesVersion::new(37) {
        validate_id(uid, errors);
    } else if !(0..=MAX).contains(&uid.int()) {
        errors.push(uid.invalid(names::range_message(0, MAX)));
    }
}
