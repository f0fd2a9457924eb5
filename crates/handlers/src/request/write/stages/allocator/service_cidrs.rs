//! Ranges of ClusterIPs: those of all ready ServiceCIDRs, the default one first.

use crate::request::read;
use crate::server::Server;
use pintle_catalog::strategy::service_allocation::IpFamily;
use pintle_meta::net::Cidr;
use pintle_meta::{Object, Status, Value};
use pintle_watchcache::Freshness;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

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
pub(super) struct Range {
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
pub(super) async fn ranges(server: &Server, freshness: Freshness) -> Result<Vec<Range>, Status> {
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
    pub(super) fn parse(text: &str) -> Option<Range> {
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
    pub(super) fn family(&self) -> IpFamily {
        IpFamily::of(self.network.address)
    }

    /// Network address, which no Service can have.
    pub(super) fn network(&self) -> IpAddr {
        self.network.address
    }

    /// Whether a Service can have this address of the range.
    pub(super) fn contains(&self, address: IpAddr) -> bool {
        let number = match address {
            IpAddr::V4(address) => u128::from(address.to_bits()),
            IpAddr::V6(address) => address.to_bits(),
        };
        IpFamily::of(address) == self.family() && number.wrapping_sub(self.first) < self.count
    }

    /// All addresses in the order of allocation. They start at a random position: `random` returns a number
    /// below its argument.
    pub(super) fn candidates(
        &self,
        random: &mut dyn FnMut(u64) -> u64,
    ) -> impl Iterator<Item = IpAddr> + use<> {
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
