//! Selectable fields: their index protects watches from the changes of other objects, and never changes a response.
#![allow(clippy::print_stdout, reason = "the seed is printed")]

use super::object_schema;
use crate::fixtures::{CRDS, crd_version, crd_with_versions, with};
use pintle_meta::{Object, Value};
use pintle_testkit::eventually;
use pintle_testkit::random::Rng;
use pintle_tests::{Cluster, JsonLines, TOKEN, request};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

const VERSIONS: [&str; 2] = ["v1", "v2"];
/// Paths below `spec`.
const FIELDS: [&str; 4] = ["color", "size", "on", "inner.name"];
const SEEDS: u64 = 3;
const ROUNDS: i64 = 8;
const WRITES_PER_ROUND: usize = 10;

fn widgets(version: &str) -> String {
    format!("/apis/example.com/{version}/namespaces/default/widgets")
}

fn widget(version: &str, name: &str, spec: &Json) -> Json {
    json!({"apiVersion": format!("example.com/{version}"), "kind": "Widget", "metadata": {"name": name}, "spec": spec})
}

/// Creates or replaces the CRD, and waits until its new schemas apply. `round` tells them from earlier ones.
async fn apply_crd(cluster: &mut Cluster, mut versions: Vec<Json>, round: i64) {
    for version in &mut versions {
        version["schema"]["openAPIV3Schema"]["properties"]["round"] =
            json!({"type": "integer", "default": round});
    }
    let crd = crd_with_versions("widgets", "Namespaced", "Widget", &versions);
    let applied = cluster.apply(&format!("{CRDS}/widgets.example.com?fieldManager=test"), &crd).await;
    assert!(applied.status < 300, "{}", applied.text());

    let dry_run = format!("{}?dryRun=All", widgets("v1"));
    let probe = widget("v1", "probe", &json!({}));
    eventually!(cluster.send("POST", &dry_run, &probe).await.json()["round"].as_int() == Some(round)).await;
}

async fn watch(cluster: &mut Cluster, path: &str, after: &str) -> JsonLines {
    let path = format!("{path}&watch=1&timeoutSeconds=60&resourceVersion={after}");
    JsonLines::new(cluster.client.open(request("GET", &path, &[("authorization", TOKEN)], "")).await.unwrap())
}

#[tokio::test]
async fn noisy_object_expires_no_watch_that_selects_another_value() {
    let mut cluster = Cluster::in_memory(&["--watch-history-bytes=1000000"]).await;
    let spec = json!({"node": {"type": "string"}, "slot": {"type": "integer"}, "text": {"type": "string"}});
    let version = crd_version("v1", &object_schema(json!({"spec": object_schema(spec)})));
    let widgets = widgets("v1");

    // The fields become selectable when the resource has objects already.
    apply_crd(&mut cluster, vec![version.clone()], 0).await;
    cluster.ok("POST", &widgets, &widget("v1", "noisy", &json!({"node": "a", "slot": 1}))).await;
    let fields = json!({"selectableFields": [{"jsonPath": ".spec.node"}, {"jsonPath": ".spec.slot"}]});
    apply_crd(&mut cluster, vec![with(version, &fields)], 1).await;

    let listed = cluster.ok("GET", &widgets, "").await;
    for round in 0..20 {
        let patch = json!({"spec": {"text": format!("{round} ").repeat(100_000)}});
        cluster.ok("PATCH", &format!("{widgets}/noisy"), &patch).await;
    }
    cluster.ok("POST", &widgets, &widget("v1", "quiet", &json!({"node": "b", "slot": 2}))).await;
    assert_eq!(cluster.names(&format!("{widgets}?fieldSelector=spec.node=a")).await, ["noisy"]);

    for (selector, expected) in [
        ("spec.node=a", "ERROR "),
        ("spec.slot=1", "ERROR "),
        ("spec.node=b", "ADDED quiet"),
        ("spec.slot=2", "ADDED quiet"),
    ] {
        let path = format!("{widgets}?fieldSelector={selector}");
        let event =
            watch(&mut cluster, &path, listed.resource_version()).await.next().await.unwrap().unwrap();
        assert_eq!(
            format!("{} {}", event.text_at(&["type"]), event["object"].name()),
            expected,
            "{selector}"
        );
    }
}

