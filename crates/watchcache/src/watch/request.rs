//! Watch requests: scope, filter and starting revision.

use std::sync::Arc;

use pintle_meta::Str;
use pintle_storage::{KeyRange, Revision};

use crate::entry::{Entry, IndexedField};
use crate::freshness::Freshness;
use crate::resource::{Change, GroupKey};

/// Selects objects, for example by a label selector. It must always return the same for the same entry. Entries that
/// could not be decrypted, or are no objects, are delivered without asking the filter, so that the client gets an error.
pub trait Filter: Send + Sync {
    /// Whether the object is selected.
    fn matches(&self, entry: &Entry) -> bool;
}

impl<F: Fn(&Entry) -> bool + Send + Sync> Filter for F {
    fn matches(&self, entry: &Entry) -> bool {
        self(entry)
    }
}

/// Request to watch a resource.
#[derive(Clone)]
pub struct WatchRequest {
    /// Namespace, name and indexed field of the objects.
    pub scope: WatchScope,
    /// Further selection; `None` selects all.
    pub filter: Option<Arc<dyn Filter>>,
    /// First event to deliver.
    pub start: Start,
}

/// Objects that an index can find. Changes of others do not wake the watcher. An object whose field changes to or from
/// the value is delivered as added or deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WatchScope {
    /// Only objects in this namespace.
    pub namespace: Option<Str>,
    /// Only objects with this name.
    pub name: Option<Str>,
    /// Only objects with this value in the field of this name. A field that is not indexed for the resource is ignored
    /// here, so the filter must check it.
    pub field: Option<(Str, Str)>,
}

/// First event of a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// Changes after this revision, which may be a future one.
    After(Revision),
    /// Initial events with the existing objects, then their end, then changes.
    InitialThenLive(Freshness),
    /// Changes after the current revision, which must be as fresh as this.
    Live(Freshness),
}

impl WatchRequest {
    /// Watches every object of a resource.
    pub fn new(start: Start) -> WatchRequest {
        WatchRequest { scope: WatchScope::default(), filter: None, start }
    }

    /// Limits the watch to a scope.
    #[must_use]
    pub fn scope(mut self, scope: WatchScope) -> WatchRequest {
        self.scope = scope;
        self
    }

    /// Limits the watch to the objects that the filter selects.
    #[must_use]
    pub fn filter(mut self, filter: impl Filter + 'static) -> WatchRequest {
        self.filter = Some(Arc::new(filter));
        self
    }
}

impl WatchScope {
    /// Objects in one namespace.
    pub fn namespace(namespace: impl Into<Str>) -> WatchScope {
        WatchScope { namespace: Some(namespace.into()), ..WatchScope::default() }
    }

    /// Objects with one value in an indexed field.
    pub fn field(name: impl Into<Str>, value: impl Into<Str>) -> WatchScope {
        WatchScope { field: Some((name.into(), value.into())), ..WatchScope::default() }
    }

    /// Also limits the scope to one name.
    #[must_use]
    pub fn named(mut self, name: impl Into<Str>) -> WatchScope {
        self.name = Some(name.into());
        self
    }

    /// The narrowest group of watchers that gets every change in this scope.
    pub(crate) fn group(&self, fields: &[IndexedField]) -> GroupKey {
        match (self.namespace.clone(), self.name.clone(), self.field_of(fields)) {
            (Some(namespace), Some(name), _) => GroupKey::Object(namespace, name),
            (None, Some(name), _) => GroupKey::Name(name),
            (_, None, Some((field, value))) => GroupKey::Field(field, value.clone()),
            (Some(namespace), None, None) => GroupKey::Namespace(namespace),
            (None, None, None) => GroupKey::All,
        }
    }

    /// Position of the field among the indexed ones, and its value.
    pub(crate) fn field_of(&self, fields: &[IndexedField]) -> Option<(usize, &Str)> {
        let (name, value) = self.field.as_ref()?;
        Some((fields.iter().position(|field| field.name == *name)?, value))
    }

    /// Keys below `prefix` that may be in scope.
    pub(crate) fn range(&self, prefix: &[u8]) -> KeyRange {
        match (&self.namespace, &self.name) {
            (None, _) => KeyRange::prefix(prefix.to_vec()),
            // Cluster-scoped objects have no namespace in their keys.
            (Some(namespace), Some(name)) if namespace.is_empty() => {
                KeyRange::key([prefix, name.as_bytes()].concat())
            }
            (Some(namespace), _) if namespace.is_empty() => KeyRange::prefix(prefix.to_vec()),
            (Some(namespace), None) => KeyRange::prefix([prefix, namespace.as_bytes(), b"/"].concat()),
            (Some(namespace), Some(name)) => {
                KeyRange::key([prefix, namespace.as_bytes(), b"/", name.as_bytes()].concat())
            }
        }
    }

    /// Whether the entry's namespace and name are in scope.
    pub(crate) fn matches_key(&self, entry: &Entry) -> bool {
        self.namespace.as_ref().is_none_or(|namespace| namespace == entry.namespace())
            && self.name.as_ref().is_none_or(|name| name == entry.name())
    }

    /// Whether the object was in scope before a change, and is after it.
    pub(crate) fn matches_change(&self, change: &Change, fields: &[IndexedField]) -> (bool, bool) {
        if !self.matches_key(change.either()) {
            return (false, false);
        }
        match self.field_of(fields) {
            None => (change.previous.is_some(), change.current.is_some()),
            Some((field, value)) => {
                let values = &change.fields(fields)[field];
                let matches = |found: &Option<Str>| found.as_ref() == Some(value);
                (matches(&values.previous), matches(&values.current) || change.is_opaque())
            }
        }
    }
}

/// Whether the filter selects the object. One that is [opaque](Entry::is_opaque) is always selected.
pub(super) fn passes(filter: Option<&dyn Filter>, entry: &Entry) -> bool {
    filter.is_none_or(|filter| entry.is_opaque() || filter.matches(entry))
}
