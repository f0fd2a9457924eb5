//! The life of a request (`request/`), and the state that all requests share (`server`).
//!
//! It calls the stages of the crates below it in order, and starts no loop of its own.

// The future of a request for history reaches through all layers of the archive.
#![recursion_limit = "256"]
#![cfg_attr(test, allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests use `json!`"))]

mod request;
mod server;
// Every build has it, because a feature would make `cargo dev` and the tests compile this crate twice.
mod test_server;

pub use request::RequestHandler;
pub use request::read::all_objects;
pub use request::route::build_info;
pub use request::write::clients::controller::{ControllerAuthorizer, ControllerClient};
pub use request::write::clients::loopback::ManagedLoopback;
pub use server::{
    AccessControl, Allocations, Apis, DataCheck, DataChecks, Flows, History, KeyCheck, Lifecycle, Monitoring,
    Network, SERVER_PREFIXES, Server, ServerStorage, ShutdownSignals, StartHook, StorageHealth,
};
pub use test_server::{test_config, test_server};

/// ClusterIPs and node ports, for their repair.
pub mod allocator {
    pub use crate::request::write::stages::allocator::{
        Owner, ip_address, is_managed, parent, repair_node_ports,
    };
}

/// Requests of the server itself, through the stages of those of clients.
pub mod loopback {
    pub use crate::request::write::clients::loopback::{
        Loopback, create, delete, delete_named, get_cached, get_stored, named, update, without_webhooks,
    };
}