/// Writes objects in any version, and reads them in `read`. Returns the watches, which must have no further events.
async fn check_round(
    cluster: &mut Cluster,
    random: &mut Rng,
    versions: &[Json; 2],
    read: &Json,
) -> Vec<SelectingWatch> {
    let path = widgets(read["name"].as_str().unwrap());
    let mut before = cluster.ok("GET", &path, "").await;

    let mut watches = Vec::new();
    for selector in Selector::all_of(read) {
        let mut watch = SelectingWatch::new(&path, selector, before.resource_version());
        // The others resume after the writes.
        if random.one_in(2) {
            watch.open(cluster).await;
        }
        watches.push(watch);
    }

    for _ in 0..WRITES_PER_ROUND {
        let version = &versions[usize::from(random.one_in(2))];
        write_at_random(cluster, random, version).await;
        let after = cluster.send("GET", &path, "").await.json();
        for watch in &mut watches {
            watch.expected.extend(watch.selector.events_between(&before, &after));
        }
        before = after;
    }

    for watch in &mut watches {
        let selected: Vec<String> = watch.selector.select(&before).into_keys().collect();
        assert_eq!(
            cluster.names(&watch.path).await,
            selected,
            "{} of {before:?} in {versions:?}",
            watch.path
        );
        watch.read_expected(cluster).await;
    }
    watches
}

/// Each field may be missing, have a default, and be selectable. `color` may also be an object, which is not.
fn random_version(random: &mut Rng, name: &str, is_stored: bool) -> Json {
    let mut spec = object_schema(json!({"inner": object_schema(json!({}))}));
    let mut selectable = Vec::new();

    for field in FIELDS {
        if random.one_in(5) {
            continue;
        }

        let mut schema = match field {
            "color" if random.one_in(5) => object_schema(json!({})),
            "size" => json!({"type": "integer"}),
            "on" => json!({"type": "boolean"}),
            _ => json!({"type": "string"}),
        };
        if schema["type"] == "object" {
            schema["x-kubernetes-preserve-unknown-fields"] = json!(true);
        } else if !random.one_in(5) {
            selectable.push(json!({"jsonPath": format!(".spec.{field}")}));
        }
        if random.one_in(4) {
            schema["default"] = random_value(random, &schema);
        }

        match field.strip_prefix("inner.") {
            Some(member) => {
                if random.one_in(4) {
                    spec["properties"]["inner"]["default"] = json!({member: random_value(random, &schema)});
                }
                spec["properties"]["inner"]["properties"][member] = schema;
            }
            None => spec["properties"][field] = schema,
        }
    }

    let version = crd_version(name, &object_schema(json!({"spec": spec})));
    with(version, &json!({"storage": is_stored, "selectableFields": selectable}))
}

/// A value of this schema, in which any member may be missing.
fn random_value(random: &mut Rng, schema: &Json) -> Json {
    match schema["type"].as_str().unwrap() {
        "string" => json!(random.choose(&["a", "b", ""])),
        "integer" => json!(random.below(2)),
        "boolean" => json!(random.one_in(2)),
        _ if schema["x-kubernetes-preserve-unknown-fields"] == true => json!({"k": "v"}),
        _ => {
            let mut object = json!({});
            for (name, member) in schema["properties"].as_object().unwrap() {
                if !random.one_in(3) {
                    object[name] = random_value(random, member);
                }
            }
            object
        }
    }
}

/// Most objects are left alone for several rounds, and so are stored by an earlier schema.
async fn write_at_random(cluster: &mut Cluster, random: &mut Rng, version: &Json) {
    let version_name = version["name"].as_str().unwrap();
    let name = format!("w{:02}", random.below(30));
    let path = format!("{}/{name}", widgets(version_name));
    let spec = random_value(random, &version["schema"]["openAPIV3Schema"]["properties"]["spec"]);
    let mut object = widget(version_name, &name, &spec);

    let existing = cluster.send("GET", &path, "").await;
    if existing.status == 404 {
        cluster.ok("POST", &widgets(version_name), &object).await;
    } else if random.one_in(4) {
        cluster.ok("DELETE", &path, "").await;
    } else {
        object["metadata"]["resourceVersion"] = json!(existing.json().resource_version());
        cluster.ok("PUT", &path, &object).await;
    }
}

/// Field selector with one requirement, as the test evaluates it.
struct Selector {
    field: String,
    operator: &'static str,
    value: &'static str,
}

