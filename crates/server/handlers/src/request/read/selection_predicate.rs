//! Label, field and shard selectors for cached entries. Labels, UIDs and indexed fields are scanned, and names come from
//! the key. Other fields are extracted from an object once: by a scan of the stored message where that tells, or else by decoding.
//!
//! If an object is too damaged to tell whether it is selected, the request fails, as in kube-apiserver.

use super::field_lookup;
use super::list_options::ListOptions;
use super::watch_metrics::resource_labels;
use crate::request::respond::decode;
use metrics::{Counter, counter};
use pintle_cel::{ShardField, ShardSelector};
use pintle_flowcontrol::cpu::{WorkPermit, check_slice};
use pintle_meta::selector::{FieldSelector, LabelSelector};
use pintle_meta::{Object, Status, Str, Value};
use pintle_resources::{Reads, ResourceEndpoint};
use pintle_schema::form;
use pintle_schema::resource::Version;
use pintle_schema::serve::StoredField;
use pintle_schema::strategy::LabelDefault;
use pintle_watchcache::{
    Entry, Error as CacheError, Filter, IndexedField, LabelHint, Labels, ResourceView, SelectableFieldsId,
    Unreadable, WatchScope, selectable_text,
};
use std::sync::Arc;
use std::task::Poll;

/// Selectors of a list or watch.
#[derive(Clone, Debug)]
pub(crate) struct SelectionPredicate {
    endpoint: ResourceEndpoint,
    labels: LabelSelector,
    fields: FieldSelector,
    shard: Option<Arc<ShardSelector>>,
    /// Counts the objects that are in other shards. Only a watch has it.
    filtered_events: Option<Counter>,
    /// The indexed fields that are served as they are stored.
    indexed: Arc<[IndexedField]>,
    /// An indexed field, and the value that all selected objects are stored with.
    lookup: Option<(Str, Str)>,
    /// Further fields of the selector that can be read from a stored message, by their paths.
    scanned: Vec<(Str, StoredField)>,
    fields_id: SelectableFieldsId,
}

impl SelectionPredicate {
    /// Selectors of `options` for the objects of `endpoint` in `view`.
    pub(crate) fn new(
        endpoint: &ResourceEndpoint,
        view: &ResourceView,
        options: &ListOptions,
    ) -> SelectionPredicate {
        let resource = &endpoint.resource;
        let version = field_version(endpoint).name.clone();
        let fields_id =
            SelectableFieldsId { group: resource.group.clone(), version, generation: resource.generation };

        // The index of a custom resource only narrows the search. Its objects are decoded to tell whether they match.
        let indexed = if resource.is_custom() { Arc::default() } else { view.fields() };
        let scanned = scanned_fields(endpoint, &options.fields, &indexed);
        SelectionPredicate {
            endpoint: endpoint.clone(),
            labels: options.labels.clone(),
            fields: options.fields.clone(),
            shard: options.shard.clone(),
            filtered_events: None,
            indexed,
            lookup: field_lookup::narrowest(endpoint, view, options),
            scanned,
            fields_id,
        }
    }

    /// Counts the events that the shard selector leaves out.
    pub(super) fn for_watch(mut self) -> SelectionPredicate {
        if self.shard.is_some() {
            let labels = resource_labels(&self.endpoint);
            self.filtered_events = Some(counter!("apiserver_watch_filtered_events_total", labels));
        }
        self
    }

    /// The shard selector, if there is one.
    pub(super) fn shard(&self) -> Option<&ShardSelector> {
        self.shard.as_deref()
    }

    /// Whether every object matches.
    pub(crate) fn is_everything(&self) -> bool {
        self.labels.is_everything() && self.fields.is_everything() && self.shard.is_none()
    }

    /// Whether the selectors can't be applied to objects as they are stored. They see labels and fields as they are in the
    /// version of the request, and a webhook may change all but the name, the namespace and the UID.
    pub(crate) fn needs_converted_objects(&self) -> bool {
        let reads_only_keys = self.labels.is_everything() && self.reads() == Reads::OnlyMetadata;
        self.endpoint.resource.strategy.conversion_webhook().is_some() && !reads_only_keys
    }

    /// Whether the selectors read more than names, namespaces, UIDs and labels.
    pub(crate) fn reads(&self) -> Reads {
        let mut fields = self.fields.requirements().iter().map(|requirement| requirement.field.as_str());
        let is_in_key = |field| matches!(field, "metadata.name" | "metadata.namespace");
        if fields.all(is_in_key) { Reads::OnlyMetadata } else { Reads::Objects }
    }

