//! ExtendedResourceToleration: a pod that requests an extended resource, such as a GPU, tolerates the taint
//! of its name.

use super::{TOLERATIONS, tolerations};
use crate::{Attributes, Lister, Mutates, Rejection};
use pintle_catalog::fields::set_at;
use pintle_meta::{Map, Value};
use std::collections::BTreeSet;

/// Upstream: extendedresourcetoleration.plugin
#[derive(Debug)]
pub(crate) struct ExtendedResourceToleration;

impl Mutates for ExtendedResourceToleration {
    fn mutate(&self, attributes: &Attributes<'_>, pod: &mut Value, _: &dyn Lister) -> Result<(), Rejection> {
        if !attributes.writes_object() {
            return Ok(());
        }

        let containers =
            ["containers", "initContainers"].into_iter().flat_map(|list| pod.items_at(&["spec", list]));
        let requested = containers
            .filter_map(|container| container["resources"]["requests"].as_map())
            .flat_map(Map::keys);
        let extended: BTreeSet<_> =
            requested.filter(|name| name.contains('/') && !name.contains("kubernetes.io/")).collect();

        let present = pod.items_at(&TOLERATIONS);
        let added: Vec<Value> = extended
            .into_iter()
            .map(|name| tolerations::of_no_schedule(name))
            .filter(|new| !present.contains(new))
            .collect();
        if !added.is_empty() {
            let all: Value = present.iter().cloned().chain(added).collect();
            set_at(attributes.schema, pod, &TOLERATIONS, all);
        }
        Ok(())
    }
}
