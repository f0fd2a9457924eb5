//! The cluster of a drill: an API server, kube-controller-manager, the operator, and a stand-in for kubelets.

use crate::languages::python;
use pintle_meta::{Object, Value};
use pintle_testkit::process::Process;
use pintle_tests::{Cluster, ControlPlane, ControlPlaneServer, Directory, Implementation, TOKEN, pintle};
use serde_json::json;
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tokio::time::sleep;

pub(super) const GROUP: &str = "drill.example.com";
pub(super) const NODES: usize = 2;
const KUBELET_INTERVAL: Duration = Duration::from_millis(200);

/// A connection of the administrator.
pub(super) type Api = Cluster<()>;

pub(super) struct Plane {
    pub(super) kubeconfig: PathBuf,
    /// Flags with which the commands read the archive, if the API server keeps no history.
    pub(super) archive_flags: Vec<String>,
    pub(super) directory: Directory,
    _processes: Vec<Process>,
    server: ControlPlaneServer,
    control_plane: ControlPlane,
}

impl Plane {
    /// `None` after `SKIPPED`. `program` takes the place of the `pintle` of this work tree.
    pub(super) async fn start(implementation: Implementation, program: Option<&Path>) -> Option<Plane> {
        let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/drill");
        if !ControlPlane::is_installed() {
            return None;
        }
        let python = python()?;

        let mut control_plane = ControlPlane::new().await;
        control_plane.pintle = program.map(Path::to_owned);
        let mut processes = vec![control_plane.start_storage(Implementation::Pintle).await];
        let directory = Directory::new();
        let mut archive_flags = Vec::new();
        if implementation == Implementation::Stock {
            let key =
                directory.write_flag("--archive-key-file", "key", &pintle_meta::base64::encode(&[7; 32]));
            processes.push(start_archiver(&control_plane, &directory, &key));
            archive_flags = vec![directory.flag("--archive", "archive"), key];
        }

        let mut cluster = control_plane.start_apiserver(implementation, &[]).await;
        processes.push(control_plane.start_controller_manager(cluster.server.address).await);
        prepare(&mut cluster).await;

        let url = format!("https://{}", cluster.server.address);
        let ca = control_plane.path("pki/ca.crt");
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "drill",
            "clusters": [{"name": "drill", "cluster": {"server": url, "certificate-authority": ca}}],
            "users": [{"name": "drill", "user": {"token": TOKEN.trim_start_matches("Bearer ")}}],
            "contexts": [{"name": "drill", "context": {"cluster": "drill", "user": "drill"}}],
        });
        let kubeconfig = directory.write("kubeconfig", &kubeconfig.to_string());

        let mut operator = Command::new(python);
        operator.args(["-B", "-m", "kopf", "run", "--standalone", "--all-namespaces", "--quiet"]);
        operator.arg(sources.join("kopf_operator.py")).env("KUBECONFIG", &kubeconfig);
        operator.env("API_URL", url).env("API_CA", ca).env("API_TOKEN", TOKEN).env("no_proxy", "127.0.0.1");
        processes.push(Process::spawn(operator, directory.path().join("operator.log")));

        let server = cluster.server;
        Some(Plane { kubeconfig, archive_flags, directory, _processes: processes, server, control_plane })
    }

    pub(super) async fn connect(&self) -> Api {
        let client = self.control_plane.connect_to_apiserver(self.server.address, None).await.unwrap();
        Cluster { server: (), client }
    }

    pub(super) fn helm(&self, namespace: &str) -> tokio::process::Command {
        let mut helm =
            tokio::process::Command::new(std::env::var_os("HELM").unwrap_or_else(|| "helm".into()));
        helm.env("KUBECONFIG", &self.kubeconfig).env("HOME", self.directory.path());
        helm.args(["--namespace", namespace]);
        helm
    }

    /// Gives each new Pod the status that its image asks for: `broken` never starts, `done` succeeds, others run.
    pub(super) async fn play_kubelet(&self) -> Infallible {
        let mut api = self.connect().await;
        loop {
            let pods = api.ok("GET", "/api/v1/pods?fieldSelector=status.phase%3DPending", "").await;
            for pod in pods.items_at(&["items"]) {
                let status = match image(pod) {
                    "broken" => continue,
                    "done" => json!({"phase": "Succeeded"}),
                    _ => json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}),
                };

                // The Pod may be gone by now.
                let path = format!("/api/v1/namespaces/{}/pods/{}/status", pod.namespace(), pod.name());
                api.send("PATCH", &path, &json!({"status": status})).await;
            }
            sleep(KUBELET_INTERVAL).await;
        }
    }
}

pub(super) fn image(pod: &Value) -> &str {
    pod.items_at(&["spec", "containers"])[0].text_at(&["image"])
}

fn start_archiver(control_plane: &ControlPlane, directory: &Directory, key_flag: &str) -> Process {
    let mut command = Command::new(pintle());
    command.arg("ctl").args(control_plane.storage_client_flags());
    command.args(["archive", "run", "--interval=200ms", key_flag]).arg(directory.path().join("archive"));
    Process::spawn(command, directory.path().join("archiver.log"))
}

/// Creates the Nodes, and the CRDs of the operator. Objects are stored in the version `v1beta1`, and read in both.
async fn prepare(cluster: &mut Cluster<ControlPlaneServer>) {
    for index in 0..NODES {
        cluster.ok("POST", "/api/v1/nodes", &json!({"metadata": {"name": format!("node-{index}")}})).await;
    }

    let version = |name: &str, is_stored: bool| {
        let schema =
            json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        json!({"name": name, "served": true, "storage": is_stored, "schema": schema, "subresources": {"status": {}}})
    };
    for (plural, kind) in [("authorities", "Authority"), ("tasks", "Task"), ("databases", "Database")] {
        let spec = json!({
            "group": GROUP, "scope": "Namespaced", "names": {"plural": plural, "kind": kind},
            "versions": [version("v1beta1", true), version("v1", false)],
        });
        let crd = json!({"metadata": {"name": format!("{plural}.{GROUP}")}, "spec": spec});
        cluster.ok("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", &crd).await;
        cluster.until(&format!("/apis/{GROUP}/v1/{plural}"), |list| list.get("items").is_some()).await;
    }
}