    /// Whether the selectors may have to decode an object. A filter can't wait, so its caller must then be able to get a
    /// [`WorkPermit`].
    pub(super) fn may_decode(&self) -> bool {
        let is_known = |label: &str| {
            matches!(label, "metadata.name" | "metadata.namespace")
                || self.indexed.iter().any(|indexed| indexed.name == *self.member(label))
        };
        let reads_default_labels =
            !self.labels.is_everything() && self.endpoint.resource.strategy.label_default().is_some();
        reads_default_labels || !self.fields.requirements().iter().all(|required| is_known(&required.field))
    }

    /// Whether the selectors match an object that need not be stored.
    pub(super) fn matches_object(&self, object: &Value) -> bool {
        let is_in_shard = self.shard().is_none_or(|shard| match shard.field() {
            ShardField::Uid => shard.matches(object.uid()),
            ShardField::Namespace => shard.matches(object.namespace()),
        });

        is_in_shard
            && self.labels.matches_object(object)
            && self.fields.matches(|label| self.text_in(object, self.member(label)))
    }

    /// Whether the selectors match an object in the version of the request.
    pub(crate) fn matches_served(&self, object: &Value) -> bool {
        let endpoint = &self.endpoint;
        let object = object.clone();
        self.matches_object(&form::convert(
            &endpoint.resource,
            endpoint.version(),
            field_version(endpoint),
            object,
        ))
    }

    /// The part of the selectors that the watch cache has an index for.
    pub(crate) fn scope(&self, namespace: &str) -> WatchScope {
        let name = self.fields.exact("metadata.name").map(Str::from);
        let namespace =
            if namespace.is_empty() { self.fields.exact("metadata.namespace") } else { Some(namespace) };
        let namespace = namespace.filter(|namespace| !namespace.is_empty()).map(Str::from);
        WatchScope { namespace, name, field: self.indexed() }
    }

    /// An indexed field, and the value that all selected objects are stored with.
    pub(crate) fn indexed(&self) -> Option<(Str, Str)> {
        self.lookup.clone()
    }

    fn shard_matches(&self, entry: &Entry) -> Result<bool, Unreadable> {
        let Some(shard) = self.shard() else { return Ok(true) };

        let matches = match shard.field() {
            ShardField::Uid => {
                entry.check_metadata()?;
                shard.matches(&entry.uid())
            }
            ShardField::Namespace => shard.matches(entry.namespace()),
        };
        if !matches && let Some(filtered_events) = &self.filtered_events {
            filtered_events.increment(1);
        }
        Ok(matches)
    }

    fn labels_match(&self, entry: &Entry) -> Result<bool, Unreadable> {
        if self.labels.is_everything() {
            return Ok(true);
        }

        let labels = entry.labels()?;
        if self.lacks_default_labels(entry, labels) {
            return self
                .read_decoded(entry, |object| self.labels.matches_object(object))
                .map_err(|_| Unreadable);
        }
        Ok(self.labels.matches_by(|key| labels.get(key)))
    }

    /// Whether the object may get labels that its stored bytes do not have, because an old server wrote them.
    fn lacks_default_labels(&self, entry: &Entry, labels: Labels<'_>) -> bool {
        let resource = &self.endpoint.resource;
        match resource.strategy.label_default() {
            None => false,
            Some(LabelDefault::Name(key)) => labels.get(key) != Some(entry.name()),
            Some(LabelDefault::Template) => labels.is_empty(),
            Some(LabelDefault::TemplateInRemovedVersions) => {
                let Some(storage) = &resource.storage else { return false };
                let Ok(bytes) = entry.value() else { return false };
                labels.is_empty() && !form::begins_with_storage_kind(storage, bytes)
            }
        }
    }

    /// Text that a field label selects by.
    fn selected_text(&self, entry: &Entry, label: &str) -> Result<Str, Unreadable> {
        let path = match label {
            "metadata.name" => return Ok(Str::from(entry.name())),
            "metadata.namespace" => return Ok(Str::from(entry.namespace())),
            label => self.member(label),
        };

        if let Some(indexed) = self.indexed.iter().find(|indexed| indexed.name == *path) {
            return indexed.value(entry);
        }
        self.text(entry, path).ok_or(Unreadable)
    }

    /// Text of a selectable field; `None` if the object has to be decoded for it.
    fn scanned_text(&self, entry: &Entry, member: &str) -> Option<Str> {
        let (_, field) = self.scanned.iter().find(|(path, _)| path == member)?;
        // The scan reads the first message of the envelope, and this check rejects a second one.
        entry.check_metadata().ok()?;
        entry.prefetch_fields();
        field.text(entry.value().ok()?).map(Str::from)
    }

    /// Path of the field that a field label selects by.
    fn member<'a>(&'a self, label: &'a str) -> &'a str {
        let selectable = &self.endpoint.version().selectable_fields;
        selectable.iter().find(|field| field.label == label).map_or(label, |field| &field.field)
    }

