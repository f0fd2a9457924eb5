//! Flags of `pintle-chaos verify`.

use super::gaps::Limits;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use pintle_guarantees::{Options, Scenario};
pub(super) use pintle_input::duration::parse_positive as duration;
use pintle_transport::KubeconfigChoice;
use std::path::PathBuf;
use std::time::Duration;

/// Scenarios that run only on request, because a cluster's policies and controllers react to Pods and CRDs.
const ON_REQUEST: [Scenario; 2] = [Scenario::Pods, Scenario::CustomResources];

const AFTER_HELP: &str = "\
The test needs the permissions of cluster-admin. It writes only to new namespaces named pintle-verify-*, and \
deletes them at the end. The scenario `custom-resources` also creates and deletes a CRD. The Pods of `pods` can't \
run. Ctrl-C ends the load early; the checks and the cleanup still run, but such a run does not pass.

Beside the workload, probes write, get, list and watch through each server, twice in each --pause. A gap is the time \
from one probe until it, or a later one, succeeds.

Exit status: 0 passed, 1 a guarantee is violated or a limit exceeded, 2 an error, an interruption, or nothing was checked.

Examples:
  pintle-chaos verify --kubeconfig admin.conf --duration 10m
  pintle-chaos verify --max-write-gap 2s --max-event-gap 2s --json-file run.json
  pintle-chaos verify --scenarios objects --pause 20ms
  pintle-chaos verify --scenarios objects,pods,custom-resources --objects 2000
  pintle-chaos verify --server https://10.0.0.1:6443 --server https://10.0.0.2:6443";

/// Check the guarantees of the Kubernetes API on any cluster, while you inject faults
#[derive(Debug, clap::Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct Args {
    /// Path to the kubeconfig file [default: $KUBECONFIG, or ~/.kube/config]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// Name of the kubeconfig context to use
    #[arg(long, value_name = "NAME")]
    pub(super) context: Option<String>,
    /// API server to use; can be repeated [default: all contexts with the current user, CA and cluster]
    #[arg(long = "server", value_name = "URL")]
    pub(super) servers: Vec<String>,
    /// Duration of the load, such as 90s or 1h30m
    #[arg(long, default_value = "1m", value_parser = duration)]
    pub(super) duration: Duration,
    /// Parts of the workload to run, separated by commas [default: all but pods and custom-resources]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = scenario())]
    scenarios: Vec<Scenario>,
    /// Mean pause of each client between two requests; a shorter one means more load
    #[arg(long, value_name = "DURATION", default_value = "100ms", value_parser = duration)]
    pause: Duration,
    /// Number of ConfigMaps, of Pods and of custom resources that seldom change, beside a few busy ones
    #[arg(long, value_name = "COUNT", default_value_t = 0, value_parser = clap::value_parser!(u16).range(..=10_000))]
    objects: u16,
    /// Make one in 100 writes of these objects 20 to 320 KiB large
    #[arg(long)]
    large_objects: bool,
    /// Time within which a resourceVersion must not get 410 Gone, below 1m; not for a load balancer [default: not checked]
    #[arg(long, value_name = "DURATION", value_parser = watch_history)]
    watch_history: Option<Duration>,
    /// Seed of the clients' random choices [default: random]
    #[arg(long)]
    seed: Option<u64>,
    /// Time after which a client gives up a request
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = duration)]
    pub(super) request_timeout: Duration,
    /// Time that the cluster gets to recover after the load, and again to remove the namespaces
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = duration)]
    pub(super) settle_timeout: Duration,
    /// Time within which a deleted RoleBinding must stop granting
    #[arg(long, value_name = "DURATION", default_value = "20s", value_parser = duration)]
    revocation_bound: Duration,
    /// Path of the HTML report [default: pintle-verify-ID.html]
    #[arg(long, value_name = "FILE")]
    pub(super) report: Option<PathBuf>,
    /// Also write all requests, responses and watch events to a text file
    #[arg(long, value_name = "FILE")]
    pub(super) log: Option<PathBuf>,
    /// Also write the results to a JSON file
    #[arg(long, value_name = "FILE")]
    pub(super) json_file: Option<PathBuf>,
    /// Mark each line that is appended to this file on the timeline [default: the faults of `pintle dev`]
    #[arg(long, value_name = "FILE")]
    fault_log: Option<PathBuf>,
    #[command(flatten)]
    pub(super) limits: Limits,
}

impl Args {
    pub(super) fn kubeconfig(&self) -> KubeconfigChoice {
        KubeconfigChoice { path: self.kubeconfig.clone(), context: self.context.clone() }
    }

    /// The chosen file, or the one that `pintle dev` keeps beside its kubeconfig.
    pub(super) fn fault_log(&self) -> Option<PathBuf> {
        let of_dev = || {
            let listed = || std::env::split_paths(&std::env::var_os("KUBECONFIG")?).next();
            let kubeconfig = self.kubeconfig.clone().or_else(listed)?;
            Some(kubeconfig.with_file_name("cluster").join("faults.log")).filter(|path| path.is_file())
        };
        self.fault_log.clone().or_else(of_dev)
    }

    /// Settings of the workload. Its namespaces have new names also if the seed is that of an earlier run.
    pub(super) fn options(&self) -> Options {
        let seed = self.seed.unwrap_or_else(|| rand::random::<u32>().into());
        let prefix = format!("pintle-verify-{:06x}", rand::random_range(0..1 << 24));

        let mut options = Options::new(seed, prefix);
        options.pause = self.pause;
        options.request_timeout = self.request_timeout;
        options.settle_timeout = self.settle_timeout;
        options.revocation_bound = self.revocation_bound;
        options.resting_objects = self.objects.into();
        options.watch_history = self.watch_history;
        if self.large_objects {
            options.max_object_bytes = Options::LARGE_OBJECT_BYTES;
        }

        if self.scenarios.is_empty() {
            options.scenarios.retain(|scenario| !ON_REQUEST.contains(scenario));
        } else {
            options.scenarios.retain(|scenario| self.scenarios.contains(scenario));
        }
        options
    }
}

/// kube-apiserver keeps 75 s, and Pintle lists again when its storage watch has stalled for a minute.
fn watch_history(text: &str) -> Result<Duration, String> {
    let history = duration(text).map_err(|error| error.to_string())?;

    if history < Duration::from_secs(60) { Ok(history) } else { Err("expected less than 1m".to_owned()) }
}

fn scenario() -> impl TypedValueParser<Value = Scenario> {
    PossibleValuesParser::new(Scenario::ALL.map(Scenario::name)).map(|name| {
        let found = Scenario::ALL.into_iter().find(|scenario| scenario.name() == name);
        found.expect("the parser accepts only these names")
    })
}
