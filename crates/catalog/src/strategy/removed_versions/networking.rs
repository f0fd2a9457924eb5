//! Ingress of extensions/v1beta1 and networking.k8s.io/v1beta1, and EndpointSlice of
//! discovery.k8s.io/v1beta1.

use super::move_field;
use crate::fields::{at_mut, items_mut, put};
use pintle_meta::Value;

const ZONE: [&str; 2] = ["topology", "topology.kubernetes.io/zone"];
const HOSTNAME: [&str; 2] = ["topology", "kubernetes.io/hostname"];

/// Upstream: v1beta1.Convert_v1beta1_IngressSpec_To_networking_IngressSpec
pub(super) fn convert_ingress(object: &mut Value) {
    move_field(object, &["spec", "backend"], &["spec", "defaultBackend"]);
    convert_backend(object, &["spec", "defaultBackend"]);

    for rule in items_mut(object, &["spec", "rules"]) {
        for path in items_mut(rule, &["http", "paths"]) {
            convert_backend(path, &["backend"]);
        }
    }
}

/// Upstream: v1beta1.Convert_v1beta1_IngressBackend_To_networking_IngressBackend
fn convert_backend(parent: &mut Value, path: &[&str]) {
    let Some(backend) = at_mut(parent, path) else { return };
    move_field(backend, &["serviceName"], &["service", "name"]);

    match backend.take_at(&["servicePort"]) {
        // A backend that is a resource has no Service, and the port 0.
        None | Some(Value::Int(0)) => {}
        Some(name @ Value::String(_)) => put(backend, &["service", "port", "name"], name),
        Some(number) => put(backend, &["service", "port", "number"], number),
    }
}

/// Upstream: v1beta1.Convert_v1beta1_Endpoint_To_discovery_Endpoint
pub(super) fn convert_endpoint_slice(object: &mut Value) {
    for endpoint in items_mut(object, &["endpoints"]) {
        move_field(endpoint, &ZONE, &["zone"]);
        if endpoint.at(&HOSTNAME) == endpoint.get("nodeName") {
            endpoint.take_at(&HOSTNAME);
        }
        move_field(endpoint, &["topology"], &["deprecatedTopology"]);
    }
}
