//! ClusterIP allocation: each address is an IPAddress object, which only one API server can create.
//!
//! Upstream: ipallocator.Allocator
//!
//! The ranges of ClusterIPs are those of all ready ServiceCIDRs, the default one first.

use super::addresses_and_ports::Owner;
use crate::request::read;
use crate::request::write::context::WriteContext;
use crate::server::Server;
use pintle_catalog::strategy::service_allocation::{ClusterIpRequest, IpFamily};
use pintle_meta::field::go_quote;
use pintle_meta::net::Cidr;
use pintle_meta::{FieldError, Object, Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_watchcache::{Freshness, ListRequest};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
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
        let view = view.cached().expect("IPAddresses are cached");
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

/// ServiceCIDR with the ranges of `--service-cluster-ip-range`.
const DEFAULT: &str = "kubernetes";

/// Limits for the number of addresses at the start of a range that are allocated last, so that they stay free
/// for Services that request them.
///
/// Upstream: ipallocator.calculateRangeOffset
const RESERVED_MIN: u128 = 16;
const RESERVED_MAX: u128 = 256;
/// Part of the range that these addresses are, within the limits: one in 16.
const RESERVED_PART: u128 = 16;
/// Shortest prefix of an IPv6 range, in bits.
const IPV6_PREFIX_MIN: u8 = 64;

/// A range of addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Range {
    network: Cidr,
    /// First address that a Service can have, and the number of these addresses.
    first: u128,
    count: u128,
    /// Number of addresses at the start that are allocated last.
    reserved: u128,
}

/// The ranges that addresses can be allocated from.
///
/// # Errors
/// Those of a list of ServiceCIDRs.
async fn ranges(server: &Server, freshness: Freshness) -> Result<Vec<Range>, Status> {
    let served = server.served();
    let Some(endpoint) = served.preferred("networking.k8s.io", "servicecidrs") else { return Ok(Vec::new()) };

    let mut service_cidrs = read::all_objects(server, &endpoint, freshness).await?;
    service_cidrs.retain(is_ready);
    service_cidrs.sort_by_key(|service_cidr| service_cidr.name() != DEFAULT);

    let cidrs = service_cidrs.iter().flat_map(|service_cidr| service_cidr.texts_at(&["spec", "cidrs"]));
    Ok(cidrs.filter_map(Range::parse).collect())
}

/// A ServiceCIDR without the condition `Ready` is ready.
fn is_ready(range: &Value) -> bool {
    let conditions = range.items_at(&["status", "conditions"]);
    let ready = conditions.iter().find(|condition| condition.text_at(&["type"]) == "Ready");
    range.deletion_timestamp().is_none() && ready.is_none_or(|ready| ready.text_at(&["status"]) == "True")
}

impl Range {
    /// Parses a CIDR; `None` if it is invalid or too large.
    fn parse(text: &str) -> Option<Range> {
        let network = Cidr::parse(text)?.network();
        let (start, bits) = match network.address {
            IpAddr::V4(address) => (u128::from(address.to_bits()), 32),
            IpAddr::V6(_) if network.prefix < IPV6_PREFIX_MIN => return None,
            IpAddr::V6(address) => (address.to_bits(), 128),
        };

        let size = 1_u128 << (bits - network.prefix);
        // Without the network address, and without the broadcast address of IPv4.
        let count = size.saturating_sub(if bits == 32 { 2 } else { 1 });
        let reserved =
            if size <= RESERVED_MIN { 0 } else { (size / RESERVED_PART).clamp(RESERVED_MIN, RESERVED_MAX) };
        Some(Range { network, first: start.wrapping_add(1), count, reserved })
    }

    /// IP family of the addresses.
    fn family(&self) -> IpFamily {
        IpFamily::of(self.network.address)
    }

    /// Network address, which no Service can have.
    fn network(&self) -> IpAddr {
        self.network.address
    }

