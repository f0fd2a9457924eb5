//! Warnings of duplicate and ambiguous container ports.

use super::COMPARED_MAX;
use crate::validation::pod::steps::CONTAINERS;
use pintle_meta::Value;
use pintle_meta::field::go_quote;
use pintle_schema::validation::FieldValue;

/// Port, and its position: list of containers, index of the container, index of the port.
#[derive(Clone, Copy)]
struct Port<'a> {
    value: &'a Value,
    position: (&'static str, usize, usize),
}

impl Port<'_> {
    fn path(&self, spec: &FieldValue<'_>) -> String {
        let (list, container, port) = self.position;
        spec.get(list).item(container).get("ports").item(port).path()
    }

    fn number(&self, member: &str) -> i64 {
        self.value[member].as_int().unwrap_or_default()
    }

    fn text(&self, member: &str) -> &str {
        self.value.text_at(&[member])
    }
}

/// Warnings of the ports of all containers.
pub(super) fn port_warnings(spec: &FieldValue<'_>, warnings: &mut Vec<String>) {
    let ports = collect_ports(spec);
    for (index, port) in ports.iter().enumerate() {
        if !port.text("hostIP").is_empty() && port.number("hostPort") == 0 {
            warnings.push(format!("{}: hostIP set without hostPort: {}", port.path(spec), go_struct(port)));
        }

        for other in &ports[..index] {
            let is_same = |member| port.value[member] == other.value[member];
            if is_same("containerPort")
                && is_same("protocol")
                && let Some(kind) = conflict(port, other)
            {
                warnings.push(format!(
                    "{}: {kind} port definition with {}",
                    port.path(spec),
                    other.path(spec)
                ));
            }
        }
    }

    for (index, port) in ports.iter().enumerate() {
        let name = port.text("name");
        let first = ports[..index].iter().find(|other| !name.is_empty() && other.text("name") == name);
        if let Some(first) = first.map(|first| first.path(spec)) {
            warnings.push(format!(
                "{}: duplicate port name {} with {first}, services and probes that select ports by name will use {first}",
                port.path(spec),
                go_quote(name)
            ));
        }
    }
}

fn collect_ports<'a>(spec: &FieldValue<'a>) -> Vec<Port<'a>> {
    let mut ports = Vec::new();
    for list in CONTAINERS {
        for (container_index, container) in spec.value().items_at(&[list]).iter().enumerate() {
            for (port_index, value) in container.items_at(&["ports"]).iter().enumerate() {
                if ports.len() == COMPARED_MAX {
                    return ports;
                }
                ports.push(Port { value, position: (list, container_index, port_index) });
            }
        }
    }
    ports
}

/// Conflict between two definitions of the same port.
fn conflict(port: &Port<'_>, other: &Port<'_>) -> Option<&'static str> {
    let ports = [port, other].map(|port| port.number("hostPort"));
    let ips = [port, other].map(|port| port.text("hostIP"));

    if ports[0] == ports[1] && ips[0] == ips[1] {
        Some("duplicate")
    } else if ports.contains(&0) {
        Some("overlapping")
    } else if ports[0] == ports[1] && ips.contains(&"") {
        Some("dangerously ambiguous")
    } else {
        None
    }
}

/// The port as Go prints its struct.
fn go_struct(port: &Port<'_>) -> String {
    format!(
        "{{Name:{} HostPort:{} ContainerPort:{} Protocol:{} HostIP:{}}}",
        port.text("name"),
        port.number("hostPort"),
        port.number("containerPort"),
        port.text("protocol"),
        port.text("hostIP")
    )
}
