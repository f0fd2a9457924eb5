//! Stored keys and values as objects. A custom object is plain JSON here, so it needs neither its CRD, which may be
//! deleted, nor a conversion webhook.

use crate::stored::{Decoded, knowing_all_fields};
use pintle_archive::Record;
use pintle_encryption::{DecryptError, Encryption};
use pintle_flowcontrol::cpu::check_slice;
use pintle_meta::value::parse;
use pintle_meta::{GroupResource, Status, Str, Value};
use pintle_resources::{ResourceEndpoint, ServedResources};
use pintle_schema::form;
use pintle_storage::is_custom_prefix;
use std::collections::HashMap;
use tokio::task::coop::consume_budget;

/// Prefixes of the resources that change all the time, and are never worth restoring.
const NOISE: [&str; 2] = ["events", "leases"];
pub(crate) const NAMESPACES: &str = "namespaces";

/// The resources whose keys and values can be read.
#[expect(missing_debug_implementations, reason = "it has the keys of encryption at rest")]
pub struct Objects<'a> {
    pub(crate) storage_prefix: &'a str,
    encryption: &'a Encryption,
    /// Whether a custom resource that is not among `stored` is known to have no CRD.
    has_crds: bool,
    /// The served resources by the prefixes of their keys.
    stored: HashMap<Str, ResourceEndpoint>,
}

/// The parts of the key of an object.
#[derive(Clone, Copy)]
pub(crate) struct Location<'a> {
    pub(crate) prefix: &'a str,
    pub(crate) group: &'a str,
    pub(crate) plural: &'a str,
    /// Empty for a cluster-scoped object.
    pub(crate) namespace: &'a str,
    pub(crate) name: &'a str,
    /// `None` for a custom object whose CRD does not exist.
    pub(crate) endpoint: Option<&'a ResourceEndpoint>,
}

/// Why a value is no object. The error of decoding is left out, because it may quote a Secret.
#[derive(Debug, thiserror::Error)]
pub enum Unreadable {
    /// Its key is missing or wrong.
    #[error(transparent)]
    Decrypt(#[from] DecryptError),
    /// It is damaged, or in an unknown format.
    #[error("the stored value can't be decoded")]
    Decode,
}

impl<'a> Objects<'a> {
    /// The resources of an API server.
    pub fn new(storage_prefix: &'a str, encryption: &'a Encryption, served: &ServedResources) -> Objects<'a> {
        Objects { storage_prefix, encryption, has_crds: true, stored: served.stored().into_iter().collect() }
    }

    pub(crate) fn without_crds(
        storage_prefix: &'a str,
        encryption: &'a Encryption,
        stored: HashMap<Str, ResourceEndpoint>,
    ) -> Objects<'a> {
        Objects { storage_prefix, encryption, has_crds: false, stored }
    }

    pub(crate) fn is_served(&self, prefix: &str) -> bool {
        self.stored.contains_key(prefix)
    }

    /// Prefix of the keys of `PLURAL.GROUP`, and whether they have a namespace, if that is known.
    pub(crate) fn prefix_of(&self, resource: &str) -> Result<(String, Option<bool>), Status> {
        let (plural, group) = resource.split_once('.').unwrap_or((resource, ""));
        // Events are served in two groups, and stored once.
        let group = if resource == "events.events.k8s.io" { "" } else { group };
        let is_named =
            |found: &ResourceEndpoint| found.resource.group == group && found.resource.names.plural == plural;

        match self.stored.iter().find(|(_, endpoint)| is_named(endpoint)) {
            Some((prefix, endpoint)) => Ok((prefix.to_string(), Some(endpoint.is_namespaced()))),
            None if group.contains('.') => Ok((format!("{group}/{plural}"), None)),
            None => Err(not_stored()),
        }
    }

    /// `None` for a key of something else than an object. A directory of keys gets an empty name.
    pub(crate) fn locate<'k>(&'k self, key: &'k [u8]) -> Option<Location<'k>> {
        let path = std::str::from_utf8(key).ok()?.strip_prefix(self.storage_prefix)?;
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
    pub(crate) fn is_in(&self, key: &[u8], namespace: &str) -> bool {
        self.locate(key).is_some_and(|found| found.namespace == namespace && !found.is_noise())
    }

    /// Prefixes of the served resources, other than Events and Leases.
    pub(crate) fn prefixes(&self, only_namespaced: bool) -> Vec<String> {
        let wanted = self.stored.iter().filter(|(_, endpoint)| endpoint.is_namespaced() || !only_namespaced);
        let prefixes = wanted.map(|(prefix, _)| prefix.to_string());
        prefixes.filter(|prefix| !NOISE.contains(&prefix.as_str())).collect()
    }

    /// A note for a resource that the server does not have, whose name may be mistyped.
    pub(crate) fn note_if_unknown(&self, object: Location<'_>) -> Option<String> {
        if object.endpoint.is_some() || !self.has_crds {
            return None;
        }

        let resource = object.resource();
        Some(format!("No CRD {resource} exists now. If its objects had no namespace, pass an empty one."))
    }

    /// The object in a record that is no deletion.
    pub(crate) async fn decode(&self, location: Location<'_>, record: &Record) -> Result<Value, Unreadable> {
        Ok(self.decode_whole(location, record).await?.object)
    }

    /// [`decode`](Self::decode), for a caller that must know what the object lacks.
    pub(crate) async fn decode_whole(
        &self,
        location: Location<'_>,
        record: &Record,
    ) -> Result<Decoded, Unreadable> {
        check_slice();
        consume_budget().await;
        let plain = self.encryption.decrypt(&record.key, record.value.clone()).await?.value;

        let mut has_unknown_fields = false;
        let object = match location.endpoint {
            Some(endpoint) if !location.is_custom() => {
                // A server has written its own history. Any other source may be of another Kubernetes version.
                let knowing =
                    if self.has_crds { Some(endpoint.clone()) } else { knowing_all_fields(endpoint, &plain) };
                has_unknown_fields = knowing.is_none();

                let endpoint = knowing.as_ref().unwrap_or(endpoint);
                let resource = &endpoint.resource;
                let storage = resource.storage.as_ref().expect("only stored resources have locations");
                form::from_stored(resource, storage, endpoint.version(), &plain, record.revision).ok()
            }
            _ => parse(&plain).ok(),
        };
        let object = object.filter(|object| object.as_map().is_some()).ok_or(Unreadable::Decode)?;
        Ok(Decoded { object, has_unknown_fields })
    }
}

impl Location<'_> {
    pub(crate) fn resource(&self) -> GroupResource {
        GroupResource::new(self.group, self.plural)
    }

    pub(crate) fn is_custom(&self) -> bool {
        self.endpoint.is_none_or(|endpoint| endpoint.resource.is_custom())
    }

    pub(crate) fn is_noise(&self) -> bool {
        NOISE.contains(&self.prefix)
    }

    pub(crate) fn is_secret(&self) -> bool {
        self.prefix == "secrets"
    }

    /// `deployments.apps/web`
    pub(crate) fn title(&self) -> String {
        format!("{}/{}", self.resource(), self.name)
    }
}

pub(crate) fn not_stored() -> Status {
    Status::bad_request("the server stores no such resource, so it has no history")
}
