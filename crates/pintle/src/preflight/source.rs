//! Keys and values of one storage cluster, from its members or from a snapshot. This module only reads.

use super::progress;
use crate::backend::kine::KINE;
use crate::options::{StorageBackend, StorageOptions};
use crate::stored_values::visit_pages;
use pintle_command::etcd::{self, EtcdServers};
use pintle_raftstore::backup::{AuthSummary, BackupKeys};
use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::{KeyRange, RangeRequest, Storage};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

/// Time limits for a connection, and for a request with its retries. They are longer than a server's, which
/// tries again later.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// The clusters of `--etcd-servers` and `--etcd-servers-overrides`; none with embedded storage.
pub(super) fn etcd_clusters(storage: &StorageOptions) -> Vec<&EtcdServers> {
    let StorageBackend::Etcd(main) = &storage.backend else { return Vec::new() };
    let overrides = storage.overrides.iter().map(|cluster| &cluster.servers);
    std::iter::once(main).chain(overrides).collect()
}

/// Storage cluster or snapshot, with its name for the report.
pub(super) struct NamedSource {
    pub(super) name: String,
    pub(super) source: Source,
}

/// Origin of stored values. Its functions block, and return errors as texts for the report.
pub(super) enum Source {
    Etcd { client: Box<Etcd>, servers: EtcdServers, runtime: Handle },
    Snapshot(Box<BackupKeys>),
}

impl Source {
    /// Connects with the client that the API server would use. `prefix` is that of its keys.
    pub(super) fn etcd(servers: &EtcdServers, prefix: &str, runtime: &Handle) -> Result<Source, String> {
        let _entered = runtime.enter();
        let options = Options {
            connect_timeout: CONNECT_TIMEOUT,
            call_timeout: CALL_TIMEOUT,
            ..etcd::options(servers, prefix)
        };
        let client = Etcd::new(options).map_err(|error| error.to_string())?;

        // This request has a shorter timeout than those for ranges.
        let _bar = progress::waiting("connecting");
        runtime.block_on(client.revision()).map_err(|error| error.to_string())?;
        if runtime.block_on(client.is_kine()).map_err(|error| error.to_string())? {
            return Err(KINE.to_owned());
        }

        Ok(Source::Etcd { client: Box::new(client), servers: servers.clone(), runtime: runtime.clone() })
    }

    /// Opens and verifies a snapshot of etcd, or a backup of Pintle.
    pub(super) fn snapshot(path: &Path) -> Result<Source, String> {
        let bar = progress::bytes("verifying");
        let keys = BackupKeys::open(path, &mut |_, done, total| {
            bar.set_length(total);
            bar.set_position(done);
        });
        keys.map(|keys| Source::Snapshot(Box::new(keys))).map_err(|error| error.to_string())
    }

    /// Number of keys in a range.
    pub(super) fn count(&self, range: &KeyRange) -> Result<u64, String> {
        match self {
            Source::Etcd { client, runtime, .. } => {
                let request = RangeRequest::new(range.clone()).count_only();
                Ok(runtime.block_on(client.range(request)).map_err(|error| error.to_string())?.count)
            }
            Source::Snapshot(keys) => Ok(keys.keys().filter(|key| range.contains(key)).count() as u64),
        }
    }

    /// Passes each key that begins with `prefix`, and its value, to `visit`.
    pub(super) fn visit(&self, prefix: &str, visit: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), String> {
        let range = KeyRange::prefix(prefix.to_owned());
        match self {
            Source::Etcd { client, runtime, .. } => {
                visit_pages(&**client, runtime, RangeRequest::new(range), &CancellationToken::new(), visit)
            }
            Source::Snapshot(keys) => {
                let visited = keys.visit(&mut |record| {
                    if range.contains(&record.key) {
                        visit(&record.key, &record.value);
                    }
                    Ok(())
                });
                visited.map_err(|error| error.to_string())
            }
        }
    }

    /// The keys that begin with `prefix`.
    pub(super) fn keys(&self, prefix: &str) -> Result<BTreeSet<Vec<u8>>, String> {
        let range = KeyRange::prefix(prefix.to_owned());
        match self {
            Source::Etcd { client, runtime, .. } => {
                let mut keys = BTreeSet::new();
                let request = RangeRequest::new(range).keys_only();
                visit_pages(&**client, runtime, request, &CancellationToken::new(), &mut |key, _| {
                    keys.insert(key.to_vec());
                })?;
                Ok(keys)
            }
            Source::Snapshot(keys) => {
                Ok(keys.keys().filter(|key| range.contains(key)).map(<[u8]>::to_vec).collect())
            }
        }
    }

    /// Errors of the endpoints that Pintle's client can't use. All other reads succeed as long as one is left.
    pub(super) fn endpoint_errors(&self, prefix: &str) -> Vec<String> {
        let Source::Etcd { servers, runtime, .. } = self else { return Vec::new() };

        let objects = KeyRange::prefix(prefix.to_owned());
        let has_objects = self.count(&objects) != Ok(0);

        let mut errors = Vec::new();
        for endpoint in &servers.servers {
            let alone = EtcdServers { servers: vec![endpoint.clone()], ..servers.clone() };
            match Source::etcd(&alone, prefix, runtime).and_then(|source| source.count(&objects)) {
                Ok(0) if has_objects => {
                    errors.push(format!("the endpoint {endpoint} has none of the objects of the others"));
                }
                Ok(_) => {}
                Err(error) => errors.push(format!("can't read from the endpoint {endpoint}: {error}")),
            }
        }
        errors
    }

    /// Whether the etcd has users and roles.
    pub(super) fn auth(&self) -> Result<AuthSummary, String> {
        match self {
            Source::Etcd { client, runtime, .. } => {
                let report = runtime.block_on(client.auth()).map_err(|error| error.to_string())?;
                Ok(AuthSummary::from(&report.state))
            }
            Source::Snapshot(keys) => Ok(keys.auth),
        }
    }
}
