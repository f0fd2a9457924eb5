//! What the flags of several commands share: the server to connect to, and parsers of numbers.

use crate::client::Client;
use crate::failure::Failure;
use clap::Args;
use clap::builder::RangedU64ValueParser;
use pintle_soak::Call;
use pintle_transport::{ApiEndpoint, EndpointError, EndpointFlags, KubeconfigChoice};
use std::path::PathBuf;
use std::time::Duration;

/// Timeout of a new connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// Location and credentials of the API server
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct EndpointArgs {
    /// Path to the kubeconfig file; default: $KUBECONFIG or ~/.kube/config
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// Name of the kubeconfig context to use
    #[arg(long, global = true, value_name = "NAME", conflicts_with = "server")]
    pub(crate) context: Option<String>,
    /// Address of the API server, instead of a kubeconfig
    #[arg(long, global = true, value_name = "URL", conflicts_with = "kubeconfig")]
    pub(crate) server: Option<String>,
    /// CA certificate that verifies --server (PEM)
    #[arg(long, global = true, value_name = "FILE", requires = "server")]
    pub(crate) ca_file: Option<PathBuf>,
    /// Client certificate for --server (PEM)
    #[arg(long, global = true, value_name = "FILE", requires = "server", requires = "client_key")]
    pub(crate) client_certificate: Option<PathBuf>,
    /// Private key of --client-certificate (PEM)
    #[arg(long, global = true, value_name = "FILE", requires = "server", requires = "client_certificate")]
    pub(crate) client_key: Option<PathBuf>,
    /// File with a bearer token for --server
    #[arg(long, global = true, value_name = "FILE", requires = "server")]
    pub(crate) token_file: Option<PathBuf>,
    /// Do not verify the certificate of --server
    #[arg(long, global = true, requires = "server")]
    pub(crate) insecure_skip_tls_verify: bool,
}

impl EndpointArgs {
    /// Whether any of these flags is set. Those that are not checked require --server.
    pub(crate) fn is_set(&self) -> bool {
        self.kubeconfig.is_some() || self.context.is_some() || self.server.is_some()
    }

    /// Reads the flags, and a kubeconfig unless --server is set.
    pub(crate) fn endpoint(&self) -> Result<ApiEndpoint, EndpointError> {
        let Some(server) = &self.server else {
            let choice = KubeconfigChoice { path: self.kubeconfig.clone(), context: self.context.clone() };
            return ApiEndpoint::load(&choice, CONNECT_TIMEOUT);
        };

        let flags = EndpointFlags {
            server: server.clone(),
            ca_file: self.ca_file.clone(),
            insecure_skip_tls_verify: self.insecure_skip_tls_verify,
            client_certificate: self.client_certificate.clone(),
            client_key: self.client_key.clone(),
            token_file: self.token_file.clone(),
        };
        ApiEndpoint::of_flags(&flags, CONNECT_TIMEOUT)
    }
}

/// The server that the flags name.
pub(crate) async fn endpoint(args: &EndpointArgs) -> Result<ApiEndpoint, Failure> {
    let endpoint = args.endpoint()?;
    warn_if_not_optimized(&endpoint).await?;
    Ok(endpoint)
}

/// Warns about a Pintle server without a build date, which only release builds have.
async fn warn_if_not_optimized(endpoint: &ApiEndpoint) -> Result<(), Failure> {
    let response = Client::connect(endpoint).await?.request(&Call::get("/version")).await?;
    if let Ok(version) = pintle_meta::value::parse(&response.body)
        && version.text_at(&["gitVersion"]).ends_with("+pintle")
        && version.text_at(&["buildDate"]).is_empty()
    {
        eprintln!("warning: the server has no build date, so it is probably not optimized");
        eprintln!("help: measure a release build of the server");
    }
    Ok(())
}

pub(crate) fn at_least_one() -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..)
}

pub(crate) fn positive(text: &str) -> Result<f64, String> {
    let number: f64 = text.parse().map_err(|_| "expected a number".to_owned())?;
    if number > 0.0 && number.is_finite() { Ok(number) } else { Err("must be greater than 0".to_owned()) }
}

/// The value as it is written on the command line.
pub(crate) fn value_name(value: &impl clap::ValueEnum) -> String {
    value.to_possible_value().expect("no variant is skipped").get_name().to_owned()
}
