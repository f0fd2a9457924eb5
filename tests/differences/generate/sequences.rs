//! Requests about one object. Each write is a variant of the same valid object, so that one that is rejected does not
//! spoil the following ones.
//!
//! Patches turn one object into another, with random additions that only their format has.

use super::openapi::Resource;
use super::values::{Change, Values};
use crate::case::{
    APPLY, CONTINUE, FIRST_VERSION, JSON, JSON_PATCH, MERGE_PATCH, NAME, RESOURCE_VERSION, STRATEGIC_PATCH,
    Step,
};
use crate::tree;
use pintle_meta::{Map, Object, Value};
use rand::Rng;
use rand::seq::{IndexedRandom, SliceRandom};

/// Writes of a case, after the first.
const WRITES: usize = 6;

pub(super) struct Sequence<'a> {
    values: Values<'a>,
    resource: Resource,
    object: Value,
    collection: String,
}

impl<'a> Sequence<'a> {
    /// An object without a name gets that of the case.
    pub(super) fn new(values: Values<'a>, resource: Resource, mut object: Value) -> Sequence<'a> {
        if object.name().is_empty() && !object.kind().ends_with("Review") {
            tree::set(&mut object, &["metadata", "name"], NAME);
        }
        let namespace = object["metadata"]["namespace"].as_str().unwrap_or("test");
        let collection = resource.collection.replace("{namespace}", namespace);
        Sequence { values, resource, object, collection }
    }

    pub(super) fn dry_run(mut self) -> Vec<Step> {
        let object = self.variant("", 0.7);
        let options = self.text("writeOptions");
        let path = format!("{}?dryRun=All{options}", self.collection);
        vec![Step::new("POST", path, object)]
    }

    pub(super) fn updates(mut self) -> Vec<Step> {
        let mut steps = vec![self.create()];
        steps.extend((0..WRITES).map(|_| self.update()));
        steps.extend([self.delete(), self.update(), self.delete()]);
        steps
    }

    pub(super) fn patches(mut self) -> Vec<Step> {
        let mut steps = vec![self.create()];
        steps.extend((0..WRITES).map(|_| self.patch()));
        steps
    }

    pub(super) fn applies(mut self) -> Vec<Step> {
        let first = if self.values.rng.random_bool(0.7) { self.first_apply() } else { self.create() };
        let mut steps = vec![first];
        steps.extend((0..WRITES).map(|_| self.any_write()));
        steps
    }

    /// Three objects, and reads of their collection. A label keeps them apart from those of other cases.
    pub(super) fn reads(mut self) -> Vec<Step> {
        tree::set(&mut self.object, &["metadata", "labels", "case"], NAME);
        let mut steps = vec![self.create(), self.update(), self.update()];
        steps.extend([self.create_other("b"), self.create_other("c")]);

        let all = format!("{}?labelSelector=case={NAME}", self.collection);
        steps.push(Step::get(&self.text("accept"), format!("{all}&limit=2")));
        steps.push(Step::get(&self.text("accept"), format!("{all}&limit=2&continue={CONTINUE}")));
        for _ in 0..3 {
            let path = format!("{all}{}{}", self.selectors(), self.text("listOptions"));
            steps.push(Step::get(&self.text("accept"), path));
        }

        if self.object.name().contains(NAME) {
            // Without a label selector, a server may read just one key.
            let selector = self.name_selector();
            let path = format!("{}?{selector}", self.collection);
            steps.push(Step::get(&self.text("accept"), path));
        }

        let selected = format!("{all}{}", self.selectors());
        steps.push(Step::new("DELETE", selected, self.values.expand("deleteOptions")));
        steps.push(Step::get(JSON, all));
        steps
    }

    /// Writes of two objects, then watches that replay their events, and one that begins with the current objects.
    pub(super) fn watches(mut self) -> Vec<Step> {
        tree::set(&mut self.object, &["metadata", "labels", "case"], NAME);
        let mut steps = vec![self.create(), self.create_other("b")];
        for _ in 0..WRITES / 2 {
            // With other labels, the object enters or leaves a selection.
            let patch = self.values.expand("labelPatch");
            steps.push(Step::patch(MERGE_PATCH, self.path(""), patch));
            steps.push(self.any_write());
        }
        steps.push(self.delete());

        // The server ends each watch, so that it also shows an event too many.
        let watch = format!("{}?watch=true&timeoutSeconds=1", self.collection);
        let replay = format!("{watch}&resourceVersion={FIRST_VERSION}");
        let of_case = format!("labelSelector=case={NAME}");
        let paths = [
            format!("{replay}&{of_case}{}", self.selectors()),
            format!("{replay}&{}", self.name_selector()),
            format!("{watch}&{of_case}{}", self.text("watchOptions")),
            replay,
        ];
        steps.extend(paths.map(|path| Step::get(JSON, path)));
        steps
    }

    /// kube-apiserver delays a POST by 2 s while the CRD is new, so an apply creates the object.
    pub(super) fn custom(mut self) -> Vec<Step> {
        let mut steps = vec![self.first_apply()];
        steps.extend((0..4 * WRITES).map(|_| self.any_write()));
        steps.push(self.delete());
        steps
    }

    fn create(&mut self) -> Step {
        Step::new("POST", self.collection.as_str(), self.object.clone())
    }

    /// Creates a variant with other labels, whose name has this suffix.
    fn create_other(&mut self, suffix: &str) -> Step {
        let mut object = self.variant("", 0.0);
        tree::set(&mut object, &["metadata", "name"], format!("{}-{suffix}", self.object.name()));
        tree::set(&mut object, &["metadata", "labels"], self.values.expand("caseLabels"));
        Step::new("POST", self.collection.as_str(), object)
    }

    fn first_apply(&mut self) -> Step {
        Step::patch(APPLY, self.path(""), self.object.clone())
    }

    fn any_write(&mut self) -> Step {
        match self.values.rng.random_range(0..6) {
            0 => self.update(),
            1 => self.patch(),
            _ => self.apply(),
        }
    }

    fn update(&mut self) -> Step {
        let subresource = self.subresource();
        let mut object = self.variant(&subresource, 0.4);
        if self.values.rng.random_bool(0.95) {
            tree::set(&mut object, &["metadata", "resourceVersion"], RESOURCE_VERSION);
        }
        Step::new("PUT", self.path(&subresource), object)
    }

    fn patch(&mut self) -> Step {
        let subresource = self.subresource();
        let new = self.variant(&subresource, 0.3);
        let path = self.path(&subresource);
        match self.values.rng.random_range(0..4) {
            0 => Step::patch(MERGE_PATCH, path, merge_patch(&self.object, &new)),
            1 => Step::patch(JSON_PATCH, path, json_patch(&self.object, &new, &mut self.values)),
            _ => Step::patch(STRATEGIC_PATCH, path, strategic_patch(&self.object, &new, &mut self.values)),
        }
    }

    /// Applies a variant without some of its fields, which the manager thereby gives up.
    fn apply(&mut self) -> Step {
        let subresource = self.subresource();
        let mut object = self.variant(&subresource, 0.15);
        for _ in 0..self.values.rng.random_range(0..3) {
            if let Some(path) = tree::paths(&object).choose(&mut self.values.rng) {
                tree::remove(&mut object, path);
            }
        }
        for keys in [&["apiVersion"][..], &["kind"], &["metadata", "name"]] {
            tree::set(&mut object, keys, self.object.text_at(keys));
        }

        let force = if self.values.rng.random_bool(0.4) { "&force=true" } else { "" };
        Step::patch(APPLY, self.path(&subresource) + force, object)
    }

    fn delete(&mut self) -> Step {
        let path = format!("{}/{}", self.collection, self.object.name());
        Step::new("DELETE", path, self.values.expand("deleteOptions"))
    }

    /// The end of a label selector, and often a field selector with the value that the object has.
    fn selectors(&mut self) -> String {
        let labels = self.text("labelRequirements");
        if self.values.rng.random_bool(0.4) {
            return labels;
        }

        let of_kind = format!("selectable.{}", self.object.kind());
        let field = self.values.grammar.expand(&of_kind, &mut self.values.rng);
        let field = field.unwrap_or_else(|| self.values.expand("selectable")).text_at(&[]).to_owned();
        let keys: Vec<&str> = field.split('.').collect();
        let value = match self.object.text_at(&keys).to_owned() {
            own if !own.is_empty() && self.values.rng.random_bool(0.7) => own,
            _ => self.text("selectedValue"),
        };
        format!("{labels}&fieldSelector={field}{}{value}", self.text("fieldOperator"))
    }

    /// Field selector for the name of the object, often with a further term.
    fn name_selector(&mut self) -> String {
        let term = self.text("fieldTerm");
        format!("fieldSelector=metadata.name={}{term}", self.object.name())
    }

    /// The object with a few plausible changes and, with this probability, one fault.
    fn variant(&mut self, subresource: &str, fault: f64) -> Value {
        let mut changes = vec![Change::Plausible; self.values.rng.random_range(0..3)];
        changes.push(if self.values.rng.random_bool(fault) { Change::Fault } else { Change::Plausible });

        let schema = &self.resource.schema;
        let mut object = self.object.as_map().cloned().unwrap_or_default();
        for change in changes {
            let is_status = matches!(subresource, "status" | "approval") && self.values.rng.random_bool(0.9);
            match schema["properties"].get("status") {
                Some(status) if is_status => {
                    self.values.change(object.entry("status"), status, "status", change)
                }
                _ => self.values.change_field(&mut object, &schema["properties"], change),
            }
        }
        object.into()
    }

    /// A subresource, or more often "" for the object itself.
    fn subresource(&mut self) -> String {
        if self.values.rng.random_bool(0.6) {
            return String::new();
        }
        self.resource.subresources.choose(&mut self.values.rng).cloned().unwrap_or_default()
    }

    /// Path of the object or its subresource, with a random field manager and options.
    fn path(&mut self, subresource: &str) -> String {
        let query = format!("fieldManager={}{}", self.text("manager"), self.text("writeOptions"));
        let path = format!("{}/{}/{subresource}", self.collection, self.object.name());
        format!("{}?{query}", path.trim_end_matches('/'))
    }

    fn text(&mut self, rule: &str) -> String {
        self.values.expand(rule).text_at(&[]).to_owned()
    }
}

/// JSON merge patch (RFC 7386).
fn merge_patch(old: &Value, new: &Value) -> Value {
    let (Some(old), Some(new)) = (old.as_map(), new.as_map()) else { return new.clone() };

    let mut patch = Map::new();
    for key in old.keys().filter(|key| !new.contains_key(key)) {
        patch.insert(key.clone(), Value::Null);
    }
    for (key, value) in new.iter().filter(|(key, value)| old.get(key) != Some(*value)) {
        patch.insert(key.clone(), merge_patch(old.get(key).unwrap_or(&Value::Null), value));
    }
    patch.into()
}

/// Strategic merge patch: the merge patch, in half of the cases with a directive somewhere.
fn strategic_patch(old: &Value, new: &Value, values: &mut Values<'_>) -> Value {
    let mut patch = merge_patch(old, new);
    let paths = tree::paths(&patch);
    for _ in 0..values.rng.random_range(0..4) {
        let Some((key, parent)) = paths.choose(&mut values.rng).and_then(|path| path.split_last()) else {
            break;
        };
        if let Some(Value::Map(map)) = tree::get_mut(&mut patch, parent) {
            add_directive(map, key, values);
        }
    }
    patch
}

/// Adds a directive about the entry `key`.
fn add_directive(map: &mut Map, key: &str, values: &mut Values<'_>) {
    let mut items = map.get(key).map_or(&[][..], |value| value.items_at(&[])).to_vec();
    items.shuffle(&mut values.rng);

    match values.rng.random_range(0..4) {
        0 if !items.is_empty() => {
            map.insert(format!("$setElementOrder/{key}"), Value::from_iter(items));
        }
        1 if !items.is_empty() => {
            map.insert(format!("$deleteFromPrimitiveList/{key}"), Value::from_iter(items.pop()));
        }
        2 if !items.is_empty() => {
            items.push(Value::from([("$patch", values.expand("patchDirective"))]));
            map.insert(key, Value::from_iter(items));
        }
        0 => {
            let keys: Value = map.keys().map(|key| Value::from(key.clone())).collect();
            map.insert("$retainKeys", keys);
        }
        1 => {
            map.insert("$patch", values.expand("patchDirective"));
        }
        _ => {}
    }
}

/// JSON patch (RFC 6902), sometimes with an operation on random paths.
fn json_patch(old: &Value, new: &Value, values: &mut Values<'_>) -> Value {
    let mut operations = Vec::new();
    add_operations("", old, new, &mut operations);

    if values.rng.random_bool(0.4) {
        let paths = tree::paths(new);
        let mut operation = values.expand("jsonPatchOperation");
        for key in ["from", "path"] {
            let path = paths.choose(&mut values.rng).into_iter().flatten();
            let path = path.fold(String::new(), |parent, key| pointer(&parent, key));
            tree::set(&mut operation, &[key], path + values.expand("pointerSuffix").text_at(&[]));
        }
        operations.push(operation);
    }
    operations.into_iter().collect()
}

fn add_operations(path: &str, old: &Value, new: &Value, operations: &mut Vec<Value>) {
    let operation = |name: &str, path: &str, value: &Value| {
        Value::from([("op", name.into()), ("path", path.into()), ("value", value.clone())])
    };

    match (old, new) {
        _ if old == new => {}
        (Value::Map(old), Value::Map(new)) => {
            for key in old.keys().filter(|key| !new.contains_key(key)) {
                operations.push(Value::from([("op", "remove".into()), ("path", pointer(path, key).into())]));
            }
            for (key, value) in new.iter() {
                match old.get(key) {
                    Some(before) => add_operations(&pointer(path, key), before, value, operations),
                    None => operations.push(operation("add", &pointer(path, key), value)),
                }
            }
        }
        (Value::List(old), Value::List(new)) if old.len() == new.len() => {
            for (index, (before, value)) in old.iter().zip(new.iter()).enumerate() {
                add_operations(&format!("{path}/{index}"), before, value, operations);
            }
        }
        _ => operations.push(operation("replace", path, new)),
    }
}

fn pointer(parent: &str, key: &str) -> String {
    format!("{parent}/{}", key.replace('~', "~0").replace('/', "~1"))
}
