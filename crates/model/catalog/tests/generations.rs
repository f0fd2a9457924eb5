//! Tests of metadata.generation.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_samples::resources;
use pintle_schema::object_meta::bump_generation;
use pintle_testkit::{json_text, quoted};

fn deployment(memory: &str, image: &str, labels: &str) -> Value {
    let text = json_text!({
        "metadata": {"name": "d", "generation": 3, "labels": labels},
        "spec": {"template": {"spec": {"containers": [
            {"name": "c", "image": quoted!("{image}"), "resources": {"limits": {"memory": quoted!("{memory}")}}}
        ]}}},
        "status": {"replicas": 1}
    });
    parse(text.as_bytes()).unwrap()
}

#[test]
fn only_semantic_changes_increment_generation() {
    let resource = resources::by_plural("deployments");
    let schema = &resource.version("v1").unwrap().schema;
    let old = deployment("1Ki", "a", "{}");

    for (mut new, generation) in [
        (deployment("1Ki", "a", r#"{"a":"b"}"#), 3),
        (deployment("1024", "a", "{}"), 3),
        (deployment("2Ki", "a", "{}"), 4),
        (deployment("1Ki", "b", "{}"), 4),
    ] {
        bump_generation(schema, &resource.flags, &mut new, &old);
        assert_eq!(new.generation(), generation, "{new:?}");
    }
}
