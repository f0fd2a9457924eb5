//! The rows of the comparison.

use super::args::CompareArgs;
use crate::encoding::Encoding;
use crate::fanout::{self, By, Fanout};
use crate::listing::Listing;
use clap::ValueEnum;

/// Duration of a row with a fixed rate at the scale 1.
const SECONDS: f64 = 10.0;
/// Padding that gives an event 1.5 KB.
const EVENT_PADDING: usize = 900;
/// Number of connections that watchers share.
const SHARED_CONNECTIONS: usize = 12;
/// Number of watches on a connection that fails over: about those of a kubelet.
const FAILOVER_WATCHES: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Row {
    /// Event of 1.5 KB to a watcher on one of 12 connections, at 30 writes a second
    Events,
    /// The same with a connection for each watcher, at 15 writes a second
    SingleEvents,
    /// The same with 12 connections, at 1,000 writes a second
    BusyEvents,
    /// Create a ConfigMap of 1 KB
    CreateConfigmap,
    /// Create a Pod in JSON
    CreatePod,
    /// Create a Pod in protobuf, as controllers do
    CreatePodProtobuf,
    /// Strategic merge patch of a Pod's status, with a response in protobuf, as kubelets do
    PatchStatus,
    /// Renew a Lease in protobuf. It is not the Lease of a node, so it is not held
    RenewLease,
    /// Change a Deployment with server-side apply
    ApplyDeployment,
    /// Create a custom resource with validation rules
    CreateCustom,
    /// Change that custom resource with server-side apply
    ApplyCustom,
    /// Get each Pod in turn
    GetPod,
    /// List all Pods in JSON
    ListJson,
    /// List all Pods in protobuf
    ListProtobuf,
    /// List by a label that no Pod has
    ListByLabel,
    /// list-json as a streaming list
    StreamJson,
    /// list-protobuf as a streaming list
    StreamProtobuf,
    /// list-by-label as a streaming list
    StreamByLabel,
    /// Create a ConfigMap or a Secret of 1 KB, which keeps two storage clusters equally busy
    TwoResources,
    /// Request of `pintle-load cluster`, with its events; each round adds another cluster
    Cluster,
    /// Kill an API server with all watchers, 10 on each connection, and resume them on the others; once, at the end
    Failover,
}

/// What a row sends.
#[derive(Clone, Debug)]
pub(super) enum Load {
    Events(Fanout),
    /// With the requests per second; `None` for as many as the clients can send.
    Requests(Operation, Option<u32>),
    Cluster,
}

/// The request that clients repeat.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Operation {
    CreateConfigMap,
    CreateConfigMapOrSecret,
    CreatePod(Encoding),
    PatchStatus,
    RenewLease,
    ApplyDeployment,
    CreateCustom,
    ApplyCustom,
    GetPod,
    List(Encoding, Listing),
    ListByLabel(Listing),
}

/// What a batch does to the server.
#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Access {
    Read,
    Write,
}

impl Row {
    /// The busy events need a core for the clients alone, and the last rows are for certain shapes.
    pub(super) fn defaults() -> Vec<Row> {
        let optional = [Row::BusyEvents, Row::TwoResources, Row::Cluster, Row::Failover];
        Row::value_variants().iter().copied().filter(|row| !optional.contains(row)).collect()
    }

    pub(super) fn is_list(self) -> bool {
        matches!(
            self,
            Row::ListJson
                | Row::ListProtobuf
                | Row::ListByLabel
                | Row::StreamJson
                | Row::StreamProtobuf
                | Row::StreamByLabel
        )
    }

    /// Its value in `--rows`.
    pub(super) fn name(self) -> String {
        self.to_possible_value().expect("no variant is skipped").get_name().to_owned()
    }

