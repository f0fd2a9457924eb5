//! Reads stored values without a server, with the server's own decryption and decoding, for
//! `pintle preflight`. Remarks never quote a value, which may be a secret. So they leave out the texts of
//! decoding errors.

mod original;
mod permissions;
mod uncompiled;
mod version_change;

pub use original::OriginalSettings;
pub use version_change::VersionChange;

use crate::StartError;
use bytes::Bytes;
use pintle_auth::ExternalSigner;
use pintle_catalog::custom::{self, CrdSource};
use pintle_catalog::{catalog, server_resource};
use pintle_config::Config;
use pintle_encryption::Encryption;
use pintle_handlers::SERVER_PREFIXES;
use pintle_meta::Value;
use pintle_resources::{API_EXTENSIONS_GROUP, CRD_PLURAL};
use pintle_schema::form::{self, StoredAs, StoredError, UnknownFields};
use pintle_schema::protobuf::{Envelope, MAGIC};
use pintle_schema::resource::Storage;
use pintle_schema::types::SchemaCache;
use pintle_schema::{Resource, decode};
use std::collections::HashMap;
use std::sync::Arc;

/// Revision of decoded objects, and generation of custom resources. Any positive one will do.
const REVISION: u64 = 1;

/// Reader of the stored values of one cluster.
pub struct ValueInspector {
    storage_prefix: String,
    stored_as: StoredAs,
    encryption: Arc<Encryption>,
    /// Built-in resources and those of the CRDs so far, by the prefix of their keys.
    resources: HashMap<String, Arc<Resource>>,
    change: Option<VersionChange>,
}

/// Result for one value.
#[derive(Debug)]
pub struct InspectedValue {
    /// Name of its resource, such as `deployments.apps`; or the beginning of its key if it has none.
    pub resource: String,
    /// Empty for most values.
    pub remarks: Vec<ValueRemark>,
}

/// What matters for a move or a change of version about a stored value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ValueRemark {
    /// It can't be decrypted, and names this provider and key.
    Undecryptable(String),
    /// It is no object of its resource, for this reason.
    Undecodable(String),
    /// The CEL expression, pattern or schema in this field does not compile.
    Uncompiled(String),
    /// Its key belongs to no resource.
    NoResource,
    /// It is no object, but a record of the API servers, such as their addresses. It is not decoded.
    ServerRecord,
    /// The new Kubernetes version does not serve its resource.
    NoLongerServed,
    /// In a new object, only the new Kubernetes version would reject or drop this field.
    NoLongerAccepted(String),
    /// It is a policy or a webhook configuration that the new Kubernetes version skips for these requests.
    NoLongerApplied(String),
    /// It is a role that no longer suffices in the new Kubernetes version, for this reason.
    NoLongerSufficient(&'static str),
    /// It is a Node, whose kubelet has this version.
    KubeletVersion(String),
    /// It has this `apiVersion`, which is not the storage version.
    OtherVersion(String),
    /// It has fields that its built-in type lacks.
    UnknownFields,
    /// It has such fields, and its next write drops them.
    LostFields,
    /// It would be encrypted differently now.
    StaleEncryption,
}

impl ValueInspector {
    /// Loads the encryption configuration, and connects to its KMS plugins. With a `change`, `config` is that of
    /// the new version.
    ///
    /// # Errors
    /// As the start of a server with this configuration.
    pub async fn new(config: &Config, change: Option<VersionChange>) -> Result<ValueInspector, StartError> {
        let mut inspector = ValueInspector {
            storage_prefix: config.storage_prefix.clone(),
            stored_as: config.stored_as,
            encryption: Encryption::start(config).await?,
            resources: HashMap::new(),
            change,
        };
        for resource in catalog().resources() {
            inspector.add(Arc::new(server_resource(resource, config.feature_gates)));
        }
        Ok(inspector)
    }

    /// Errors of the KMS plugins and of the external token signer. A server starts without them, but never becomes
    /// ready.
    pub async fn unavailable_plugins(&self, config: &Config) -> Vec<String> {
        let mut errors = Vec::new();
        if let Some(Err(error)) = self.encryption.health() {
            errors.push(format!("a KMS plugin is not healthy: {error}"));
        }
        if let Some(socket) = &config.authentication.service_accounts.signing_endpoint
            && let Err(error) = ExternalSigner::probe(socket).await
        {
            errors.push(format!("--service-account-signing-endpoint has not sent its keys: {error}"));
        }
        errors
    }

    /// Prefix of the keys of CRDs, which must be inspected before their objects.
    pub fn crd_prefix(&self) -> String {
        let crds = catalog().resources().iter().find(|resource| is_crd(resource));
        let storage = crds.and_then(|crds| crds.storage.as_ref()).expect("CRDs are built in and stored");
        format!("{}{}/", self.storage_prefix, storage.prefix)
    }

    /// Decrypts and decodes the value of a key below the storage prefix. No conversion webhook is called.
    pub async fn inspect(&mut self, key: &[u8], stored: &[u8]) -> InspectedValue {
        let path = String::from_utf8_lossy(key.strip_prefix(self.storage_prefix.as_bytes()).unwrap_or(key));
        let (first, first_two) = first_segments(&path);

        let resource = self.resources.get(first_two).or_else(|| self.resources.get(first));
        let Some(resource) = resource.cloned() else {
            // The keys of custom resources begin with their group.
            let name = if first.contains('.') { first_two } else { first };
            let remark = if SERVER_PREFIXES.contains(&first) {
                ValueRemark::ServerRecord
            } else {
                ValueRemark::NoResource
            };
            return InspectedValue {
                resource: format!("{}{name}", self.storage_prefix),
                remarks: vec![remark],
            };
        };

        let remarks = match self.encryption.decrypt(key, Bytes::copy_from_slice(stored)).await {
            Ok(decrypted) => {
                let mut remarks = self.inspect_plain(&resource, decrypted.value);
                if decrypted.stale {
                    remarks.push(ValueRemark::StaleEncryption);
                }
                remarks
            }
            Err(error) => vec![ValueRemark::Undecryptable(error.key().to_string())],
        };
        InspectedValue { resource: resource.group_resource().to_string(), remarks }
    }

