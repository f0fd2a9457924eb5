//! Incidents with real Helm. The right answer is a twin release, to which everything but the incident happens. The two are
//! compared after the undo, after the next upgrade, and after a rollback.

use super::plane::Plane;
use futures_util::future::join_all;
use pintle_meta::Object;
use pintle_meta::value::to_json;
use pintle_tests::pintle;
use pintle_tests::program::{self, ProgramOutput};
use std::time::Duration;
use tokio::process::Command;
use tokio::time::sleep;

const COMMAND_MAX: Duration = Duration::from_secs(300);
const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/clients/drill/chart");

const BAD_UPGRADE: &str = "--set=mode=bad,verb=delete,feature=new";
const FAILING_UPGRADE: &str = "--set=mode=bad,verb=delete,role=admin";

/// The values of an upgrade, or `None` for an uninstall; and the command that undoes it, up to its revision.
const INCIDENTS: [(Option<&str>, &str); 4] = [
    (Some(BAD_UPGRADE), "revert --field-manager=helm --delete-created --since"),
    (Some(FAILING_UPGRADE), "revert --all-users --since"),
    (None, "revert --all-users --since"),
    (None, "undelete --at"),
];

pub(super) async fn come_back_whole(plane: &Plane) {
    let twin = Release::install(plane, "twin".to_owned()).await;
    let expected = twin.states_of_further_use().await;

    let runs = INCIDENTS.into_iter().enumerate().map(async |(number, (values, command))| {
        let release = Release::install(plane, format!("release-{number}")).await;
        let output = release.break_and_undo(values, command).await;
        assert_eq!(release.states_of_further_use().await, expected, "{values:?}, {command}:\n{output}");
    });
    join_all(runs).await;
}

struct Release<'a> {
    plane: &'a Plane,
    namespace: String,
}

impl<'a> Release<'a> {
    async fn install(plane: &'a Plane, namespace: String) -> Release<'a> {
        let release = Release { plane, namespace };
        release.upgrade("--create-namespace").await.assert_success();
        release
    }

    /// Returns the output of the undo.
    async fn break_and_undo(&self, values: Option<&str>, command: &str) -> String {
        // The time of a field manager has whole seconds, and only a new time shows who has made an edit.
        sleep(Duration::from_secs(1)).await;
        let before = self.plane.connect().await.ok("GET", "/api/v1/nodes", "").await;
        let incident = match values {
            Some(values) => self.upgrade(values).await,
            None => self.helm(&["uninstall", "app"]).await,
        };
        assert_eq!(incident.code == Some(0), values != Some(FAILING_UPGRADE), "{}", incident.stderr);

        let line =
            format!("{command} revision={} namespace/{} --apply", before.resource_version(), self.namespace);
        let mut undo = Command::new(pintle());
        undo.args(line.split(' ')).args(&self.plane.archive_flags).env("KUBECONFIG", &self.plane.kubeconfig);
        program::run(undo, "", COMMAND_MAX).await.assert_success()
    }

    async fn states_of_further_use(&self) -> [Vec<String>; 3] {
        let first = self.state().await;
        self.upgrade("--set=greeting=again").await.assert_success();
        let upgraded = self.state().await;
        self.helm(&["rollback", "app"]).await.assert_success();
        [first, upgraded, self.state().await]
    }

    /// A line for each record and each object, without the name of the namespace.
    async fn state(&self) -> Vec<String> {
        let namespace = &self.namespace;
        let of_chart = format!("labelSelector=drill%3D{namespace}");
        let lists: [(String, &[&str]); 4] = [
            (format!("/api/v1/namespaces/{namespace}/secrets"), &["metadata", "labels", "status"]),
            (format!("/api/v1/configmaps?{of_chart}"), &["data"]),
            (format!("/apis/rbac.authorization.k8s.io/v1/clusterroles?{of_chart}"), &["rules"]),
            (format!("/apis/rbac.authorization.k8s.io/v1/rolebindings?{of_chart}"), &["roleRef"]),
        ];

        let mut api = self.plane.connect().await;
        let mut lines = Vec::new();
        for (path, field) in lists {
            for object in api.ok("GET", &path, "").await.items_at(&["items"]) {
                let content = to_json(field.iter().fold(object, |part, name| &part[*name]));
                lines.push(format!(
                    "{} {}",
                    object.name().replace(namespace, ""),
                    String::from_utf8_lossy(&content)
                ));
            }
        }
        lines
    }

    async fn upgrade(&self, flag: &str) -> ProgramOutput {
        self.helm(&[
            "upgrade",
            "--install",
            "app",
            CHART,
            "--reuse-values",
            "--disable-openapi-validation",
            flag,
        ])
        .await
    }

    async fn helm(&self, arguments: &[&str]) -> ProgramOutput {
        let mut helm = self.plane.helm(&self.namespace);
        helm.args(arguments);
        program::run(helm, "", COMMAND_MAX).await
    }
}
