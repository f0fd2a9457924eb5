//! The fields that the watch cache indexes.

use pintle_catalog::catalog_of;
use pintle_meta::KubernetesVersion;

/// Without the index, the work for one node grows with the number of nodes.
#[test]
fn every_resource_that_a_node_selects_by_its_name_has_that_index_first() {
    for resource in KubernetesVersion::served().flat_map(|version| catalog_of(version).resources()) {
        let mut selectable = resource.versions.iter().flat_map(|version| &version.selectable_fields);
        if let Some(by_node) = selectable.find(|field| field.label.ends_with("nodeName")) {
            let first = resource.storage.as_ref().and_then(|storage| storage.indexed.first());
            assert_eq!(first, Some(&by_node.field), "{}", resource.names.plural);
        }
    }
}
