//! Embedded storage: a storage member in the process of an API server. The API server calls it directly. The etcd API
//! is served on a socket in the data directory and optionally over TCP, for backups and `etcdctl`.
//!
//! It is the only member of its cluster, and has the defaults of etcd's flags, so that `pintle storage` can open
//! the data directory later and add members.

use crate::options::{ClientUrlTls, EmbeddedStorage};
use crate::storage::{etcd_data_dir, history, metrics, start_node, superseded};
use pintle_command::clock;
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::make_directory;
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::etcd_api::{self, routes};
use pintle_raftstore::log;
use pintle_raftstore::node::{self, DataDirError, FatalError, Node, ResourceLimits};
use pintle_raftstore::peers::InProcessTransport;
use pintle_raftstore::raft::RaftTimeouts;
use pintle_raftstore::serve::{Listener, ServerTls, TlsFiles, serve};
use pintle_raftstore::store::MemoryLimits;
use pintle_storage::{Limits, Storage};
use pintle_telemetry::ScrapeHook;
use pintle_tools::ctl::ScratchDir;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Defaults of etcd's `--name`, `--initial-advertise-peer-urls` and `--initial-cluster-token`.
pub(crate) const NAME: &str = "default";
pub(crate) const PEER_URL: &str = "http://localhost:2380";
const TOKEN: &str = "etcd-cluster";

/// Short election timeout, because no other member can win. A single member sends no heartbeats.
const SINGLE_MEMBER: RaftTimeouts =
    RaftTimeouts { heartbeat: Duration::from_millis(95), election: Duration::from_millis(100) };

/// Without followers, log entries are read only once, to apply them.
const LOG_CACHE_BYTES: usize = 512 << 10;

/// Name of the Unix socket in the data directory.
const SOCKET: &str = "etcd.sock";
/// Maximum length of a socket path on macOS (104 bytes with the terminator); Linux allows 108.
const SOCKET_PATH_MAX: usize = 103;

const DIRECTORY_HELP: &str = "choose a writable directory";
const IN_USE_HELP: &str =
    "stop that process, or use another directory; API servers that share objects need --etcd-servers";
const UNUSABLE_HELP: &str = "no file was changed: fix the error, or restore a backup into another directory";
const MULTI_MEMBER_HELP: &str =
    "start its members with `pintle storage`, and this server with their --etcd-servers";
/// This process has no peer URL, so a second voting member would cause permanent quorum loss.
const SINGLE_MEMBER_REASON: &str = "this member is embedded in an API server; to add members, stop that server, start `pintle storage` on \
     its data directory, and restart the server with --etcd-servers";
const URLS_HELP: &str =
    "check --embedded-storage-listen-client-urls and the TLS files of the embedded storage";
const FAILED_HELP: &str = "acknowledged writes are not lost: restart when the disk is healthy";

/// Running storage member.
pub(super) struct EmbeddedNode {
    directory: PathBuf,
    node: Node,
    /// Exports the member's metrics.
    _exported: ScrapeHook,
    serving: TaskTracker,
    stop: CancellationToken,
}

impl EmbeddedNode {
    /// Opens the data directory, which is created if missing, and serves the etcd API.
    ///
    /// # Errors
    /// If the directory is locked or unusable, an address can't be listened on, or `stop` is cancelled while the member
    /// waits for its directory.
    pub(super) async fn open(
        config: &EmbeddedStorage,
        stop: &CancellationToken,
    ) -> Result<EmbeddedNode, Failure> {
        let tls = config.tls.as_ref().map(|files| tls(files, &config.directory)).transpose()?;
        etcd_data_dir::reject(&config.directory)?;
        superseded::reject(&config.directory)?;
        let options = options(config);
        if !options.is_restarted {
            make_directory(&config.directory, DIRECTORY_HELP)?;
        }

        let started = start_node(&options, &InProcessTransport::default(), stop).await;
        let started =
            started.ok_or_else(|| failed("stopped while the embedded storage waited for its directory"))?;
        let node = started.map_err(|error| unusable(&config.directory, &error))?;
        node.forbid_new_members(SINGLE_MEMBER_REASON);

        let opened = EmbeddedNode {
            directory: config.directory.clone(),
            _exported: metrics::export(&node),
            node,
            serving: TaskTracker::new(),
            stop: CancellationToken::new(),
        };
        match opened.start_serving(config, tls).await {
            Ok(()) => Ok(opened),
            Err(failure) => {
                opened.close().await;
                Err(failure)
            }
        }
    }

