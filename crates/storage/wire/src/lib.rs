//! gRPC messages and services, which `cargo xtask wire` generates from `proto/`. Only `codec` is
//! not generated. The comments on messages and methods are in `proto/`.
#![allow(missing_docs, unreachable_pub, rust_2018_idioms, clippy::all, reason = "generated code")]

pub mod codec;

/// A gRPC method for clients.
#[derive(Clone, Copy, Debug)]
pub struct GrpcMethod {
    /// Name of its service, with the package.
    pub service: &'static str,
    /// Its name.
    pub name: &'static str,
    /// `unary`, `client_stream`, `server_stream` or `bidi_stream`.
    pub kind: &'static str,
}

include!("generated/methods.rs");

/// Keys, values and events of etcd.
pub mod mvccpb {
    include!("generated/mvccpb.rs");
}

/// Users, roles and permissions of etcd.
pub mod authpb {
    include!("generated/authpb.rs");
}

/// gRPC services of etcd.
pub mod etcdserverpb {
    include!("generated/etcdserverpb.rs");
}

/// Standard gRPC services.
pub mod grpc {
    /// Health checks.
    pub mod health {
        include!("generated/grpc.health.v1.rs");
    }
}

/// Messages of Pintle: log entries, peer traffic, and extensions of etcd's API.
pub mod pintle {
    /// Many calls on one stream.
    pub mod batch {
        /// Metadata of a `Status` response by which a member offers this service.
        pub const OFFERED: &str = "pintle-batch";

        include!("generated/pintle.batch.rs");
    }

    /// Commands in log entries.
    pub mod command {
        include!("generated/pintle.command.rs");
    }

    /// The files of the history that members keep.
    pub mod history {
        include!("generated/pintle.history.rs");
    }

    /// Requests between members.
    pub mod peer {
        include!("generated/pintle.peer.rs");
    }

    /// Raft messages.
    pub mod raft {
        include!("generated/pintle.raft.rs");
    }

    /// Scans of all keys.
    pub mod scan {
        include!("generated/pintle.scan.rs");
    }

    /// Tenants, and the state of users and roles.
    pub mod tenants {
        include!("generated/pintle.tenants.rs");
    }
}
