//! Flags of `pintle-load cluster`.

use crate::args::{at_least_one, positive};
use clap::Args;

const NAMESPACES_PER_NODE: usize = 3;

#[derive(Args, Clone, Debug)]
#[command(
    after_help = "The user must be allowed to impersonate others. The server needs --authorization-mode=Node,RBAC, \
and no kube-controller-manager, which would evict the Pods.

Storage is first compacted after 10 minutes, and Events expire after an hour. A shorter test shows neither.

Example with the size of Kubernetes' largest supported cluster:
  pintle-load cluster --nodes 5000 --pod-rate 100"
)]
pub(crate) struct ClusterArgs {
    /// Number of nodes, each with a connection and five watches
    #[arg(long, default_value_t = 100, value_parser = at_least_one())]
    pub(super) nodes: usize,
    /// Number of Pods on each node
    #[arg(long, default_value_t = 30, value_parser = at_least_one())]
    pub(super) pods_per_node: usize,
    /// Number of namespaces in which a node has Pods; its kubelet watches two ConfigMaps in each. At most one for 100
    /// nodes
    #[arg(long, default_value_t = NAMESPACES_PER_NODE, value_parser = at_least_one())]
    pub(super) namespaces_per_node: usize,
    /// Number of new Pods per second, each of which replaces an old one; default: one for 50 nodes
    #[arg(long, value_name = "RATE", value_parser = positive)]
    pod_rate: Option<f64>,
    /// Number of Events at the start, as in a cluster that has run for a while; each new Pod adds seven
    #[arg(long, default_value_t = 0)]
    pub(super) events: usize,
    /// Duration of the test, once the cluster is complete
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) seconds: u32,
}

impl ClusterArgs {
    /// With the defaults of the other flags.
    pub(crate) fn new(nodes: usize, pods_per_node: usize, seconds: u32) -> ClusterArgs {
        ClusterArgs {
            nodes,
            pods_per_node,
            namespaces_per_node: NAMESPACES_PER_NODE,
            pod_rate: None,
            events: 0,
            seconds,
        }
    }

    pub(crate) fn with_pod_rate(self, rate: f64) -> ClusterArgs {
        ClusterArgs { pod_rate: Some(rate), ..self }
    }

    pub(crate) fn describe(&self) -> String {
        let ClusterArgs { nodes, pods_per_node, .. } = self;
        format!("{nodes} nodes with {pods_per_node} Pods each, {} new Pods per second", self.pod_rate())
    }

    pub(super) fn pod_rate(&self) -> f64 {
        self.pod_rate.unwrap_or(self.nodes as f64 / 50.0)
    }
}
