//! Layout of the keys in storage, which API servers and the tools that move resources must agree on.
//!
//! The constants are the prefixes of the keys that belong to no resource. They are below the storage prefix, as in
//! kube-apiserver.

mod overrides;
pub mod place_keys;
pub mod placement_keys;

pub use overrides::{OverriddenResource, SERVER_KEY_PREFIXES, SplitRbacError, assign_prefixes};

/// Bitmaps of allocated node ports and ClusterIPs.
pub const RANGES: &str = "ranges";
/// Users of the last writes, for history. kube-apiserver has no such keys, and ignores them.
pub const AUTHORS: &str = "pintle-authors";
/// The newest certificate revocation lists that an API server has loaded. kube-apiserver ignores them, too.
pub const REVOCATIONS: &str = "pintle-revocations";
/// The Kubernetes version of the cluster, for API servers without a setting. kube-apiserver ignores it, too.
pub const VERSION: &str = "pintle-version";
/// Addresses of API servers for the Service `kubernetes`.
pub const MASTER_LEASES: &str = "masterleases";
/// Addresses of API servers for each other.
pub const PEER_LEASES: &str = "peerserverleases";

/// Prefixes of Events and Leases. They own no objects and are written again, so their loss does not spread.
pub const SHORT_LIVED: [&str; 2] = ["events", "leases"];

/// Key of the record of the Kubernetes version. Its value is a text such as `1.36`.
pub fn version_record(storage_prefix: &str) -> String {
    format!("{storage_prefix}{VERSION}/cluster")
}
