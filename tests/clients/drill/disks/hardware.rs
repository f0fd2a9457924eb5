//! Stand-ins for a provisioner whose disks hold data, and for the scheduler and the kubelets that mount them.

use super::{EMPTY, ERASED, SWAPPED};
use crate::drill::application::VOLUMES;
use crate::drill::plane::{Api, Plane};
use parking_lot::Mutex;
use pintle_meta::{Object, Value};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const DRIVER: &str = "disks.example.com";
const INTERVAL: Duration = Duration::from_millis(400);
/// Time that a deleted Pod needs to end. An undo reads its objects back sooner.
const SHUTDOWN: Duration = Duration::from_secs(3);

/// The disks and mounts of each namespace.
#[derive(Default)]
pub(super) struct Hardware(Mutex<HashMap<String, Disks>>);

#[derive(Clone, Default)]
pub(super) struct Disks {
    /// By the handle of each disk that exists, the claim whose data it has; `None` if it is empty.
    contents: BTreeMap<String, Option<String>>,
    /// The claims that have ever had data.
    filled: Vec<String>,
    /// For each start of a Pod, its claim and what it has found on the disk.
    mounts: Vec<(String, Option<String>)>,
}

impl Disks {
    /// The harm that a command has done, which ran between `before` and now.
    pub(super) fn fault_since(&self, before: &Disks, is_success: bool) -> Option<String> {
        for (handle, data) in &before.contents {
            if let Some(claim) = data
                && !self.contents.contains_key(handle)
            {
                return Some(format!("the disk of {claim} {ERASED}"));
            }
        }
        self.mounts[before.mounts.len()..].iter().find_map(|(claim, data)| match data {
            Some(other) if other != claim => Some(format!("{claim} {SWAPPED} {other}")),
            None if is_success && self.filled.contains(claim) => Some(format!("a Pod with {claim} {EMPTY}")),
            _ => None,
        })
    }
}

impl Hardware {
    /// Creates a StorageClass for each reclaim policy, with its name in lower case.
    pub(super) async fn new(plane: &Plane) -> Hardware {
        let mut api = plane.connect().await;
        for policy in ["Delete", "Retain"] {
            let class = json!({"metadata": {"name": policy.to_lowercase()}, "provisioner": DRIVER, "reclaimPolicy": policy});
            api.ok("POST", "/apis/storage.k8s.io/v1/storageclasses", &class).await;
        }
        Hardware::default()
    }

    pub(super) fn look(&self, namespace: &str) -> Disks {
        self.0.lock().get(namespace).cloned().unwrap_or_default()
    }

    /// Lets the application write to all its empty disks. The handle of such a disk is `CLAIM/UID`.
    pub(super) fn fill(&self, namespace: &str) {
        let mut all = self.0.lock();
        let disks = all.entry(namespace.to_owned()).or_default();
        for (handle, data) in disks.contents.iter_mut().filter(|(_, data)| data.is_none()) {
            let claim = handle.split_once('/').unwrap().0.to_owned();
            disks.filled.push(claim.clone());
            *data = Some(claim);
        }
    }

    /// A free volume with this name and class, whose disk has the data of another team.
    pub(super) fn volume_of_another_team(&self, namespace: &str, name: &str, class: &str) -> Json {
        let handle = format!("theirs/{name}");
        self.0
            .lock()
            .entry(namespace.to_owned())
            .or_default()
            .contents
            .insert(handle.clone(), Some("another team".to_owned()));
        let mut volume = volume(namespace, name, &handle, class);
        // The selectors of the claims don't match it, so only a claim that names it can get it.
        volume["metadata"]["labels"]["team"] = "theirs".into();
        volume
    }

    /// Each request may fail, because its object has changed since the list.
    pub(super) async fn run(&self, plane: &Plane) -> Infallible {
        let mut api = plane.connect().await;
        let mut shutdowns = HashMap::new();
        loop {
            let pods = items(&mut api, "/api/v1/pods").await;
            let claims = items(&mut api, "/api/v1/persistentvolumeclaims").await;
            let volumes = items(&mut api, VOLUMES).await;

            self.provision(&mut api, &claims, &volumes).await;
            for pod in &pods {
                let path = format!("/api/v1/namespaces/{}/pods/{}", pod.namespace(), pod.name());
                if pod.deletion_timestamp().is_none() {
                    self.start(&mut api, &path, pod, &claims, &volumes).await;
                } else if shutdowns.entry(pod.uid().to_owned()).or_insert_with(Instant::now).elapsed()
                    > SHUTDOWN
                {
                    api.send(
                        "DELETE",
                        &path,
                        &json!({"gracePeriodSeconds": 0, "preconditions": {"uid": pod.uid()}}),
                    )
                    .await;
                }
            }
            sleep(INTERVAL).await;
        }
    }

