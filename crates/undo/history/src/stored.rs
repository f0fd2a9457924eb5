//! Keys and values as objects, for a command that has no API server to decode them: it reads an archive or a snapshot.

use crate::objects::Objects;
use pintle_archive::Record;
use pintle_catalog::feature_gates::default_gates;
use pintle_catalog::{catalog, server_resource};
use pintle_encryption::Encryption;
use pintle_meta::{EffectiveVersion, KubernetesVersion, Str, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::form::{self, StoredAs, UnknownFields};
use pintle_schema::resource::Resource;
use std::collections::HashMap;
use std::sync::Arc;

/// The built-in resources, and the keys of encryption at rest.
#[expect(missing_debug_implementations, reason = "it has the keys of encryption at rest")]
pub struct Decoder {
    pub(crate) storage_prefix: String,
    encryption: Arc<Encryption>,
    built_in: HashMap<Str, ResourceEndpoint>,
}

/// What the key of an object says.
#[derive(Clone, Debug)]
pub struct ObjectKey {
    /// Such as `deployments.apps`.
    pub resource: String,
    /// Name of its resource in URLs.
    pub plural: String,
    /// Whether its resource is that of a CRD.
    pub is_custom: bool,
    /// Whether it is a Lease or an Event.
    pub is_noise: bool,
    /// Empty for a cluster-scoped object.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

/// A stored object.
#[derive(Debug)]
pub struct Decoded {
    /// In the API version in which it is stored.
    pub object: Value,
    /// Whether it was stored with fields that no Kubernetes version of this release has. `object` lacks those.
    pub has_unknown_fields: bool,
}

impl Decoder {
    /// Built-in objects are decoded as a server of `version` would decode them, unless that would drop a field.
    pub fn new(storage_prefix: String, encryption: Arc<Encryption>, version: KubernetesVersion) -> Decoder {
        let mut built_in = HashMap::new();
        for resource in catalog().resources() {
            if let Some(storage) = &resource.storage {
                built_in.entry(storage.prefix.clone()).or_insert_with(|| stored_endpoint(resource, version));
            }
        }
        Decoder { storage_prefix, encryption, built_in }
    }

    /// The objects below the prefix. Keep the result for many keys.
    pub fn objects(&self) -> Objects<'_> {
        Objects::without_crds(&self.storage_prefix, &self.encryption, self.built_in.clone())
    }
}

/// A built-in resource in the API version in which a server of `version` stores it.
fn stored_endpoint(resource: &Resource, version: KubernetesVersion) -> ResourceEndpoint {
    let resource = server_resource(resource, default_gates(EffectiveVersion::of(version)));
    let kind = &resource.storage.as_ref().expect("the caller has checked that it is stored").kind;
    let stored = resource.versions.iter().position(|version| version.kind == *kind);
    ResourceEndpoint::new(Arc::new(resource), stored.unwrap_or(0))
}

/// The preferred endpoint if its type has all fields of a stored value, or else that of the newest Kubernetes version that has.
/// Otherwise a field would be dropped before anything is compared, and its loss would go unnoticed.
pub(crate) fn knowing_all_fields(preferred: &ResourceEndpoint, plain: &[u8]) -> Option<ResourceEndpoint> {
    let newest_first = Vec::from_iter(KubernetesVersion::served()).into_iter().rev();
    let others = newest_first.map(|version| stored_endpoint(&preferred.resource, version));

    std::iter::once(preferred.clone()).chain(others).find(|endpoint| {
        let resource = &endpoint.resource;
        let storage = resource.storage.as_ref().expect("only stored resources have locations");
        matches!(form::unknown_fields(resource, storage, plain, StoredAs::Json), Ok(UnknownFields::None))
    })
}

impl Objects<'_> {
    /// `None` for a key of something else than an object.
    pub fn key_of(&self, key: &[u8]) -> Option<ObjectKey> {
        let location = self.locate(key)?;
        Some(ObjectKey {
            resource: location.resource().to_string(),
            plural: location.plural.to_owned(),
            is_custom: location.is_custom(),
            is_noise: location.is_noise(),
            namespace: location.namespace.to_owned(),
            name: location.name.to_owned(),
        })
    }

    /// Decrypts and decodes the value of a key.
    ///
    /// # Errors
    /// [`Unreadable`](crate::Unreadable), which never quotes the value.
    pub async fn object_of(&self, record: &Record) -> Result<Decoded, crate::Unreadable> {
        let location = self.locate(&record.key).ok_or(crate::Unreadable::Decode)?;
        self.decode_whole(location, record).await
    }
}
