//! Settings of an API server as a member of a cluster: how pods and other API servers find it.

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::BASE32_NOPAD;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// What an API server publishes of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MembershipConfig {
    /// Host name, from which the ID of the server is made.
    pub hostname: String,
    /// Whether a flag or a variable has set the Kubernetes version. If not, the server takes the one that storage records.
    pub has_version_setting: bool,
    /// How the endpoints of the Service `kubernetes` are found.
    pub endpoint_reconciler: EndpointReconciler,
    /// Address at which other API servers reach this one, if it is not the advertised one.
    pub peer_address: Option<SocketAddr>,
    /// CA bundle that verifies other API servers. Without one, no request is proxied to them.
    pub peer_ca: Option<PathBuf>,
    /// Node port of the Service `kubernetes`. Without one, its type is `ClusterIP`.
    pub service_node_port: Option<u16>,
    /// How the API servers choose the one that elects LeaseCandidates.
    pub coordinated_leadership: LeaseTimes,
}

/// Times of a Lease by which one API server leads a task. Each is shorter than the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseTimes {
    /// Another server takes over if the Lease is not renewed for this time.
    pub duration: Duration,
    /// A leader that can't renew the Lease stops after this time.
    pub renew_deadline: Duration,
    /// Time between two renewals.
    pub retry_period: Duration,
}

impl Default for LeaseTimes {
    fn default() -> LeaseTimes {
        LeaseTimes {
            duration: Duration::from_secs(15),
            renew_deadline: Duration::from_secs(10),
            retry_period: Duration::from_secs(2),
        }
    }
}

impl LeaseTimes {
    /// `leaseDurationSeconds`. It is rounded up, so that the Lease outlasts the deadline.
    pub fn duration_seconds(self) -> i32 {
        i32::try_from(self.duration.as_nanos().div_ceil(1_000_000_000)).unwrap_or(i32::MAX)
    }
}

/// How the endpoints of the Service `kubernetes` are found.
///
/// Upstream: reconcilers.Type
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EndpointReconciler {
    /// Each API server renews a key in storage. The endpoints are those of all keys.
    #[default]
    Lease,
    /// Each API server adds its own address, and removes others if there are more than this number.
    MasterCount(usize),
    /// The server does not write endpoints.
    None,
}

impl MembershipConfig {
    /// ID of the server: the same after a restart, and different on each host.
    ///
    /// Upstream: genericapiserver.NewConfig
    pub fn server_id(&self) -> String {
        let mut hashed = Vec::new();
        for part in [self.hostname.as_str(), "kube-apiserver"] {
            // Host names have at most 255 bytes.
            let length = u16::try_from(part.len()).unwrap_or(u16::MAX);
            hashed.extend(length.to_be_bytes());
            hashed.extend(part.as_bytes());
        }

        let hash = digest(&SHA256, &hashed);
        let suffix = BASE32_NOPAD.encode(&hash.as_ref()[..16]).to_lowercase();
        format!("apiserver-{suffix}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_id_depends_on_the_host_name() {
        let id = |hostname: &str| {
            MembershipConfig { hostname: hostname.to_owned(), ..MembershipConfig::default() }.server_id()
        };

        // Computed as kube-apiserver does, for the name of a node of kind.
        assert_eq!(id("kind-control-plane"), "apiserver-c7uylvfxlbqccnk6myfkwetzze");
        assert_ne!(id("a"), id("b"));
    }
}
