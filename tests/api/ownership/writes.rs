//! Writes to one object, each by another field manager.

use crate::fixtures::Example;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Map, Str, Value};
use pintle_samples::ownership::{owned_but_absent, owns, set_but_not_owned};
use pintle_schema::Resource;
use pintle_schema::managed_fields::{FieldSet, PathElement};
use pintle_schema::resource::Version;
use pintle_schema::types::{ListMarker, Special, Struct, Type};
use pintle_tests::{Connection, request};

/// Headers of apply requests.
const APPLY: [(&str, &str); 1] = [("content-type", "application/apply-patch+yaml")];
const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

/// Maximum depth of a generated status.
const DEPTH: usize = 3;

pub(crate) struct WriteSequence<'a> {
    connection: &'a mut Connection,
    resource: &'static Resource,
    version: &'static Version,
    /// Object to create, then the applied configuration.
    object: Value,
    /// Path of the collection, then of the created object.
    path: String,
    pub(crate) problems: Vec<String>,
}

impl<'a> WriteSequence<'a> {
    pub(crate) fn new(connection: &'a mut Connection, entry: &Value) -> WriteSequence<'a> {
        let Example { resource, version, object, collection } = Example::new(entry);
        WriteSequence { connection, resource, version, object, path: collection, problems: Vec::new() }
    }

    /// Runs the writes. It ends early if one fails that the later ones depend on.
    pub(crate) async fn run(&mut self) -> Option<Value> {
        self.create().await?;
        self.apply().await?;
        self.change_nothing().await;
        self.update().await?;
        if self.version.subresource("status").is_some() {
            self.write_status().await;
        }
        self.apply_less().await
    }

    async fn create(&mut self) -> Option<Value> {
        let collection = self.path.clone();
        let sent = self.object.clone();
        let created = self.send("POST", &collection, "creator", &JSON, &sent).await?;
        self.path = format!("{collection}/{}", created.text_at(&["metadata", "name"]));
        let ignored = self.ignored(None);
        self.check(&created, &sent, "creator", &ignored);

        // The server writes the status of a new FlowSchema.
        if self.resource.names.plural == "flowschemas" {
            while self.get().await? == created {}
        }
        Some(created)
    }

    /// Applies the object with another label and annotation.
    async fn apply(&mut self) -> Option<Value> {
        // As returned by the server: without unknown and empty members.
        let mut config = self.get().await?;
        config.take_at(&["status"]);
        for set_by_the_server in
            ["uid", "resourceVersion", "creationTimestamp", "generation", "managedFields", "selfLink"]
        {
            config.take_at(&["metadata", set_by_the_server]);
        }
        *config.entry_at(&["metadata", "labels", "applied"])? = "yes".into();
        *config.entry_at(&["metadata", "annotations", "mine"])? = "alone".into();
        self.object = config.clone();

        let path = format!("{}?force=true", self.path);
        let applied = self.send("PATCH", &path, "applier", &APPLY, &config).await?;
        let ignored = self.ignored(None);
        self.check(&applied, &config, "applier", &ignored);
        Some(applied)
    }

    /// No-op writes store nothing: the object keeps its resourceVersion.
    async fn change_nothing(&mut self) -> Option<()> {
        let object = self.get().await?;
        let path = self.path.clone();
        let config = self.object.clone();
        let forced = format!("{path}?force=true");
        let merge = [("content-type", "application/merge-patch+json")];
        for (method, path, manager, headers, body) in [
            ("PATCH", &forced, "applier", &APPLY, &config),
            ("PUT", &path, "idler", &JSON, &object),
            ("PATCH", &path, "idler", &merge, &Value::map()),
        ] {
            let written = self.send(method, path, manager, headers, body).await?;
            let version = |object: &Value| object.text_at(&["metadata", "resourceVersion"]).to_owned();
            let is_same = version(&written) == version(&object);
            self.expect(is_same, &format!("{method} as {:?} without a change stores nothing", headers[0].1));
        }
        Some(())
    }

    /// Updates a label of the applier and adds another one.
    async fn update(&mut self) -> Option<Value> {
        let mut object = self.get().await?;
        *object.entry_at(&["metadata", "labels", "applied"])? = "no".into();
        *object.entry_at(&["metadata", "labels", "updated"])? = "yes".into();

        let path = self.path.clone();
        let updated = self.send("PUT", &path, "updater", &JSON, &object).await?;
        for label in ["applied", "updated"] {
            let label = meta_path("labels", label);
            self.expect(owns(&updated, "updater", &label), "the updater manages the labels that it set");
            self.expect(!owns(&updated, "applier", &label), "the applier no longer manages them");
        }
        self.check_owned(&updated);
        Some(updated)
    }

    async fn write_status(&mut self) -> Option<Value> {
        let mut object = self.get().await?;
        let before = object.get("status").cloned();
        *object.entry_at(&["status"])? = sample_status(&self.version.kind.kind, &self.version.schema)?;

        let path = format!("{}/status", self.path);
        let written = self.send("PUT", &path, "statuser", &JSON, &object).await?;
        let mut sent = Value::map();
        *sent.entry_at(&["status"])? = changed(before.as_ref(), object.get("status")?);
        let ignored = self.ignored(Some("status"));
        self.check(&written, &sent, "statuser", &ignored);
        Some(written)
    }

    /// Applies fewer fields: those without another manager are removed, the others stay.
    async fn apply_less(&mut self) -> Option<Value> {
        let mut config = self.object.clone();
        config.take_at(&["metadata", "labels", "applied"]);
        config.take_at(&["metadata", "annotations", "mine"]);
        for map in ["labels", "annotations"] {
            if config.at(&["metadata", map]).is_some_and(Value::is_empty) {
                config.take_at(&["metadata", map]);
            }
        }

        let path = format!("{}?force=true", self.path);
        let applied = self.send("PATCH", &path, "applier", &APPLY, &config).await?;
        let ignored = self.ignored(None);
        self.check(&applied, &config, "applier", &ignored);
        self.expect(applied.at(&["metadata", "annotations", "mine"]).is_none(), "the annotation is removed");
        self.expect(applied.text_at(&["metadata", "labels", "applied"]) == "no", "the label is still there");
        Some(applied)
    }

    async fn get(&mut self) -> Option<Value> {
        let reply = self.connection.get(&self.path, &[]).await;
        parse(&reply.body).ok()
    }

    /// Returns the response document; any status but 2xx is recorded as a problem and returns `None`.
    async fn send(
        &mut self,
        method: &str,
        path: &str,
        manager: &str,
        headers: &[(&str, &str)],
        body: &Value,
    ) -> Option<Value> {
        let path = format!("{path}{}fieldManager={manager}", if path.contains('?') { '&' } else { '?' });
        let reply = self.connection.send(request(method, &path, headers, to_json(body))).await.unwrap();
        if !(200..300).contains(&reply.status) {
            self.problems.push(format!("{method} {path}: {} {}", reply.status, reply.text()));
            return None;
        }
        parse(&reply.body).ok()
    }

    /// Fields that a write of the object, or of this subresource, can't change.
    fn ignored(&self, subresource: Option<&str>) -> FieldSet {
        let resets: &[Str] = match subresource.and_then(|name| self.version.subresource(name)) {
            Some(sub) => &sub.resets,
            None => &self.resource.flags.resets,
        };
        FieldSet::of_names(resets.iter().map(Str::as_str))
    }

    fn check(&mut self, object: &Value, sent: &Value, manager: &str, ignored: &FieldSet) {
        let found = set_but_not_owned(&self.version.schema, sent, object, manager, ignored);
        self.problems.extend(found.into_iter().map(|problem| format!("{}: {problem}", self.path)));
        self.check_owned(object);
    }

    fn check_owned(&mut self, object: &Value) {
        let found = owned_but_absent(&self.version.schema, object);
        self.problems.extend(found.into_iter().map(|problem| format!("{}: {problem}", self.path)));
    }

    fn expect(&mut self, holds: bool, what: &str) {
        if !holds {
            self.problems.push(format!("{}: failed: {what}", self.path));
        }
    }
}

fn meta_path(member: &str, key: &str) -> [PathElement; 3] {
    ["metadata", member, key].map(|name| PathElement::Field(name.into()))
}

/// Members of a status that differ from `before`.
fn changed(before: Option<&Value>, after: &Value) -> Value {
    let Some(map) = after.as_map() else { return after.clone() };
    let is_new = |name: &str, value: &Value| before.and_then(|before| before.get(name)) != Some(value);
    let members = map.iter().filter(|(name, value)| is_new(name, value));
    Value::Map(members.map(|(name, value)| (name.clone(), value.clone())).collect())
}

/// Valid status of each kind whose validation checks more than types.
const VALID_STATUSES: &[(&str, &str)] = &[
    ("CertificateSigningRequest", r#"{"conditions":[{"type":"Failed","status":"True","reason":"Set"}]}"#),
    ("Job", r#"{"active":3,"ready":2,"startTime":"2026-01-02T03:04:05Z"}"#),
    (
        "Node",
        r#"{"phase":"Running","addresses":[{"type":"Hostname","address":"n"}],"capacity":{"cpu":"5"},"volumesInUse":["v"]}"#,
    ),
    (
        "PersistentVolumeClaim",
        r#"{"phase":"Bound","capacity":{"storage":"5"},"conditions":[{"type":"Resizing","status":"True"}]}"#,
    ),
    (
        "Pod",
        r#"{"phase":"Running","message":"Set","podIP":"10.1.2.3","podIPs":[{"ip":"10.1.2.3"}],"conditions":[{"type":"Ready","status":"True"}]}"#,
    ),
    (
        "ResourceClaim",
        r#"{"allocation":{"nodeSelector":{"nodeSelectorTerms":[{"matchExpressions":[{"key":"a","operator":"Exists"}]}]}}}"#,
    ),
    ("ResourceQuota", r#"{"hard":{"pods":"5"},"used":{"pods":"3"}}"#),
];

/// Generates a status for any kind: a value in each simple member, or a fixed status where validation needs
/// more.
///
/// Status of the type that `schema` has for it; `None` when it has none.
fn sample_status(kind: &str, schema: &Struct) -> Option<Value> {
    if let Some((_, status)) = VALID_STATUSES.iter().find(|(known, _)| *known == kind) {
        return Some(parse(status.as_bytes()).unwrap());
    }
    let (_, field) = schema.field("status")?;
    Some(sample_value(&field.ty, DEPTH)).filter(|status| !status.is_empty())
}

fn sample_value(ty: &Type, depth: usize) -> Value {
    match ty {
        Type::Bool => Value::Bool(true),
        Type::Int(_) => Value::Int(3),
        Type::Float => Value::Float(1.5),
        Type::String => Value::from("Set"),
        Type::Bytes => Value::from("c2V0"),
        Type::Special(Special::Time) => Value::from("2026-01-02T03:04:05Z"),
        Type::Special(Special::MicroTime) => Value::from("2026-01-02T03:04:05.000006Z"),
        Type::Special(Special::Quantity) => Value::from("5"),
        Type::Special(Special::IntOrString) => Value::Int(3),
        Type::Special(_) => Value::Null,
        Type::Map(map) => match sample_value(&map.value, depth.saturating_sub(1)) {
            value if value.is_empty() => Value::Null,
            value => Value::from([("set", value)]),
        },
        Type::List(list) if depth > 0 || matches!(list.list_marker, ListMarker::Set) => {
            match sample_value(&list.item, depth.saturating_sub(1)) {
                item if item.is_empty() => Value::Null,
                item => [item].into_iter().collect(),
            }
        }
        Type::Struct(ty) if depth > 0 => Value::Map(members(ty, depth - 1)),
        Type::List(_) | Type::Struct(_) => Value::Null,
    }
}

fn members(ty: &Struct, depth: usize) -> Map {
    let mut map = Map::new();
    for field in ty.fields() {
        let value = match field.allowed.iter().find(|word| !word.is_empty()) {
            Some(word) if matches!(field.ty, Type::String) => Value::from(word.clone()),
            // `status` of a condition.
            _ if field.name == "status" && matches!(field.ty, Type::String) => Value::from("True"),
            _ => sample_value(&field.ty, depth),
        };
        if !value.is_empty() {
            map.insert(field.name.clone(), value);
        }
    }
    map
}
