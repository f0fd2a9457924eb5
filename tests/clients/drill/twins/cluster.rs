//! One of the two clusters: an API server with its own controllers. Each user is impersonated.

use super::script::{Action, Script};
use pintle_meta::Object;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Apiserver, Directory, MEMORY, TOKEN, pintle, skip};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::process::Command;

const COMMAND_MAX: Duration = Duration::from_secs(300);

pub(super) struct Twin {
    server: Apiserver,
    program: PathBuf,
    directory: Directory,
}

/// The objects of a seed by their kinds and names, without UIDs, times and other fields in which two clusters differ.
#[derive(Default)]
pub(super) struct State {
    pub(super) objects: BTreeMap<String, Json>,
    /// The objects and records of the Helm release.
    pub(super) of_release: BTreeSet<String>,
}

/// `$HELM` or `$KUBECTL`, if that is set.
pub(in crate::drill) fn path_of(tool: &str) -> OsString {
    std::env::var_os(tool.to_uppercase()).unwrap_or_else(|| tool.into())
}

pub(in crate::drill) async fn has_helm() -> bool {
    let version = Command::new(path_of("helm")).args(["version", "--short"]).output().await;
    let has_helm = version.is_ok_and(|output| output.stdout.starts_with(b"v4"));
    if !has_helm {
        skip("install Helm 4, or set HELM");
    }
    has_helm
}

impl Twin {
    pub(super) async fn start(program: &Path) -> Twin {
        let server = Apiserver::start_program(
            program,
            &[MEMORY, "--controllers=true", "--etcd-compaction-interval=0"],
        );
        server.until("/readyz", 200).await;

        let cluster = json!({"server": format!("https://{}", server.address()), "certificate-authority": server.certificate()});
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "drill",
            "clusters": [{"name": "drill", "cluster": cluster}],
            "users": [{"name": "drill", "user": {"token": TOKEN.trim_start_matches("Bearer ")}}],
            "contexts": [{"name": "drill", "context": {"cluster": "drill", "user": "drill"}}],
        });
        let directory = Directory::new();
        directory.write("kubeconfig", &kubeconfig.to_string());
        Twin { server, program: program.to_owned(), directory }
    }

    pub(super) async fn run(&self, script: &Script, action: &Action) -> ProgramOutput {
        let (tool, arguments) = action.line.split_once(' ').unwrap();
        let [user, group] =
            if tool == "helm" { ["--kube-as-user", "--kube-as-group"] } else { ["--as", "--as-group"] };

        let mut command = self.command(path_of(tool), arguments);
        command.args(["--namespace", &script.namespace, user, &action.user, group, "system:masters"]);
        command
            .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/clients/drill"))
            .env("KUBECTL_APPLYSET", "true");
        program::run(command, &action.input, COMMAND_MAX).await
    }

    pub(super) async fn revert(&self, script: &Script, before: u64) -> ProgramOutput {
        let revert = |flags: String| {
            let command = self.command(self.program.clone().into(), &format!("revert --output=json {flags}"));
            program::run(command, "", COMMAND_MAX)
        };

        let Script { culprit, namespace, .. } = script;
        let scope = if script.names_namespace { format!("namespace/{namespace}") } else { "-A".to_owned() };
        // Other seeds go on. A write that is still under way has no user yet, and the command would warn of that.
        let now = self.revision().await;
        let selection = format!(
            "{scope} --user={culprit} --since=revision={before} --until=revision={now} --delete-created"
        );
        // Earlier releases can't save a plan.
        if !script.saves_plan || self.program != pintle() {
            return revert(format!("{selection} --apply")).await;
        }

        let saved = revert(format!("{selection} --save-plan={namespace}.json")).await;
        if saved.code != Some(0) {
            return saved;
        }
        revert(format!("--plan={namespace}.json --apply")).await
    }

    fn command(&self, program: OsString, arguments: &str) -> Command {
        let home = self.directory.path();
        let mut command = Command::new(program);
        command
            .args(arguments.split(' '))
            .current_dir(home)
            .env("HOME", home)
            .env("KUBECONFIG", home.join("kubeconfig"));
        command
    }

    pub(super) async fn revision(&self) -> u64 {
        self.server.get("/api/v1/nodes").await.json().resource_version().parse().unwrap()
    }

    pub(super) async fn state(&self, script: &Script) -> State {
        let namespace = &script.namespace;
        let mut state = State::default();
        for path in [
            format!(
                "/api/v1/namespaces/{namespace}/configmaps?fieldSelector=metadata.name!%3Dkube-root-ca.crt"
            ),
            format!("/api/v1/namespaces/{namespace}/secrets"),
            format!("/apis/apps/v1/namespaces/{namespace}/deployments"),
            format!("/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}/rolebindings"),
            format!("/apis/rbac.authorization.k8s.io/v1/clusterroles?labelSelector=drill%3D{namespace}"),
        ] {
            let list: Json = self.server.get(&path).await.text().parse().unwrap();
            for object in list["items"].as_array().unwrap() {
                state.add(list["kind"].as_str().unwrap().trim_end_matches("List"), object.clone());
            }
        }
        state
    }
}

impl State {
    fn add(&mut self, kind: &str, mut object: Json) {
        let metadata = object["metadata"].take();
        let labels = &metadata["labels"];
        let title = format!("{kind} {}", metadata["name"].as_str().unwrap());

        let is_record = labels["owner"] == "helm";
        if is_record || labels["app.kubernetes.io/managed-by"] == "Helm" {
            self.of_release.insert(title.clone());
        }

        object["metadata"] = json!({"labels": labels, "annotations": metadata["annotations"]});
        // The rest of a record has times. The next upgrade reuses its values, and so shows whether they are right.
        self.objects.insert(title, if is_record { labels["status"].clone() } else { object });
    }
}
