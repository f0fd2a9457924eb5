//! Strategy of a kind: defaults, and the fields that writes clear, set and keep. It corresponds to kube-apiserver's
//! RESTCreateStrategy, RESTUpdateStrategy and RESTDeleteStrategy; simple cases are data, see
//! [`StrategyFlags`](crate::resource::StrategyFlags).
//!
//! All functions are pure: time and ids are parameters.

use crate::field_mask::FieldMask;
use crate::validation::ValidationContext;
use pintle_meta::{GroupVersionKind, Str, Value};
use std::fmt::Debug;

/// Webhook that converts the objects of a custom resource.
#[derive(Clone, Debug, PartialEq)]
pub struct ConversionWebhook {
    /// Where it is: `clientConfig` of the CRD.
    pub client_config: Value,
    /// Versions of ConversionReview that it accepts, preferred first.
    pub review_versions: Vec<Str>,
}

/// Labels that an object gets by default, and that its stored bytes may lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LabelDefault {
    /// The label with this key has the name of the object.
    Name(&'static str),
    /// An object without labels gets those of its pod template.
    Template,
    /// The same, but only if it is stored in a removed version.
    TemplateInRemovedVersions,
}

/// Functions of a kind. The default of each method changes nothing.
pub trait Strategy: Debug + Send + Sync {
    /// Error of kube-apiserver if it cannot convert a request to its internal version. A few conversions parse
    /// annotations.
    fn conversion_error(&self, _object: &Value) -> Option<String> {
        None
    }

    /// Webhook that converts the objects between versions, for callers with I/O. [`Strategy::convert`] is not called
    /// for objects that it has converted.
    fn conversion_webhook(&self) -> Option<&ConversionWebhook> {
        None
    }

