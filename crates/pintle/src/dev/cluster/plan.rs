//! Processes and ports of a cluster. The ports are chosen once and stored in the directory, because the
//! members of the storage cluster store each other's URLs.

use pintle_command::failure::Failure;
use pintle_command::pki::{make_directory, write_atomically};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

/// Name of the plan in the directory of the cluster.
pub(in crate::dev) const PLAN_FILE: &str = "cluster.json";
/// Range of automatically chosen ports: outside of the ephemeral ports of common systems.
const PORTS: std::ops::Range<u16> = 20_000..30_000;
const HELP: &str = "remove the directory `cluster` to create a new cluster";

/// Ports of all processes, stored as JSON.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Plan {
    /// Members of the main storage cluster. The files of earlier releases call them nodes.
    #[serde(rename = "nodes")]
    pub(super) members: Vec<MemberPorts>,
    /// Members of the second storage cluster; none if there is only one.
    #[serde(rename = "second_nodes", default, skip_serializing_if = "Vec::is_empty")]
    pub(super) second_members: Vec<MemberPorts>,
    /// Ports of the API servers.
    pub(super) apiservers: Vec<u16>,
}

/// Ports of a storage member.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct MemberPorts {
    /// Client port.
    pub(super) client: u16,
    /// Peer port.
    pub(super) peer: u16,
}

/// Requested size of the cluster.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClusterSize {
    /// Number of storage members.
    pub(super) members: usize,
    /// Whether there is a second storage cluster, with as many members.
    pub(super) has_second_storage: bool,
    /// Number of API servers.
    pub(super) apiservers: usize,
    /// Port of the first API server, followed by those of the others; 0 for any.
    pub(super) port: u16,
}

impl Plan {
    /// Reads the plan in `directory`, or creates it.
    ///
    /// # Errors
    /// If the stored plan has other storage members, the file can't be read or written, or no port is free.
    pub(super) fn load_or_create(directory: &Path, requested: ClusterSize) -> Result<Plan, Failure> {
        make_directory(directory, HELP)?;
        let path = directory.join(PLAN_FILE);
        let mut plan = read(&path)?.unwrap_or_default();

        if !plan.members.is_empty() && plan.members.len() != requested.members {
            let directory = directory.display();
            let has = plan.members.len();
            return Err(Failure::Other(format!(
                "{directory} holds a cluster of {has} storage members, not {}\nhelp: start it with --nodes \
                 {has}, choose another directory with --data-dir, or remove {directory} to create a new \
                 cluster",
                requested.members
            )));
        }
        if !plan.second_members.is_empty() && !requested.has_second_storage {
            return Err(Failure::Usage(format!(
                "{} keeps Events and Leases in a second storage cluster\nhelp: start it with --second-storage, or \
                 delete all objects with --reset",
                directory.display()
            )));
        }

        let mut ports = Ports::new(directory, &plan);
        while plan.members.len() < requested.members {
            plan.members.push(MemberPorts { client: ports.choose()?, peer: ports.choose()? });
        }
        while requested.has_second_storage && plan.second_members.len() < requested.members {
            plan.second_members.push(MemberPorts { client: ports.choose()?, peer: ports.choose()? });
        }

        if requested.port == 0 {
            plan.apiservers.truncate(requested.apiservers);
            while plan.apiservers.len() < requested.apiservers {
                plan.apiservers.push(ports.choose()?);
            }
        } else {
            plan.apiservers = (requested.port..=u16::MAX).take(requested.apiservers).collect();
            if plan.apiservers.len() < requested.apiservers {
                let text = format!(
                    "--port={} leaves no ports for {} API servers",
                    requested.port, requested.apiservers
                );
                return Err(Failure::Usage(text));
            }
        }

        let text = serde_json::to_vec(&plan).expect("integers can be serialized");
        write_atomically(&path, &text)?;
        Ok(plan)
    }

    /// The members of both storage clusters.
    pub(super) fn all_members(&self) -> impl Iterator<Item = &MemberPorts> {
        self.members.iter().chain(&self.second_members)
    }

    /// All ports of the plan.
    pub(super) fn ports(&self) -> impl Iterator<Item = u16> {
        self.all_members()
            .flat_map(|member| [member.client, member.peer])
            .chain(self.apiservers.iter().copied())
    }
}

fn read(path: &Path) -> Result<Option<Plan>, Failure> {
    let bytes = match fs::read(path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Failure::file(path, &error, HELP)),
    };

    let invalid = |error: serde_json::Error| Failure::file(path, &io::Error::other(error), HELP);
    serde_json::from_slice(&bytes).map(Some).map_err(invalid)
}

/// Whether the port can be bound on the loopback address.
pub(super) fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

/// Allocator of distinct free ports.
struct Ports {
    next: u16,
    taken: BTreeSet<u16>,
}

impl Ports {
    /// The first port depends on the directory, so that two clusters rarely get the same ports even if only
    /// one is running.
    fn new(directory: &Path, plan: &Plan) -> Ports {
        let mut hasher = DefaultHasher::new();
        directory.hash(&mut hasher);
        let span = u64::from(PORTS.end - PORTS.start);
        let offset = u16::try_from(hasher.finish() % span).unwrap_or_default();
        Ports { next: PORTS.start + offset, taken: plan.ports().collect() }
    }

    fn choose(&mut self) -> Result<u16, Failure> {
        for _ in PORTS {
            let port = self.next;
            self.next = if port + 1 == PORTS.end { PORTS.start } else { port + 1 };
            if is_free(port) && self.taken.insert(port) {
                return Ok(port);
            }
        }
        let source = io::Error::from(io::ErrorKind::AddrInUse);
        Err(Failure::System { what: "no free port between 20000 and 30000", source })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plan_is_stored_and_keeps_its_storage_members() {
        let directory = tempfile::tempdir().unwrap();
        let plan = |size| Plan::load_or_create(directory.path(), size);
        let error = |size| plan(size).unwrap_err().to_string();
        let requested = ClusterSize { members: 3, has_second_storage: false, apiservers: 2, port: 0 };

        let first = plan(requested).unwrap();
        assert_eq!(first.ports().collect::<BTreeSet<u16>>().len(), 8);
        assert_eq!(plan(requested).unwrap(), first);

        let more = plan(ClusterSize { apiservers: 3, ..requested }).unwrap();
        assert_eq!((&more.members, &more.apiservers[..2]), (&first.members, &first.apiservers[..]));
        let chosen = plan(ClusterSize { port: 6443, ..requested }).unwrap();
        assert_eq!((&chosen.members, &chosen.apiservers[..]), (&first.members, &[6443, 6444][..]));

        let high = error(ClusterSize { port: 65535, ..requested });
        assert_eq!(high, "--port=65535 leaves no ports for 2 API servers");
        let other = error(ClusterSize { members: 1, ..requested });
        assert!(other.contains("holds a cluster of 3 storage members, not 1"), "{other}");

        let two = plan(ClusterSize { has_second_storage: true, ..requested }).unwrap();
        assert_eq!((&two.members, two.ports().collect::<BTreeSet<u16>>().len()), (&first.members, 14));
        let without_second = error(requested);
        assert!(without_second.contains("start it with --second-storage"), "{without_second}");
    }
}
