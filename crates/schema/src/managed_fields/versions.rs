//! Conversion of documents to the versions of their managers.

use crate::resource::Resource;
use crate::types::Struct;
use crate::{decode, form};
use pintle_meta::{Str, Value};
use std::sync::Arc;

/// Versions of a resource. Like structured-merge-diff's merge.Converter.
pub trait Versions {
    /// Type of this group and version; `None` if it is unknown.
    fn schema(&self, api_version: &str) -> Option<Arc<Struct>>;

    /// Whether the fields that a write through `subresource` cannot change are ignored in `api_version`, too,
    /// which is not the version of the write.
    fn ignores_reset_fields(&self, _api_version: &str, _subresource: &str) -> bool {
        true
    }

    /// Converts a document from version `from` to `to`, which are known and differ.
    ///
    /// Sets no defaults: a missing field must be missing in all versions, or it would be added back.
    ///
    /// # Errors
    /// kube-apiserver's text, if the document does not match its type or a webhook fails.
    fn convert(&self, document: Value, from: &str, to: &str) -> Result<Value, String>;
}

impl Versions for Resource {
    /// kube-apiserver has the types of all versions of a CRD, but of a built-in resource only those that it
    /// serves. Those of later releases count too, or a write would drop the managers that a newer server has stored.
    fn schema(&self, api_version: &str) -> Option<Arc<Struct>> {
        let version = self.version_of(api_version)?;
        let is_known = version.served || version.is_of_later_release || self.is_custom();
        is_known.then(|| Arc::clone(&version.schema))
    }

    /// Upstream: customresource.customResourceStrategy.GetResetFields, apiserver.getStatusResetFields
    fn ignores_reset_fields(&self, api_version: &str, subresource: &str) -> bool {
        if !self.is_custom() {
            return true;
        }
        self.version_of(api_version).is_some_and(|version| version.subresource(subresource).is_some())
    }

    fn convert(&self, document: Value, from: &str, to: &str) -> Result<Value, String> {
        let unknown = || format!("no version {from} or {to}");
        let (from, to) = self.version_of(from).zip(self.version_of(to)).ok_or_else(unknown)?;
        let decoded = decode::unstructured(document, &from.schema).map_err(|error| error.to_string())?;
        Ok(form::convert(self, from, to, decoded.value))
    }
}

impl Resource {
    /// Version with this group and version.
    pub fn version_of(&self, api_version: &str) -> Option<&crate::resource::Version> {
        let (group, name) = form::split_api_version(api_version);
        self.versions.iter().find(|version| version.kind.version == name && version.kind.group == group)
    }
}

/// Documents that are never converted: views of objects, like Scale.
#[derive(Debug)]
pub struct OneVersion {
    /// Group and version.
    pub api_version: Str,
    /// Type of the documents.
    pub schema: Arc<Struct>,
}

impl Versions for OneVersion {
    fn schema(&self, api_version: &str) -> Option<Arc<Struct>> {
        if api_version == self.api_version { Some(self.schema.clone()) } else { None }
    }

    fn convert(&self, document: Value, _from: &str, _to: &str) -> Result<Value, String> {
        Ok(document)
    }
}
