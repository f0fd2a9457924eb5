//! Shared by the integration tests of the `pintle` binary: running servers, ways to talk to them, and third-party
//! clients.
//!
//! ```text
//! Server      `pintle dev` on a free port, in its own directory
//! Apiserver   `pintle apiserver` with the flags of the test
//! Cluster     an Apiserver and a connection of its administrator
//! member      members of a storage cluster, each a process, and `pintle ctl`
//! Relay       TCP relay, or load balancer for several servers
//! Etcd        real etcd, when installed
//! ControlPlane  kubeadm's control plane, of Pintle and the stock programs
//! KubeadmNode  control plane node with kubeadm's manifests, and a stand-in for its kubelet
//! Connection  minimal HTTP/1.1 or HTTP/2 client, for headers and bad input
//! Route       every route that a server has, from its discovery
//! Scrape      the metrics of a server, parsed
//! Kubectl     real kubectl, when installed
//! WebhookServer  responds to an API server as the test plans
//! manual      the commands of a page in docs/
//! program     any other program, with a time limit
//! released    the program of an earlier release
//! skip        reports that a test lacks a program; `external_data` finds the files of other projects
//! ```
//!
//! Expected responses belong in the tests, not here.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]
#![allow(clippy::print_stdout, reason = "failed tests print logs and directories")]

mod apiserver;
mod binary;
mod certificates;
mod cluster;
mod control_plane;
mod directory;
mod etcd;
mod http;
mod kubeadm_node;
mod kubectl;
pub mod manual;
pub mod member;
pub mod program;
mod released;
mod routes;
mod scrape;
mod server;
mod shape;
mod streaming_list;
mod tls;
mod webhook;

pub use crate::apiserver::{Apiserver, MEMORY, TOKEN};
pub use crate::cluster::Cluster;
pub use crate::etcd::Etcd;
pub use crate::http::{Connection, JsonLines, Protocol, Reply, request, was_not_processed};
pub use binary::{build_programs, newly_built_pintle, pintle, pintle_chaos, pintle_load, target, xtask};
pub use certificates::{acceptor, issue, issue_clients, revoke};
pub use control_plane::{ControlPlane, ControlPlaneServer, Implementation};
pub use directory::{Directory, files_contain};
pub use kubeadm_node::KubeadmNode;
pub use kubectl::{Kubectl, KubectlOutput};
pub use pintle_launcher::Relay;
pub use pintle_skip::{external_data, is_long_run, skip};
pub use released::released;
pub use routes::Route;
pub use scrape::{Sample, Scrape};
pub use server::Server;
pub use tls::{Identity, Tls};
pub use webhook::{Planned, WebhookServer};
