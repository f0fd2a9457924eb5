//! Settings of objects that expire: Events.

use std::time::Duration;

/// Time to live of objects, and how they share storage leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpiryConfig {
    /// Time after the last write at which an object is deleted, in whole seconds. Zero keeps objects for
    /// ever.
    pub ttl: Duration,
    /// How long new objects get the same storage lease. At most 5 % of the time to live is used.
    pub lease_reuse: Duration,
}

/// kube-apiserver's defaults.
impl Default for ExpiryConfig {
    fn default() -> ExpiryConfig {
        ExpiryConfig { ttl: Duration::from_secs(3600), lease_reuse: Duration::from_secs(60) }
    }
}
