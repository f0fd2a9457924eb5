//! The documents of `/debug/top`.

use pintle_flowcontrol::accounts::Account;
use serde::{Deserialize, Serialize};

/// What the clients of one API server have cost.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ClientsReport {
    /// Advertised address. The servers behind a load balancer may share it.
    pub server: String,
    /// Host name and listening address, which tell the servers apart.
    pub instance: String,
    /// Whether the storage is in the server's process, so that the cluster has no other API server.
    pub standalone: bool,
    /// Time that the accounts cover.
    pub seconds: f64,
    /// The heaviest accounts, and sums of all others.
    pub accounts: Vec<Account>,
}

/// What is stored, and written by the clients of all API servers. Each list has its largest item first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageReport {
    /// All resources that have objects or writes.
    pub resources: Vec<ResourceUsage>,
    /// The largest namespaces.
    pub namespaces: Ranked<NamespaceUsage>,
    /// The largest objects.
    pub largest: Ranked<ObjectUsage>,
    /// The most often written objects.
    pub written: Ranked<ObjectUsage>,
}

/// The first items of a ranking.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ranked<T> {
    /// Those that the viewer may read.
    pub items: Vec<T>,
    /// Number of the others.
    pub hidden: usize,
}

/// Storage of one resource.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceUsage {
    /// Name, with the API group.
    pub resource: String,
    /// Number of objects; `None` if the resource is not cached.
    pub objects: Option<u64>,
    /// Size of all objects; `None` if the resource is not cached.
    pub bytes: Option<u64>,
    /// Number of writes in the window.
    pub writes: u64,
}

/// Storage of one namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NamespaceUsage {
    /// Shown only to viewers who may get or list it.
    pub namespace: String,
    /// Number of objects.
    pub objects: u64,
    /// Size of all objects, in bytes, without encryption.
    pub bytes: u64,
    /// The resource with the most bytes in it.
    pub largest_resource: String,
    /// Size of the objects of that resource in it.
    pub largest_resource_bytes: u64,
}

/// Storage of one object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectUsage {
    /// Its resource, with the API group.
    pub resource: String,
    /// "" for a cluster-scoped object.
    pub namespace: String,
    /// Shown only to viewers who may get or list the object.
    pub name: String,
    /// Size of its last version.
    pub bytes: u64,
    /// Number of writes in the window.
    pub writes: u64,
}
