//! Custom resources: CRDs and their objects, from the first create to the deletion of the CRD.

mod apply_types;
mod changes;
mod conversion;
mod deletion;
mod documents;
mod life;
mod limits;
mod scale;
mod servers;
mod start;

use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_tests::Cluster;

const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/// CRD of `PLURAL.example.com` with the version v1. `more` are further members of the specification.
fn crd(plural: &str, scope: &str, schema: &str, more: &str) -> String {
    let version =
        format!(r#"{{"name":"v1","served":true,"storage":true,"schema":{{"openAPIV3Schema":{schema}}}}}"#);
    crd_with_versions(plural, scope, &kind(plural), &version, more)
}

/// Kind that [`crd`] gives to a resource: `Foos` for `foos`.
fn kind(plural: &str) -> String {
    format!("{}{}", plural[..1].to_uppercase(), &plural[1..])
}

/// CRD of `PLURAL.example.com` with these versions.
fn crd_with_versions(plural: &str, scope: &str, kind: &str, versions: &str, more: &str) -> String {
    format!(
        r#"{{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{{"name":"{plural}.example.com"}},"spec":{{"group":"example.com","scope":"{scope}","names":{{"plural":"{plural}","kind":"{kind}"}},"versions":[{versions}]{more}}}}}"#
    )
}

fn text(value: &Value) -> String {
    String::from_utf8(to_json(value)).unwrap()
}