    /// Storage interface for the API server.
    pub(super) fn storage(&self) -> Arc<dyn Storage> {
        Arc::new(Embedded::new(self.node.clone()))
    }

    /// Waits until the member has failed.
    pub(super) async fn failure(&self) -> Failure {
        let reason = tokio::select! {
            reason = self.node.failure() => reason,
            reason = self.serve_backups_after_damage() => reason,
        };
        if reason.is_repaired_by_restart() {
            crate::restart::request();
        }
        let problem = format!("the embedded storage in {} has failed: {reason}", self.directory.display());
        Failure::with_help(problem, FAILED_HELP)
    }

    /// The usual socket may have been deleted with the data directory, and this process may have the last copy of the
    /// data. Returns when the member has failed.
    async fn serve_backups_after_damage(&self) -> FatalError {
        self.node.frozen().await;
        let socket_directory = self.serve_backups().await;
        if let Err(error) = &socket_directory {
            tracing::error!(%error, "can't serve a socket for backups outside of the data directory");
        }
        self.node.failure().await
    }

    /// Serves the etcd API in a new directory that only this user can enter, and that lasts as long as the result.
    async fn serve_backups(&self) -> Result<ScratchDir, Failure> {
        // A container with a read-only root has /dev/shm, too, and systemd's PrivateTmp does not hide it.
        let directory =
            ScratchDir::make(Path::new("/dev/shm")).or_else(|_| ScratchDir::make(&std::env::temp_dir()))?;

        let url =
            self.serve(&format!("unix://{}", directory.path().join(SOCKET).display()), &[], None).await?;
        tracing::warn!(
            "to save a backup of the embedded storage, run `pintle ctl --endpoints {url} snapshot save FILE`"
        );
        Ok(directory)
    }

    /// Stops serving the etcd API, and then the member.
    pub(super) async fn close(self) {
        self.stop.cancel();
        self.serving.close();
        self.serving.wait().await;
        self.node.stop().await;
    }

    async fn start_serving(&self, config: &EmbeddedStorage, tls: Option<ServerTls>) -> Result<(), Failure> {
        // A single member becomes the leader at once. A member of a larger cluster can't reach its peers from here.
        let linearized = self.node.linearize().await;
        let known = self.node.members(false).await;
        if known.is_ok_and(|members| members.len() > 1) {
            let text =
                format!("{} is the data directory of a member of a larger cluster", self.directory.display());
            return Err(Failure::with_help(text, MULTI_MEMBER_HELP));
        }

        if let Err(error) = linearized {
            // The API server is not ready until the storage responds.
            tracing::warn!(%error, "the embedded storage does not respond yet; the API server is not ready");
        }

        self.serving.spawn(history::run(self.node.clone(), config.history, self.stop.clone()));

        let mut urls = Vec::new();
        if let Some(socket) = socket(&self.directory) {
            self.serve(&socket, &[], None).await?;
        }
        for url in &config.client_urls {
            urls.push(self.serve(url, &config.client_urls, tls.clone()).await?);
        }

        let node = self.node.clone();
        let stop = self.stop.clone();
        self.serving.spawn(async move { stop.run_until_cancelled(announce(node, urls)).await });
        Ok(())
    }

