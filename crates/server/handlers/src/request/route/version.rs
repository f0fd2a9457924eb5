//! `/version`: the Kubernetes release whose behaviour this server implements, and the origin of this build.

use crate::request::respond::Route;
use crate::server::Server;
use pintle_auth::Authorized;
use pintle_meta::value::to_pretty_json;
use pintle_meta::{Status, Value};
use pintle_transport::{Response, response};
use std::sync::Arc;

/// Clients expect a value; these are those of the Kubernetes release.
pub(super) const GO_VERSION: &str = "go1.26.0";
const COMPILER: &str = "gc";

/// Labels of the metric `kubernetes_build_info`: the fields of `/version`. Alerts compare the minor version
/// with that of other components.
pub fn build_info(server: &Server) -> [(&'static str, String); 9] {
    [
        ("build_date", server.config.build.date.clone()),
        ("compiler", COMPILER.to_owned()),
        ("git_commit", server.config.build.commit.to_owned()),
        ("git_tree_state", server.config.build.tree_state.to_owned()),
        ("git_version", git_version(server)),
        ("go_version", GO_VERSION.to_owned()),
        ("major", "1".to_owned()),
        ("minor", server.config.feature_gates.version().minor().to_string()),
        ("platform", platform()),
    ]
}

/// The Kubernetes release with a suffix that identifies this server, as the releases of other vendors have
/// one.
///
/// - `+` begins build metadata, which comparisons of versions ignore: those of client-go, of
///   `kubectl version` and of Helm's `.Capabilities.KubeVersion`. After `-` the version would be a
///   pre-release, and charts with `kubeVersion: ">=1.36.0"` would reject the server.
/// - `kubectl --match-server-version` compares this text, the commit and the tree state with its own, and so
///   accepts only a server that was built together with it. This server was not, so the option fails. With
///   the values of an official release it would succeed, but only for one build of kubectl, and bug reports
///   would name the wrong program.
fn git_version(server: &Server) -> String {
    let release = server.config.feature_gates.version().release();
    if server.config.serving.plain_git_version {
        return release;
    }
    format!("{release}+pintle")
}

fn platform() -> String {
    format!("{}/{}", std::env::consts::OS, go_arch())
}

/// Responds to `/version`.
///
/// # Errors
/// 404 below the path, 405 for methods other than GET, 406 if the client does not accept JSON.
pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    if !matches!(request.received.info.path.as_str(), "/version" | "/version/") {
        return Err(Status::no_such_path());
    }

    const JSON: &[&str] = &["application/json"];
    let head = &request.received.head;
    super::only_get(head)?;
    Route { consumes: Some(JSON), produces: JSON }.check(head)?;

    // Unlike upstream's emulation, `minor` is the chosen version, because kubeadm, kubectl and Helm act on it.
    let gates = server.config.feature_gates;
    let minor = gates.version().minor().to_string();
    let document = Value::from([
        ("major", "1".into()),
        ("minor", minor.as_str().into()),
        ("emulationMajor", "1".into()),
        ("emulationMinor", minor.as_str().into()),
        ("minCompatibilityMajor", "1".into()),
        ("minCompatibilityMinor", gates.min_compatibility_version().minor().to_string().into()),
        ("gitVersion", git_version(&server).into()),
        ("gitCommit", server.config.build.commit.into()),
        ("gitTreeState", server.config.build.tree_state.into()),
        ("buildDate", server.config.build.date.as_str().into()),
        ("goVersion", GO_VERSION.into()),
        ("compiler", COMPILER.into()),
        ("platform", platform().into()),
    ]);
    Ok(response::bytes(200, "application/json", to_pretty_json(&document)))
}

fn go_arch() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}
