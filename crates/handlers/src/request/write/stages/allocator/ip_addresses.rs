//! ClusterIP allocation: each address is an IPAddress object, which only one API server can create.
//!
//! Upstream: ipallocator.Allocator

use super::addresses_and_ports::Owner;
use super::service_cidrs::{Range, ranges};
use crate::request::write::context::WriteContext;
use crate::server::Server;
use pintle_catalog::strategy::service_allocation::{ClusterIpRequest, IpFamily};
use pintle_meta::field::go_quote;
use pintle_meta::{FieldError, Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_watchcache::{Freshness, ListRequest};
use std::net::IpAddr;
use std::sync::Arc;

/// Label of IPAddresses that an API server manages: kube-apiserver's, because both may run in one cluster.
const MANAGED_BY_LABEL: &str = "ipaddress.kubernetes.io/managed-by";
const MANAGER: &str = "ipallocator.k8s.io";
const FAMILY_LABEL: &str = "ipaddress.kubernetes.io/ip-family";

/// Allocator of the addresses of one Service.
pub(super) struct AddressAllocator<'a> {
    pub(super) ctx: &'a WriteContext,
    pub(super) owner: &'a Owner,
    pub(super) dry_run: bool,
}

/// An allocated address.
pub(super) struct Allocated {
    pub(super) address: IpAddr,
    /// It was allocated now, not by an earlier write.
    pub(super) is_new: bool,
}

/// Why an address can't be allocated.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("provided IP is already allocated")]
    Taken,
    #[error("the provided network does not match the current range")]
    NotInRange,
    /// What a dry run reports instead.
    #[error("the provided IP ({0}) is not in the valid range. The range of valid IPs is {1}")]
    NotIn(IpAddr, String),
    #[error("allocator not ready")]
    NoRange,
    #[error("range is full")]
    Full,
    /// The IPAddress could not be created.
    #[error("{0}")]
    Rejected(Status),
}

impl Failure {
    /// Status for the client of the Service.
    pub(super) fn into_status(self, service: &Owner, value: &Value, wanted: &ClusterIpRequest) -> Status {
        let name = &service.name;
        match self {
            // A server error, which may be gone after a retry.
            Failure::Rejected(status) if status.code >= 500 || status.code == 429 => status,
            Failure::Full => {
                let name = go_quote(name);
                Status::internal(format!("failed to allocate a serviceIP for Service {name}: {self}"))
            }
            _ => {
                let which = wanted.address.map(|address| format!(" {address}")).unwrap_or_default();
                let why = format!("failed to allocate IP{which}: {self}");
                Status::invalid("", "Service", name, &[FieldError::invalid("spec.clusterIPs", value, why)])
            }
        }
    }
}

