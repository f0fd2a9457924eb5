//! The drill's own record of each change in the cluster. It shares no code with the commands, and never reads their history.

use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

pub(super) const CRD: &str = "CustomResourceDefinition";

/// The kinds that the world has: each with its API version and its resource.
pub(super) const KINDS: [(&str, &str, &str); 7] = [
    ("Namespace", "v1", "namespaces"),
    (CRD, "apiextensions.k8s.io/v1", "customresourcedefinitions"),
    ("ClusterRole", "rbac.authorization.k8s.io/v1", "clusterroles"),
    ("ConfigMap", "v1", "configmaps"),
    ("Secret", "v1", "secrets"),
    ("Deployment", "apps/v1", "deployments"),
    ("Database", "example.com/v1", "databases"),
];

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    pub(super) kind: String,
    /// Empty for a cluster-scoped object.
    pub(super) namespace: String,
    pub(super) name: String,
}

impl Key {
    pub(super) fn new(kind: &str, namespace: &str, name: &str) -> Key {
        Key { kind: kind.to_owned(), namespace: namespace.to_owned(), name: name.to_owned() }
    }

    pub(super) fn of_namespace(name: &str) -> Key {
        Key::new("Namespace", "", name)
    }

    /// Reads a name as a row prints it: `Secret shop/db`.
    pub(super) fn parse(title: &str) -> Key {
        let (kind, path) = title.split_once(' ').unwrap_or((title, ""));
        let (namespace, name) = path.split_once('/').unwrap_or(("", path));
        Key::new(kind, namespace, name)
    }

    /// The API version and the resource.
    pub(super) fn resource(&self) -> (&'static str, &'static str) {
        let (_, api_version, resource) = KINDS.iter().find(|(kind, ..)| *kind == self.kind).unwrap();
        (api_version, resource)
    }

    pub(super) fn collection(&self) -> String {
        let (api_version, resource) = self.resource();
        let root = if api_version == "v1" { "api" } else { "apis" };
        match self.namespace.as_str() {
            "" => format!("/{root}/{api_version}/{resource}"),
            namespace => format!("/{root}/{api_version}/namespaces/{namespace}/{resource}"),
        }
    }

    pub(super) fn path(&self) -> String {
        format!("{}/{}", self.collection(), self.name)
    }

    /// The Namespace that the object is, or is in.
    pub(super) fn home(&self) -> Key {
        Key::of_namespace(if self.kind == "Namespace" { &self.name } else { &self.namespace })
    }

    pub(super) fn is_record(&self) -> bool {
        self.name.starts_with("sh.helm.release.v1.")
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.namespace.is_empty() { "" } else { "/" };
        write!(formatter, "{} {}{separator}{}", self.kind, self.namespace, self.name)
    }
}

/// The field with the kinds and names of an object's owners.
pub(super) const OWNERS: &str = "owners";

#[derive(Clone)]
pub(super) struct Version {
    pub(super) uid: String,
    /// UID of [`Key::home`]; empty for other cluster-scoped objects.
    pub(super) namespace_uid: String,
    /// The contents by their paths, without the status and what a new object can't have as it was. A list is one field.
    pub(super) fields: BTreeMap<String, Json>,
    pub(super) object: Json,
}

impl Version {
    fn new(object: Json, namespace_uid: String) -> Version {
        let mut contents = object.clone();
        for name in ["apiVersion", "kind", "metadata", "status"] {
            contents[name] = Json::Null;
        }
        let metadata = &object["metadata"];
        contents["labels"] = metadata["labels"].clone();
        contents["annotations"] = metadata["annotations"].clone();
        if let Some(owners) = metadata["ownerReferences"].as_array() {
            contents[OWNERS] = owners.iter().map(|owner| json!([owner["kind"], owner["name"]])).collect();
        }

        let mut fields = BTreeMap::new();
        flatten("", &contents, &mut fields);
        fields.retain(|path, _| !path.starts_with("annotations.pintle.dev/"));
        Version { uid: text(&metadata["uid"]).to_owned(), namespace_uid, fields, object }
    }

    pub(super) fn revision(&self) -> u64 {
        revision_of(&self.object)
    }

    pub(super) fn differing_fields(&self, other: &Version) -> BTreeSet<String> {
        let paths = self.fields.keys().chain(other.fields.keys());
        paths.filter(|path| self.fields.get(*path) != other.fields.get(*path)).cloned().collect()
    }

    pub(super) fn owner(&self, key: &Key) -> Option<Key> {
        let owner = &self.fields.get(OWNERS)?[0];
        Some(Key::new(text(&owner[0]), &key.namespace, text(&owner[1])))
    }

    pub(super) fn is_of_release(&self) -> bool {
        self.fields.contains_key("annotations.meta.helm.sh/release-name")
            || self.fields.get("labels.owner").is_some_and(|owner| owner == "helm")
    }
}

fn flatten(path: &str, value: &Json, fields: &mut BTreeMap<String, Json>) {
    match value {
        Json::Null => {}
        Json::Object(map) => {
            for (name, part) in map {
                flatten(format!("{path}.{name}").trim_start_matches('.'), part, fields);
            }
        }
        leaf => drop(fields.insert(path.to_owned(), leaf.clone())),
    }
}

