//! Network between members: one namespace per member, with this process as a router that can drop packets.
//!
//! ```text
//! m0 10.213.0.2 --\
//! m1 10.213.1.2 ---- router: this process; clients connect from here, 10.213.N.1
//! m2 10.213.2.2 --/
//! ```
//!
//! A partition is a routing rule that drops the packets from one member to another. Clients can still connect to both.
//! API servers have the namespaces after those of the members.

use super::tool::run;
use crate::failure::Failure;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::Range;
use std::path::Path;

/// Preference of the routing rules, by which they are deleted.
const PREFERENCE: &str = "100";

/// Network of the members.
#[derive(Debug)]
pub(crate) enum Network {
    /// All members use the loopback interface, without faults.
    Loopback,
    /// Each member has its own network namespace.
    Namespaces {
        /// Indexes of the namespaces of API servers.
        apiservers: Range<usize>,
        /// Pairs of members (sender, receiver) whose packets are dropped.
        cut: BTreeSet<(usize, usize)>,
        /// Members whose responses to clients are dropped.
        mute: BTreeSet<usize>,
        /// Members with a slow or lossy link.
        degraded: BTreeSet<usize>,
    },
}

/// Fault of a link.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LinkFault {
    /// Percentage of packets to the member that are lost.
    Lossy(u32),
    /// Bandwidth of the link to the member, in kbit/s.
    Slow(u32),
}

impl Network {
    /// Creates a namespace for each process. Requires separate namespaces of this process.
    pub(crate) fn namespaces(members: usize, apiservers: usize) -> Result<Network, Failure> {
        // Named namespaces are mounts, which are removed with this process.
        std::fs::create_dir_all("/run/netns")?;
        run(&["mount", "-t", "tmpfs", "pintle-chaos", "/run/netns"])?;
        run(&["ip", "link", "set", "lo", "up"])?;
        std::fs::write("/proc/sys/net/ipv4/ip_forward", "1")?;

        for index in 0..members + apiservers {
            let name = name(index);
            let router = interface(index);
            let gateway = format!("10.213.{index}.1");
            let address = format!("10.213.{index}.2");

            run(&["ip", "netns", "add", &name])?;
            run(&["ip", "link", "add", &router, "type", "veth", "peer", "name", "eth0", "netns", &name])?;
            run(&["ip", "address", "add", &format!("{gateway}/24"), "dev", &router])?;
            run(&["ip", "link", "set", &router, "up"])?;

            run(&["ip", "-n", &name, "address", "add", &format!("{address}/24"), "dev", "eth0"])?;
            run(&["ip", "-n", &name, "link", "set", "lo", "up"])?;
            run(&["ip", "-n", &name, "link", "set", "eth0", "up"])?;
            run(&["ip", "-n", &name, "route", "add", "default", "via", &gateway])?;
        }

        Ok(Network::Namespaces {
            apiservers: members..members + apiservers,
            cut: BTreeSet::new(),
            mute: BTreeSet::new(),
            degraded: BTreeSet::new(),
        })
    }

    /// Whether network faults can be injected.
    pub(crate) fn supports_faults(&self) -> bool {
        matches!(self, Network::Namespaces { .. })
    }

    /// IP address of a member.
    pub(crate) fn address(&self, index: usize) -> IpAddr {
        match self {
            Network::Loopback => Ipv4Addr::LOCALHOST.into(),
            Network::Namespaces { .. } => Ipv4Addr::new(10, 213, octet(index), 2).into(),
        }
    }

    /// IP address at which all processes reach this one.
    pub(crate) fn own_address(&self) -> IpAddr {
        match self {
            Network::Loopback => Ipv4Addr::LOCALHOST.into(),
            Network::Namespaces { .. } => Ipv4Addr::new(10, 213, 0, 1).into(),
        }
    }

    /// Command prefix that enters the network namespace of a member.
    pub(crate) fn enter(&self, index: usize) -> Vec<String> {
        match self {
            Network::Loopback => Vec::new(),
            Network::Namespaces { .. } => {
                let path = Path::new("/run/netns").join(name(index));
                vec!["nsenter".to_owned(), format!("--net={}", path.display())]
            }
        }
    }