    /// Text of a selectable field; `None` if the object can't be decoded.
    fn text(&self, entry: &Entry, member: &str) -> Option<Str> {
        let Some(index) = self.members().position(|selectable| selectable == member) else {
            return Some(Str::new());
        };

        let all_texts =
            |object: &Value| self.members().map(|member| self.text_in(object, member)).enumerate().collect();
        let extract = || match self.scanned_text(entry, member) {
            Some(text) => Some(vec![(index, text)]),
            None => self.read_decoded(entry, all_texts).ok(),
        };
        entry.field_text(&self.fields_id, index, extract)
    }

    /// Selectable fields of all versions, always in the same order.
    fn members(&self) -> impl Iterator<Item = &Str> {
        let versions = self.endpoint.resource.versions.iter();
        versions.flat_map(|version| &version.selectable_fields).map(|selectable| &selectable.field)
    }

    /// Reads the object in the version in which its fields are read.
    fn read_decoded<T>(&self, entry: &Entry, read: impl FnOnce(&Value) -> T) -> Result<T, Status> {
        let Poll::Ready(mut permit) = WorkPermit::poll_acquire() else {
            unreachable!("selectors that may decode run only on request threads");
        };
        let version = field_version(&self.endpoint);
        let object = decode(&mut permit, 0, &self.endpoint.resource, version, entry, entry.mod_revision())?;
        Ok(read(&object))
    }

    /// Text of a selectable field: from the kind's strategy, or from the field at this path.
    fn text_in(&self, object: &Value, member: &str) -> Str {
        if let Some(text) = self.endpoint.resource.strategy.selectable_field(object, member) {
            return Str::from(text);
        }

        let path: Vec<&str> = member.split('.').collect();
        object.at(&path).map(selectable_text).unwrap_or_default()
    }
}

/// Fields that `selector` names, and that can be scanned although they are not indexed.
fn scanned_fields(
    endpoint: &ResourceEndpoint,
    selector: &FieldSelector,
    indexed: &[IndexedField],
) -> Vec<(Str, StoredField)> {
    let mut scanned = Vec::new();
    for selectable in &endpoint.version().selectable_fields {
        let is_named = selector.requirements().iter().any(|required| required.field == selectable.label);
        let is_indexed = indexed.iter().any(|field| field.name == selectable.field);
        let is_in_key = selectable.field.starts_with("metadata.");
        if is_named
            && !is_indexed
            && !is_in_key
            && let Some(field) =
                StoredField::new(&endpoint.resource, field_version(endpoint), &selectable.field)
        {
            scanned.push((selectable.field.clone(), field));
        }
    }
    scanned
}

/// Version in which fields are read: the storage version, so that requests for all versions share the
/// extracted fields. Those of custom objects are read in the requested version.
fn field_version(endpoint: &ResourceEndpoint) -> &Version {
    let resource = &endpoint.resource;
    if resource.is_custom() {
        return endpoint.version();
    }

    let stored = resource.storage.as_ref().and_then(|storage| resource.version(&storage.kind.version));
    stored.unwrap_or(endpoint.version())
}

impl Filter for SelectionPredicate {
    fn matches(&self, entry: &Entry) -> Result<bool, Unreadable> {
        // A selector may skip thousands of objects.
        check_slice();
        Ok(self.shard_matches(entry)?
            && self.labels_match(entry)?
            && self.fields.try_matches(|label| self.selected_text(entry, label))?)
    }

    /// An object that can't be decoded need not be damaged: it may be of a version that this server does not know.
    fn explain_unreadable(&self, entry: &Entry) -> CacheError {
        if self.may_decode()
            && let Err(status) = self.read_decoded(entry, |_| ())
        {
            return CacheError::Damaged(status.message.into());
        }
        CacheError::damaged(entry)
    }

    fn reads_labels(&self) -> bool {
        !self.labels.is_everything()
    }

    fn allows_field(&self, name: &str, value: &str) -> bool {
        let terms = self.fields.requirements().iter().filter(|term| self.member(&term.field) == name);
        let is_allowed = |served: &str| terms.clone().all(|term| term.allows(served));
        field_lookup::may_be_served_as(&self.endpoint.resource, name, value, is_allowed)
    }

    fn label_hint(&self) -> Option<LabelHint> {
        let strategy = &self.endpoint.resource.strategy;
        // A webhook may change any label.
        if strategy.conversion_webhook().is_some() {
            return None;
        }

        let hint = LabelHint::of(&self.labels)?;
        match strategy.label_default() {
            None => Some(hint),
            Some(LabelDefault::Template | LabelDefault::TemplateInRemovedVersions) => {
                Some(hint.or_unlabeled())
            }
            Some(LabelDefault::Name(_)) => None,
        }
    }
}
