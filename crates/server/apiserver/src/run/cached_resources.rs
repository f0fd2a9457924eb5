//! The built-in resources of the watch cache, and the fields by which it indexes them.

use pintle_catalog::catalog;
use pintle_resources::indexed_field;
use pintle_schema::Resource;
use pintle_schema::resource::Storage;
use pintle_watchcache::ResourceConfig;

const NODE_NAME: &str = "spec.nodeName";

/// All built-in resources that are stored.
pub(super) fn built_in() -> Vec<ResourceConfig> {
    let stored = catalog().resources().iter().filter_map(|resource| {
        let storage = resource.storage.as_ref()?;
        let fields =
            indexed_names(resource, storage).into_iter().map(|name| indexed_field(storage, name)).collect();
        Some(ResourceConfig { fields, ..ResourceConfig::new(storage.prefix.as_str()) })
    });
    stored.collect()
}

/// Watches are grouped only by the first field, so the others may have few values.
fn indexed_names<'a>(resource: &Resource, storage: &'a Storage) -> Vec<&'a str> {
    let mut names: Vec<&str> = storage.indexed.iter().map(|indexed| indexed.path.as_str()).collect();

    // Without this index, the work for one node would grow with the number of nodes.
    let mut selectable = resource.versions.iter().flat_map(|version| &version.selectable_fields);
    if selectable.any(|selectable| selectable.field == NODE_NAME) && !names.contains(&NODE_NAME) {
        names.insert(0, NODE_NAME);
    }
    if storage.prefix == "pods" {
        names.push("status.phase");
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_of_nodes_are_first_indexed_by_node() {
        let mut resources = built_in();
        resources.retain(|resource| resource.fields.first().is_some_and(|field| field.name == NODE_NAME));

        let mut prefixes: Vec<&str> = resources.iter().map(|resource| resource.prefix.as_str()).collect();
        prefixes.sort_unstable();
        assert_eq!(prefixes, ["podcertificaterequests", "pods", "resourceslices"]);
    }
}
