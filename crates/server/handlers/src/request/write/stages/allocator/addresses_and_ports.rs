//! Addresses and ports of one Service, and their release.

use super::{ip_addresses, node_ports};
use crate::server::Server;
use pintle_meta::{Object, Str, Value};
use std::net::IpAddr;
use std::sync::Arc;

/// Addresses and ports that one write allocates or releases.
#[derive(Debug, Default)]
pub(super) struct AddressesAndPorts {
    pub(super) addresses: Vec<IpAddr>,
    pub(super) ports: Vec<i64>,
}

/// Service that addresses and ports are allocated to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Owner {
    /// `spec.parentRef.namespace` of its IPAddresses.
    pub namespace: Str,
    /// `spec.parentRef.name` of its IPAddresses.
    pub name: Str,
}

impl Owner {
    /// Namespace and name of a Service.
    pub fn of(service: &Value) -> Owner {
        Owner { namespace: service.namespace().into(), name: service.name().into() }
    }
}

/// `namespace/name`
impl std::fmt::Display for Owner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

impl AddressesAndPorts {
    pub(super) fn is_empty(&self) -> bool {
        self.addresses.is_empty() && self.ports.is_empty()
    }

    /// Releases all of them. The repair finds what fails.
    pub(super) async fn release(self, server: &Arc<Server>, owner: &Owner) {
        for address in self.addresses {
            if let Err(status) = ip_addresses::release(server, owner, address).await {
                tracing::warn!(%address, service = %owner, %status, "ClusterIP release failed; the repair loop will release it");
                server.allocations.possible_leak.notify_one();
            }
        }

        if self.ports.is_empty() {
            return;
        }
        if let Err(status) = node_ports::release(server, &self.ports).await {
            tracing::warn!(ports = ?self.ports, service = %owner, %status, "node port release failed; the repair loop will release them");
            server.allocations.possible_leak.notify_one();
        }
    }
}
