//! Process of `pintle storage`, or of an API server with embedded storage, with its data directory.

use super::Process;
use crate::environment::Certificates;
use pintle_launcher::cluster::{Program, Server, Storage};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

/// Value of --disk-reserve-bytes: small, so that the disks can be small.
const SMALL_RESERVE_BYTES: u64 = 24 << 20;
/// Its default.
const DEFAULT_RESERVE_BYTES: u64 = 192 << 20;
/// Value of --log-segment-bytes: small, so that there are many segments.
const SEGMENT_BYTES: u64 = 256 << 10;
/// Value of --snapshot-log-bytes: small, so that snapshots are frequent.
const SNAPSHOT_LOG_BYTES: u64 = 256 << 10;

/// How a member came into its cluster. It keeps the flags for that at each start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bootstrap {
    /// All members have initialized the cluster together.
    Together,
    /// It has initialized the cluster alone, and the others were added.
    Alone,
    /// It was added to an existing cluster.
    Added,
}

/// Member, running or stopped.
#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) process: Process,
    pub(crate) address: IpAddr,
    pub(crate) client_port: u16,
    pub(crate) peer_port: u16,
    /// Parent of its data directories; each loss of data starts a new one.
    pub(crate) disk: PathBuf,
    /// Number of lost data directories.
    pub(crate) directories: usize,
    pub(crate) bootstrap: Bootstrap,
    /// Whether its disk reserve is that of a real installation. Embedded storage has no other.
    pub(crate) has_default_reserve: bool,
    /// Limit of the cluster version.
    pub(crate) max_cluster_version: Option<u32>,
    /// Command line of the API server in which it is embedded, without the flags of storage.
    pub(crate) embedded_in: Option<Vec<String>>,
}

impl Member {
    /// An initial member of `pintle storage` with the small reserve. `ports` are those for clients and for peers.
    pub(crate) fn new(process: Process, address: IpAddr, ports: &[u16], disk: PathBuf) -> Member {
        Member {
            process,
            address,
            client_port: ports[0],
            peer_port: ports[1],
            disk,
            directories: 0,
            bootstrap: Bootstrap::Together,
            has_default_reserve: false,
            max_cluster_version: None,
            embedded_in: None,
        }
    }

    /// Free space below which it rejects writes.
    pub(crate) fn reserve_bytes(&self) -> u64 {
        if self.has_default_reserve { DEFAULT_RESERVE_BYTES } else { SMALL_RESERVE_BYTES }
    }

    pub(crate) fn directory(&self) -> PathBuf {
        self.disk.join(format!("directory.{}", self.directories))
    }

    pub(crate) fn client_address(&self) -> SocketAddr {
        SocketAddr::new(self.address, self.client_port)
    }

    pub(crate) fn client_url(&self) -> String {
        format!("https://{}:{}", self.address, self.client_port)
    }

    pub(crate) fn peer_url(&self) -> String {
        format!("https://{}:{}", self.address, self.peer_port)
    }

    fn urls(&self) -> pintle_launcher::Member {
        let name = self.process.name.clone();
        pintle_launcher::Member { name, client_url: self.client_url(), peer_url: self.peer_url() }
    }

    /// The flags that `pintle storage` and `pintle ctl snapshot restore` have in common, for an initial member.
    pub(super) fn identity_flags(&self, storage: &Storage) -> Vec<String> {
        if self.embedded_in.is_some() {
            return vec![format!("--data-dir={}", self.directory().display())];
        }
        [storage.identity_flags(&self.urls(), &self.directory()), vec![storage.initial_cluster_flag()]]
            .concat()
    }

    /// Its command line.
    pub(crate) fn arguments(&self, storage: &Storage) -> Vec<String> {
        if let Some(apiserver) = &self.embedded_in {
            return [apiserver.clone(), self.embedded_flags(storage)].concat();
        }

        let (state, initial_cluster) = match self.bootstrap {
            Bootstrap::Together => ("new", storage.initial_cluster_flag()),
            Bootstrap::Alone => {
                ("new", Storage { members: vec![self.urls()], ..storage.clone() }.initial_cluster_flag())
            }
            Bootstrap::Added => ("existing", storage.initial_cluster_flag()),
        };
        let program = Program::Pintle(self.process.binary.clone());
        let server = Server::member(&program, storage, &self.urls(), &self.directory()).with([
            initial_cluster,
            format!("--initial-cluster-state={state}"),
            format!("--disk-reserve-bytes={}", self.reserve_bytes()),
            format!("--log-segment-bytes={SEGMENT_BYTES}"),
            format!("--snapshot-log-bytes={SNAPSHOT_LOG_BYTES}"),
            "--replace-lost-member=true".to_owned(),
        ]);
        server.with(self.max_cluster_version.map(|limit| format!("--max-cluster-version={limit}"))).arguments
    }

    fn embedded_flags(&self, storage: &Storage) -> Vec<String> {
        let mut flags = vec![
            format!("--embedded-storage={}", self.directory().display()),
            format!("--embedded-storage-listen-client-urls={}", self.client_url()),
        ];

        flags.extend(storage.tls.iter().flat_map(|tls| {
            tls.member.flags(
                "embedded-storage-trusted-ca-file",
                "embedded-storage-cert-file",
                "embedded-storage-key-file",
            )
        }));
        if let Some(limit) = self.max_cluster_version {
            flags.push(format!("--embedded-storage-max-cluster-version={limit}"));
        }
        flags
    }
}

/// The storage cluster of these members.
pub(crate) fn describe(members: &[Member], token: &str, certificates: &Certificates) -> Storage {
    Storage {
        members: members.iter().map(Member::urls).collect(),
        token: token.to_owned(),
        tls: Some(certificates.pki.storage.clone()),
    }
}
