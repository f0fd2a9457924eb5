//! Limits of the requests that execute at the same time.

/// Limits of concurrent requests. The defaults are those of kube-apiserver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConcurrencyConfig {
    /// Whether priority levels share the sum of the two limits. Otherwise each applies by itself.
    pub priority_and_fairness: bool,
    /// Limit of read-only requests; 0 for none.
    pub reads: u32,
    /// Limit of mutating requests; 0 for none.
    pub writes: u32,
    /// Whether the heartbeats of nodes wait for each other. kube-apiserver has no such setting.
    pub batch_node_heartbeats: bool,
}

impl Default for ConcurrencyConfig {
    fn default() -> ConcurrencyConfig {
        ConcurrencyConfig {
            priority_and_fairness: true,
            reads: 400,
            writes: 200,
            batch_node_heartbeats: true,
        }
    }
}
