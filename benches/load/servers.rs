//! The API servers under test: the flags that name them, and the other servers of their cluster in the kubeconfig.

use crate::args::duration;
use crate::client::{Client, request_timeout};
use crate::failure::Failure;
use crate::progress::note;
use clap::Args;
use pintle_meta::Object;
use pintle_soak::Call;
use pintle_transport::{ApiEndpoint, EndpointError, EndpointFlags, KubeconfigChoice};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::timeout;

const CREDENTIALS: [&str; 4] = ["ca_file", "client_certificate", "token_file", "insecure_skip_tls_verify"];
/// Time in which a server that only the kubeconfig names must respond to be used.
const SIBLING_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Servers")]
pub(crate) struct EndpointArgs {
    /// Path to the kubeconfig file; default: $KUBECONFIG or ~/.kube/config
    #[arg(long, global = true, value_name = "FILE", conflicts_with_all = CREDENTIALS)]
    kubeconfig: Option<PathBuf>,
    /// Context of the kubeconfig; can be repeated. Default: the current one, and all others of the same cluster and user
    #[arg(long, global = true, value_name = "NAME", conflicts_with_all = CREDENTIALS)]
    context: Vec<String>,
    /// Address of an API server; can be repeated. Without the following flags, the kubeconfig has the credentials
    #[arg(long, global = true, value_name = "URL", value_delimiter = ',')]
    server: Vec<String>,
    /// CA certificate that verifies --server (PEM)
    #[arg(long, global = true, value_name = "FILE", requires = "server")]
    ca_file: Option<PathBuf>,
    /// Client certificate for --server (PEM)
    #[arg(long, global = true, value_name = "FILE", requires = "server", requires = "client_key")]
    client_certificate: Option<PathBuf>,
    /// Private key of --client-certificate (PEM)
    #[arg(long, global = true, value_name = "FILE", requires = "server", requires = "client_certificate")]
    client_key: Option<PathBuf>,
    /// File with a bearer token for --server
    #[arg(long, global = true, value_name = "FILE", requires = "server")]
    token_file: Option<PathBuf>,
    /// Do not verify the certificate of --server
    #[arg(long, global = true, requires = "server")]
    insecure_skip_tls_verify: bool,
    /// Longest wait for a response, or for an event that is due [default: 1m]
    #[arg(long, global = true, value_name = "DURATION", value_parser = duration)]
    pub(crate) request_timeout: Option<Duration>,
}

impl EndpointArgs {
    /// Whether a flag names a server. The flags with credentials require --server.
    pub(crate) fn is_set(&self) -> bool {
        self.kubeconfig.is_some() || !self.context.is_empty() || !self.server.is_empty()
    }

    /// The servers that the flags name, or that of the current context. All respond, and belong to one cluster.
    pub(crate) async fn named(&self) -> Result<Vec<ApiEndpoint>, Failure> {
        let endpoints = self.endpoints()?;
        warn_if_not_optimized(&endpoints[0]).await?;

        for other in &endpoints[1..] {
            check_same_cluster(&endpoints[0], other).await?;
        }
        Ok(endpoints)
    }

    /// The same. Without --context and --server, it adds the other servers of the cluster that the kubeconfig has.
    pub(crate) async fn all(&self) -> Result<Vec<ApiEndpoint>, Failure> {
        let mut endpoints = self.named().await?;
        if !self.context.is_empty() || !self.server.is_empty() {
            return Ok(endpoints);
        }

        let first = endpoints[0].clone();
        for url in first.siblings() {
            let check = async {
                let other = first.with_server(url)?;
                if endpoints.iter().all(|known| known.url() != other.url()) {
                    check_same_cluster(&first, &other).await?;
                    endpoints.push(other);
                }
                Ok(())
            };
            if let Err(failure) =
                timeout(SIBLING_TIMEOUT, check).await.unwrap_or(Err(Failure::Timeout(SIBLING_TIMEOUT)))
            {
                note(format_args!("warning: another server of the kubeconfig gets no load: {failure}"));
            }
        }
        Ok(endpoints)
    }

    fn endpoints(&self) -> Result<Vec<ApiEndpoint>, Failure> {
        // A request that times out while it connects is then known not to be sent.
        let connect_timeout = request_timeout() / 2;
        let of_context = |context: Option<&String>| {
            let choice = KubeconfigChoice { path: self.kubeconfig.clone(), context: context.cloned() };
            ApiEndpoint::load(&choice, connect_timeout)
        };

        let endpoints: Result<_, EndpointError> = match (self.server.as_slice(), self.context.as_slice()) {
            ([], []) => of_context(None).map(|endpoint| vec![endpoint]),
            ([], contexts) => contexts.iter().map(|context| of_context(Some(context))).collect(),
            ([first, others @ ..], [] | [_]) => {
                let first = match self.credentials(first) {
                    Some(flags) => ApiEndpoint::of_flags(&flags, connect_timeout)?,
                    None => of_context(self.context.first())?.with_server(first)?,
                };
                [Ok(first.clone())]
                    .into_iter()
                    .chain(others.iter().map(|url| first.with_server(url)))
                    .collect()
            }
            _ => {
                return Err(Failure::Wrong(
                    "--server takes the credentials of one --context only".to_owned(),
                ));
            }
        };
        Ok(endpoints?)
    }

    /// `None` if no flag has credentials, so that those of the kubeconfig apply.
    fn credentials(&self, server: &str) -> Option<EndpointFlags> {
        let files = [&self.ca_file, &self.client_certificate, &self.token_file];
        if files.iter().all(|file| file.is_none()) && !self.insecure_skip_tls_verify {
            return None;
        }
        Some(EndpointFlags {
            server: server.to_owned(),
            ca_file: self.ca_file.clone(),
            insecure_skip_tls_verify: self.insecure_skip_tls_verify,
            client_certificate: self.client_certificate.clone(),
            client_key: self.client_key.clone(),
            token_file: self.token_file.clone(),
        })
    }
}

/// The UID of the namespace `default` identifies a cluster.
async fn check_same_cluster(first: &ApiEndpoint, other: &ApiEndpoint) -> Result<(), Failure> {
    let get = Call::get("/api/v1/namespaces/default");
    let namespace = async |endpoint| Client::connect(endpoint).await?.fetch(&get).await;
    if namespace(first).await?.uid() == namespace(other).await?.uid() {
        return Ok(());
    }
    Err(Failure::Wrong(format!(
        "{} and {} belong to different clusters\nhelp: name the servers of one cluster with --context or --server",
        first.url(),
        other.url()
    )))
}

/// Warns about a Pintle server without a build date, which only release builds have.
async fn warn_if_not_optimized(endpoint: &ApiEndpoint) -> Result<(), Failure> {
    let response = Client::connect(endpoint).await?.request(&Call::get("/version")).await?;
    if let Ok(version) = pintle_meta::value::parse(&response.body)
        && version.text_at(&["gitVersion"]).ends_with("+pintle")
        && version.text_at(&["buildDate"]).is_empty()
    {
        note("warning: the server has no build date, so it is probably not optimized");
        note("help: measure a release build of the server");
    }
    Ok(())
}
