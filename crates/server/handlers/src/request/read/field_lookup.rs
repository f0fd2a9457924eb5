//! Decides what the index of a field can find for a field selector.
//!
//! An index has stored values, and a selector compares served ones. They differ if the field gets a default or is
//! pruned, or if it holds a map or a list, whose members may. Objects that can be served with such a value are scanned.

use super::list_options::ListOptions;
use pintle_meta::{Str, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::Resource;
use pintle_watchcache::{LabelHint, ResourceView, selectable_text};

/// A field with no more values than this, such as an enum, is taken to select more objects than a label does.
const COARSE_VALUES_MAX: usize = 16;

/// The indexed field by which the fewest objects are found, and the value that all selected objects are stored with.
pub(super) fn narrowest(
    endpoint: &ResourceEndpoint,
    view: &ResourceView,
    options: &ListOptions,
) -> Option<(Str, Str)> {
    let resource = &endpoint.resource;
    let mut lookups = endpoint.version().selectable_fields.iter().filter_map(|selectable| {
        let value = options.fields.exact(&selectable.label)?;
        if is_served_as_stored(resource, &selectable.field, value) {
            Some((&selectable.field, value))
        } else {
            None
        }
    });

    let (path, value) = if resource.is_custom() {
        // A CRD does not say which of its fields are narrow, so its objects have to.
        let counted = lookups.filter_map(|(path, value)| Some((view.distinct_values(path)?, (path, value))));
        let (values, lookup) = counted.min_by_key(|(values, _)| std::cmp::Reverse(*values))?;
        if (1..=COARSE_VALUES_MAX).contains(&values) && LabelHint::of(&options.labels).is_some() {
            return None;
        }
        lookup
    } else {
        // Only the first index is narrow. The node of a Pod is, and its phase is not.
        lookups.find(|(path, _)| view.fields().first().is_some_and(|first| first.name == **path))?
    };
    Some((path.clone(), value.into()))
}

/// Whether an object that is stored with this text in an indexed field may be served with one that `is_wanted`.
pub(super) fn may_be_served_as(
    resource: &Resource,
    path: &str,
    stored: &str,
    is_wanted: impl Fn(&str) -> bool,
) -> bool {
    let Some(substitutes) = substitutes(resource, path) else { return true };

    let may_be_wanted = |text: &str| may_be_container(text) || is_wanted(text);

    // A default only fills a field that is missing, but any value can be pruned.
    let mut possible = substitutes.iter().filter(|substitute| stored.is_empty() || substitute.is_null());
    may_be_wanted(stored) || possible.any(|substitute| may_be_wanted(&selectable_text(substitute)))
}

/// Whether all objects that are served with this text in a field are also stored with it.
fn is_served_as_stored(resource: &Resource, path: &str, served: &str) -> bool {
    let Some(substitutes) = substitutes(resource, path) else { return false };
    !may_be_container(served) && substitutes.iter().all(|substitute| selectable_text(substitute) != served)
}

/// What may be served in place of a stored value; `None` if that is unknown. The watch cache may already, or still,
/// have the index of another generation of a CRD.
fn substitutes<'a>(resource: &'a Resource, path: &str) -> Option<&'a [Value]> {
    if !resource.is_custom() {
        return Some(&[]);
    }

    let indexed = resource.storage.as_ref()?.indexed.iter().find(|indexed| indexed.path == path)?;
    Some(&indexed.substitutes)
}

/// Whether this may be the text of a map or a list, which a field can hold after a change of its type.
fn may_be_container(text: &str) -> bool {
    text.starts_with("map[") || text.starts_with('[')
}
