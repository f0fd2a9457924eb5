//! Container ports and host ports.

use crate::validation::pod::PodOptions;
use crate::validation::pod::steps::{required, required_enum};
use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Protocol, address and number.
type HostPort<'a> = (&'a str, &'a str, i64);

/// `ports` of a container; names are unique.
///
/// Upstream: core.validateContainerPorts
pub(super) fn ports(ports: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut taken = Lookup::new();
    for (port, value) in ports.items().zip(ports.list()) {
        let name = port.get("name");
        if !name.text().is_empty() {
            let messages = names::port_name(name.text());
            if messages.is_empty() && !taken.add(value.text_at(&["name"])) {
                errors.push(name.duplicate());
            }
            errors.extend(name.each_invalid(messages));
        }
        let inside = port.get("containerPort");
        let outside = port.get("hostPort");
        if inside.int() == 0 {
            required(&inside, errors);
        } else {
            number(&inside, errors);
        }
        if outside.int() != 0 {
            number(&outside, errors);
        }
        required_enum(&port.get("protocol"), &["SCTP", "TCP", "UDP"], errors);
    }
}

/// Port number.
pub(super) fn number(port: &FieldValue<'_>, errors: &mut ErrorList) {
    errors.extend(port.each_invalid(names::port_number(port.int())));
}

/// Host ports of the container `value`, which must not be in `taken`. Errors name the path of `container`.
///
/// Upstream: core.checkHostPortConflicts
pub(super) fn host_ports<'a>(
    container: &FieldValue<'_>,
    value: &'a Value,
    taken: &mut Lookup<HostPort<'a>>,
    errors: &mut ErrorList,
) {
    for (index, port) in value.items_at(&["ports"]).iter().enumerate() {
        let number = port["hostPort"].as_int().unwrap_or_default();
        let protocol = port.text_at(&["protocol"]);
        let address = port.text_at(&["hostIP"]);
        if number != 0 && !taken.add((protocol, address, number)) {
            let shown = format!("{protocol}/{address}/{number}").into();
            errors.push(container.get("ports").item(index).get("hostPort").with_value(&shown).duplicate());
        }
    }
}

/// With `hostNetwork` the host port equals the container port.
///
/// Upstream: core.validatePodHostNetworkDeps
pub(in crate::validation::pod) fn host_network_ports(
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    if !spec.get("hostNetwork").flag() {
        return;
    }
    for container in spec.get("containers").items() {
        for port in container.get("ports").items() {
            let outside = port.get("hostPort");
            // Defaulting sets them in pods, but not in templates.
            let is_given = options.is_pod || outside.int() != 0;
            if is_given && outside.int() != port.get("containerPort").int() {
                errors.push(outside.invalid("must match `containerPort` when `hostNetwork` is true"));
            }
        }
    }
}