pub(super) fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn revision_of(object: &Json) -> u64 {
    text(&object["metadata"]["resourceVersion"]).parse().unwrap()
}

pub(super) type State = BTreeMap<Key, Version>;

pub(super) struct Change {
    pub(super) key: Key,
    pub(super) before: Option<Version>,
    pub(super) after: Option<Version>,
    /// Who has made it, or has made the controllers make it.
    pub(super) user: String,
    /// The change has a revision above `start`, and up to `end`. The effects of one request have the same `start`.
    pub(super) start: u64,
    pub(super) end: u64,
}

impl Change {
    /// Both versions, if it has changed an object in place.
    pub(super) fn edit(&self) -> Option<(&Version, &Version)> {
        self.before.as_ref().zip(self.after.as_ref()).filter(|(before, after)| before.uid == after.uid)
    }

    pub(super) fn is_deletion(&self) -> bool {
        self.before.is_some() && self.edit().is_none()
    }

    pub(super) fn version(&self) -> &Version {
        self.before.as_ref().or(self.after.as_ref()).unwrap()
    }
}

#[derive(Default)]
pub(super) struct Journal {
    pub(super) changes: Vec<Change>,
    pub(super) now: State,
    /// The last revision that was seen.
    pub(super) revision: u64,
    /// History lacks the changes up to this revision.
    pub(super) lost_until: u64,
    /// For each namespace that an undo has created, the UID of the original.
    originals: BTreeMap<String, String>,
}

impl Journal {
    /// Records the response to a write.
    pub(super) fn record_write(&mut self, user: &str, key: &Key, object: Json) {
        let revision = revision_of(&object);
        self.record(user, key, Some(object), revision - 1, revision);
        self.revision = self.revision.max(revision);
    }

    /// Records how all objects at a revision differ from the known ones.
    pub(super) fn record_state(&mut self, user: &str, mut objects: BTreeMap<Key, Json>, revision: u64) {
        let mut keys: Vec<Key> =
            BTreeSet::from_iter(self.now.keys().chain(objects.keys()).cloned()).into_iter().collect();
        // The other objects need the UIDs of their namespaces.
        keys.sort_by_key(|key| key.kind != "Namespace");
        for key in keys {
            let object = objects.remove(&key);
            let end = object.as_ref().map_or(revision, revision_of);
            self.record(user, &key, object, self.revision, end);
        }
        self.revision = revision;
    }

    fn record(&mut self, user: &str, key: &Key, object: Option<Json>, start: u64, end: u64) {
        let after = object.map(|object| {
            let namespace_uid = match key.kind.as_str() {
                "Namespace" => text(&object["metadata"]["uid"]).to_owned(),
                _ => self.now.get(&key.home()).map(|namespace| namespace.uid.clone()).unwrap_or_default(),
            };
            Version::new(object, namespace_uid)
        });
        let before = match &after {
            Some(after) => self.now.insert(key.clone(), after.clone()),
            None => self.now.remove(key),
        };

        let change = Change { key: key.clone(), before, after, user: user.to_owned(), start, end };
        let is_no_write = change.edit().is_some_and(|(before, after)| {
            // Controllers write the status of a CRD at any time.
            before.revision() == after.revision() || (key.kind == CRD && before.fields == after.fields)
        });
        if !is_no_write {
            self.changes.push(change);
        }
    }

    /// Enters the objects of another cluster as if this user had deleted them before history began. Returns the revision
    /// at which they existed. Only a new journal can do that.
    pub(super) fn record_foreign(&mut self, user: &str, state: State) -> u64 {
        assert!(self.changes.is_empty());
        for (key, version) in state {
            let change = |before, after, start| Change {
                key: key.clone(),
                before,
                after,
                user: user.to_owned(),
                start,
                end: start + 1,
            };
            self.changes.extend([change(None, Some(version.clone()), 0), change(Some(version), None, 1)]);
        }
        self.lost_until = 2;
        1
    }

    pub(super) fn state_at(&self, revision: u64) -> State {
        let mut state = State::new();
        for change in self.changes.iter().filter(|change| change.end <= revision) {
            match &change.after {
                Some(after) => state.insert(change.key.clone(), after.clone()),
                None => state.remove(&change.key),
            };
        }
        state
    }

    pub(super) fn record_restored_namespace(&mut self, uid: String, former_uid: &str) {
        let original = self.original(former_uid).to_owned();
        self.originals.insert(uid, original);
    }

    /// Whether the namespace that an object was in has given its name to another one.
    pub(super) fn is_name_reused(&self, key: &Key, former: &Version) -> bool {
        let namespace = self.now.get(&key.home());
        namespace
            .is_some_and(|namespace| self.original(&namespace.uid) != self.original(&former.namespace_uid))
    }

    fn original<'a>(&'a self, uid: &'a str) -> &'a str {
        self.originals.get(uid).map_or(uid, String::as_str)
    }
}
