//! A StatefulSet and a Deployment with disks, and what goes wrong with them.

use super::hardware::{Hardware, claim_name, is_to_be_erased, items, usable_claim};
use crate::drill::application::VOLUMES;
use crate::drill::incident::send_as;
use crate::drill::plane::{Api, Plane, image};
use pintle_meta::{Object, Value};
use pintle_testkit::random::Rng;
use serde_json::{Value as Json, json};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Number of looks in a row that must find nothing to do for the controllers, and the pause between them.
const LOOKS: usize = 2;
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
const SETTLING_MAX: Duration = Duration::from_secs(300);

const SET: &str = "statefulsets/db";
const DEPLOYMENT: &str = "deployments/files";
const AUTOSCALER: &str = "horizontalpodautoscalers/db";
const CLAIMS: [&str; 3] = ["data-db-0", "data-db-1", "files"];

pub(super) struct Application<'a> {
    pub(super) namespace: String,
    /// What has happened, for the report of a failure.
    pub(super) log: Vec<String>,
    api: Api,
    hardware: &'a Hardware,
    class: &'static str,
    is_autoscaled: bool,
}

impl<'a> Application<'a> {
    /// Returns when all Pods run, and have written to their disks.
    pub(super) async fn install(
        plane: &Plane,
        hardware: &'a Hardware,
        rng: &mut Rng,
        namespace: String,
    ) -> Application<'a> {
        let mut api = plane.connect().await;
        api.ok("POST", "/api/v1/namespaces", &json!({"metadata": {"name": namespace}})).await;
        api.until(&format!("/api/v1/namespaces/{namespace}/serviceaccounts/default"), |found| {
            found.name() == "default"
        })
        .await;
        let class = rng.choose(&["delete", "retain"]);
        let mut application =
            Application { namespace, log: Vec::new(), api, hardware, class, is_autoscaled: rng.one_in(3) };

