//! Resources that other API servers serve, and this one does not, as during a change of the Kubernetes version. The
//! controller can't delete their objects as a client would, so it counts them in storage, and the namespace waits.

use super::super::lister::Lister;
use crate::background::membership::peers;
use pintle_catalog::catalog;
use pintle_handlers::Server;
use pintle_meta::{GroupResource, Status, Str};
use pintle_resources::storage_status;
use pintle_schema::resource::Scope;
use pintle_storage::{KeyRange, RangeRequest};
use std::collections::BTreeSet;

/// A resource whose objects only other servers can delete.
pub(super) struct Unserved {
    pub(super) resource: GroupResource,
    prefix: Str,
}

impl Unserved {
    /// All that can have objects in a namespace. It reads the keys of the other servers, so it also knows one that has
    /// only just started.
    pub(super) async fn all(server: &Server) -> Result<Vec<Unserved>, Status> {
        let keys = peers::read_keys(server).await?;
        // Versions of a resource share their objects, and so do the two groups of Events.
        let mut covered: BTreeSet<Str> =
            Lister::all(server).into_iter().map(|lister| lister.prefix).collect();

        let mut all = Vec::new();
        for resource in server.apis.peers.possible_extra_resources(&keys) {
            if let Some(prefix) = namespaced_prefix(&resource)
                && covered.insert(prefix.clone())
            {
                all.push(Unserved { resource, prefix });
            }
        }
        Ok(all)
    }

    pub(super) fn is_pods(&self) -> bool {
        self.prefix == "pods"
    }

    /// Number of its objects in a namespace.
    pub(super) async fn count(&self, server: &Server, namespace: &str) -> Result<usize, Status> {
        let keys = KeyRange::prefix(format!("{}{}/{namespace}/", server.config.storage_prefix, self.prefix));
        let storage = server.storage.clusters.for_prefix(&self.prefix);

        let counted = storage.range(RangeRequest::new(keys).count_only()).await;
        let counted = counted.map_err(|error| storage_status(&error))?;
        Ok(usize::try_from(counted.count).unwrap_or(usize::MAX))
    }
}

/// Key prefix of a resource; `None` if it is known to store nothing in namespaces.
fn namespaced_prefix(resource: &GroupResource) -> Option<Str> {
    let Some(built_in) = catalog().resource(&resource.group, &resource.resource) else {
        // It is newer than this release. Upstream: storage.DefaultStorageFactory.ResourcePrefix
        return Some(resource.resource.clone());
    };

    let storage = built_in.storage.as_ref()?;
    if built_in.scope == Scope::Namespaced { Some(storage.prefix.clone()) } else { None }
}
