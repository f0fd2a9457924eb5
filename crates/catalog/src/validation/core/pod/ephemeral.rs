//! Ephemeral containers: they can be added, but not changed or removed.

use pintle_meta::field::go_quote;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// The ephemeral containers of a pod that was `old`.
///
/// Upstream: core.ValidatePodEphemeralContainersUpdate
pub(super) fn ephemeral_containers(pod: &FieldValue<'_>, old: &FieldValue<'_>, errors: &mut ErrorList) {
    let containers = pod.get("spec.ephemeralContainers");
    let before = old.get("spec.ephemeralContainers");
    // Patches may reorder them. Of duplicate names the last one counts.
    let places = Lookup::last(containers.list().iter().map(|container| container.text_at(&["name"])));
    for old in before.items() {
        let name = old.get("name");
        let quoted = go_quote(name.text());
        let new = places.get(name.text()).map(|at| containers.item(at));
        let detail = match new {
            None => format!("existing ephemeral containers {quoted} may not be removed\n"),
            Some(new) if !new.is_equal(&old) => {
                let difference = new.difference(&old);
                format!("existing ephemeral containers {quoted} may not be changed\n{difference}")
            }
            Some(_) => continue,
        };
        errors.push(containers.forbidden(detail));
    }
}
