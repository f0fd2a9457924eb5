//! Benchmarks of CEL expressions on a Pod of 5 KB.
#![allow(clippy::expect_used, reason = "a benchmark of a wrong result would be wrong")]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "manifests are written with `json!`")]

use divan::{Bencher, black_box};
use pintle_cel::{CALL_COST_MAX, Environment, Type, Val};
use pintle_meta::Value;
use pintle_meta::value::{parse, to_json};
use serde_json::json;

fn main() {
    divan::main();
}

fn pod() -> Value {
    let container = |index: usize| {
        json!({
            "name": format!("c{index}"),
            "image": format!("registry.example.com/team/app:1.{index}"),
            "env": [{"name": "A", "value": "x".repeat(360)}],
            "resources": {"limits": {"cpu": "1", "memory": "1Gi"}},
        })
    };
    let containers: Vec<_> = (0..9).map(container).collect();
    let labels = json!({"app": "web", "tier": "front", "version": "1"});
    let metadata = json!({"name": "web", "namespace": "shop", "labels": labels});
    let pod =
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": containers}});

    let pod = parse(pod.to_string().as_bytes()).expect("it is JSON");
    assert!((4_500..5_500).contains(&to_json(&pod).len()));
    pod
}

#[divan::bench(args = [
    "has(object.metadata.labels) && 'app' in object.metadata.labels",
    "object.spec.containers.all(c, c.image.startsWith('registry.example.com/'))",
    "object.metadata.name.matches('^[a-z]+$')",
])]
fn evaluate(bencher: Bencher<'_, '_>, text: &str) {
    let environment = Environment::kubernetes().with_variable("object", Type::Dyn);
    let program = environment.compile(text).expect("it is valid");
    let pod = pod();

    bencher.bench(|| {
        let variables = [("object", Val::from_json(black_box(&pod)))];
        let mut budget = CALL_COST_MAX;
        let result = program.evaluate(&variables, &mut budget).expect("it has a value");
        assert_eq!(result.as_bool(), Some(true));
    });
}

#[divan::bench]
fn compile(bencher: Bencher<'_, '_>) {
    let environment = Environment::kubernetes().with_variable("object", Type::Dyn);
    let text = "has(object.metadata.labels) && 'app' in object.metadata.labels";
    bencher.bench(|| environment.compile(black_box(text)));
}
