//! Selectors of a watch as the watch cache takes them: as much as possible in an index, and the rest in a
//! filter that all watches with these selectors share.

use super::list_options::ListOptions;
use super::selection_predicate::SelectionPredicate;
use pintle_meta::Str;
use pintle_meta::selector::FieldRequirement;
use pintle_resources::ResourceEndpoint;
use pintle_watchcache::{WatchRequest, WatchScope};

/// The objects that an index of the watch cache finds. `namespace` is "" for all.
pub(super) fn indexed_scope(
    endpoint: &ResourceEndpoint,
    selection: &SelectionPredicate,
    namespace: &str,
) -> WatchScope {
    let mut scope = selection.scope(namespace);
    // With the empty namespace, the cache looks up one key instead of scanning all objects.
    if !endpoint.is_namespaced() && scope.name.is_some() {
        scope.namespace = Some(Str::new());
    }
    scope
}

/// Adds the selectors to a request that has its scope. They must apply to objects as they are stored.
pub(super) fn filtered(
    mut request: WatchRequest,
    endpoint: &ResourceEndpoint,
    options: &ListOptions,
    selection: SelectionPredicate,
) -> WatchRequest {
    let ListOptions { labels, fields, shard, .. } = options;
    let mut requirements = fields.requirements().iter();
    let has_only_fields = labels.is_everything() && shard.is_none();
    if has_only_fields && requirements.all(|field| is_in_scope(field, &request.scope, endpoint)) {
        return request;
    }

    let version = endpoint.version().group_version();
    let generation = endpoint.resource.generation;
    request.filter_key =
        Some(Str::from(format!("{version} {generation} {labels} {:?} {shard:?}", fields.requirements())));
    request.filter(selection)
}

/// Whether all objects in `scope` meet the requirement.
fn is_in_scope(requirement: &FieldRequirement, scope: &WatchScope, endpoint: &ResourceEndpoint) -> bool {
    if requirement.negated {
        return false;
    }

    let value = match requirement.field.as_str() {
        "metadata.name" => scope.name.as_ref(),
        "metadata.namespace" => scope.namespace.as_ref(),
        field_name => indexed_value(field_name, scope, endpoint),
    };
    value == Some(&requirement.value)
}

/// The value that `scope` requires of a field.
fn indexed_value<'a>(
    field_name: &str,
    scope: &'a WatchScope,
    endpoint: &ResourceEndpoint,
) -> Option<&'a Str> {
    // A change of the CRD may remove the index before the watch begins.
    if endpoint.resource.is_custom() {
        return None;
    }

    let (path, value) = scope.field.as_ref()?;
    let selectable = endpoint.version().selectable_fields.iter().find(|field| field.label == field_name)?;
    if selectable.field == *path { Some(value) } else { None }
}
