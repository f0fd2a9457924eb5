//! Flags of addresses, ports and Service CIDR ranges.

use super::OptionErrors;
use super::read::{count, duration};
use crate::flags::FlagValues;
use pintle_config::{AggregationConfig, Cidr, Connections, KubeletClient};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

/// Default of --service-cluster-ip-range.
const DEFAULT_SERVICE_RANGE: &str = "10.0.0.0/24";
/// Minimum host bits of a Service CIDR range: 8 addresses, one of them for the `kubernetes` Service and one for cluster
/// DNS.
const HOST_BITS_MIN: u8 = 3;
/// Documentation addresses (RFC 5737, RFC 3849), used to look up the default route.
const ROUTE_PROBES: [(IpAddr, IpAddr); 2] = [
    (IpAddr::V4(Ipv4Addr::UNSPECIFIED), IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1))),
    (IpAddr::V6(Ipv6Addr::UNSPECIFIED), IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1))),
];

/// `--secure-port`. Unlike kube-apiserver, 0 is accepted and selects any free port, for tests.
pub(super) fn port(flags: &FlagValues) -> Result<u16, String> {
    let port = flags.int("secure-port");
    u16::try_from(port).map_err(|_| format!("--secure-port must be from 0 to 65535, but is {port}"))
}

/// Maximum age and streams of connections, and when they get GOAWAY.
pub(super) fn connections(flags: &FlagValues, errors: &mut OptionErrors) -> Connections {
    let age_max = flags.own_duration("connection-max-age");
    let streams_max = errors.take(count(flags, "http2-max-streams-per-connection"));
    Connections {
        goaway_chance: errors.take(goaway_chance(flags.float("goaway-chance"))),
        age_max: Some(age_max).filter(|age| !age.is_zero()),
        streams_max: if streams_max == 0 { Connections::default().streams_max } else { streams_max },
        balance: flags.bool("balance-connections"),
    }
}

/// Options of connections to extension API servers.
pub(super) fn aggregation(flags: &FlagValues) -> AggregationConfig {
    AggregationConfig {
        // As on kube-apiserver, one of the two alone has no effect.
        identity: flags.path("proxy-client-cert-file").zip(flags.path("proxy-client-key-file")),
        forwards_redirects: !flags.bool("aggregator-reject-forwarding-redirect"),
    }
}

/// Options of kubelet connections.
pub(super) fn kubelets(flags: &FlagValues, errors: &mut OptionErrors) -> KubeletClient {
    let certificate = flags.path("kubelet-client-certificate");
    let key = flags.path("kubelet-client-key");
    if certificate.is_some() != key.is_some() {
        errors.add("--kubelet-client-certificate and --kubelet-client-key must be set together");
    }

    let number = flags.int("kubelet-port");
    let port = u16::try_from(number).unwrap_or(0);
    if port == 0 {
        errors.add(format!("--kubelet-port must be from 1 to 65535, but is {number}"));
    }

    KubeletClient {
        identity: certificate.zip(key),
        ca: flags.path("kubelet-certificate-authority"),
        address_types: flags.list("kubelet-preferred-address-types"),
        port,
        timeout: errors.take(duration(flags, "kubelet-timeout")),
    }
}

fn goaway_chance(chance: f64) -> Result<f64, String> {
    if !(0.0..=0.02).contains(&chance) {
        return Err(format!("--goaway-chance must be from 0 to 0.02, but is {chance}"));
    }
    Ok(chance)
}

/// `--advertise-address`; by default the bind address or, if that is unspecified or loopback, the address of the
/// default route.
pub(super) fn advertise(flags: &FlagValues, bind: IpAddr, errors: &mut OptionErrors) -> IpAddr {
    if let Some(address) = flags.ip("advertise-address") {
        return address;
    }
    if !bind.is_unspecified() && !bind.is_loopback() {
        return bind;
    }

    let own = own_address();
    if own.is_none() && bind.is_unspecified() {
        errors.add(
            "this machine has no default route: set --advertise-address to an address that others can reach",
        );
    }
    own.unwrap_or(bind)
}

/// Source address of the default route. Connecting a UDP socket sends no packet; it only selects a route.
fn own_address() -> Option<IpAddr> {
    ROUTE_PROBES.iter().find_map(|(any, remote)| {
        let socket = UdpSocket::bind((*any, 0)).ok()?;
        socket.connect((*remote, 9)).ok()?;
        let own = socket.local_addr().ok()?.ip();
        (!own.is_unspecified() && !own.is_loopback()).then_some(own)
    })
}

