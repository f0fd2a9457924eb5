//! Stored keys and values as objects. A custom object is plain JSON here, so it needs neither its CRD, which may be
//! deleted, nor a conversion webhook.

use crate::server::Server;
use pintle_archive::Record;
use pintle_encryption::DecryptError;
use pintle_flowcontrol::cpu::check_slice;
use pintle_meta::value::parse;
use pintle_meta::{GroupResource, Status, Str, Value};
use pintle_resources::{ResourceEndpoint, ServedResources};
use pintle_schema::form;
use pintle_storage::{ClusterIndex, is_custom_prefix};
use std::collections::HashMap;
use std::sync::Arc;
use tokio::task::coop::consume_budget;

/// Prefixes of the resources that change all the time, and are never worth restoring.
const NOISE: [&str; 2] = ["events", "leases"];

pub(super) struct Objects<'a> {
    server: &'a Server,
    served: Arc<ServedResources>,
    /// The served resources by the prefixes of their keys.
    stored: HashMap<Str, ResourceEndpoint>,
}

/// The parts of the key of an object.
#[derive(Clone, Copy)]
pub(super) struct Location<'a> {
    pub(super) prefix: &'a str,
    pub(super) group: &'a str,
    pub(super) plural: &'a str,
    /// Empty for a cluster-scoped object.
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    /// `None` for a custom object whose CRD does not exist.
    pub(super) endpoint: Option<&'a ResourceEndpoint>,
}

/// Why a value is no object. The error of decoding is left out, because it may quote a Secret.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unreadable {
    #[error(transparent)]
    Decrypt(#[from] DecryptError),
    #[error("the stored value can't be decoded")]
    Decode,
}

impl<'a> Objects<'a> {
    pub(super) fn new(server: &'a Server) -> Objects<'a> {
        let served = server.served();
        let stored = served.stored().into_iter().collect();
        Objects { server, served, stored }
    }

    /// Prefix of the keys of `PLURAL.GROUP`, and whether they have a namespace, if that is known.
    pub(super) fn prefix_of(&self, resource: &str) -> Result<(String, Option<bool>), Status> {
        let (plural, group) = resource.split_once('.').unwrap_or((resource, ""));
        let Some(endpoint) = self.served.preferred(group, plural) else {
            return if group.contains('.') {
                Ok((format!("{group}/{plural}"), None))
            } else {
                Err(not_stored())
            };
        };

        let prefix = endpoint.storage_prefix().ok_or_else(not_stored)?;
        Ok((prefix.to_string(), Some(endpoint.is_namespaced())))
    }

    /// `None` for a key of something else than an object.
    pub(super) fn locate<'k>(&'k self, key: &'k [u8]) -> Option<Location<'k>> {
        let path = std::str::from_utf8(key).ok()?.strip_prefix(self.server.config.storage_prefix.as_str())?;
        let (mut prefix, mut rest) = path.split_once('/')?;
        if !self.stored.contains_key(prefix) {
            rest = rest.split_once('/')?.1;
            prefix = &path[..path.len() - rest.len() - 1];
        }

        let endpoint = self.stored.get(prefix);
        let (group, plural) = match endpoint {
            Some(endpoint) => (endpoint.resource.group.as_str(), endpoint.resource.names.plural.as_str()),
            None if is_custom_prefix(prefix) => prefix.split_once('/')?,
            None => return None,
        };

        let (namespace, name) = rest.split_once('/').unwrap_or(("", rest));
        Some(Location { prefix, group, plural, namespace, name, endpoint })
    }

    /// Whether a key is that of an object in the namespace, other than an Event or a Lease.
    pub(super) fn is_in(&self, key: &[u8], namespace: &str) -> bool {
        self.locate(key).is_some_and(|found| found.namespace == namespace && !NOISE.contains(&found.prefix))
    }

    /// Prefixes of the served resources with namespaces, other than Events and Leases.
    pub(super) fn namespaced_prefixes(&self) -> Vec<String> {
        let namespaced = self.stored.iter().filter(|(_, endpoint)| endpoint.is_namespaced());
        let prefixes = namespaced.map(|(prefix, _)| prefix.to_string());
        prefixes.filter(|prefix| !NOISE.contains(&prefix.as_str())).collect()
    }

    /// The storage cluster of a resource.
    pub(super) fn cluster_of(&self, prefix: &str) -> ClusterIndex {
        // The cache knows where a custom resource is placed, but would register an unknown one.
        if self.stored.contains_key(prefix) {
            return self.server.storage.cache.resource(prefix).cluster();
        }
        self.server.storage.clusters.index_of(prefix)
    }

    /// A note that names those of the resources that are not in this storage cluster.
    pub(super) fn note_on_other_clusters(
        &self,
        prefixes: &[String],
        cluster: ClusterIndex,
    ) -> Option<String> {
        let mut others = prefixes.to_vec();
        others.retain(|prefix| self.cluster_of(prefix) != cluster);
        if others.is_empty() {
            return None;
        }

        others.sort();
        Some(format!(
            "Objects in other storage clusters are left out, unless you name one: {}.",
            others.join(", ")
        ))
    }

    /// The object in a record that is no deletion.
    pub(super) async fn decode(&self, location: Location<'_>, record: &Record) -> Result<Value, Unreadable> {
        check_slice();
        consume_budget().await;
        let plain = self.server.storage.encryption.decrypt(&record.key, record.value.clone()).await?.value;

        let object = match location.endpoint {
            Some(endpoint) if !location.is_custom() => {
                let resource = &endpoint.resource;
                let storage = resource.storage.as_ref().expect("only stored resources have locations");
                form::from_stored(resource, storage, endpoint.version(), &plain, record.revision).ok()
            }
            _ => parse(&plain).ok(),
        };
        object.filter(|object| object.as_map().is_some()).ok_or(Unreadable::Decode)
    }
}

impl Location<'_> {
    pub(super) fn resource(&self) -> GroupResource {
        GroupResource::new(self.group, self.plural)
    }

    pub(super) fn is_custom(&self) -> bool {
        self.endpoint.is_none_or(|endpoint| endpoint.resource.is_custom())
    }

    pub(super) fn is_secret(&self) -> bool {
        self.prefix == "secrets"
    }

    /// `deployments.apps/web`
    pub(super) fn title(&self) -> String {
        format!("{}/{}", self.resource(), self.name)
    }

    /// A note for a resource that the server does not have, whose name may be mistyped.
    pub(super) fn note_if_unknown(&self) -> Option<String> {
        if self.endpoint.is_some() {
            return None;
        }

        let resource = self.resource();
        Some(format!("No CRD {resource} exists now. If its objects had no namespace, pass an empty one."))
    }
}

pub(super) fn not_stored() -> Status {
    Status::bad_request("the server stores no such resource, so it has no history")
}
