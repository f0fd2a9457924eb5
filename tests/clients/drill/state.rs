//! The state of an application, without what a new object can't have as it was: UIDs, times and generated names.
//! It shares no code with the commands.

use super::plane::{Api, GROUP, image};
use pintle_meta::value::to_json;
use pintle_meta::{Object, Value};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

const CORE: [&str; 7] =
    ["secrets", "configmaps", "serviceaccounts", "services", "endpoints", "persistentvolumeclaims", "pods"];
const APPS: [&str; 5] = ["deployments", "replicasets", "statefulsets", "daemonsets", "controllerrevisions"];
/// Prefixes of the annotations that controllers write for a new object, too.
const BOOKKEEPING: [&str; 3] = ["pv.kubernetes.io/", "pintle.dev/", "deprecated.daemonset."];

pub(super) struct State {
    namespace: String,
    /// Each object by its kind and name, and the Pods of each owner as one entry.
    entries: BTreeMap<String, Json>,
    /// Whether an object is being deleted, or has an owner that does not exist.
    has_garbage: bool,
}

#[derive(Debug)]
#[expect(dead_code, reason = "a failed test prints the values")]
pub(super) struct Difference {
    title: String,
    /// One of these texts in a row names it.
    names: Vec<String>,
    before: Option<String>,
    after: Option<String>,
}

impl Difference {
    pub(super) fn is_named_in(&self, rows: &[&str]) -> bool {
        rows.iter().any(|row| self.names.iter().any(|name| row.contains(name)))
    }
}

impl State {
    pub(super) async fn read(api: &mut Api, namespace: &str) -> State {
        let within = |root: &str, plural: &str| format!("{root}/namespaces/{namespace}/{plural}");
        let mut paths = Vec::from(CORE.map(|plural| within("/api/v1", plural)));
        paths.extend(APPS.map(|plural| within("/apis/apps/v1", plural)));
        paths.extend(
            ["authorities", "tasks", "databases"].map(|plural| within(&format!("/apis/{GROUP}/v1"), plural)),
        );
        paths.extend([
            within("/apis/batch/v1", "jobs"),
            format!("/api/v1/namespaces?fieldSelector=metadata.name%3D{namespace}"),
            format!("/api/v1/persistentvolumes?labelSelector=drill%3D{namespace}"),
            format!("/apis/rbac.authorization.k8s.io/v1/clusterroles?labelSelector=drill%3D{namespace}"),
            format!("/api/v1/namespaces/default/configmaps?fieldSelector=metadata.name%3D{namespace}"),
        ]);

        let mut objects = Vec::new();
        for path in paths {
            let list = api.ok("GET", &path, "").await;
            let kind = list.kind().trim_end_matches("List");
            objects.extend(list.items_at(&["items"]).iter().map(|object| (kind.to_owned(), object.clone())));
        }

        let uids: BTreeSet<&str> = objects.iter().map(|(_, object)| object.uid()).collect();
        let mut state =
            State { namespace: namespace.to_owned(), entries: BTreeMap::new(), has_garbage: false };
        for (kind, object) in &objects {
            let is_orphan =
                object.owner_references().iter().any(|owner| !uids.contains(owner.text_at(&["uid"])));
            state.has_garbage |= is_orphan || object.deletion_timestamp().is_some();
            state.add(kind, object, &uids);
        }
        state
    }

    pub(super) fn has_no_garbage(&self) -> bool {
        !self.has_garbage
    }

    fn add(&mut self, kind: &str, object: &Value, uids: &BTreeSet<&str>) {
        let describe = |owner: &Value| {
            json!([
                owner.kind(),
                owner.text_at(&["name"]),
                owner["controller"].as_bool(),
                uids.contains(owner.text_at(&["uid"]))
            ])
        };
        let owners: Vec<Json> = object.owner_references().iter().map(describe).collect();

        if kind == "Pod" {
            if object.text_at(&["status", "phase"]) != "Succeeded" {
                // An orphaned Pod has no reference to its owner.
                let owner = object.text_at(&["metadata", "generateName"]).trim_end_matches('-');
                let title = format!("Pod {}/{owner}", self.namespace);
                let pods = self.entries.entry(title).or_insert(json!([])).as_array_mut().unwrap();
                let pull_secrets = object.items_at(&["spec", "imagePullSecrets"]).len();
                pods.push(json!([image(object), pull_secrets, owners]));
                pods.sort_by_key(Json::to_string);
            }
            return;
        }
        // It goes with its Pod, and is only a difference if it is there without one.
        if object.name() == "of-pod" && owners.first().is_some_and(|owner| owner[3] == true) {
            return;
        }

        let mut entry: Json = serde_json::from_slice(&to_json(object)).unwrap();
        let status = entry["status"].take();
        match kind {
            "Task" | "Authority" | "Database" => entry["status"] = status,
            "Job" => {
                entry = json!({"spec": entry["spec"]["template"]["spec"], "suspend": entry["spec"]["suspend"], "end": status["completionTime"]})
            }
            "PersistentVolumeClaim" => entry["status"] = status["phase"].clone(),
            "PersistentVolume" => {
                entry["spec"]["claimRef"] = json!(uids.contains(object.text_at(&["spec", "claimRef", "uid"])))
            }
            _ => {}
        }

        let mut annotations = entry["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
        annotations.retain(|name, _| {
            !BOOKKEEPING.iter().any(|start| name.starts_with(start)) && !name.contains("trigger-time")
        });
        let appliers =
            object.meta_list("managedFields").iter().filter(|entry| entry.text_at(&["operation"]) == "Apply");
        let appliers: Vec<&str> = appliers.map(|entry| entry.text_at(&["manager"])).collect();
        let labels = entry["metadata"]["labels"].take();
        entry["metadata"] =
            json!({"labels": labels, "annotations": annotations, "owners": owners, "appliers": appliers});

        let title = match object.namespace() {
            "" => format!("{kind} {}", object.name()),
            namespace => format!("{kind} {namespace}/{}", object.name()),
        };
        self.entries.insert(title, entry);
    }

    pub(super) fn differences(&self, later: &State) -> Vec<Difference> {
        let titles: BTreeSet<&String> = self.entries.keys().chain(later.entries.keys()).collect();
        let differs = |title: &&String| self.entries.get(*title) != later.entries.get(*title);

        let difference = |title: &String| Difference {
            title: title.clone(),
            names: self.names_for(title),
            before: self.entries.get(title).map(Json::to_string),
            after: later.entries.get(title).map(Json::to_string),
        };
        titles.into_iter().filter(differs).map(difference).collect()
    }

    fn names_for(&self, title: &str) -> Vec<String> {
        let mut names =
            vec![if title.starts_with("Pod ") { format!("{title}-") } else { format!("{title} ") }];
        if let Some(volume) = title.strip_prefix("PersistentVolume ") {
            names.push(format!("volume {volume} "));
        }
        // What the finalizer of the Database has deleted.
        if title == format!("ConfigMap default/{}", self.namespace) {
            names.push("its finalizer".to_owned());
        }
        names
    }
}
