//! Whole API servers on tokio's paused clock, with their storage and connections in memory. These are the tests of what
//! a server does after some time, or during a write. Those that need the client of storage are in the simulation.

mod cluster;
mod conversions;
mod data_checks;
mod deletes;
mod election;
mod endpoints;
mod events;
mod server;
mod shutdown;
mod unread_bodies;
mod watch_access;

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
/// Key of the Endpoints of the Service `kubernetes`.
const ENDPOINTS_KEY: &str = "/registry/services/endpoints/default/kubernetes";

/// Addresses of servers in a JSON text, in its order.
fn addresses(text: &str) -> Vec<String> {
    text.split('"').filter(|word| word.starts_with("192.0.2.")).map(str::to_owned).collect()
}
