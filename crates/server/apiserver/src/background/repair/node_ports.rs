//! Repair of node ports: allocates those that Services have, and releases those that no Service has.

use super::RepairOutcome;
use pintle_catalog::strategy::service_allocation::{NodePortError, NodePortRange, allocated_node_ports};
use pintle_handlers::Server;
use pintle_handlers::allocator::{Owner, repair_node_ports};
use pintle_meta::{Status, Value};
use std::collections::HashMap;

/// Allocated ports that no Service has, with the Unix time in seconds at which they were first found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct LeakedPorts(HashMap<i64, i64>);

impl LeakedPorts {
    /// Compares Services with allocated ports, and repairs the allocation.
    pub(super) async fn repair(
        &mut self,
        server: &Server,
        leaked_before: i64,
    ) -> Result<RepairOutcome, Status> {
        let now = server.sources.unix_seconds();
        let found = repair_node_ports(server, |ports, services| {
            self.repair_range(ports, services, now, leaked_before)
        })
        .await?;
        *self = found;
        Ok(if self.0.is_empty() { RepairOutcome::Consistent } else { RepairOutcome::PossibleLeaks })
    }

    /// Repairs `ports`. Releases those that were first found without a Service before `leaked_before`, and
    /// returns the others.
    fn repair_range(
        &self,
        ports: &mut NodePortRange,
        services: &[Value],
        now: i64,
        leaked_before: i64,
    ) -> LeakedPorts {
        let held = allocate_service_ports(ports, services);
        let unused: Vec<i64> = ports.iter().filter(|port| !held.contains_key(port)).collect();

        let mut leaked = LeakedPorts::default();
        for port in unused {
            let since = self.0.get(&port).copied().unwrap_or(now);
            if since < leaked_before {
                tracing::warn!(port, "leaked node port released: no Service has it");
                ports.release(port);
            } else {
                leaked.0.insert(port, since);
            }
        }
        leaked
    }
}

/// Allocates the node ports of `services` in `ports`. Returns the Service of each.
fn allocate_service_ports(ports: &mut NodePortRange, services: &[Value]) -> HashMap<i64, Owner> {
    let mut held: HashMap<i64, Owner> = HashMap::new();
    for service in services {
        for port in allocated_node_ports(service) {
            let owner = Owner::of(service);
            if let Some(other) = held.get(&port) {
                tracing::error!(
                    service = %owner, %other, port,
                    "node port is assigned to two Services; please recreate one"
                );
                continue;
            }

            match ports.allocate(port) {
                Ok(()) => {
                    tracing::warn!(
                        service = %owner, port,
                        "node port of a Service was not allocated; allocated it"
                    );
                }
                Err(NodePortError::OutOfRange(range)) => {
                    tracing::warn!(
                        service = %owner, port, range,
                        "node port of a Service is out of range; please recreate the Service"
                    );
                }
                // It is allocated already, as it should be.
                Err(_) => {}
            }
            held.insert(port, owner);
        }
    }
    held
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn unused_ports_are_released_after_grace_period() {
        let service = |ports: &str| {
            let spec =
                Value::from([("type", "NodePort".into()), ("ports", parse(ports.as_bytes()).unwrap())]);
            Value::from([("spec", spec)])
        };
        let services = [
            service(r#"[{"nodePort":30001,"protocol":"TCP"},{"nodePort":30001,"protocol":"UDP"}]"#),
            service(r#"[{"nodePort":30002}]"#),
        ];
        let mut ports = NodePortRange::new(30_000, 30_100);
        ports.allocate(30_001).unwrap();
        ports.allocate(30_050).unwrap();

        let first = LeakedPorts::default().repair_range(&mut ports, &services, 1000, 940);
        assert!(ports.iter().eq([30_001, 30_002, 30_050]));

        let second = first.repair_range(&mut ports, &services, 1030, 970);
        assert_eq!((&second, second.0.len()), (&first, 1));

        let third = second.repair_range(&mut ports, &services, 1100, 1040);
        assert!(third.0.is_empty() && ports.iter().eq([30_001, 30_002]));
    }
}
