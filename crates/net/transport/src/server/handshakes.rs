//! Shares the CPU time of TLS handshakes between source addresses. A handshake costs as much as dozens of
//! requests, and needs no credentials.

use pintle_flowcontrol::cpu::{CpuAccount, CpuScheduler};
use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, Ipv6Addr};
use std::pin::Pin;

/// Number of accounts. Addresses share them, so that memory does not grow with their number.
const ACCOUNTS: usize = 256;

/// Handshakes of one listener.
#[derive(Debug)]
pub(super) struct Handshakes {
    cpu: CpuScheduler,
    accounts: Vec<CpuAccount>,
    /// Random, so that nobody can choose an address that shares the account of another.
    hasher: RandomState,
}

impl Handshakes {
    pub(super) fn new(cpu: CpuScheduler) -> Handshakes {
        let accounts = (0..ACCOUNTS).map(|_| CpuAccount::default()).collect();
        Handshakes { cpu, accounts, hasher: RandomState::new() }
    }

    /// Runs a handshake in the turns of its source.
    pub(super) async fn run<F: Future>(&self, address: IpAddr, handshake: Pin<&mut F>) -> F::Output {
        let index = self.hasher.hash_one(source(address)) as usize % ACCOUNTS;
        self.cpu.run(&self.accounts[index], handshake).await
    }
}

/// The address; for IPv6 its /64 network, because one host can use all addresses in it.
fn source(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_is_an_ipv4_address_or_an_ipv6_network() {
        let source = |address: &str| source(address.parse().unwrap());
        assert_ne!(source("192.0.2.1"), source("192.0.2.2"));
        assert_eq!(source("2001:db8::1"), source("2001:db8::ffff:0:0:2"));
        assert_ne!(source("2001:db8::1"), source("2001:db8:0:1::1"));
    }
}
