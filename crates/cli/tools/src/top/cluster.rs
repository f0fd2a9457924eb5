//! Asks the API servers of a cluster for their reports.

use super::args::{Query, View};
use crate::api_client::{ApiClient, ApiError};
use crate::apiservers::{SERVICE_NAME, endpoints};
use futures_util::future::{join, join_all};
use pintle_reports::top::{ClientsReport, StorageReport};
use pintle_transport::EndpointError;
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Time after which the endpoints are read again, and servers that have failed are asked again.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(30);
/// Time for which one server may hold up the accounts of all.
const CLIENTS_TIMEOUT: Duration = Duration::from_secs(20);

/// The API servers of a cluster.
#[derive(Debug)]
pub(super) struct Cluster {
    /// The server of the kubeconfig. It may be a load balancer.
    entry: ApiClient,
    /// URLs from the command line; if there are none, the endpoints are used.
    named: Vec<String>,
    peers: Vec<Peer>,
    discovered: Option<Instant>,
    /// Why the list of servers may be incomplete.
    discovery_warning: Option<String>,
}

#[derive(Debug)]
struct Peer {
    url: String,
    /// Its client, or why it is not asked until the next discovery.
    client: Result<ApiClient, String>,
}

/// The reports of one moment.
#[derive(Debug)]
pub(super) struct Reading {
    pub(super) data: Data,
    /// The servers that have responded.
    pub(super) servers: Vec<String>,
    /// The servers that are not included, and why.
    pub(super) missing: Vec<String>,
}

#[derive(Debug)]
pub(super) enum Data {
    Clients(Vec<ClientsReport>),
    Storage(StorageReport),
}

impl Reading {
    /// What a view of this reading lacks.
    pub(super) fn warnings(&self, view: View) -> Vec<String> {
        let Data::Storage(storage) = &self.data else { return self.missing.clone() };
        let hidden = match view {
            View::Clients | View::Resources => 0,
            View::Namespaces => storage.namespaces.hidden,
            View::Largest => storage.largest.hidden,
            View::Written => storage.written.hidden,
        };
        if hidden == 0 {
            return Vec::new();
        }
        vec![format!("rows left out because you may neither get nor list them: {hidden}")]
    }
}

impl Cluster {
    /// # Errors
    /// If no credentials may be sent to one of the `named` servers.
    pub(super) fn new(entry: ApiClient, named: &[String]) -> Result<Cluster, EndpointError> {
        for url in named {
            entry
                .of_peer(url, None)
                .map_err(|error| EndpointError::Invalid(format!("--apiservers: {error}")))?;
        }
        Ok(Cluster {
            entry,
            named: named.to_vec(),
            peers: Vec::new(),
            discovered: None,
            discovery_warning: None,
        })
    }

    /// Gets the credentials, without a time limit: a plugin may wait for its user.
    pub(super) async fn log_in(&self) -> Result<(), EndpointError> {
        self.entry.log_in().await
    }

    /// # Errors
    /// That of the kubeconfig's server, if no server has responded.
    pub(super) async fn read(&mut self, query: Query) -> Result<Reading, ApiError> {
        let window = query.window_seconds;
        if !query.is_storage {
            return self.read_clients(&format!("/debug/top?window={window}")).await;
        }

        // All servers have the same storage.
        let storage = report(&self.entry, &format!("/debug/top?view=storage&window={window}")).await?;
        let servers = vec![self.entry.url().to_owned()];
        Ok(Reading { data: Data::Storage(storage), servers, missing: Vec::new() })
    }

    async fn read_clients(&mut self, path: &str) -> Result<Reading, ApiError> {
        if self.discovered.is_none_or(|discovered| discovered.elapsed() >= DISCOVERY_INTERVAL) {
            self.discover().await;
        }

        let of_peers = join_all(self.peers.iter_mut().map(|peer| peer.read(path)));
        let (of_entry, of_peers) = join(in_time(&self.entry, report(&self.entry, path)), of_peers).await;
        let mut reports: Vec<ClientsReport> = of_peers.into_iter().flatten().collect();

        let mut missing = Vec::new();
        let is_standalone = of_entry.as_ref().is_ok_and(|report: &ClientsReport| report.standalone);
        if !is_standalone {
            missing.extend(self.discovery_warning.clone());
        }
        match of_entry {
            Ok(report) => reports.push(report),
            Err(error) if reports.is_empty() => return Err(error),
            Err(error) => missing.push(format!("{} is not included: {}", self.entry.url(), reason(error))),
        }

        // The kubeconfig's server is usually one of the others, too.
        reports.sort_by(|a, b| a.instance.cmp(&b.instance));
        reports.dedup_by(|a, b| a.instance == b.instance);
        let servers: Vec<String> =
            reports.iter().map(|report| format!("https://{}", report.server)).collect();

        for peer in self.peers.iter().filter(|peer| !servers.contains(&peer.url)) {
            if let Err(reason) = &peer.client {
                missing.push(format!("{} is not included: {reason}", peer.url));
            }
        }
        Ok(Reading { data: Data::Clients(reports), servers, missing })
    }

    /// If the endpoints can't be read, the servers of the last discovery stay.
    async fn discover(&mut self) {
        let mut urls: Vec<String> = self.named.clone();
        let mut certificate_name = None;
        self.discovery_warning = None;

        if urls.is_empty() {
            certificate_name = Some(SERVICE_NAME);
            let found = in_time(&self.entry, endpoints(&self.entry)).await.map_err(reason);
            urls = found.unwrap_or_else(|reason| {
                self.discovery_warning =
                    Some(format!("other API servers may be missing; name them with --apiservers: {reason}"));
                self.peers.iter().map(|peer| peer.url.clone()).collect()
            });
        }

        let peer = |url: String| {
            let client = self.entry.of_peer(&url, certificate_name).map_err(|error| error.to_string());
            Peer { url, client }
        };
        self.peers = urls.into_iter().map(peer).collect();
        self.discovered = Some(Instant::now());
    }
}

impl Peer {
    async fn read(&mut self, path: &str) -> Option<ClientsReport> {
        let client = self.client.as_ref().ok()?;
        match in_time(client, report(client, path)).await {
            Ok(report) => Some(report),
            Err(error) => {
                self.client = Err(reason(error));
                None
            }
        }
    }
}

async fn report<T: DeserializeOwned>(client: &ApiClient, path: &str) -> Result<T, ApiError> {
    let body = client.get(path).await?;
    serde_json::from_slice(&body).map_err(|error| client.failed(error))
}

async fn in_time<T>(
    client: &ApiClient,
    work: impl Future<Output = Result<T, ApiError>>,
) -> Result<T, ApiError> {
    timeout(CLIENTS_TIMEOUT, work).await.map_err(|_| client.failed("no response in time"))?
}

/// Text of an error, without the URL.
fn reason(error: ApiError) -> String {
    match error {
        ApiError::Request { reason, .. } => reason,
        ApiError::Status { code: http::StatusCode::NOT_FOUND, .. } => {
            "it does not serve /debug/top".to_owned()
        }
        error => error.to_string(),
    }
}
