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
pub(super) fn validate_container_ports(ports: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen_names = Lookup::new();
    for (port, value) in ports.items().zip(ports.list()) {
        let name = port.get("name");
        if !name.text().is_empty() {
            let messages = names::port_name(name.text());
            if messages.is_empty() && !seen_names.add(value.text_at(&["name"])) {
                errors.push(name.duplicate());
            }
            errors.extend(name.each_invalid(messages));
        }

        let container_port = port.get("containerPort");
        let host_port = port.get("hostPort");
        if container_port.int() == 0 {
            required(&container_port, errors);
        } else {
            validate_port_number(&container_port, errors);
        }
        if host_port.int() != 0 {
            validate_port_number(&host_port, errors);
        }

        required_enum(&port.get("protocol"), &["SCTP", "TCP", "UDP"], errors);
    }
}

/// Port number.
pub(super) fn validate_port_number(port: &FieldValue<'_>, errors: &mut ErrorList) {
    errors.extend(port.each_invalid(names::port_number(port.int())));
}

/// Host ports of the container `value`, which must not be in `accumulator`. Errors name the path of `container`.
///
/// Upstream: core.checkHostPortConflicts
pub(super) fn check_host_port_conflicts<'a>(
    container: &FieldValue<'_>,
    value: &'a Value,
    accumulator: &mut Lookup<HostPort<'a>>,
    errors: &mut ErrorList,
) {
    for (index, port) in value.items_at(&["ports"]).iter().enumerate() {
        let number = port["hostPort"].as_int().unwrap_or_default();
        let protocol = port.text_at(&["protocol"]);
        let host_ip = port.text_at(&["hostIP"]);
        if number != 0 && !accumulator.add((protocol, host_ip, number)) {
            let bad_value = format!("{protocol}/{host_ip}/{number}").into();
            let ports = container.get("ports");
            errors.push(ports.item(index).get("hostPort").with_value(&bad_value).duplicate());
        }
    }
}

/// With `hostNetwork` the host port equals the container port.
///
/// Upstream: core.validatePodHostNetworkDeps
pub(in crate::validation::pod) fn validate_pod_host_network_deps(
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    if !spec.get("hostNetwork").flag() {
        return;
    }

    for container in spec.get("containers").items() {
        for port in container.get("ports").items() {
            let host_port = port.get("hostPort");
            // Defaulting sets them in pods, but not in templates.
            let is_checked = options.is_pod || host_port.int() != 0;
            if is_checked && host_port.int() != port.get("containerPort").int() {
                errors.push(host_port.invalid("must match `containerPort` when `hostNetwork` is true"));
            }
        }
    }
}
