//! A release of the drill's chart, written with the requests and records of Helm's library.

use super::cluster::{Actor, World};
use super::journal::{Key, State, text};
use flate2::Compression;
use flate2::write::GzEncoder;
use pintle_meta::base64;
use serde_json::{Value as Json, json};
use std::io::Write;

/// The namespace of the release's objects.
pub(super) const SHOP: &str = "shop";
pub(super) const FLUX_SYSTEM: &str = "flux-system";

/// The program that has made the release.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Maker {
    Helm,
    Terraform,
    Flux,
    /// Flux with a `storageNamespace`.
    FluxWithRecordsElsewhere,
}

impl Maker {
    pub(super) fn actor(self) -> Actor {
        match self {
            Maker::Helm => Actor { user: "ci", manager: "helm" },
            Maker::Terraform => Actor { user: "terraform", manager: "terraform-provider-helm_v3.0.2" },
            Maker::Flux | Maker::FluxWithRecordsElsewhere => Actor {
                user: "system:serviceaccount:flux-system:helm-controller",
                manager: "helm-controller",
            },
        }
    }

    pub(super) fn storage_namespace(self) -> &'static str {
        if self == Maker::FluxWithRecordsElsewhere { FLUX_SYSTEM } else { SHOP }
    }

    /// Installs or upgrades the release. `feature` names an object that other revisions lack.
    pub(super) async fn upgrade(self, world: &mut World, actor: Actor, mode: &str, feature: &str) {
        let previous = records(&world.journal.now).pop();
        let version = previous.as_ref().map_or(1, |(version, _)| version + 1);
        let objects = [
            (Key::new("ConfigMap", SHOP, "settings"), json!({"data": {"mode": mode, feature: "on"}})),
            (Key::new("ConfigMap", SHOP, feature), json!({"data": {"a": "b"}})),
            (
                Key::new("ClusterRole", "", SHOP),
                json!({"rules": [{"apiGroups": [""], "resources": ["nodes"], "verbs": ["get"], "resourceNames": [mode]}]}),
            ),
        ];
        let manifest: String = objects.iter().map(|(key, contents)| document(key, contents)).collect();

        let pending = if previous.is_some() { "pending-upgrade" } else { "pending-install" };
        self.write_record(world, actor, version, pending, &manifest).await;
        for (key, contents) in &objects {
            let mut object = contents.clone();
            object["metadata"] = json!({
                "labels": {"app.kubernetes.io/managed-by": "Helm"},
                "annotations": {"meta.helm.sh/release-name": "app", "meta.helm.sh/release-namespace": SHOP},
            });
            if world.has(key) {
                // Helm's patch removes what the previous manifest had.
                let fields = world.journal.now[key].fields.iter();
                let dropped =
                    fields.filter(|(path, value)| **value == "on" && **path != format!("data.{feature}"));
                for (path, _) in dropped {
                    object["data"][path.trim_start_matches("data.")] = Json::Null;
                }
                world.patch(actor, key, object).await;
            } else {
                world.put(actor, key, object).await;
            }
        }

        if let Some((version, record)) = previous {
            let former = manifest_of(world, &record);
            for key in parts(world, &former).iter().filter(|key| objects.iter().all(|(kept, _)| kept != *key))
            {
                world.delete(actor, key).await;
            }
            self.write_record(world, actor, version, "superseded", &former).await;
        }
        self.write_record(world, actor, version, "deployed", &manifest).await;
    }

    pub(super) async fn uninstall(self, world: &mut World, actor: Actor) {
        let records = records(&world.journal.now);
        let Some((version, last)) = records.last() else { return };
        let manifest = manifest_of(world, last);

        self.write_record(world, actor, *version, "uninstalling", &manifest).await;
        for key in parts(world, &manifest).iter().chain(records.iter().map(|(_, key)| key)) {
            world.delete(actor, key).await;
        }
    }

    async fn write_record(self, world: &mut World, actor: Actor, version: u64, status: &str, manifest: &str) {
        let time = "2026-01-01T00:00:00Z";
        let release = json!({
            "name": "app", "namespace": SHOP, "version": version, "manifest": manifest,
            "info": {"first_deployed": time, "last_deployed": time, "status": status},
            "chart": {"metadata": {"name": "chart", "version": "1.0.0", "apiVersion": "v2"}},
        });
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        gzip.write_all(release.to_string().as_bytes()).unwrap();

        let record = json!({
            "metadata": {"labels": {"owner": "helm", "name": "app", "version": version.to_string(), "status": status}},
            "type": "helm.sh/release.v1",
            "stringData": {"release": base64::encode(&gzip.finish().unwrap())},
        });
        let key = Key::new("Secret", self.storage_namespace(), &format!("sh.helm.release.v1.app.v{version}"));
        world.put(actor, &key, record).await;
    }
}

/// The records with their versions, the newest one last.
pub(super) fn records(state: &State) -> Vec<(u64, Key)> {
    let records = state.iter().filter(|(key, _)| key.is_record());
    let mut records: Vec<_> = records
        .map(|(key, record)| (text(&record.fields["labels.version"]).parse().unwrap(), key.clone()))
        .collect();
    records.sort();
    records
}

/// One object of a manifest. As in most charts, it has no namespace.
fn document(key: &Key, contents: &Json) -> String {
    let (field, value) = contents.as_object().unwrap().iter().next().unwrap();
    format!(
        "---\n# Source: chart/templates/objects.yaml\napiVersion: {}\n{}{field}: {value}\n",
        key.resource().0,
        heading(key)
    )
}

fn heading(key: &Key) -> String {
    format!("kind: {}\nmetadata:\n  name: {}\n", key.kind, key.name)
}

/// The existing objects of a manifest.
fn parts(world: &World, manifest: &str) -> Vec<Key> {
    let of_release = world.journal.now.iter().filter(|(_, version)| version.is_of_release());
    of_release.map(|(key, _)| key.clone()).filter(|key| manifest.contains(&heading(key))).collect()
}

fn manifest_of(world: &World, record: &Key) -> String {
    let payload = base64::decode(text(&world.journal.now[record].fields["data.release"]).as_bytes()).unwrap();
    let gzip = base64::decode(&payload).unwrap();
    let release: Json = serde_json::from_reader(flate2::read::GzDecoder::new(&gzip[..])).unwrap();
    text(&release["manifest"]).to_owned()
}