    pub(super) fn title(self) -> &'static str {
        match self {
            Row::Events => "event, shared connections",
            Row::SingleEvents => "event, a connection each",
            Row::BusyEvents => "event, 1,000 writes a second",
            Row::CreateConfigmap => "create a ConfigMap",
            Row::CreatePod => "create a Pod, JSON",
            Row::CreatePodProtobuf => "create a Pod, protobuf",
            Row::PatchStatus => "patch a Pod's status",
            Row::RenewLease => "renew a Lease",
            Row::ApplyDeployment => "apply a Deployment",
            Row::CreateCustom => "create a custom resource",
            Row::ApplyCustom => "apply a custom resource",
            Row::GetPod => "get a Pod",
            Row::ListJson => "list Pods, JSON",
            Row::ListProtobuf => "list Pods, protobuf",
            Row::ListByLabel => "list by a label, no match",
            Row::StreamJson => "streaming list, JSON",
            Row::StreamProtobuf => "streaming list, protobuf",
            Row::StreamByLabel => "streaming list, no match",
            Row::TwoResources => "create a ConfigMap or a Secret",
            Row::Cluster => "request of a simulated cluster",
            Row::Failover => "resume all watches after a kill",
        }
    }

    /// One for each line of the results. The failover can't be repeated, and has none.
    pub(super) fn loads(self, args: &CompareArgs) -> Vec<Load> {
        let operation = match self {
            Row::Events => return vec![Load::Events(events(args, SHARED_CONNECTIONS, 30.0))],
            Row::SingleEvents => return vec![Load::Events(events(args, args.watchers, 15.0))],
            Row::BusyEvents => return vec![Load::Events(events(args, SHARED_CONNECTIONS, 1000.0))],
            Row::Cluster => return vec![Load::Cluster],
            Row::Failover => return Vec::new(),
            Row::CreateConfigmap => Operation::CreateConfigMap,
            Row::CreatePod => Operation::CreatePod(Encoding::Json),
            Row::CreatePodProtobuf => Operation::CreatePod(Encoding::Protobuf),
            Row::PatchStatus => Operation::PatchStatus,
            Row::RenewLease => Operation::RenewLease,
            Row::ApplyDeployment => Operation::ApplyDeployment,
            Row::CreateCustom => Operation::CreateCustom,
            Row::ApplyCustom => Operation::ApplyCustom,
            Row::GetPod => Operation::GetPod,
            Row::ListJson => Operation::List(Encoding::Json, Listing::Plain),
            Row::ListProtobuf => Operation::List(Encoding::Protobuf, Listing::Plain),
            Row::ListByLabel => Operation::ListByLabel(Listing::Plain),
            Row::StreamJson => Operation::List(Encoding::Json, Listing::Streaming),
            Row::StreamProtobuf => Operation::List(Encoding::Protobuf, Listing::Streaming),
            Row::StreamByLabel => Operation::ListByLabel(Listing::Streaming),
            Row::TwoResources => Operation::CreateConfigMapOrSecret,
        };

        let mut loads = vec![Load::Requests(operation, None)];
        if args.rate.is_some() && !self.is_list() {
            loads.push(Load::Requests(operation, args.rate));
        }
        loads
    }
}

impl Operation {
    pub(super) fn access(self) -> Access {
        match self {
            Operation::GetPod | Operation::List(..) | Operation::ListByLabel(_) => Access::Read,
            _ => Access::Write,
        }
    }

    /// Number of requests of all clients, at least one.
    pub(super) fn requests(self, rate: Option<u32>, scale: f64) -> usize {
        let unscaled = match (self, rate) {
            (_, Some(rate)) => f64::from(rate) * SECONDS,
            (Operation::List(..), None) => 10.0,
            (Operation::GetPod, None) => 20_000.0,
            (_, None) => 5000.0,
        };
        ((unscaled * scale) as usize).max(1)
    }
}

/// Watchers of one object each, and one write to each object.
pub(super) fn failover(args: &CompareArgs) -> Fanout {
    let events = events(args, args.watchers.div_ceil(FAILOVER_WATCHES), 1024.0);
    let seconds = events.objects as f64 / events.rate;
    Fanout { all_watchers: 0, narrow_watchers: args.watchers, seconds, ..events }
}

fn events(args: &CompareArgs, connections: usize, rate: f64) -> Fanout {
    // Even the smallest scale has one write.
    let seconds = f64::max(SECONDS * args.scale, 1.5 / rate);

    Fanout {
        all_watchers: args.watchers,
        narrow_watchers: 0,
        by: By::Name,
        connections: connections.min(args.watchers),
        objects: fanout::WRITES_MAX,
        rate,
        seconds,
        size: EVENT_PADDING,
        stuck: 0,
        slow: 0,
        slow_bytes: 0,
        encoding: Encoding::Json,
    }
}
