//! Parses IP addresses and ranges in all forms that Kubernetes accepts in older fields, and tells which addresses are
//! special.
//!
//! Whether a field may contain a text is checked in `names`.

use std::borrow::Cow;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Parses an address, ignoring leading zeros. IPv4-mapped IPv6 remains IPv6.
pub fn parse_ip(text: &str) -> Option<IpAddr> {
    parse_exact_ip(text).or_else(|| match without_leading_zeros(text) {
        Cow::Borrowed(_) => None,
        Cow::Owned(bare) => parse_exact_ip(&bare),
    })
}

/// Parses an address that has no leading zeros.
pub fn parse_exact_ip(text: &str) -> Option<IpAddr> {
    text.parse::<Ipv4Addr>().map(IpAddr::V4).or_else(|_| text.parse::<Ipv6Addr>().map(IpAddr::V6)).ok()
}

/// Whether `text` is an IPv6 address that is not IPv4-mapped.
pub fn is_ipv6(text: &str) -> bool {
    parse_ip(text).is_some_and(|address| address.to_canonical().is_ipv6())
}

/// Whether an address is in 169.254.0.0/16 or fe80::/10.
pub fn is_link_local(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    }
}

/// Whether an address is in 224.0.0.0/24, or in ff02::/16 with any flags.
pub fn is_link_local_multicast(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.octets()[..3] == [224, 0, 0],
        IpAddr::V6(address) => address.segments()[0] & 0xff0f == 0xff02,
    }
}

/// Whether an address is a global unicast address by Go's definition, which includes private ones.
pub fn is_global_unicast(address: IpAddr) -> bool {
    let is_broadcast = matches!(address, IpAddr::V4(address) if address.is_broadcast());
    !address.is_unspecified()
        && !address.is_loopback()
        && !address.is_multicast()
        && !is_broadcast
        && !is_link_local(address)
}

/// An address with the prefix length of its network: `10.1.2.3/24`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cidr {
    /// The address as it was written.
    pub address: IpAddr,
    /// The number of bits that identify the network.
    pub prefix: u8,
}

impl Cidr {
    /// Parses a range, ignoring leading zeros.
    pub fn parse(text: &str) -> Option<Cidr> {
        let (address, prefix) = text.split_once('/')?;
        let address = parse_ip(address)?;

        if prefix.is_empty() || !prefix.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }

        let prefix = match prefix.trim_start_matches('0') {
            "" => 0,
            digits => digits.parse().ok()?,
        };
        if prefix <= bits(address) { Some(Cidr { address, prefix }) } else { None }
    }

    /// The network: the address with all bits after the prefix set to zero.
    #[must_use]
    pub fn network(self) -> Cidr {
        let host_bits = u32::from(bits(self.address) - self.prefix);
        let address = match self.address {
            IpAddr::V4(address) => {
                IpAddr::V4((address.to_bits() & u32::MAX.checked_shl(host_bits).unwrap_or(0)).into())
            }
            IpAddr::V6(address) => {
                IpAddr::V6((address.to_bits() & u128::MAX.checked_shl(host_bits).unwrap_or(0)).into())
            }
        };
        Cidr { address, ..self }
    }

    /// The same range, converted to IPv4 if it is IPv4-mapped.
    #[must_use]
    pub fn to_canonical(self) -> Cidr {
        match self.address.to_canonical() {
            address if address.is_ipv4() && self.prefix >= 96 => Cidr { address, prefix: self.prefix - 96 },
            _ => self,
        }
    }

    /// Whether this is an IPv6 range that is not IPv4-mapped.
    pub fn is_ipv6(self) -> bool {
        self.address.to_canonical().is_ipv6()
    }
}

/// `address/prefix`
impl std::fmt::Display for Cidr {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.address, self.prefix)
    }
}

fn bits(address: IpAddr) -> u8 {
    if address.is_ipv4() { 32 } else { 128 }
}

/// Removes the leading zeros of the numbers between dots and colons.
fn without_leading_zeros(text: &str) -> Cow<'_, str> {
    let is_digit = |byte: &u8| byte.is_ascii_hexdigit();
    let bytes = text.as_bytes();
    let is_leading_zero = |at: usize| {
        bytes[at] == b'0'
            && (at == 0 || !is_digit(&bytes[at - 1]))
            && bytes.get(at + 1).is_some_and(&is_digit)
    };

    let Some(first) = (0..bytes.len()).find(|at| is_leading_zero(*at)) else { return Cow::Borrowed(text) };

    let mut bare = text[..first].to_owned();
    for c in text[first..].chars() {
        // A digit replaces the zero before it.
        if c.is_ascii_hexdigit() && ends_in_lone_zero(&bare) {
            bare.pop();
        }
        bare.push(c);
    }
    Cow::Owned(bare)
}

fn ends_in_lone_zero(text: &str) -> bool {
    match text.as_bytes() {
        [.., before, b'0'] => !before.is_ascii_hexdigit(),
        [b'0'] => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leading_zeros_are_ignored() {
        for (text, address) in [
            ("010.0.00.1", Some("10.0.0.1")),
            ("::ffff:01.2.3.4", Some("::ffff:1.2.3.4")),
            ("00001::0000a", Some("1::a")),
            ("1.2.3.0256", None),
            ("0", None),
            ("", None),
            ("é0", None),
            ("fe80::1%eth0", None),
        ] {
            assert_eq!(parse_ip(text).map(|address| address.to_string()).as_deref(), address, "{text:?}");
        }
    }

    #[test]
    fn network_clears_the_host_bits() {
        for (text, network) in [
            ("10.1.2.3/8", Some("10.0.0.0/8")),
            ("10.1.2.3/032", Some("10.1.2.3/32")),
            ("10.1.2.3/0", Some("0.0.0.0/0")),
            ("fd00::1/64", Some("fd00::/64")),
            ("fd00::1/0", Some("::/0")),
            ("::ffff:1.2.3.4/120", Some("1.2.3.0/24")),
            ("10.1.2.3/33", None),
            ("10.1.2.3/+1", None),
            ("10.1.2.3/", None),
            ("10.1.2.3", None),
            ("::/129", None),
            ("::/99999999999999999999", None),
        ] {
            let parsed = Cidr::parse(text).map(|cidr| cidr.network().to_canonical().to_string());
            assert_eq!(parsed.as_deref(), network, "{text:?}");
        }
    }
}
