//! Generates an application, and waits until its controllers have settled.

use super::plane::{Api, GROUP, NODES, Plane, image};
use pintle_meta::{Object, Value};
use pintle_testkit::random::Rng;
use pintle_tests::program;
use serde_json::{Value as Json, json};
use std::time::Duration;

const HELM_MAX: Duration = Duration::from_secs(180);
pub(super) const VOLUMES: &str = "/api/v1/persistentvolumes";
const CLUSTER_ROLES: &str = "/apis/rbac.authorization.k8s.io/v1/clusterroles";

/// An object that can be deleted by itself.
#[derive(Clone, Debug)]
pub(super) struct Root {
    /// As `pintle undelete` takes it.
    pub(super) name: String,
    pub(super) path: String,
    /// Whether no undelete can bring it back as it was.
    pub(super) is_lossy: bool,
}

pub(super) struct Application {
    pub(super) namespace: String,
    pub(super) roots: Vec<Root>,
    /// Names of its PersistentVolumes.
    pub(super) volumes: Vec<String>,
    has_release: bool,
}

struct Builder<'a> {
    api: &'a mut Api,
    rng: &'a mut Rng,
    application: Application,
}

impl Application {
    pub(super) async fn install(
        plane: &Plane,
        api: &mut Api,
        rng: &mut Rng,
        namespace: String,
    ) -> Application {
        let has_release = rng.one_in(4);
        let application = Application { namespace, roots: Vec::new(), volumes: Vec::new(), has_release };
        let mut builder = Builder { api, rng, application };

        builder.namespace().await;
        builder.deployment().await;
        builder.services().await;
        if builder.rng.one_in(2) {
            builder.stateful_set().await;
        }
        if builder.rng.one_in(2) {
            builder.custom_objects().await;
        }
        if builder.rng.one_in(3) {
            builder.job().await;
        }
        if builder.rng.one_in(4) {
            builder.daemon_set().await;
        }
        if has_release {
            builder.application.helm(plane, "1").await;
        }
        builder.application
    }

    /// The next upgrade must work, without a conflict of field managers.
    pub(super) async fn upgrade_release(&self, plane: &Plane) {
        if self.has_release {
            self.helm(plane, "2").await;
        }
    }

    async fn helm(&self, plane: &Plane, value: &str) {
        let chart = plane.directory.path().join(&self.namespace);
        std::fs::create_dir_all(chart.join("templates")).unwrap();
        std::fs::write(chart.join("Chart.yaml"), "apiVersion: v2\nname: chart\nversion: 1.0.0\n").unwrap();
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "chart"}, "data": {"a": value}});
        std::fs::write(chart.join("templates/a.yaml"), object.to_string()).unwrap();

        let mut helm = plane.helm(&self.namespace);
        helm.arg(if value == "1" { "install" } else { "upgrade" }).arg("release").arg(chart);
        helm.arg("--disable-openapi-validation");
        program::run(helm, "", HELM_MAX).await.assert_success();
    }

    /// Keeps the cluster of a long run small.
    pub(super) async fn remove(&self, api: &mut Api) {
        api.ok("DELETE", &format!("/api/v1/namespaces/{}", self.namespace), "").await;
        for volume in &self.volumes {
            api.send("DELETE", &format!("{VOLUMES}/{volume}"), "").await;
        }
    }
}

fn template(name: &str, image: &str) -> Json {
    json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "main", "image": image}]}})
}

fn workload(name: &str, mut spec: Json) -> Json {
    spec["selector"] = json!({"matchLabels": {"app": name}});
    spec["template"] = template(name, "one");
    json!({"metadata": {"name": name}, "spec": spec})
}

fn reference(object: &Value) -> Json {
    json!([{"apiVersion": object.api_version(), "kind": object.kind(), "name": object.name(), "uid": object.uid()}])
}

