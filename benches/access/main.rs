//! Benchmarks of the checks of each request: an authorization decision by roles, with 1,000 roles and 10,000 bindings
//! beside the default ones, and authentication by a token.
#![allow(clippy::expect_used, reason = "a benchmark of a wrong decision would be wrong")]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "manifests are written with `json!`")]

mod tokens;

use divan::{Bencher, black_box};
use pintle_auth::rbac::{GROUP, Index};
use pintle_auth::{Attributes, Decision};
// Links the allocator.
use pintle_benches as _;
use pintle_identity::User;
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use serde_json::json;

const ROLES: usize = 1_000;
const BINDINGS: usize = 10_000;
const NAMESPACES: usize = 500;

fn main() {
    divan::main();
}

fn object(manifest: &serde_json::Value) -> Value {
    parse(manifest.to_string().as_bytes()).expect("it is JSON")
}

/// Users `u0`, `u1`, ... are bound in 20 namespaces each.
fn index() -> Index {
    let mut index = Index::default();
    for initial in pintle_catalog::bootstrap().iter().filter(|initial| initial.group == GROUP) {
        let namespace = initial.object.namespace();
        let name = initial.object.name();
        match initial.resource.as_str() {
            "clusterroles" | "roles" => index.set_role(namespace, name, Some(&initial.object)),
            _ => index.set_binding(namespace, name, Some(&initial.object)),
        }
    }

    for number in 0..ROLES {
        let rule =
            json!({"verbs": ["get", "list"], "apiGroups": [""], "resources": [format!("r{number}"), "pods"]});
        index.set_role("", &format!("role-{number}"), Some(&object(&json!({"rules": [rule]}))));
    }

    for number in 0..BINDINGS {
        let namespace = format!("ns-{}", number % NAMESPACES);
        let name = format!("b{number}");
        let binding = json!({
            "metadata": {"name": name, "namespace": namespace},
            "roleRef": {"kind": "ClusterRole", "name": format!("role-{}", number % ROLES)},
            "subjects": [{"kind": "User", "name": format!("u{}", number / 20)}],
        });
        index.set_binding(&namespace, &name, Some(&object(&binding)));
    }
    index
}

fn user(name: &str) -> User {
    let groups = ["dev", "ops", "system:authenticated"].map(str::to_owned).into();
    User { name: name.to_owned(), groups, ..User::default() }
}

fn decide(bencher: Bencher<'_, '_>, user: &User, verb: &str, decision: Decision) {
    let index = index();
    let attributes =
        Attributes { namespace: "ns-7", name: "p", ..Attributes::of_resource(user, verb, "", "pods") };
    assert_eq!(index.authorize(&attributes).decision, decision);

    bencher.bench(|| index.authorize(black_box(&attributes)));
}

#[divan::bench]
fn allowed_by_a_role_binding(bencher: Bencher<'_, '_>) {
    decide(bencher, &user("u0"), "get", Decision::Allow);
}

#[divan::bench]
fn rejected(bencher: Bencher<'_, '_>) {
    decide(bencher, &user("u0"), "delete", Decision::NoOpinion);
}

/// The role of the scheduler has many rules.
#[divan::bench]
fn allowed_by_a_large_cluster_role(bencher: Bencher<'_, '_>) {
    decide(bencher, &user("system:kube-scheduler"), "delete", Decision::Allow);
}
