//! The built-in resources by name.

use pintle_catalog::catalog;
use pintle_schema::Resource;

/// The resource of a kind, if it has one.
pub fn by_kind(group: &str, kind: &str) -> Option<&'static Resource> {
    all().find(|resource| resource.group == group && resource.names.kind == kind)
}

/// The first resource with this plural name, in any group.
pub fn by_plural(plural: &str) -> &'static Resource {
    all().find(|resource| resource.names.plural == plural).expect("a built-in resource")
}

fn all() -> impl Iterator<Item = &'static Resource> {
    catalog().resources().iter().map(|resource| &**resource)
}