    fn inspect_plain(&mut self, resource: &Arc<Resource>, bytes: Bytes) -> Vec<ValueRemark> {
        let object = match decode_object(resource, &bytes) {
            Ok(object) => object,
            Err(error) => return vec![ValueRemark::Undecodable(reason(&error))],
        };

        let mut remarks = Vec::from_iter(remark_on_version(resource, &bytes));
        remarks.extend(self.remark_on_fields(resource, &bytes));
        remarks.extend(uncompiled::fields(resource, &object).into_iter().map(ValueRemark::Uncompiled));
        if let Some(change) = &self.change {
            remarks.extend(change.remarks(resource, &bytes));
        }
        if resource.group.is_empty() && resource.names.plural == "nodes" {
            let version = object.text_at(&["status", "nodeInfo", "kubeletVersion"]);
            remarks.push(ValueRemark::KubeletVersion(version.to_owned()));
        }

        if is_crd(resource) {
            // Stored bytes take less memory than the decoded CRD.
            let crds = Arc::clone(resource);
            let source: CrdSource =
                Arc::new(move || decode_object(&crds, &bytes).expect("these bytes were decoded before"));
            if let Some(defined) = custom::resource(&object, REVISION, &source, &SchemaCache::default()) {
                self.add(Arc::new(defined));
            }
        }
        remarks
    }

    fn remark_on_fields(&self, resource: &Resource, bytes: &[u8]) -> Option<ValueRemark> {
        if resource.is_custom() {
            return None;
        }
        match form::unknown_fields(resource, storage_of(resource), bytes, self.stored_as) {
            Ok(UnknownFields::None) => None,
            Ok(UnknownFields::Kept) => Some(ValueRemark::UnknownFields),
            Ok(UnknownFields::Lost) => Some(ValueRemark::LostFields),
            Err(error) => Some(ValueRemark::Undecodable(reason(&error))),
        }
    }

    /// Adds a stored resource. Of those that share their keys, as Events do, the first one stays.
    fn add(&mut self, resource: Arc<Resource>) {
        if let Some(storage) = &resource.storage {
            self.resources.entry(storage.prefix.to_string()).or_insert(resource);
        }
    }
}

fn is_crd(resource: &Resource) -> bool {
    resource.group == API_EXTENSIONS_GROUP && resource.names.plural == CRD_PLURAL
}

/// `a` and `a/b` for `a/b/c`. The prefix of a resource has one or two segments.
fn first_segments(path: &str) -> (&str, &str) {
    let mut ends = path.match_indices('/').map(|(position, _)| position);
    let first = ends.next().unwrap_or(path.len());
    let second = ends.next().unwrap_or(path.len());
    (&path[..first], &path[..second])
}

fn storage_of(resource: &Resource) -> &Storage {
    resource.storage.as_ref().expect("only stored resources are added")
}

/// Decodes a built-in object in its storage version. A custom object stays in its own, since a conversion may
/// need a webhook.
fn decode_object(resource: &Resource, bytes: &[u8]) -> Result<Value, StoredError> {
    let storage = storage_of(resource);
    let own = if resource.is_custom() { form::custom_version(resource, bytes) } else { None };
    let version = own.or_else(|| resource.version(&storage.kind.version)).or(resource.versions.first());
    form::from_stored(resource, storage, version.expect("a resource has a version"), bytes, REVISION)
}

/// Decodes a plain value of the built-in resource with this plural; `None` if it is no such object.
pub(crate) fn decode_built_in(plural: &str, stored: &[u8]) -> Option<Value> {
    let resource = catalog().resources().iter().find(|resource| resource.names.plural == plural)?;
    decode_object(resource, stored).ok()
}

/// Remark on the version of bytes that can be decoded.
fn remark_on_version(resource: &Resource, bytes: &[u8]) -> Option<ValueRemark> {
    let version = if resource.is_custom() {
        form::custom_version(resource, bytes)?.group_version().to_string()
    } else if bytes.starts_with(MAGIC) {
        Envelope::read(bytes).ok()?.api_version.to_string()
    } else {
        decode::type_meta(bytes).ok()?.api_version.to_string()
    };

    let storage_version = storage_of(resource).kind.group_version().to_string();
    (version != storage_version).then_some(ValueRemark::OtherVersion(version))
}

/// Kind of a decoding error. Of the value, it has only `apiVersion` and `kind`.
fn reason(error: &StoredError) -> String {
    match error {
        StoredError::UnknownKind { .. } => error.to_string(),
        StoredError::UnknownVersion(version) => format!("the CRD has no version {:?}", version.as_str()),
        StoredError::Json(_) => "neither protobuf nor JSON of this kind".to_owned(),
        StoredError::Envelope(_) | StoredError::Protobuf(_) => "invalid protobuf".to_owned(),
        StoredError::TooDeep(_) => "nested too deeply".to_owned(),
        StoredError::Conversion(_) => "the conversion from its removed version fails".to_owned(),
    }
}
