//! Flags of `pintle-load`.

use crate::api_bench::ApiBenchArgs;
use crate::cluster::ClusterArgs;
use crate::compare::{BareServer, CompareArgs};
use crate::flood_bench::FloodArgs;
use crate::soak::SoakArgs;
use clap::builder::RangedU64ValueParser;
use clap::{Args, Parser, Subcommand, ValueEnum};
use pintle_transport::{ApiEndpoint, EndpointError, EndpointFlags, KubeconfigChoice};
use std::path::PathBuf;
use std::time::Duration;

/// Timeout of a new connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// Generate load on any Kubernetes API server, and measure it
#[derive(Debug, Parser)]
#[command(
    name = "pintle-load",
    version,
    after_help = "All objects are created in namespaces named load-* with the label app.kubernetes.io/managed-by=pintle-load.
`pintle-load clean` deletes only namespaces, CRDs, webhooks, policies, Nodes and their Leases with that label.

Examples with the kubeconfig of `pintle dev`:
  export KUBECONFIG=.pintle/kubeconfig
  pintle-load create --kind pod --count 5000 --pid $(pgrep -x pintle)
  pintle-load list --kind pod --count 5000 --rounds 20 --encoding protobuf --pid ..
  pintle-load lease --clients 64 --seconds 10 --pid ..
  pintle-load watch --all-watchers 300 --narrow-watchers 9700 --connections 112 --rate 100 --stuck 1 --slow 1 --pid ..
  pintle-load idle --watchers 10000 --connections 112 --pid ..
  pintle-load cluster --nodes 500 --pid ..
  pintle-load soak --plot soak.html --pid ..

CPU time and memory are measured for the processes in --pid: the API server, and its storage if that is another process."
)]
pub(crate) struct LoadArgs {
    #[command(subcommand)]
    pub(crate) work: Work,
    #[command(flatten)]
    pub(crate) endpoint: EndpointArgs,
    #[command(flatten)]
    pub(crate) report: OutputArgs,
}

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

/// Output of results
#[derive(Args, Clone, Debug, Default, PartialEq)]
pub(crate) struct OutputArgs {
    /// IDs of processes whose CPU time and memory are measured
    #[arg(long = "pid", global = true, value_name = "PID", value_delimiter = ',')]
    pub(crate) pids: Vec<u32>,
    /// Write all results to a JSON file
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) json_file: Option<PathBuf>,
    /// Write plots of latency, memory and CPU usage to an HTML file
    #[arg(long, global = true, value_name = "FILE.html")]
    pub(crate) plot: Option<PathBuf>,
    /// Exit successfully even if requests have failed
    #[arg(long, global = true)]
    pub(crate) allow_errors: bool,
}

/// Type of load
#[derive(Debug, Subcommand)]
pub(crate) enum Work {
    /// Create objects with unique names
    Create(Requests),
    /// Update objects (PUT), each client its own
    Update(Requests),
    /// Change an annotation (merge patch), each client its own object
    Patch(Requests),
    /// Get single objects
    Get(Requests),
    /// List all objects, with pagination if --limit is set
    List(Lists),
    /// Renew Leases (PUT), each client its own, as kubelets do
    Lease(Requests),
    /// Deliver events to watchers of all objects and of single objects
    Watch(Fanout),
    /// Keep watches open without events
    Idle(Idle),
    /// Probe /livez during requests with the largest objects that the API accepts
    Livez(Livez),
    /// Create objects, and keep them
    Fill(Requests),
    /// Create CustomResourceDefinitions, and wait until they are established
    #[command(name = "definitions")]
    Crds(Crds),
    /// Play the kubelets, the scheduler and the controllers of a cluster
    Cluster(ClusterArgs),
    /// Keep the live data constant for hours, and fail if memory, disk or anything else grows
    Soak(SoakArgs),
    /// Start several API servers, and compare the costs of the same requests
    Compare(CompareArgs),
    /// One of the processes with which `compare` measures its limit
    #[command(hide = true)]
    BareServer(BareServer),
    /// Start an API server, and measure its CPU time for reads and writes of a Pod
    ApiBench(ApiBenchArgs),
    /// Start API servers, and measure the latency of one client while another one floods them
    FloodBench(FloodArgs),
    /// Delete all namespaces and objects that this program has created
    Clean,
}

/// Encoding of requests and responses
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Encoding {
    /// JSON, as used by kubectl
    #[default]
    Json,
    /// Protobuf, as used by controllers and kubelets
    Protobuf,
}

