//! Writes to an object as the server performs them: managed fields, canonical form, defaults.

use crate::documents::{self, Choices};
use pintle_catalog::catalog;
use pintle_meta::{KubernetesVersion, Value};
use pintle_schema::managed_fields::{self, FieldSet, Versions};
use pintle_schema::object_meta::set_meta;
use pintle_schema::resource::{Scope, Version};
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::{Resource, Struct, ValidationContext, decode, form};
use std::sync::Arc;

/// Time of all writes.
pub const NOW: &str = "2026-11-26T03:04:05Z";

/// Members that a strategy derives from others, or others from them: they differ from what was sent.
const DERIVED_MEMBERS: [&[&str]; 2] = [&["stringData"], &["spec", "podCIDRs"]];

/// One version of a resource, with its write operations.
pub struct Kind {
    resource: Arc<Resource>,
    version: usize,
    with_defaults: bool,
}

impl Kind {
    /// Chooses a stored resource, and one of its versions.
    pub fn chosen(choices: &mut Choices<'_>) -> Kind {
        let (resource, version) = documents::kind(choices);
        Kind { resource, version, with_defaults: true }
    }

    /// Storage version of the resource with this plural name.
    pub fn named(plural: &str) -> Kind {
        let mut stored = catalog().resources().iter().filter(|resource| resource.storage.is_some());
        let resource = stored.find(|resource| resource.names.plural == plural).expect("a built-in resource");
        Kind { resource: Arc::clone(resource), version: 0, with_defaults: true }
    }

    /// The same kind, whose writes set no defaults.
    pub fn without_defaults(self) -> Kind {
        Kind { with_defaults: false, ..self }
    }

    /// Version in which objects are written.
    pub fn version(&self) -> &Version {
        &self.resource.versions[self.version]
    }

    /// Schema of that version.
    pub fn schema(&self) -> &Struct {
        &self.version().schema
    }

    /// Generates a document without the fields that writes of the main resource reset.
    pub fn document(&self, choices: &mut Choices<'_>) -> Value {
        let mut document = documents::document(choices, self.version());
        for name in &self.resource.flags.resets {
            let path: Vec<&str> = name.split('.').collect();
            document.take_at(&path);
        }
        for path in DERIVED_MEMBERS {
            document.take_at(path);
        }
        document
    }

    /// Like `document`, without empty members.
    pub fn full_document(&self, choices: &mut Choices<'_>) -> Value {
        documents::without_empty(self.document(choices))
    }

    /// Canonical form, with defaults.
    pub fn normal(&self, document: Value) -> Value {
        self.try_normal(document).expect("made by its type")
    }

    fn try_normal(&self, document: Value) -> Result<Value, String> {
        let decoded = decode::unstructured(document, self.schema()).map_err(|error| error.to_string())?;
        let mut object = decoded.value;
        if self.with_defaults {
            form::default(&self.resource, self.version(), &mut object);
        }
        Ok(object)
    }

    /// The zero object, from which a create starts.
    pub fn nothing(&self) -> Value {
        decode::zero(self.schema())
    }

    /// Creates an object as `manager`.
    pub fn created(&self, document: Value, manager: &str) -> Value {
        self.updated(&self.nothing(), document, manager)
    }

    /// Replaces `live` as `manager`.
    pub fn updated(&self, live: &Value, document: Value, manager: &str) -> Value {
        let mut object = self.normal(document);
        self.as_writer(manager, |write| managed_fields::update(write, live, &mut object));
        self.with_uid(object)
    }

    /// Applies `config`, which may be invalid, to `live`.
    ///
    /// # Errors
    /// Message of the conflict or of the decoding error.
    pub fn applied(&self, live: &Value, config: &Value, manager: &str, force: bool) -> Result<Value, String> {
        let applied = self.as_writer(manager, |write| managed_fields::apply(write, live, config, force));
        let applied = applied.map_err(|error| error.to_string())?;
        let Some(applied) = applied else { return Ok(live.clone()) };

        let mut object = match applied.document {
            Some(merged) => self.try_normal(merged)?,
            None => live.clone(),
        };
        applied.managers.write_to(self.schema(), &mut object);
        Ok(self.with_uid(object))
    }

    /// Validates the object as a new one, and as an update of `old` through the main resource and each subresource.
    pub fn rejections(&self, object: &Value, old: &Value) -> (ErrorList, ErrorList) {
        let resource = &self.resource;
        let version = self.version();
        let storage = resource.storage.as_ref().expect("chosen among the stored ones");
        let namespaced = resource.scope == Scope::Namespaced;
        let ctx = ValidationContext { namespaced, ..ValidationContext::default() };

        let mut new = object.clone();
        resource.strategy.prepare_for_create(&mut new, &ctx);

        let validated =
            |object: &Value| form::to_validated_version(resource, storage, version, object).into_owned();
        let new = validated(&new);
        let validated_old = validated(old);
        let old_root = FieldValue::root(&validated_old, &storage.schema);

        let mut created = ErrorList::new();
        let mut updated = ErrorList::new();
        resource.validation.validate(&FieldValue::root(&new, &storage.schema), &ctx, &mut created);
        resource.validation.warnings(&FieldValue::root(&new, &storage.schema), None);

        for subresource in version.subresources.iter().map(|sub| sub.name.as_str()).chain([""]) {
            let ctx = ValidationContext { subresource, ..ctx };
            let mut changed = object.clone();
            match subresource {
                "" => resource.strategy.prepare_for_update(&mut changed, old, &ctx),
                _ => resource.strategy.prepare_for_subresource_update(&mut changed, old, &ctx),
            }

            let changed = validated(&changed);
            let root = FieldValue::root(&changed, &storage.schema);
            resource.validation.validate_update(&root, &old_root, &ctx, &mut updated);
            resource.validation.warnings(&root, Some(&old_root));
        }
        (created, updated)
    }

    fn with_uid(&self, mut object: Value) -> Value {
        set_meta(self.schema(), &mut object, "uid", "0-0");
        object
    }

    fn as_writer<T>(&self, manager: &str, write: impl FnOnce(&managed_fields::Write<'_>) -> T) -> T {
        let api_version = self.version().group_version().to_string();
        let ignored = FieldSet::of_names(self.resource.flags.resets.iter().map(|name| name.as_str()));
        write(&managed_fields::Write {
            versions: &AllVersionsServed(&self.resource),
            schema: self.schema(),
            api_version: &api_version,
            manager,
            subresource: "",
            ignored: &ignored,
            now: NOW,
            kubernetes: KubernetesVersion::DEFAULT,
        })
    }
}

/// Versions of a resource as if all were served, so that those that are off by default can be written, too.
struct AllVersionsServed<'a>(&'a Resource);

impl Versions for AllVersionsServed<'_> {
    fn schema(&self, api_version: &str) -> Option<Arc<Struct>> {
        self.0.version_of(api_version).map(|version| Arc::clone(&version.schema))
    }

    fn convert(&self, document: Value, from: &str, to: &str) -> Result<Value, String> {
        Versions::convert(self.0, document, from, to)
    }
}