    /// Drops all packets from one member to another until [`heal`](Self::heal).
    pub(crate) fn cut(&mut self, from: usize, to: usize) -> Result<(), Failure> {
        let Network::Namespaces { cut, .. } = self else { return Ok(()) };
        if cut.insert((from, to)) {
            partition_rule("add", from, to)?;
        }
        Ok(())
    }

    /// Drops all packets between one process and some others until [`heal`](Self::heal).
    pub(crate) fn isolate(&mut self, index: usize, others: Range<usize>) -> Result<(), Failure> {
        for other in others.filter(|other| *other != index) {
            self.cut(index, other)?;
            self.cut(other, index)?;
        }
        Ok(())
    }

    /// Drops all packets from a member to clients until [`heal`](Self::heal): requests are executed, but
    /// their responses are lost.
    pub(crate) fn mute(&mut self, index: usize) -> Result<(), Failure> {
        let Network::Namespaces { mute, apiservers, .. } = self else { return Ok(()) };
        if mute.insert(index) {
            mute_rule("add", index)?;
        }
        apiservers.clone().try_for_each(|apiserver| self.cut(index, apiserver))
    }

    /// Makes the link to a member slow or lossy until [`heal`](Self::heal).
    pub(crate) fn degrade(&mut self, index: usize, fault: LinkFault) -> Result<(), Failure> {
        let Network::Namespaces { degraded, .. } = self else { return Ok(()) };
        degraded.insert(index);

        let device = interface(index);
        match fault {
            LinkFault::Lossy(percent) => {
                run(&["tc", "qdisc", "add", "dev", &device, "clsact"])?;
                let program = loss_filter(percent);
                run(&["tc", "filter", "add", "dev", &device, "egress", "bpf", "da", "bytecode", &program])?;
            }
            LinkFault::Slow(kilobits) => {
                let rate = format!("{kilobits}kbit");
                run(&[
                    "tc", "qdisc", "replace", "dev", &device, "root", "tbf", "rate", &rate, "burst", "16k",
                    "latency", "400ms",
                ])?;
            }
        }
        Ok(())
    }

    /// Removes all faults.
    pub(crate) fn heal(&mut self) -> Result<(), Failure> {
        let Network::Namespaces { cut, mute, degraded, .. } = self else { return Ok(()) };
        for (from, to) in std::mem::take(cut) {
            partition_rule("del", from, to)?;
        }
        for index in std::mem::take(mute) {
            mute_rule("del", index)?;
        }

        for index in std::mem::take(degraded) {
            let device = interface(index);
            // Only one of both exists.
            let lossy = run(&["tc", "qdisc", "del", "dev", &device, "clsact"]);
            let slow = run(&["tc", "qdisc", "del", "dev", &device, "root"]);
            lossy.or(slow)?;
        }
        Ok(())
    }
}

fn name(index: usize) -> String {
    format!("m{index}")
}

fn interface(index: usize) -> String {
    format!("to-m{index}")
}

fn octet(index: usize) -> u8 {
    u8::try_from(index).expect("a cluster has few members")
}

fn partition_rule(action: &str, from: usize, to: usize) -> Result<(), Failure> {
    let from = format!("10.213.{from}.2");
    let to = format!("10.213.{to}.2");
    run(&["ip", "rule", action, "from", &from, "to", &to, "blackhole", "pref", PREFERENCE]).map(drop)
}

fn mute_rule(action: &str, index: usize) -> Result<(), Failure> {
    let name = name(index);
    let client = format!("10.213.{index}.1");
    run(&["ip", "-n", &name, "rule", action, "to", &client, "blackhole", "pref", PREFERENCE]).map(drop)
}

/// Classic BPF program that drops packets at random (linux/filter.h): load a random number, and drop the packet if it
/// is below the threshold.
fn loss_filter(percent: u32) -> String {
    const RANDOM: u32 = 0xffff_f000 + 56;
    let threshold = u32::MAX / 100 * percent.min(100);
    format!("4,32 0 0 {RANDOM},37 1 0 {threshold},6 0 0 2,6 0 0 0")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packet_filter_contains_the_threshold() {
        assert_eq!(loss_filter(50), "4,32 0 0 4294963256,37 1 0 2147483600,6 0 0 2,6 0 0 0");
        assert!(loss_filter(200).contains(" 4294967200,"));
    }
}
