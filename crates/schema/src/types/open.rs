//! Schema of custom objects. `apiVersion`, `kind` and `metadata` have types; all other members follow the OpenAPI
//! schema of the CRD. It is read at first use, because most CRDs of a cluster are not used.

use super::Struct;
use super::open_api::{Unknown, struct_of};
use crate::structural::{Structural, prune_defaults};
use crate::validation_rules::ValidationRules;
use pintle_meta::Value;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

/// Schema of one version of a custom resource, at one revision of its CRD. What is compiled of it has no other input.
pub struct OpenSchema {
    /// Returns the `openAPIV3Schema` of the CRD; null if it has none.
    read: Box<dyn Fn() -> Value + Send + Sync>,
    /// Old CRDs with `preserveUnknownFields`: members that the schema does not have are kept.
    keeps_unknown: bool,
    /// Type of the metadata of embedded objects.
    metadata: Arc<Struct>,
    structural: OnceLock<Result<Option<Arc<Structural>>, String>>,
    rules: OnceLock<Option<ValidationRules>>,
    /// Type for server-side apply, with all members.
    apply_type: OnceLock<Arc<Struct>>,
    /// Whether it was used since the last call of [`OpenSchema::is_idle`].
    is_used: AtomicBool,
}

impl OpenSchema {
    /// Schema that `read` returns. `metadata` is ObjectMeta.
    pub fn new(
        keeps_unknown: bool,
        metadata: Arc<Struct>,
        read: impl Fn() -> Value + Send + Sync + 'static,
    ) -> OpenSchema {
        OpenSchema {
            read: Box::new(read),
            keeps_unknown,
            metadata,
            structural: OnceLock::new(),
            rules: OnceLock::new(),
            apply_type: OnceLock::new(),
            is_used: AtomicBool::new(false),
        }
    }

    /// Whether something compiled is in memory that nobody has used since the last call.
    pub fn is_idle(&self) -> bool {
        let is_used = self.is_used.swap(false, Ordering::Relaxed);
        !is_used && self.is_compiled()
    }

    /// Whether something compiled is in memory.
    pub fn is_compiled(&self) -> bool {
        self.structural.get().is_some() || self.apply_type.get().is_some()
    }

    /// The compiled schema; `None` if the CRD has none, or one that does not compile.
    pub fn structural(&self) -> Option<&Arc<Structural>> {
        self.note_use();
        let compiled = self.structural.get_or_init(|| self.compile());
        compiled.as_ref().ok()?.as_ref()
    }

    /// Why the schema does not compile. No object can be validated then.
    pub fn compile_error(&self) -> Option<&str> {
        self.structural.get_or_init(|| self.compile()).as_ref().err().map(String::as_str)
    }

    /// All threads read the schema, so the flag is only written if it changes.
    fn note_use(&self) {
        if !self.is_used.load(Ordering::Relaxed) {
            self.is_used.store(true, Ordering::Relaxed);
        }
    }

    fn compile(&self) -> Result<Option<Arc<Structural>>, String> {
        let document = self.document();
        if document.is_null() {
            return Ok(None);
        }

        let structural = Structural::compile_stored(&document)?;
        if !self.keeps_unknown
            && let Some(pruned) = prune_defaults(&structural, &document, &self.metadata)
        {
            return Structural::compile_stored(&pruned).map(Some);
        }
        Ok(Some(structural))
    }

    /// Compiled validation rules; `None` if the schema has none.
    pub fn rules(&self) -> Option<&ValidationRules> {
        self.rules.get_or_init(|| ValidationRules::compile(self.structural()?)).as_ref()
    }

    /// Whether [`OpenSchema::rules`] returns at once. Otherwise it compiles, or waits for the thread that does.
    pub fn has_compiled_rules(&self) -> bool {
        self.rules.get().is_some()
    }

    /// Whether members that the schema does not have are kept.
    pub fn keeps_unknown(&self) -> bool {
        self.keeps_unknown
    }

    /// The `openAPIV3Schema` of the CRD.
    pub fn document(&self) -> Value {
        (self.read)()
    }

    /// Type with the members of `ty` and those of the schema.
    fn apply_type(&self, ty: &Struct) -> &Struct {
        self.note_use();
        self.apply_type.get_or_init(|| {
            let metadata = ty.field("metadata").map(|(_, field)| field.ty.clone());
            let unknown = if self.keeps_unknown { Unknown::Accepted } else { Unknown::Rejected };
            Arc::new(struct_of(&self.document(), metadata.as_ref(), true, unknown))
        })
    }
}

impl fmt::Debug for OpenSchema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OpenSchema").finish_non_exhaustive()
    }
}

impl Struct {
    /// The same struct, whose further members follow `schema`.
    #[must_use]
    pub fn with_open_members(mut self, schema: Arc<OpenSchema>) -> Struct {
        self.open = Some(schema);
        self
    }

    /// Schema of the members that are not fields.
    pub fn open(&self) -> Option<&OpenSchema> {
        self.open.as_deref()
    }

    /// Whether the struct is that of a custom resource.
    pub fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Type of all members, as server-side apply sees them.
    pub(crate) fn for_apply(&self) -> &Struct {
        self.open.as_ref().map_or(self, |open| open.apply_type(self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn schema_is_idle_when_it_was_compiled_and_not_used_since() {
        let metadata = Arc::new(Struct::new("", "", "", false));
        let schema = OpenSchema::new(false, metadata, || parse(br#"{"type":"object"}"#).unwrap());

        assert!(!schema.is_idle(), "nothing is compiled");

        assert!(schema.structural().is_some());
        assert!(!schema.is_idle(), "it was just used");
        assert!(schema.is_idle());
    }
}