    /// Serves the etcd API on one of `all` URLs. Returns the URL with the actual port.
    async fn serve(&self, url: &str, all: &[String], tls: Option<ServerTls>) -> Result<String, Failure> {
        let listener = Listener::bind_among(url, all).await;
        let listener = listener.map_err(|error| Failure::with_help(error, URLS_HELP))?;
        let url = listener.url.clone();
        tracing::debug!(%url, "serving the etcd API of the embedded storage");

        let options = etcd_api::Options { has_certificate_users: true, ..etcd_api::Options::default() };
        let services = routes(self.node.clone(), options);
        let services = crate::storage::health::beside(services, self.node.clone());
        let serving = serve(listener, tls, services, self.stop.clone());
        let served_url = url.clone();
        self.serving.spawn(async move {
            if let Err(error) = serving.await {
                tracing::error!(%error, url = served_url, "listener of the embedded storage's etcd API failed; the URL is not served anymore");
            }
        });
        Ok(url)
    }
}

fn options(config: &EmbeddedStorage) -> node::Options {
    node::Options {
        directory: config.directory.clone(),
        name: NAME.to_owned(),
        members: BTreeMap::from([(NAME.to_owned(), vec![PEER_URL.to_owned()])]),
        existing: false,
        token: TOKEN.to_owned(),
        is_disposable: false,
        replaces_lost_member: false,
        is_restarted: crate::restart::is_restarted(),
        timeouts: SINGLE_MEMBER,
        limits: Limits::default(),
        resource_limits: ResourceLimits {
            store: MemoryLimits::embedded(),
            cache_bytes: config.cache_bytes,
            max_cluster_version: config.max_cluster_version,
            log: log::Options { cached_bytes: LOG_CACHE_BYTES, ..log::Options::default() },
            ..ResourceLimits::default()
        },
        since_epoch: clock::since_epoch,
    }
}

/// Publishes the client URLs in the member list.
async fn announce(node: Node, urls: Vec<String>) {
    if let Err(error) = node.announce(NAME, urls).await {
        tracing::warn!(%error, "publishing the client URLs of the embedded storage failed; the member list lacks them");
    }
}

/// URL of the Unix socket; `None`, with a warning, if its path is too long.
fn socket(directory: &Path) -> Option<String> {
    let path = directory.join(SOCKET);
    let Some(text) = path.to_str().filter(|path| path.len() <= SOCKET_PATH_MAX) else {
        tracing::warn!(
            path = %path.display(),
            "the socket of the embedded storage's etcd API is not served: its path is longer than {SOCKET_PATH_MAX} bytes or not \
             UTF-8"
        );
        return None;
    };
    Some(format!("unix://{text}"))
}

fn tls(files: &ClientUrlTls, directory: &Path) -> Result<ServerTls, Failure> {
    let ClientUrlTls { certificate, key, trusted_ca, crl } = files.clone();
    let files = TlsFiles {
        certificate,
        key,
        client_ca: Some(trusted_ca),
        crl,
        crl_copy: Some(directory.join(crate::storage::tls::CLIENT_CRL_COPY)),
        require_client: true,
        ..TlsFiles::default()
    };
    ServerTls::load(files).map_err(|error| Failure::with_help(error, URLS_HELP))
}

fn unusable(directory: &Path, error: &node::StartError) -> Failure {
    let problem = format!("the embedded storage in {} can't be opened: {error}", directory.display());
    match error {
        node::StartError::DataDir(DataDirError::InUse(_)) => Failure::with_help(error, IN_USE_HELP),
        // These name the choices themselves.
        node::StartError::Refused(_) => Failure::Other(problem),
        _ => Failure::with_help(problem, UNUSABLE_HELP),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn socket_is_omitted_if_its_path_is_too_long() {
        assert_eq!(socket(Path::new("data")).as_deref(), Some("unix://data/etcd.sock"));
        assert_eq!(socket(Path::new(&"d".repeat(93))).map(|url| url.len()), Some(7 + 103));
        assert_eq!(socket(Path::new(&"d".repeat(94))), None);
    }
}
