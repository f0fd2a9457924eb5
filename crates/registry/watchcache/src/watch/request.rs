//! Watch requests: scope, filter and starting revision.

use std::sync::Arc;

use pintle_meta::Str;
use pintle_storage::{KeyRange, Revision};

use crate::entry::{Entry, IndexedField, Unreadable};
use crate::filter::{Filter, LabelHint};
use crate::freshness::Freshness;
use crate::resource::{Change, GroupKey, Horizon, Selected, State};

/// Request to watch a resource.
#[derive(Clone)]
pub struct WatchRequest {
    /// Namespace, name and indexed field of the objects.
    pub scope: WatchScope,
    /// Further selection; `None` selects all.
    pub filter: Option<Arc<dyn Filter>>,
    /// Identifies the filter among those of the resource. Watchers with the same key share one filter and its results.
    pub filter_key: Option<Str>,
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
        WatchRequest { scope: WatchScope::default(), filter: None, filter_key: None, start }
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

    /// The narrowest group of watchers that gets every change of the watch.
    pub(crate) fn group(&self, fields: &[IndexedField]) -> GroupKey {
        let namespace = self.scope.namespace.as_ref().map(|namespace| namespace.as_bytes());

        if let Some(name) = &self.scope.name {
            return match namespace {
                Some(namespace) => GroupKey::object(namespace, name.as_bytes()),
                None => GroupKey::name(name.as_bytes()),
            };
        }
        if let Some((position, value)) = self.scope.field_of(fields) {
            let key = GroupKey::field(position, value);
            return namespace.map_or(key, |namespace| key.in_namespace(namespace));
        }
        if let Some(hint) = self.filter.as_deref().and_then(Filter::label_hint)
            && let Some((key, value)) = hint.exact()
        {
            return GroupKey::label(namespace.unwrap_or_default(), key, value);
        }

        namespace.map_or(GroupKey::ALL, GroupKey::namespace)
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

    /// Position of the field among the indexed ones, and its value.
    pub(crate) fn field_of(&self, fields: &[IndexedField]) -> Option<(usize, &Str)> {
        let (name, value) = self.field.as_ref()?;
        let position = fields.iter().position(|field| field.name == *name)?;
        Some((position, value))
    }

    /// The key under which a ring buffer finds all changes in scope, if there is one.
    pub(crate) fn change_key(&self, fields: &[IndexedField]) -> Option<GroupKey> {
        match &self.name {
            Some(name) => Some(GroupKey::name(name.as_bytes())),
            None => self.field_of(fields).map(|(position, value)| GroupKey::field(position, value)),
        }
    }

    /// How far back the ring buffer has every change of the objects in scope that have these labels.
    pub(crate) fn horizon(&self, state: &State, labels: Option<&LabelHint>) -> Horizon {
        let horizons = state.ring.horizons();
        let namespace = self.namespace.as_deref().map(str::as_bytes);
        let name = self.name.as_deref().map(str::as_bytes);
        let field = self.field_of(state.map.fields());

        let groups = [
            namespace.map(GroupKey::namespace),
            name.map(GroupKey::name),
            namespace.zip(name).map(|(namespace, name)| GroupKey::object(namespace, name)),
            field.map(|(position, value)| GroupKey::field(position, value)),
        ];
        let by_group = groups.into_iter().flatten().map(|group| horizons.get(group));
        let by_labels = labels.map(|labels| horizons.with_labels(labels));

        by_group.chain(by_labels).fold(horizons.get(GroupKey::ALL), Horizon::intersection)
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

    /// Whether the object was in scope before a change, and is after it. `field` is the position of the scope's field
    /// among the indexed `fields`.
    pub(crate) fn select(
        &self,
        change: &Change,
        field: Option<usize>,
        fields: &[IndexedField],
    ) -> Result<Selected, Unreadable> {
        let matches_key =
            self.namespace.as_ref().is_none_or(|namespace| namespace.as_bytes() == change.namespace())
                && self.name.as_ref().is_none_or(|name| name.as_bytes() == change.name());
        if !matches_key {
            return Ok(Selected { previous: false, current: false });
        }

        let (Some(field), Some((_, wanted))) = (field, &self.field) else {
            return Ok(Selected { previous: change.previous.is_some(), current: change.current.is_some() });
        };

        let is_wanted = |entry: &Option<Arc<Entry>>, value: &Option<Result<Str, Unreadable>>| match value {
            None => Ok(false),
            Some(Ok(value)) => Ok(value == wanted),
            // An object that can't be decrypted bypasses the scope, as it bypasses a filter.
            Some(Err(_)) if entry.as_ref().is_some_and(|entry| entry.value().is_err()) => Ok(true),
            Some(Err(unreadable)) => Err(*unreadable),
        };
        let values = &change.fields(fields)[field];
        Ok(Selected {
            previous: is_wanted(&change.previous, &values.previous)?,
            current: is_wanted(&change.current, &values.current)?,
        })
    }
}