/// Kind of objects
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Kind {
    /// ConfigMaps
    #[default]
    Configmap,
    /// Pods, about 4 KB including defaults
    Pod,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct Requests {
    /// Kind of objects
    #[arg(long, value_enum, default_value_t)]
    pub(crate) kind: Kind,
    /// Padding of each object, in bytes
    #[arg(long, default_value_t = 700)]
    pub(crate) size: usize,
    /// Number of concurrent clients
    #[arg(long, default_value_t = 64, value_parser = at_least_one())]
    pub(crate) clients: usize,
    /// Number of connections that the clients share
    #[arg(long, default_value_t = 4, value_parser = at_least_one())]
    pub(crate) connections: usize,
    /// Number of requests, instead of --seconds
    #[arg(long)]
    pub(crate) count: Option<u64>,
    /// Duration of the test
    #[arg(long, default_value_t = 10.0, value_parser = positive)]
    pub(crate) seconds: f64,
    /// Number of namespaces
    #[arg(long, default_value_t = 10, value_parser = at_least_one())]
    pub(crate) namespaces: usize,
    /// Encoding of requests and responses
    #[arg(long, value_enum, default_value_t)]
    pub(crate) encoding: Encoding,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct Lists {
    #[command(flatten)]
    pub(crate) objects: Requests,
    /// Number of lists
    #[arg(long, default_value_t = 10)]
    pub(crate) rounds: u64,
    /// Number of objects per page; 0 disables pagination
    #[arg(long, default_value_t = 0)]
    pub(crate) limit: u64,
    /// Accept gzip compression
    #[arg(long)]
    pub(crate) gzip: bool,
    /// resourceVersion parameter; empty for the most recent one
    #[arg(long, default_value = "")]
    pub(crate) resource_version: String,
}

/// Selection of the single object that a watcher receives
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum By {
    /// Namespace that contains only this object
    #[default]
    Namespace,
    /// Field selector for the name
    Name,
    /// Field selector for the node name, as used by kubelets; the objects are Pods
    Node,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct Fanout {
    /// Number of watchers of all objects
    #[arg(long, default_value_t = 1000)]
    pub(crate) all_watchers: usize,
    /// Number of watchers of a single object, evenly distributed over the objects
    #[arg(long, default_value_t = 0)]
    pub(crate) narrow_watchers: usize,
    /// Selection of the single object
    #[arg(long, value_enum, default_value_t)]
    pub(crate) by: By,
    /// Number of connections that the watchers share
    #[arg(long, default_value_t = 12, value_parser = at_least_one())]
    pub(crate) connections: usize,
    /// Number of objects, which are updated in turn
    #[arg(long, default_value_t = 100, value_parser = at_least_one())]
    pub(crate) objects: usize,
    /// Number of updates per second
    #[arg(long, default_value_t = 100.0, value_parser = positive)]
    pub(crate) rate: f64,
    /// Duration of the test
    #[arg(long, default_value_t = 20.0, value_parser = positive)]
    pub(crate) seconds: f64,
    /// Padding of each object, in bytes
    #[arg(long, default_value_t = 900)]
    pub(crate) size: usize,
    /// Number of watchers of all objects that never read, each on its own connection
    #[arg(long, default_value_t = 0)]
    pub(crate) stuck: usize,
    /// Number of watchers of all objects that read slowly, each on its own connection
    #[arg(long, default_value_t = 0)]
    pub(crate) slow: usize,
    /// Number of bytes per second that slow watchers read
    #[arg(long, default_value_t = 1024)]
    pub(crate) slow_bytes: u64,
    /// Encoding of requests and responses
    #[arg(long, value_enum, default_value_t)]
    pub(crate) encoding: Encoding,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct Idle {
    /// Number of watchers
    #[arg(long, default_value_t = 10_000, value_parser = at_least_one())]
    pub(crate) watchers: usize,
    /// Number of connections that the watchers share
    #[arg(long, default_value_t = 112, value_parser = at_least_one())]
    pub(crate) connections: usize,
    /// Duration of the test
    #[arg(long, default_value_t = 20.0, value_parser = positive)]
    pub(crate) seconds: f64,
    /// Encoding of requests and responses
    #[arg(long, value_enum, default_value_t)]
    pub(crate) encoding: Encoding,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct Livez {
    /// Duration of the test
    #[arg(long, default_value_t = 20.0, value_parser = positive)]
    pub(crate) seconds: f64,
    /// Maximum latency of a probe, in milliseconds
    #[arg(long, default_value_t = 100, value_name = "MILLISECONDS")]
    pub(crate) latency_max: u64,
    /// Number of keys per ConfigMap; with the default, it fits with its managed fields into etcd's request limit of 1.5
    /// MiB
    #[arg(long, default_value_t = 70_000, value_parser = RangedU64ValueParser::<usize>::new().range(1..=1_000_000))]
    pub(crate) keys: usize,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct Crds {
    /// Number of CRDs
    #[arg(long, default_value_t = 1000, value_parser = at_least_one())]
    pub(crate) count: usize,
    /// Size of each CRD in JSON, in bytes
    #[arg(long, default_value_t = 50_000)]
    pub(crate) size: usize,
    /// Number of concurrent clients, each on its own connection
    #[arg(long, default_value_t = 4, value_parser = at_least_one())]
    pub(crate) clients: usize,
}

pub(crate) fn at_least_one() -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..)
}

pub(crate) fn positive(text: &str) -> Result<f64, String> {
    let number: f64 = text.parse().map_err(|_| "expected a number".to_owned())?;
    if number > 0.0 && number.is_finite() { Ok(number) } else { Err("must be greater than 0".to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn command_line_is_valid_and_rejects_invalid_values() {
        LoadArgs::command().debug_assert();
        let parse_error = |words: &str| LoadArgs::try_parse_from(words.split(' ')).unwrap_err().to_string();
        for words in [
            "load get --clients 0",
            "load watch --rate 0",
            "load watch --seconds inf",
            "load idle --watchers 0",
            "load soak --rate 1e-30",
            "load soak --judge keys",
        ] {
            assert!(parse_error(words).contains("invalid value"), "{words}");
        }
        assert!(parse_error("load get --server https://a --client-certificate c").contains("--client-key"));
        assert!(parse_error("load get --token-file t").contains("--server"));
        assert!(parse_error("load get --server https://a --kubeconfig k").contains("cannot be used with"));
        LoadArgs::try_parse_from("load get --clients 1 --seconds 0.5 --pid 1,2 --pid 3".split(' ')).unwrap();
    }
}