        let request = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": class,
            "selector": {"matchLabels": {"team": "ours"}}});
        let policies = ["Delete", "Retain"];
        let mut set = workload("db");
        set["spec"]["replicas"] = 2.into();
        set["spec"]["podManagementPolicy"] = "Parallel".into();
        set["spec"]["persistentVolumeClaimRetentionPolicy"] =
            json!({"whenScaled": rng.choose(&policies), "whenDeleted": rng.choose(&policies)});
        set["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}, "spec": request}]);
        let mut deployment = workload("files");
        deployment["spec"]["strategy"] = json!({"type": "Recreate"});
        deployment["spec"]["template"]["spec"]["volumes"] =
            json!([{"name": "files", "persistentVolumeClaim": {"claimName": "files"}}]);

        application
            .send(
                "owner",
                "POST",
                "persistentvolumeclaims",
                json!({"metadata": {"name": "files"}, "spec": request}),
            )
            .await;
        application.send("owner", "POST", "statefulsets", set).await;
        application.send("owner", "POST", "deployments", deployment).await;
        if application.is_autoscaled {
            let target = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db"});
            let spec = json!({"scaleTargetRef": target, "minReplicas": 2, "maxReplicas": 2});
            application
                .send(
                    "owner",
                    "POST",
                    "horizontalpodautoscalers",
                    json!({"metadata": {"name": "db"}, "spec": spec}),
                )
                .await;
        }

        application.settle().await;
        hardware.fill(&application.namespace);
        application
    }

    /// Returns the arguments of the command that undoes it.
    pub(super) async fn cause_incident(&mut self, rng: &mut Rng) -> String {
        let namespace = self.namespace.clone();
        let revision = self.api.ok("GET", "/api/v1/nodes", "").await.resource_version().to_owned();
        let revert = format!("revert namespace/{namespace} --user deploy --since revision={revision}");
        let claim = |name: &str| format!("persistentvolumeclaims/{name}");

        let undo = match rng.below(10) {
            0..3 => {
                let containers = json!([{"name": "main", "image": "slow"}]);
                for workload in [SET, DEPLOYMENT] {
                    self.send(
                        "deploy",
                        "PATCH",
                        workload,
                        json!({"spec": {"template": {"spec": {"containers": containers}}}}),
                    )
                    .await;
                }
                revert
            }
            3..6 => {
                let replicas = rng.choose(&[1, 3]);
                let bounds = json!({"minReplicas": replicas, "maxReplicas": replicas});
                let (object, spec) = if self.is_autoscaled {
                    (AUTOSCALER, bounds)
                } else {
                    (SET, json!({"replicas": replicas}))
                };
                self.send("deploy", "PATCH", object, json!({"spec": spec})).await;
                self.settle().await;
                self.hardware.fill(&namespace);
                revert
            }
            6..9 => {
                let workload = rng.choose(&[SET, DEPLOYMENT]);
                for name in CLAIMS.into_iter().filter(|_| rng.one_in(2)).collect::<Vec<_>>() {
                    self.send(rng.choose(&["deploy", "alice"]), "DELETE", &claim(name), json!({})).await;
                }
                self.send("deploy", "DELETE", workload, json!({})).await;
                if rng.one_in(2) { revert } else { format!("undelete {workload} -n {namespace}") }
            }
            _ => {
                self.send("deploy", "DELETE", "", json!({})).await;
                format!("undelete namespace/{namespace}")
            }
        };
        self.settle().await;

        // A claim stays Terminating, with its data, while its Pod runs.
        let name = rng.choose(&CLAIMS);
        if rng.one_in(2) && self.api.status("GET", &self.path(&claim(name)), "").await == 200 {
            self.send("alice", "DELETE", &claim(name), json!({})).await;
            self.settle().await;
        }
        if rng.one_in(2) {
            self.give_a_released_name_to_another_team().await;
        }
        undo
    }

    /// The administrator deletes a released volume, and another team gets one with its name.
    async fn give_a_released_name_to_another_team(&mut self) {
        let volumes = self.volumes().await;
        let Some(released) = volumes.iter().find(|volume| volume.text_at(&["status", "phase"]) == "Released")
        else {
            return;
        };

        let path = format!("{VOLUMES}/{}", released.name());
        self.api.ok("DELETE", &path, "").await;
        self.api.until(&path, |found| found["code"].as_int() == Some(404)).await;
        let volume = self.hardware.volume_of_another_team(&self.namespace, released.name(), self.class);
        self.api.ok("POST", VOLUMES, &volume).await;
        self.log.push(format!("another team has a volume {}", released.name()));
    }

    pub(super) async fn remove(&mut self) {
        self.api.send("DELETE", &self.path(""), "").await;
        for volume in self.volumes().await {
            self.api.send("DELETE", &format!("{VOLUMES}/{}", volume.name()), "").await;
        }
    }

    async fn send(&mut self, user: &str, method: &str, object: &str, body: Json) {
        self.log.push(format!("{user}: {method} {object} {body}"));
        let path = self.path(object);
        send_as(&mut self.api, user, method, &path, &body.to_string()).await;
    }

    /// `object` is `PLURAL`, `PLURAL/NAME`, or empty for the namespace.
    fn path(&self, object: &str) -> String {
        let root = match object.split('/').next() {
            Some("statefulsets" | "deployments" | "replicasets") => "/apis/apps/v1",
            Some("horizontalpodautoscalers") => "/apis/autoscaling/v2",
            _ => "/api/v1",
        };
        format!("{root}/namespaces/{}/{object}", self.namespace).trim_end_matches('/').to_owned()
    }

    async fn list(&mut self, plural: &str) -> Vec<Value> {
        let path = self.path(plural);
        items(&mut self.api, &path).await
    }

    async fn volumes(&mut self) -> Vec<Value> {
        items(&mut self.api, &format!("{VOLUMES}?labelSelector=drill%3D{}", self.namespace)).await
    }

    /// Waits until neither a controller nor the hardware has anything left to do.
    pub(super) async fn settle(&mut self) {
        let deadline = Instant::now() + SETTLING_MAX;
        let mut quiet_looks = 0;
        while quiet_looks < LOOKS {
            sleep(LOOK_INTERVAL).await;
            let work = self.open_work().await;
            assert!(Instant::now() < deadline, "{}: {work:?}\n{}", self.namespace, self.log.join("\n"));
            quiet_looks = if work.is_none() { quiet_looks + 1 } else { 0 };
        }
    }

    async fn open_work(&mut self) -> Option<&'static str> {
        let pods = self.list("pods").await;
        let claims = self.list("persistentvolumeclaims").await;
        let sets = self.list("statefulsets").await;
        let deployments = self.list("deployments").await;
        let autoscalers = self.list("horizontalpodautoscalers").await;
        let volumes = self.volumes().await;
        let home = self.api.send("GET", &self.path(""), "").await;

        let is_going = |object: &Value| object.deletion_timestamp().is_some();
        let runs = |pod: &Value| pod.text_at(&["status", "phase"]) == "Running";
        let pods_of = |name: &str| {
            Vec::from_iter(pods.iter().filter(|pod| pod.text_at(&["metadata", "labels", "app"]) == name))
        };
        let exists = |uid: &str| {
            [&pods, &sets, &claims].iter().any(|objects| objects.iter().any(|object| object.uid() == uid))
        };

        let is_rolling = |name: &str, workloads: &[Value]| {
            let own = pods_of(name);
            let Some(workload) = workloads.first() else { return !own.is_empty() };
            let is_outdated = own.iter().any(|pod| image(pod) != image(&workload["spec"]["template"]));
            // A StatefulSet creates no Pod for a claim that is being deleted, and replaces none while one is not ready.
            workload["spec"]["replicas"].as_int() != i64::try_from(own.len()).ok()
                || workload["status"]["observedGeneration"].as_int() != Some(workload.generation())
                || (is_outdated && (name == "files" || own.iter().all(|pod| runs(pod))))
        };
        let is_unheld = |claim: &Value| !pods.iter().any(|pod| runs(pod) && claim_name(pod) == claim.name());
        let is_orphan =
            |claim: &Value| claim.owner_references().iter().any(|owner| !exists(owner.text_at(&["uid"])));
        let is_binding = |claim: &Value| {
            let volume =
                volumes.iter().find(|volume| volume.name() == claim.text_at(&["spec", "volumeName"]));
            let is_offered = volume.is_some_and(|volume| {
                ["", claim.uid()].contains(&volume.text_at(&["spec", "claimRef", "uid"]))
            });
            claim.text_at(&["status", "phase"]) != "Bound"
                && (claim["spec"]["volumeName"].is_null() || is_offered)
        };
        let is_released = |volume: &Value| {
            volume.text_at(&["status", "phase"]) == "Bound"
                && !exists(volume.text_at(&["spec", "claimRef", "uid"]))
        };
        let lacks_claim = |pod: &&Value| !claims.iter().any(|claim| claim.name() == claim_name(pod));
        let is_rescaling = autoscalers
            .iter()
            .zip(&sets)
            .any(|(autoscaler, set)| autoscaler["spec"]["minReplicas"] != set["spec"]["replicas"]);

        let work = [
            ("the namespace goes", home.text().contains("deletionTimestamp")),
            ("a Pod ends", pods.iter().any(is_going)),
            ("a Pod starts", pods.iter().any(|pod| !runs(pod) && usable_claim(pod, &claims).is_some())),
            (
                "a workload changes",
                is_rolling("db", &sets) || is_rolling("files", &deployments) || is_rescaling,
            ),
            ("a claim is created", pods_of("db").iter().any(lacks_claim)),
            (
                "a claim goes",
                claims.iter().any(|claim| if is_going(claim) { is_unheld(claim) } else { is_orphan(claim) }),
            ),
            ("a claim is bound", claims.iter().any(is_binding)),
            (
                "a volume is released",
                volumes.iter().any(|volume| is_released(volume) || is_to_be_erased(volume)),
            ),
        ];
        work.into_iter().find_map(|(what, is_open)| is_open.then_some(what))
    }
}

fn workload(name: &str) -> Json {
    let labels = json!({"app": name});
    let template =
        json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "good"}]}});
    json!({"metadata": {"name": name}, "spec": {"selector": {"matchLabels": labels}, "template": template}})
}
