//! Strategy of EndpointSlice, in discovery.k8s.io.

use crate::cells::shortened;
use crate::feature_gates::Gate;
use crate::fields::{self, bump_when_unequal, definition};
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::names::dns1123_subdomain;
use pintle_meta::{Map, Value};
use pintle_schema::validation::FieldValue;
use pintle_schema::{Strategy, ValidationContext};
use std::collections::HashSet;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "EndpointSlice" => Some(Box::new(EndpointSlice)),
        _ => None,
    }
}

/// Key of `deprecatedTopology` with the name of the node.
const HOST: &str = "kubernetes.io/hostname";

/// Ports or addresses that a cell lists.
const NAMED_MAX: usize = 3;

const FIELDS: [GatedFields; 1] =
    [gated(Gate::PreferSameTrafficDistribution, &["endpoints.*.hints.forNodes"])];

/// discovery.k8s.io EndpointSlice.
#[derive(Debug)]
struct EndpointSlice;

impl Strategy for EndpointSlice {
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, None, ctx.gates);
        drop_topology_on_v1(object, &[]);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, Some(old), ctx.gates);

        let ty = definition("io.k8s.api.discovery.v1.EndpointSlice");
        let new_slice = FieldValue::root(object, ty);
        let old_slice = FieldValue::root(old, ty);
        if !new_slice.get("endpoints").is_equal(&old_slice.get("endpoints")) {
            // The dropped field counts as a change too.
            bump_when_unequal(ty, object, old, "endpoints");
            drop_topology_on_v1(object, old.items_at(&["endpoints"]));
        }
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let ports: Vec<String> = object.items_at(&["ports"]).iter().map(port).collect();
        let ports: Vec<&str> = ports.iter().map(String::as_str).collect();

        let endpoints = object.items_at(&["endpoints"]).iter();
        let addresses: Vec<&str> = endpoints
            .flat_map(|endpoint| endpoint.items_at(&["addresses"]))
            .map(|address| address.as_str().unwrap_or_default())
            .collect();

        vec![shortened(&ports, NAMED_MAX).into(), shortened(&addresses, NAMED_MAX).into()]
    }
}

/// Drops `deprecatedTopology`, which v1 does not write. If an old endpoint has the node there, it moves to `nodeName`,
/// so that partial updates keep it.
fn drop_topology_on_v1(object: &mut Value, old: &[Value]) {
    if !object.items_at(&["endpoints"]).iter().any(|endpoint| endpoint.get("deprecatedTopology").is_some()) {
        return;
    }

    let old_node_names =
        old.iter().filter_map(|endpoint| host(endpoint.get("deprecatedTopology")?.as_map()?));
    let old_node_names: HashSet<&str> = old_node_names.collect();

    let ty = fields::definition("io.k8s.api.discovery.v1.Endpoint");
    let Some(Value::List(endpoints)) = object.entry_at(&["endpoints"]) else { return };
    for endpoint in endpoints.make_mut() {
        let Some(topology) = endpoint.take_at(&["deprecatedTopology"]) else { continue };
        let node = topology.as_map().and_then(host);
        let node = node.filter(|node| old_node_names.contains(node) && dns1123_subdomain(node).is_empty());
        if let Some(node) = node
            && endpoint.get("nodeName").is_none_or(Value::is_null)
        {
            fields::set(ty, endpoint, "nodeName", node);
        }
    }
}

fn host(topology: &Map) -> Option<&str> {
    topology.get(HOST).and_then(Value::as_str)
}

/// Port number, its name if all numbers match, or `*`.
fn port(port: &Value) -> String {
    match (port.get("port").and_then(Value::as_int), port.get("name").and_then(Value::as_str)) {
        (Some(number), _) => number.to_string(),
        (None, Some(name)) => name.to_owned(),
        (None, None) => "*".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;
    use pintle_meta::Object;
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    #[test]
    fn drops_topology_and_keeps_known_nodes() {
        let slice = |endpoints: &str| parse(json_text!({"endpoints": endpoints}).as_bytes()).unwrap();
        let topology = r#"[{"deprecatedTopology":{"kubernetes.io/hostname":"n"}}]"#;
        let mut created = slice(topology);
        EndpointSlice.prepare_for_create(&mut created, &ValidationContext::default());
        assert_eq!(created, slice("[{}]"));

        let both = r#"[{"deprecatedTopology":{"kubernetes.io/hostname":"n"}},
            {"deprecatedTopology":{"kubernetes.io/hostname":"m"}},
            {"nodeName":"k","deprecatedTopology":{"kubernetes.io/hostname":"n"}}]"#;
        let mut updated = slice(both);
        EndpointSlice.prepare_for_update(&mut updated, &slice(topology), &ValidationContext::default());
        assert_eq!(updated.generation(), 1);
        updated.take_at(&["metadata"]);
        assert_eq!(updated, slice(r#"[{"nodeName":"n"},{},{"nodeName":"k"}]"#));

        let mut unchanged = slice(topology);
        EndpointSlice.prepare_for_update(&mut unchanged, &slice(topology), &ValidationContext::default());
        assert_eq!(unchanged, slice(topology));
    }

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &EndpointSlice,
            &[
                (r#"{"endpoints":null,"ports":null}"#, r#"["<unset>","<unset>"]"#),
                (
                    r#"{"endpoints":[{"addresses":["10.0.0.1"]},{"addresses":["10.0.0.2","10.0.0.3"]},
                        {"addresses":["10.0.0.4"]}],"ports":[{"name":"a","port":80},{"name":"b"},{}]}"#,
                    r#"["80,b,*","10.0.0.1,10.0.0.2,10.0.0.3 + 1 more..."]"#,
                ),
                (r#"{"endpoints":[],"ports":[{"name":""}]}"#, r#"["<unset>","<unset>"]"#),
            ],
        );
    }

    #[test]
    fn empty_endpoints_are_no_change() {
        let mut applied = parse(br#"{"endpoints":[]}"#).unwrap();
        let stored = parse(br#"{"endpoints":null}"#).unwrap();
        EndpointSlice.prepare_for_update(&mut applied, &stored, &ValidationContext::default());
        assert_eq!(applied.generation(), 0);
    }
}