    /// Annotations that are fields of the internal version. Partial objects do not have them.
    fn conversion_annotations(&self) -> &'static [&'static str] {
        &[]
    }

    /// Sets the fields that an empty object gets in kube-apiserver's conversion from the internal version, in which
    /// they are not optional. The bookmarks of watches are such objects.
    fn complete_empty_object(&self, _object: &mut Value) {}

    /// Sets the defaults that depend on other fields. `object` is in `version` and has the defaults of its types. Runs
    /// on each decode, also on reads from storage, so it must be idempotent and fast if no default is missing.
    fn set_defaults(&self, _version: &str, _object: &mut Value) {}

    /// Sets the defaults that are the current time in the object of a request, before its fields get their manager.
    fn set_default_times(&self, _object: &mut Value, _ctx: &ValidationContext<'_>) {}

    /// Sets defaults that reads return but writes do not store. Runs after [`Strategy::set_defaults`] and depends on
    /// the same fields.
    fn default_on_read(&self, _object: &mut Value) {}

    /// Removes stored fields that responses lack. Patches and applies start from the object with them.
    fn hide_fields(&self, _object: &mut Value) {}

    /// Fields that [`Strategy::set_defaults`], [`Strategy::default_on_read`] and [`Strategy::hide_fields`] read.
    /// Required for strategies with any of them.
    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::PRESENCE
    }

    /// How defaults change `metadata.labels`. Label selectors read the stored labels unless this applies.
    fn label_default(&self) -> Option<LabelDefault> {
        None
    }

    /// Clears and sets fields that a create cannot choose: status, generated fields.
    fn prepare_for_create(&self, _object: &mut Value, _ctx: &ValidationContext<'_>) {}

    /// Warnings about fields that [`Strategy::prepare_for_create`] clears.
    fn warnings_before_prepare(&self, _object: &Value) -> Vec<String> {
        Vec::new()
    }

    /// Whether a create keeps the status in the request, although updates of the whole object do not.
    fn keeps_status_on_create(&self) -> bool {
        false
    }

    /// Restores immutable fields from `old`, and clears fields that an update cannot set.
    fn prepare_for_update(&self, _object: &mut Value, _old: &Value, _ctx: &ValidationContext<'_>) {}

    /// [`Strategy::prepare_for_update`] for the subresource in `ctx`, if it returns the whole object: `status`,
    /// `finalize`, `resize`.
    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        self.prepare_for_update(object, old, ctx);
    }

    /// Whether a write through `subresource` restores `member`, which it does not own. True for most kinds. A write
    /// of the whole object has the subresource "".
    fn resets_field(&self, _subresource: &str, _member: &str) -> bool {
        true
    }

    /// Fields of metadata that stay as the client sent them when a subresource resets `metadata`.
    ///
    /// See upstream: metav1.ResetObjectMetaForStatus
    fn unreset_metadata(&self) -> &'static [&'static str] {
        &["generateName", "uid", "deletionGracePeriodSeconds"]
    }

    /// Whether updates through `version` need a resourceVersion in spite of the flag `unconditional_update`.
    fn needs_resource_version_in(&self, _version: &str) -> bool {
        false
    }

    /// Whether deletes through `version` return a Status in spite of the flag `returns_deleted_object`.
    fn delete_returns_status_in(&self, _version: &str) -> bool {
        false
    }

    /// Whether kube-apiserver has a custom delete for the kind: its precondition errors are those of the storage, and
    /// foreground deletion is the default for dependents.
    fn has_custom_delete(&self) -> bool {
        false
    }

    /// Whether the first delete of an object ignores the propagation policy, and adds no finalizer for it.
    fn first_delete_ignores_propagation(&self) -> bool {
        false
    }

    /// Warning for a delete without a propagation policy.
    fn delete_warning(&self) -> Option<&'static str> {
        None
    }

    /// Changes an object when its deletion timestamp is set.
    fn mark_terminating(&self, _object: &mut Value) {}

    /// Whether objects need addresses or ports that the cluster allocates.
    fn allocates_addresses(&self) -> bool {
        false
    }

    /// Whether an object that is being deleted may go now that it has no finalizers in its metadata.
    fn may_finish_deletion(&self, _object: &Value) -> bool {
        true
    }

    /// Seconds until an object is removed after a delete with this requested grace period; `None` if it is removed
    /// immediately. Only called for resources with graceful deletion.
    fn grace_period(&self, _object: &Value, _requested: Option<i64>) -> Option<i64> {
        None
    }

    /// Converts an object of this kind between two versions. The caller sets `apiVersion`.
    fn convert(&self, _from: &str, _to: &str, _object: &mut Value) {}

    /// Whether an object may change when it is converted to `version` and back.
    fn loses_fields_in(&self, _version: &str) -> bool {
        false
    }

    /// Value of a selectable field; `None` for the value at the path of that name.
    fn selectable_field(&self, _object: &Value, _field: &str) -> Option<String> {
        None
    }

    /// What a read makes of a selectable field that is stored empty. A read must not change one that is set.
    fn field_default(&self, _field: &str) -> FieldDefault {
        FieldDefault::Unknown
    }

    /// Error for a field selector that the kind does not support; `None` for the common text.
    fn unsupported_field_label(&self, _kind: &GroupVersionKind, _field: &str) -> Option<String> {
        None
    }

    /// Cells of computed columns, in the order of the columns.
    fn table_cells(&self, _object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        Vec::new()
    }

    /// All fields that the cells and conditions of a row read. If a kind names them, its lists decode only these for a table.
    fn row_inputs(&self) -> Option<FieldMask> {
        None
    }

    /// Sort key of the object's row in the table of a list, ascending. Rows with equal keys keep the order of the list.
    fn row_order(&self, _object: &Value) -> i64 {
        0
    }

    /// Rank of an object as the default of its kind, if the table of a list marks only one. That is the first object of
    /// the highest rank; one without a rank is no default.
    fn default_rank(&self) -> Option<fn(&Value) -> Option<i64>> {
        None
    }

    /// Whether the `status` subresource can be returned as a table. kube-apiserver has no table convertor for a few.
    fn status_has_table(&self) -> bool {
        true
    }

    /// TableRowConditions of the object's row.
    fn row_conditions(&self, _object: &Value) -> Vec<Value> {
        Vec::new()
    }
}

/// The default of a selectable field. `F` names another field, by its path or by its number.
#[derive(Clone, Copy, Debug)]
pub enum FieldDefault<F = &'static str> {
    /// An empty field stays empty.
    None,
    /// It stays empty if this field of the same struct is empty too. For example, `podIP` defaults to the first of `podIPs`.
    From(F),
    /// The object has to be decoded to tell.
    Unknown,
}

/// Strategy of kinds that need no code.
#[derive(Debug)]
pub struct DefaultStrategy;

impl Strategy for DefaultStrategy {}
