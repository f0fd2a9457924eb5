//! Layout of the keys in storage, which API servers and the tools that move resources must agree on.
//!
//! The constants are the prefixes of the keys that belong to no resource. They are below the storage prefix, as in
//! kube-apiserver.

mod overrides;
pub mod placement_keys;

pub use overrides::{OverriddenResource, SERVER_KEY_PREFIXES, SplitRbacError, assign_prefixes};

/// Bitmaps of allocated node ports and ClusterIPs.
pub const RANGES: &str = "ranges";
/// Addresses of API servers for the Service `kubernetes`.
pub const MASTER_LEASES: &str = "masterleases";
/// Addresses of API servers for each other.
pub const PEER_LEASES: &str = "peerserverleases";
