//! The rows of the comparison.

use super::CompareArgs;
use super::counter::Access;
use crate::args::{By, Encoding, Fanout};
use crate::fanout;
use clap::ValueEnum;

/// Duration of a row of events at the scale 1.
const WATCH_SECONDS: f64 = 10.0;
/// Padding that gives an event 1.5 KB.
const EVENT_PADDING: usize = 900;
/// Number of connections that watchers share.
const SHARED_CONNECTIONS: usize = 12;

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
    /// Renew a Lease in protobuf, as kubelets do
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
}

/// What a row sends.
#[derive(Clone, Debug)]
pub(super) enum Load {
    Events(Fanout),
    Requests(Operation),
}

/// The request that clients repeat.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Operation {
    CreateConfigMap,
    CreatePod(Encoding),
    PatchStatus,
    RenewLease,
    ApplyDeployment,
    CreateCustom,
    ApplyCustom,
    GetPod,
    List(Encoding),
    ListByLabel,
}

impl Row {
    /// The busy events need a core for the clients alone.
    pub(super) fn defaults() -> Vec<Row> {
        Row::value_variants().iter().copied().filter(|row| *row != Row::BusyEvents).collect()
    }

    pub(super) fn is_list(self) -> bool {
        matches!(self, Row::ListJson | Row::ListProtobuf | Row::ListByLabel)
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
        }
    }

    pub(super) fn load(self, args: &CompareArgs) -> Load {
        match self {
            Row::Events => events(args, SHARED_CONNECTIONS, 30.0),
            Row::SingleEvents => events(args, args.watchers, 15.0),
            Row::BusyEvents => events(args, SHARED_CONNECTIONS, 1000.0),
            Row::CreateConfigmap => Load::Requests(Operation::CreateConfigMap),
            Row::CreatePod => Load::Requests(Operation::CreatePod(Encoding::Json)),
            Row::CreatePodProtobuf => Load::Requests(Operation::CreatePod(Encoding::Protobuf)),
            Row::PatchStatus => Load::Requests(Operation::PatchStatus),
            Row::RenewLease => Load::Requests(Operation::RenewLease),
            Row::ApplyDeployment => Load::Requests(Operation::ApplyDeployment),
            Row::CreateCustom => Load::Requests(Operation::CreateCustom),
            Row::ApplyCustom => Load::Requests(Operation::ApplyCustom),
            Row::GetPod => Load::Requests(Operation::GetPod),
            Row::ListJson => Load::Requests(Operation::List(Encoding::Json)),
            Row::ListProtobuf => Load::Requests(Operation::List(Encoding::Protobuf)),
            Row::ListByLabel => Load::Requests(Operation::ListByLabel),
        }
    }
}

impl Operation {
    pub(super) fn access(self) -> Access {
        match self {
            Operation::GetPod | Operation::List(_) | Operation::ListByLabel => Access::Read,
            _ => Access::Write,
        }
    }

    /// Number of requests at the scale 1.
    pub(super) fn requests(self) -> usize {
        match self {
            Operation::List(_) => 10,
            Operation::GetPod => 20_000,
            _ => 5000,
        }
    }
}

fn events(args: &CompareArgs, connections: usize, rate: f64) -> Load {
    // Even the smallest scale has one write.
    let seconds = f64::max(WATCH_SECONDS * args.scale, 1.5 / rate);

    Load::Events(Fanout {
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
    })
}
