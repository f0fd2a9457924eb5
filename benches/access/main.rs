//! Benchmarks of the checks of each request: an authorization decision by roles, with 1,000 roles and 10,000 bindings beside
//! the default ones, and authentication by a token.
#![allow(clippy::expect_used, reason = "a benchmark of a wrong decision would be wrong")]

mod tokens;

use divan::{Bencher, black_box};
use pintle_auth::rbac::{GROUP, Index};
use pintle_auth::{Attributes, Decision};
use pintle_identity::User;
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};

const ROLES: usize = 1_000;
const BINDINGS: usize = 10_000;
const NAMESPACES: usize = 500;

#[cfg(all(unix, feature = "jemalloc"))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() {
    divan::main();
}

fn read(text: &str) -> Value {
    parse(text.as_bytes()).expect("it is JSON")
}

/// Users `u0`, `u1`, ... are bound in 20 namespaces each.
fn index() -> Index {
    let mut index = Index::default();
    for made in pintle_catalog::bootstrap().iter().filter(|made| made.group == GROUP) {
        let namespace = made.object.namespace();
        let name = made.object.name();
        match made.resource.as_str() {
            "clusterroles" | "roles" => index.set_role(namespace, name, Some(&made.object)),
            _ => index.set_binding(namespace, name, Some(&made.object)),
        }
    }
    for at in 0..ROLES {
        let rule = format!(r#"{{"verbs":["get","list"],"apiGroups":[""],"resources":["r{at}","pods"]}}"#);
        index.set_role("", &format!("role-{at}"), Some(&read(&format!(r#"{{"rules":[{rule}]}}"#))));
    }
    for at in 0..BINDINGS {
        let namespace = format!("ns-{}", at % NAMESPACES);
        let role = at % ROLES;
        let user = at / 20;
        let binding = format!(
            r#"{{"metadata":{{"name":"b{at}","namespace":"{namespace}"}},"roleRef":{{"kind":"ClusterRole","name":"role-{role}"}},
                "subjects":[{{"kind":"User","name":"u{user}"}}]}}"#
        );
        index.set_binding(&namespace, &format!("b{at}"), Some(&read(&binding)));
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
