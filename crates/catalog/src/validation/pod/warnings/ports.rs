//! Warnings of duplicate and ambiguous container ports.

use super::COMPARED;
use crate::validation::pod::steps::CONTAINERS;
use pintle_meta::Value;
use pintle_meta::field::go_quote;
use pintle_schema::validation::FieldValue;

/// Port, and its position: list of containers, index of the container, index of the port.
#[derive(Clone, Copy)]
struct Port<'a> {
    value: &'a Value,
    at: (&'static str, usize, usize),
}

impl Port<'_> {
    fn path(&self, spec: &FieldValue<'_>) -> String {
        let (list, container, port) = self.at;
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
pub(super) fn ports(spec: &FieldValue<'_>, warnings: &mut Vec<String>) {
    let ports = all(spec);
    for (index, port) in ports.iter().enumerate() {
        if !port.text("hostIP").is_empty() && port.number("hostPort") == 0 {
            warnings.push(format!("{}: hostIP set without hostPort: {}", port.path(spec), in_go(port)));
        }
        for other in &ports[..index] {
            let is_same = |member| port.value[member] == other.value[member];
            if is_same("containerPort") && is_same("protocol") {
                warnings.extend(clash(port, other).map(|what| {
                    format!("{}: {what} port definition with {}", port.path(spec), other.path(spec))
                }));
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

fn all<'a>(spec: &FieldValue<'a>) -> Vec<Port<'a>> {
    let list = |value: &'a Value, member: &str| -> &'a [Value] {
        value.get(member).and_then(Value::as_list).map_or(&[], |list| list)
    };
    let containers = CONTAINERS.into_iter().flat_map(|name| {
        list(spec.value(), name).iter().enumerate().map(move |(container, value)| (name, container, value))
    });
    let ports = containers.flat_map(|(name, container, value)| {
        let ports = list(value, "ports").iter().enumerate();
        ports.map(move |(port, value)| Port { value, at: (name, container, port) })
    });
    ports.take(COMPARED).collect()
}

/// Conflict between two definitions of the same port.
fn clash(port: &Port<'_>, other: &Port<'_>) -> Option<&'static str> {
    let ports = [port, other].map(|port| port.number("hostPort"));
    let ips = [port, other].map(|port| port.text("hostIP"));
    if ports[0] == ports[1] && ips[0] == ips[1] {
        Some("duplicate")
    } else if ports.contains(&0) {
        Some("overlapping")
    } else {
        (ports[0] == ports[1] && ips.contains(&"")).then_some("dangerously ambiguous")
    }
}

/// The port as Go prints its struct.
fn in_go(port: &Port<'_>) -> String {
    format!(
        "{{Name:{} HostPort:{} ContainerPort:{} Protocol:{} HostIP:{}}}",
        port.text("name"),
        port.number("hostPort"),
        port.number("containerPort"),
        port.text("protocol"),
        port.text("hostIP")
    )
}