impl AddressAllocator<'_> {
    /// Allocates the requested address, or any of its family.
    pub(super) async fn allocate(&self, wanted: &ClusterIpRequest) -> Result<Allocated, Failure> {
        if self.dry_run {
            return self.dry_run(wanted).await;
        }
        match wanted.address {
            Some(address) => self.allocate_requested(address).await,
            None => self.allocate_next(wanted.family).await,
        }
    }

    async fn allocate_requested(&self, address: IpAddr) -> Result<Allocated, Failure> {
        // The cache may not have a new ServiceCIDR yet.
        for freshness in [Freshness::Any, Freshness::Latest] {
            let ranges = self.ranges(IpFamily::of(address), freshness).await?;
            if ranges.iter().any(|range| range.contains(address)) {
                return self.create(address).await;
            }
        }
        Err(Failure::NotInRange)
    }

    async fn allocate_next(&self, family: IpFamily) -> Result<Allocated, Failure> {
        for freshness in [Freshness::Any, Freshness::Latest] {
            for range in self.ranges(family, freshness).await? {
                match self.allocate_from(&range, freshness).await {
                    Err(Failure::Full) => {}
                    outcome => return outcome,
                }
            }
        }
        Err(Failure::Full)
    }

    async fn allocate_from(&self, range: &Range, freshness: Freshness) -> Result<Allocated, Failure> {
        let server = &self.ctx.server;
        let endpoint = ip_address_endpoint(server)?;
        let view = server.storage.cache.resource(endpoint.storage_prefix().ok_or(Failure::NoRange)?);
        let used = view.list(ListRequest::new(view.range(None), freshness)).await;
        let used = used.map_err(|error| Failure::Rejected(pintle_resources::cache_status(error)))?;

        let is_free = |address: &IpAddr| used.get(&view.key(None, &address.to_string())).is_none();
        let candidates = range.candidates(&mut |below| server.sources.below(below));
        for address in candidates.filter(is_free) {
            match self.create(address).await {
                // Another API server was faster.
                Err(Failure::Taken) => {}
                outcome => return outcome,
            }
        }
        Err(Failure::Full)
    }

    /// Result of a dry run: as in kube-apiserver it is not checked whether the address is free.
    async fn dry_run(&self, wanted: &ClusterIpRequest) -> Result<Allocated, Failure> {
        let ranges = self.ranges(wanted.family, Freshness::Any).await?;
        let first = ranges.first().ok_or(Failure::NoRange)?;
        let address = wanted.address.unwrap_or(first.network());

        if wanted.address.is_some() && !ranges.iter().any(|range| range.contains(address)) {
            return Err(Failure::NotIn(address, first.to_string()));
        }
        Ok(Allocated { address, is_new: false })
    }

    async fn create(&self, address: IpAddr) -> Result<Allocated, Failure> {
        let server = &self.ctx.server;
        let endpoint = ip_address_endpoint(server)?;
        match server.network.loopback.create(server, &endpoint, ip_address(self.owner, address)).await {
            Ok(_) => Ok(Allocated { address, is_new: true }),
            Err(status) if status.code == 409 && self.was_allocated(address).await? => {
                Ok(Allocated { address, is_new: false })
            }
            Err(status) if status.code == 409 => Err(Failure::Taken),
            Err(status) => Err(Failure::Rejected(status)),
        }
    }

    /// Whether an earlier start of a server allocated this address to its own Service, but ended before it
    /// created the Service.
    async fn was_allocated(&self, address: IpAddr) -> Result<bool, Failure> {
        if !self.ctx.is_loopback() {
            return Ok(false);
        }

        let server = &self.ctx.server;
        let endpoint = ip_address_endpoint(server)?;
        let named = ip_address(self.owner, address);
        let found =
            server.network.loopback.get(server, &endpoint, &named).await.map_err(Failure::Rejected)?;
        Ok(found.as_ref().and_then(parent).as_ref() == Some(self.owner))
    }

    async fn ranges(&self, family: IpFamily, freshness: Freshness) -> Result<Vec<Range>, Failure> {
        let mut ranges = ranges(&self.ctx.server, freshness).await.map_err(Failure::Rejected)?;
        ranges.retain(|range| range.family() == family);
        Ok(ranges)
    }
}

/// Deletes the IPAddress if it belongs to `owner`.
pub(super) async fn release(server: &Arc<Server>, owner: &Owner, address: IpAddr) -> Result<(), Status> {
    let endpoint = ip_address_endpoint(server).map_err(|failure| Status::internal(failure.to_string()))?;
    let named = ip_address(owner, address);
    match server.network.loopback.get(server, &endpoint, &named).await? {
        Some(found) if parent(&found).as_ref() == Some(owner) => {
            server.network.loopback.delete(server, &endpoint, &found).await
        }
        _ => Ok(()),
    }
}

/// The Service that an IPAddress belongs to; `None` if its parent is something else.
pub fn parent(address: &Value) -> Option<Owner> {
    let parent = address.at(&["spec", "parentRef"])?;
    if !parent.text_at(&["group"]).is_empty() || parent.text_at(&["resource"]) != "services" {
        return None;
    }
    Some(Owner { namespace: parent.text_at(&["namespace"]).into(), name: parent.text_at(&["name"]).into() })
}

/// Whether an API server manages this IPAddress, as its label says.
pub fn is_managed(address: &Value) -> bool {
    address.text_at(&["metadata", "labels", MANAGED_BY_LABEL]) == MANAGER
}

/// IPAddress object of a Service's address.
pub fn ip_address(owner: &Owner, address: IpAddr) -> Value {
    let labels = Value::from([
        (FAMILY_LABEL, IpFamily::of(address).as_str().into()),
        (MANAGED_BY_LABEL, MANAGER.into()),
    ]);
    let metadata = Value::from([("name", address.to_string().into()), ("labels", labels)]);
    let parent = Value::from([
        ("resource", "services".into()),
        ("namespace", owner.namespace.clone().into()),
        ("name", owner.name.clone().into()),
    ]);
    Value::from([("metadata", metadata), ("spec", Value::from([("parentRef", parent)]))])
}

fn ip_address_endpoint(server: &Server) -> Result<ResourceEndpoint, Failure> {
    server.served().preferred("networking.k8s.io", "ipaddresses").ok_or(Failure::NoRange)
}