/// `--service-cluster-ip-range`: one CIDR range, or two of different IP families.
pub(super) fn service_ranges(text: &str) -> Result<Vec<Cidr>, String> {
    let text = if text.is_empty() { DEFAULT_SERVICE_RANGE } else { text };
    let entries: Vec<&str> = text.split(',').collect();
    if entries.len() > 2 {
        return Err("--service-cluster-ip-range must not contain more than two entries".to_owned());
    }

    let mut ranges = Vec::new();
    for (index, entry) in entries.into_iter().enumerate() {
        let range = cidr(entry).ok_or_else(|| {
            format!(
                "--service-cluster-ip-range[{index}]: {entry:?} is not a CIDR range such as {DEFAULT_SERVICE_RANGE}"
            )
        })?;
        ranges.push(range);
    }

    match ranges.as_slice() {
        [primary, ..] if host_bits(primary) < HOST_BITS_MIN => {
            Err(format!("--service-cluster-ip-range: {primary} must hold at least 8 IP addresses"))
        }
        [primary, second] if primary.network.is_ipv4() == second.network.is_ipv4() => Err(
            "--service-cluster-ip-range[0] and --service-cluster-ip-range[1] must be of different IP family"
                .to_owned(),
        ),
        _ => Ok(ranges),
    }
}

/// Parses `address/prefix`, and clears the host bits.
fn cidr(text: &str) -> Option<Cidr> {
    let (address, bits) = text.trim().split_once('/')?;
    // `parse` would accept a sign.
    if !bits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let prefix_len = bits.parse::<u8>().ok()?;

    let network = match address.parse().ok()? {
        IpAddr::V4(address) => {
            let mask = u32::MAX.checked_shl(32_u32.checked_sub(prefix_len.into())?).unwrap_or(0);
            IpAddr::V4((address.to_bits() & mask).into())
        }
        IpAddr::V6(address) => {
            let mask = u128::MAX.checked_shl(128_u32.checked_sub(prefix_len.into())?).unwrap_or(0);
            IpAddr::V6((address.to_bits() & mask).into())
        }
    };
    Some(Cidr { network, prefix_len })
}

/// `--service-node-port-range`, which must include `--kubernetes-service-node-port` if that is set.
pub(super) fn node_ports(flags: &FlagValues) -> Result<(u16, u16), String> {
    let (first, last) = flags.port_range("service-node-port-range");
    let own = flags.int("kubernetes-service-node-port");
    if own != 0 && !(i64::from(first)..=i64::from(last)).contains(&own) {
        return Err(format!("--kubernetes-service-node-port {own} is not in {first}-{last}"));
    }
    Ok((first, last))
}

fn host_bits(range: &Cidr) -> u8 {
    (if range.network.is_ipv4() { 32 } else { 128 }) - range.prefix_len
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_ranges_are_parsed_and_validated() {
        let good = [
            ("", "10.0.0.0/24", "10.0.0.1"),
            ("10.0.3.7/16", "10.0.0.0/16", "10.0.0.1"),
            ("10.0.0.0/29,fd00::/108", "10.0.0.0/29", "10.0.0.1"),
            ("fd00::/64,10.0.0.0/24", "fd00::/64", "fd00::1"),
        ];
        for (text, primary, kubernetes) in good {
            let ranges = service_ranges(text).unwrap();
            assert_eq!(ranges[0].to_string(), primary);
            assert_eq!(ranges[0].address(1).to_string(), kubernetes);
        }

        let bad = [
            (
                "10.0.0.0",
                "--service-cluster-ip-range[0]: \"10.0.0.0\" is not a CIDR range such as 10.0.0.0/24",
            ),
            (
                "10.0.0.0/33",
                "--service-cluster-ip-range[0]: \"10.0.0.0/33\" is not a CIDR range such as 10.0.0.0/24",
            ),
            ("10.0.0.0/24,x", "--service-cluster-ip-range[1]: \"x\" is not a CIDR range such as 10.0.0.0/24"),
            ("10.0.0.0/30", "--service-cluster-ip-range: 10.0.0.0/30 must hold at least 8 IP addresses"),
            (
                "10.0.0.0/24,10.1.0.0/24",
                "--service-cluster-ip-range[0] and --service-cluster-ip-range[1] must be of different IP family",
            ),
            ("a,b,c", "--service-cluster-ip-range must not contain more than two entries"),
        ];
        bad.iter().for_each(|(text, error)| assert_eq!(service_ranges(text), Err((*error).to_owned())));
    }
}
