//! Ephemeral containers: they can be added, but not changed or removed.

use pintle_meta::field::go_quote;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Validates an update of the ephemeral containers of the pod `old`.
///
/// Upstream: core.ValidatePodEphemeralContainersUpdate
pub(super) fn validate_pod_ephemeral_containers_update(
    pod: &FieldValue<'_>,
    old: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let containers = pod.get("spec.ephemeralContainers");
    let old_containers = old.get("spec.ephemeralContainers");
    // Patches may reorder them. Of duplicate names the last one counts.
    let indexes = Lookup::last(containers.list().iter().map(|container| container.text_at(&["name"])));

    for old_container in old_containers.items() {
        let name = old_container.get("name");
        let quoted = go_quote(name.text());
        let container = indexes.get(name.text()).map(|index| containers.item(index));
        let detail = match container {
            None => format!("existing ephemeral containers {quoted} may not be removed\n"),
            Some(container) if !container.is_equal(&old_container) => {
                let difference = container.difference(&old_container);
                format!("existing ephemeral containers {quoted} may not be changed\n{difference}")
            }
            Some(_) => continue,
        };
        errors.push(containers.forbidden(detail));
    }
}