    /// Whether a Service can have this address of the range.
    fn contains(&self, address: IpAddr) -> bool {
        let number = match address {
            IpAddr::V4(address) => u128::from(address.to_bits()),
            IpAddr::V6(address) => address.to_bits(),
        };
        IpFamily::of(address) == self.family() && number.wrapping_sub(self.first) < self.count
    }

    /// All addresses in the order of allocation. They start at a random position: `random` returns a number
    /// below its argument.
    fn candidates(&self, random: &mut dyn FnMut(u64) -> u64) -> impl Iterator<Item = IpAddr> + use<> {
        let range = *self;
        let mut from_random_start = |offset: u128, count: u128| {
            let first = range.first.wrapping_add(offset);
            let start = u128::from(random(u64::try_from(count).unwrap_or(u64::MAX).max(1)));
            (0..count).map(move |step| range.address(first + (start + step) % count))
        };

        let unreserved = from_random_start(range.reserved, range.count - range.reserved);
        let reserved = from_random_start(0, range.reserved);
        unreserved.chain(reserved)
    }

    fn address(&self, number: u128) -> IpAddr {
        match self.family() {
            IpFamily::V4 => Ipv4Addr::from_bits(number as u32).into(),
            IpFamily::V6 => Ipv6Addr::from_bits(number).into(),
        }
    }
}

/// CIDR notation.
impl std::fmt::Display for Range {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.network.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use std::collections::HashSet;

    /// Reproducible random numbers.
    fn seeded(mut seed: u64) -> impl FnMut(u64) -> u64 {
        move |below| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (seed >> 33) % below
        }
    }

    #[test]
    fn every_address_is_a_candidate_once_and_reserved_ones_are_last() {
        for (text, size, reserved) in [
            ("10.0.0.0/30", 2, 0),
            ("10.0.0.0/28", 14, 0),
            ("10.0.0.0/24", 254, 16),
            ("10.0.0.0/20", 4094, 256),
            ("10.0.0.0/32", 0, 0),
            ("10.0.0.0/31", 0, 0),
            ("255.255.255.0/24", 254, 16),
            ("fd00::/120", 255, 16),
            ("ffff:ffff:ffff:ffff:ffff:ffff:ffff:ff00/120", 255, 16),
        ] {
            for seed in 0..5 {
                let range = Range::parse(text).unwrap();
                let tried: Vec<IpAddr> = range.candidates(&mut seeded(seed)).collect();
                assert_eq!(tried.len(), size, "{text}");
                assert!(tried.iter().all(|address| range.contains(*address)));
                assert_eq!(tried.iter().collect::<HashSet<_>>().len(), size);

                let lowest = tried.iter().min();
                let at = tried.iter().position(|address| Some(address) == lowest).unwrap_or_default();
                assert!(reserved == 0 || at >= size - reserved, "{text}: {at}");
            }
        }
    }

    #[test]
    fn candidates_of_large_ipv6_range_start_at_a_random_address() {
        let range = Range::parse("fd00:1::/64").unwrap();
        let first = |seed| range.candidates(&mut seeded(seed)).next().unwrap();
        assert!(range.contains(first(1)) && first(1) != first(2));
        assert_eq!(Range::parse("fd00::/63"), None);
        assert!(!range.contains("fd00:1::".parse().unwrap()) && !range.contains("10.0.0.1".parse().unwrap()));
    }

    #[test]
    fn service_cidr_is_ready_unless_deleted_or_its_condition_is_false() {
        for (range, ready) in [
            (r#"{"spec":{}}"#, true),
            (r#"{"status":{"conditions":[{"type":"Ready","status":"True"}]}}"#, true),
            (r#"{"status":{"conditions":[{"type":"Ready","status":"False"}]}}"#, false),
            (r#"{"metadata":{"deletionTimestamp":"2024-01-01T00:00:00Z"}}"#, false),
        ] {
            assert_eq!(is_ready(&parse(range.as_bytes()).unwrap()), ready, "{range}");
        }
    }
}