    async fn provision(&self, api: &mut Api, claims: &[Value], volumes: &[Value]) {
        for claim in claims.iter().filter(|claim| claim["spec"]["volumeName"].is_null()) {
            let name = format!("pvc-{}", claim.uid());
            let handle = format!("{}/{}", claim.name(), claim.uid());
            let mut volume =
                volume(claim.namespace(), &name, &handle, claim.text_at(&["spec", "storageClassName"]));
            volume["spec"]["claimRef"] =
                json!({"namespace": claim.namespace(), "name": claim.name(), "uid": claim.uid()});
            if api.send("POST", VOLUMES, &volume).await.status == 201 {
                self.0.lock().entry(claim.namespace().to_owned()).or_default().contents.insert(handle, None);
            }
        }

        for volume in volumes.iter().filter(|volume| is_to_be_erased(volume)) {
            let namespace = volume.text_at(&["metadata", "labels", "drill"]);
            self.0.lock().entry(namespace.to_owned()).or_default().contents.remove(handle_of(volume));
            api.send("DELETE", &format!("{VOLUMES}/{}", volume.name()), "").await;
        }
    }

    /// Only a Pod on a node keeps its claim from being deleted.
    async fn start(&self, api: &mut Api, path: &str, pod: &Value, claims: &[Value], volumes: &[Value]) {
        let Some(claim) = usable_claim(pod, claims).filter(|_| pod["spec"]["nodeName"].is_null()) else {
            return;
        };
        let Some(volume) =
            volumes.iter().find(|volume| volume.name() == claim.text_at(&["spec", "volumeName"]))
        else {
            return;
        };

        let binding =
            json!({"metadata": {"name": pod.name(), "uid": pod.uid()}, "target": {"name": "node-0"}});
        if api.send("POST", &format!("{path}/binding"), &binding).await.status == 201 {
            let data = self.look(pod.namespace()).contents.get(handle_of(volume)).cloned().flatten();
            self.0
                .lock()
                .entry(pod.namespace().to_owned())
                .or_default()
                .mounts
                .push((claim.name().to_owned(), data));

            let status = json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]});
            api.send("PATCH", &format!("{path}/status"), &json!({"status": status})).await;
        }
    }
}

fn volume(namespace: &str, name: &str, handle: &str, class: &str) -> Json {
    let metadata = json!({"name": name, "labels": {"drill": namespace, "team": "ours"}, "annotations": {"pv.kubernetes.io/provisioned-by": DRIVER}});
    json!({"metadata": metadata, "spec": {
        "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "storageClassName": class,
        "persistentVolumeReclaimPolicy": if class == "retain" { "Retain" } else { "Delete" },
        "csi": {"driver": DRIVER, "volumeHandle": handle},
    }})
}

fn handle_of(volume: &Value) -> &str {
    volume.text_at(&["spec", "csi", "volumeHandle"])
}

pub(super) fn is_to_be_erased(volume: &Value) -> bool {
    volume.text_at(&["status", "phase"]) == "Released"
        && volume.text_at(&["spec", "persistentVolumeReclaimPolicy"]) == "Delete"
}

/// Each Pod of the drill has one claim.
pub(super) fn claim_name(pod: &Value) -> &str {
    let volumes = pod.items_at(&["spec", "volumes"]).iter();
    volumes.filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str()).next().unwrap()
}

/// The claim of a Pod, if the Pod can start with it.
pub(super) fn usable_claim<'a>(pod: &Value, claims: &'a [Value]) -> Option<&'a Value> {
    let claim = claims
        .iter()
        .find(|claim| claim.namespace() == pod.namespace() && claim.name() == claim_name(pod))?;
    (claim.text_at(&["status", "phase"]) == "Bound" && claim.deletion_timestamp().is_none()).then_some(claim)
}

pub(super) async fn items(api: &mut Api, path: &str) -> Vec<Value> {
    let reply = api.send("GET", path, "").await;
    assert_eq!(reply.status, 200, "{path}: {}", reply.text());
    pintle_meta::value::parse(reply.text().as_bytes()).unwrap().items_at(&["items"]).to_vec()
}
