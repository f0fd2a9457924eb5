//! Prefixes of the keys that belong to no resource. They are below the storage prefix, as in kube-apiserver.

/// Bitmaps of allocated node ports and ClusterIPs.
pub const RANGES: &str = "ranges";
/// Addresses of API servers for the Service `kubernetes`.
pub const MASTER_LEASES: &str = "masterleases";
/// Addresses of API servers for each other.
pub const PEER_LEASES: &str = "peerserverleases";
