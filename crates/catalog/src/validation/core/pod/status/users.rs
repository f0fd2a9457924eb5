//! Users that containers run as.

use super::STATUSES;
use crate::validation::pod::validate_id;
use pintle_schema::validation::{ErrorList, FieldValue};

/// The users of all containers.
///
/// Upstream: core.validateContainerStatusUsers, core.validateLinuxContainerUser
pub(super) fn validate_container_status_users(
    status: &FieldValue<'_>,
    spec: &FieldValue<'_>,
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
                    validate_id(&linux.get("uid"), errors);
                    validate_id(&linux.get("gid"), errors);
                    linux.get("supplementalGroups").items().for_each(|group| validate_id(&group, errors));
                }
                _ => {}
            }
        }
    }
}