impl Builder<'_> {
    fn path(&self, root: &str, rest: &str) -> String {
        format!("{root}/namespaces/{}/{rest}", self.application.namespace)
    }

    async fn create(&mut self, root: &str, plural: &str, object: &Json) -> Value {
        self.api.ok("POST", &self.path(root, plural), object).await
    }

    /// Creates an object that an incident may delete by itself. Returns its path.
    async fn create_root(&mut self, root: &str, plural: &str, object: &Json, is_lossy: bool) -> String {
        let name = format!("{plural}/{}", self.create(root, plural, object).await.name());
        let path = self.path(root, &name);
        self.application.roots.push(Root { name, path: path.clone(), is_lossy });
        path
    }

    /// Waits until the Pods of a workload have exactly these images, in alphabetical order, and have started.
    async fn until_pods(&mut self, name: &str, images: &[&str]) -> Value {
        let has_settled = |list: &Value| {
            let pods = list.items_at(&["items"]);
            let mut found: Vec<&str> = pods.iter().map(image).collect();
            found.sort_unstable();
            found == images
                && pods
                    .iter()
                    .all(|pod| image(pod) == "broken" || pod.text_at(&["status", "phase"]) != "Pending")
        };
        self.api.until(&self.path("/api/v1", &format!("pods?labelSelector=app%3D{name}")), has_settled).await
    }

    /// Waits until the controller has seen the last change, and counts this many ready Pods.
    async fn until_ready(&mut self, path: &str, ready: i64) {
        let has_settled = |object: &Value| {
            object["status"]["observedGeneration"].as_int() == Some(object.generation())
                && object["status"]["readyReplicas"].as_int() == Some(ready)
        };
        self.api.until(path, has_settled).await;
    }

    async fn set_image(&mut self, path: &str, name: &str, image: &str) {
        self.api.ok("PATCH", path, &json!({"spec": {"template": template(name, image)}})).await;
    }

    /// The namespace, a ClusterRole that it owns, and the settings of its ServiceAccount `default`.
    async fn namespace(&mut self) {
        let name = self.application.namespace.clone();
        let namespace = self.api.ok("POST", "/api/v1/namespaces", &json!({"metadata": {"name": name}})).await;
        let account = self.path("/api/v1", "serviceaccounts/default");
        self.api.until(&account, |found| found.kind() == "ServiceAccount").await;
        self.api
            .until(&self.path("/api/v1", "configmaps/kube-root-ca.crt"), |found| found.kind() == "ConfigMap")
            .await;

        let secret = json!({"metadata": {"name": "registry"}, "stringData": {"password": self.rng.next_u64().to_string()}});
        self.create_root("/api/v1", "secrets", &secret, false).await;
        if self.rng.one_in(2) {
            self.api.ok("PATCH", &account, &json!({"imagePullSecrets": [{"name": "registry"}]})).await;

            // Admission reads accounts from a cache.
            let probe = json!({"metadata": {"name": "probe"}, "spec": template("", "one")["spec"]});
            let pods = self.path("/api/v1", "pods?dryRun=All");
            while self.api.ok("POST", &pods, &probe).await["spec"]["imagePullSecrets"].is_empty() {}
        }
        if self.rng.one_in(3) {
            let metadata =
                json!({"name": name, "labels": {"drill": name}, "ownerReferences": reference(&namespace)});
            self.api.ok("POST", CLUSTER_ROLES, &json!({"metadata": metadata})).await;
        }
    }

    /// A Deployment that is plain, has been rolled out again, is stuck in a rollout, or is paused before one.
    async fn deployment(&mut self) {
        let strategy = json!({"rollingUpdate": {"maxUnavailable": 0, "maxSurge": 1}});
        let deployment = workload("web", json!({"replicas": 2, "strategy": strategy}));
        let path = self.create_root("/apis/apps/v1", "deployments", &deployment, false).await;
        self.until_ready(&path, 2).await;

        let images: &[&str] = match self.rng.below(4) {
            0 => &["one", "one"],
            1 => {
                self.set_image(&path, "web", "two").await;
                &["two", "two"]
            }
            2 => {
                self.set_image(&path, "web", "broken").await;
                &["broken", "one", "one"]
            }
            _ => {
                self.api.ok("PATCH", &path, &json!({"spec": {"paused": true}})).await;
                self.set_image(&path, "web", "two").await;
                &["one", "one"]
            }
        };
        let pods = self.until_pods("web", images).await;
        self.until_ready(&path, 2).await;

        // As a network plugin keeps one for each Pod. It must not come back without its Pod.
        let mut pod = pods.items_at(&["items"])[0].clone();
        pod.as_map_mut().unwrap().insert("apiVersion", "v1");
        pod.as_map_mut().unwrap().insert("kind", "Pod");
        self.create(
            "/api/v1",
            "configmaps",
            &json!({"metadata": {"name": "of-pod", "ownerReferences": reference(&pod)}}),
        )
        .await;
    }

    async fn services(&mut self) {
        let kind = self.rng.choose(&["ClusterIP", "NodePort"]);
        let mut spec = json!({"type": kind, "selector": {"app": "web"}, "ports": [{"port": 80}]});
        if spec["type"] == "NodePort" {
            // A random port could be that of another seed, whose Service is deleted at this moment.
            let seed: u64 = self.application.namespace.trim_start_matches("seed-").parse().unwrap();
            spec["ports"][0]["nodePort"] = json!(30_000 + seed % 2_000);
        }
        self.create_root("/api/v1", "services", &json!({"metadata": {"name": "web"}, "spec": spec}), false)
            .await;
        self.api.until(&self.path("/api/v1", "endpoints/web"), |found| found.kind() == "Endpoints").await;

        if self.rng.one_in(2) {
            let ports = json!([{"port": 5432}]);
            let service = json!({"metadata": {"name": "external"}, "spec": {"ports": ports}});
            self.create_root("/api/v1", "services", &service, false).await;
            let subsets = json!([{"addresses": [{"ip": "192.0.2.7"}], "ports": ports}]);
            self.create(
                "/api/v1",
                "endpoints",
                &json!({"metadata": {"name": "external"}, "subsets": subsets}),
            )
            .await;
        }
    }

    /// A StatefulSet with claims on retained volumes. It is plain, partitioned, or waits for deletions of its Pods.
    async fn stateful_set(&mut self) {
        let namespace = self.application.namespace.clone();
        let size = json!({"storage": "1Gi"});
        for index in 0..2 {
            let name = format!("{namespace}-{index}");
            let spec = json!({
                "accessModes": ["ReadWriteOnce"], "capacity": size, "hostPath": {"path": "/data"},
                "storageClassName": namespace, "persistentVolumeReclaimPolicy": "Retain",
            });
            self.api
                .ok(
                    "POST",
                    VOLUMES,
                    &json!({"metadata": {"name": name, "labels": {"drill": namespace}}, "spec": spec}),
                )
                .await;
            self.application.volumes.push(name);
        }

        let variant = self.rng.below(5);
        let strategy = match variant {
            0 => json!({"type": "OnDelete"}),
            1 | 2 => json!({"rollingUpdate": {"partition": 1}}),
            _ => json!({}),
        };
        let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": size}, "storageClassName": namespace});
        let when_deleted = self.rng.choose(&["Delete", "Retain"]);
        let spec = json!({
            "replicas": 2, "serviceName": "db", "updateStrategy": strategy,
            "podManagementPolicy": self.rng.choose(&["OrderedReady", "Parallel"]),
            "persistentVolumeClaimRetentionPolicy": {"whenDeleted": when_deleted},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
        });
        let path =
            self.create_root("/apis/apps/v1", "statefulsets", &workload("db", spec), variant == 0).await;
        self.until_ready(&path, 2).await;

        if variant <= 2 {
            self.set_image(&path, "db", "two").await;
            self.until_pods("db", if variant == 0 { &["one", "one"] } else { &["one", "two"] }).await;
            self.until_ready(&path, 2).await;
        }
        let is_settled = |claim: &Value| {
            claim.text_at(&["status", "phase"]) == "Bound"
                && claim.owner_references().is_empty() == (when_deleted == "Retain")
        };
        let claims = self.path("/api/v1", "persistentvolumeclaims");
        self.api.until(&claims, |list| list.items_at(&["items"]).iter().all(is_settled)).await;
    }

    async fn custom_objects(&mut self) {
        let version = self.rng.choose(&["v1beta1", "v1"]);
        let root = format!("/apis/{GROUP}/{version}");
        let object = |kind: &str| json!({"apiVersion": format!("{GROUP}/{version}"), "kind": kind, "metadata": {"name": "main"}});

        self.create_root(&root, "authorities", &object("Authority"), false).await;
        self.api.until(&self.path("/api/v1", "secrets/main"), |found| found.kind() == "Secret").await;
        let task = self.create_root(&root, "tasks", &object("Task"), false).await;
        self.api.until(&task, |found| !found["status"]["run"].is_empty()).await;

        if self.rng.one_in(5) {
            let database = self.create_root(&root, "databases", &object("Database"), true).await;
            let is_handled = |found: &Value| {
                let annotations = &found["metadata"]["annotations"];
                found.finalizers().count() > 0
                    && !annotations["kopf.zalando.org/last-handled-configuration"].is_empty()
            };
            self.api.until(&database, is_handled).await;
        }
    }

    /// A Job that has finished, or is still running.
    async fn job(&mut self) {
        let image = self.rng.choose(&["done", "one"]);
        let mut pod = template("import", image);
        pod["spec"]["restartPolicy"] = json!("Never");
        let job = json!({"metadata": {"name": "import"}, "spec": {"template": pod}});
        let path = self.create_root("/apis/batch/v1", "jobs", &job, false).await;

        self.until_pods("import", &[image]).await;
        if image == "done" {
            self.api.until(&path, |found| !found["status"]["completionTime"].is_empty()).await;
        }
    }

    async fn daemon_set(&mut self) {
        let mut set = workload("agent", json!({}));
        set["spec"]["template"]["spec"]["tolerations"] = json!([{"operator": "Exists"}]);
        self.create_root("/apis/apps/v1", "daemonsets", &set, false).await;
        self.until_pods("agent", &["one"; NODES]).await;
    }
}