impl Selector {
    fn all_of(version: &Json) -> Vec<Selector> {
        let mut selectors = Vec::new();
        for field in version["selectableFields"].as_array().unwrap() {
            let field = &field["jsonPath"].as_str().unwrap()[1..];
            let values: &[&str] = match field {
                "spec.size" => &["", "0", "1"],
                "spec.on" => &["", "true", "false"],
                _ => &["", "a", "b", "map[]"],
            };
            for value in values {
                selectors.extend(["=", "!="].map(|operator| Selector {
                    field: field.to_owned(),
                    operator,
                    value,
                }));
            }
        }
        selectors
    }

    /// The resourceVersions of the selected objects of a list, by their names.
    fn select(&self, list: &Value) -> BTreeMap<String, String> {
        let path: Vec<&str> = self.field.split('.').collect();
        let is_selected = |object: &&Value| {
            let text = match object.at(&path) {
                None => String::new(),
                Some(Value::Bool(flag)) => flag.to_string(),
                Some(Value::Int(number)) => number.to_string(),
                Some(Value::Map(map)) => if map.is_empty() { "map[]" } else { "map[k:v]" }.to_owned(),
                Some(text) => text.as_str().unwrap().to_owned(),
            };
            (text == self.value) == (self.operator == "=")
        };

        let selected = list.items_at(&["items"]).iter().filter(is_selected);
        selected.map(|object| (object.name().to_owned(), object.resource_version().to_owned())).collect()
    }

    /// The events that lead from one list to the next. There is one write between them.
    fn events_between(&self, before: &Value, after: &Value) -> Vec<String> {
        let mut before = self.select(before);
        let mut events = Vec::new();
        for (name, resource_version) in self.select(after) {
            match before.remove(&name) {
                None => events.push(format!("ADDED {name}")),
                Some(earlier) if earlier != resource_version => events.push(format!("MODIFIED {name}")),
                Some(_) => {}
            }
        }
        events.extend(before.into_keys().map(|name| format!("DELETED {name}")));
        events
    }
}

/// Watch with a selector, and the events that it has to deliver.
struct SelectingWatch {
    path: String,
    selector: Selector,
    resource_version: String,
    events: Option<JsonLines>,
    expected: Vec<String>,
}

impl SelectingWatch {
    fn new(collection: &str, selector: Selector, resource_version: &str) -> SelectingWatch {
        let Selector { field, operator, value } = &selector;
        SelectingWatch {
            path: format!("{collection}?fieldSelector={field}{operator}{value}"),
            selector,
            resource_version: resource_version.to_owned(),
            events: None,
            expected: Vec::new(),
        }
    }

    async fn open(&mut self, cluster: &mut Cluster) {
        self.events = Some(watch(cluster, &self.path, &self.resource_version).await);
    }

    /// Resumes as a client does, because the last change of the CRD may still end a watch that began right after it.
    async fn read_expected(&mut self, cluster: &mut Cluster) {
        if self.events.is_none() {
            self.open(cluster).await;
        }

        for expected in std::mem::take(&mut self.expected) {
            let mut event = self.next().await;
            if event.is_none() {
                self.open(cluster).await;
                event = self.next().await;
            }
            assert_eq!(event, Some(expected), "{}", self.path);
        }
    }

    /// Call it after a change of the CRD.
    async fn expect_end(mut self) {
        assert_eq!(self.next().await, None, "{}", self.path);
    }

    async fn next(&mut self) -> Option<String> {
        let event = self.events.as_mut().unwrap().next().await.unwrap()?;
        event["object"].resource_version().clone_into(&mut self.resource_version);
        Some(format!("{} {}", event.text_at(&["type"]), event["object"].name()))
    }
}

mod long {
    use super::*;

    /// Compares each selection with one that the test makes from plain lists, while objects and the CRD change at random.
    #[tokio::test]
    async fn lists_and_watches_select_by_the_served_values() {
        for seed in 0..SEEDS {
            println!("seed {seed}");
            let mut random = Rng::new(seed);
            let mut cluster = Cluster::start().await;
            let mut watches: Vec<SelectingWatch> = Vec::new();

            for round in 0..ROUNDS {
                let stored = random.choose(&VERSIONS);
                let versions = VERSIONS.map(|name| random_version(&mut random, name, name == stored));
                apply_crd(&mut cluster, versions.to_vec(), round).await;
                for watch in watches.drain(..) {
                    watch.expect_end().await;
                }

                let version = &versions[usize::from(random.one_in(2))];
                watches = check_round(&mut cluster, &mut random, &versions, version).await;
            }
        }
    }
}
