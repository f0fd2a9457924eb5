//! Users of a development server, and the roles that they are bound to.

use pintle_config::Sources;
use pintle_meta::Value;
use pintle_transport::{Kubeconfig, KubeconfigError, WebhookClient, WebhookError, WebhookRetry};
use std::path::Path;
use std::time::Duration;

/// Timeout of a request to the server.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);
/// Path for new bindings.
const BINDINGS: &str = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings?fieldManager=pintle-dev";
const GROUP: &str = "rbac.authorization.k8s.io";

/// User with a client certificate and a kubeconfig.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct User {
    /// Name.
    pub(super) name: &'static str,
    /// Group.
    pub(super) group: Option<&'static str>,
    /// ClusterRole that the user is bound to in all namespaces.
    pub(super) role: Option<&'static str>,
    /// Name of the certificate and key files, without extension.
    pub(super) file: &'static str,
    /// Name of the kubeconfig.
    pub(super) kubeconfig: &'static str,
}

/// The administrator first.
pub(super) const USERS: [User; 3] = [
    User {
        name: "kubernetes-admin",
        group: Some("system:masters"),
        role: None,
        file: "admin",
        kubeconfig: "kubeconfig",
    },
    User {
        name: "developer",
        group: None,
        role: Some("edit"),
        file: "developer",
        kubeconfig: "developer.kubeconfig",
    },
    User { name: "viewer", group: None, role: Some("view"), file: "viewer", kubeconfig: "viewer.kubeconfig" },
];

/// Creates the ClusterRoleBindings of all users, with the administrator's kubeconfig. Existing ones stay. A failure is
/// logged, because the server can be used without them.
pub(super) async fn bind(kubeconfig: &Path) {
    let client = match client(kubeconfig) {
        Ok(client) => client,
        Err(error) => return tracing::warn!(%error, "role bindings of the users can't be created"),
    };
    for user in USERS {
        let Some(binding) = binding(&user) else { continue };
        let created = WebhookRetry::default().retry(Sources, || client.post(&binding, TIMEOUT)).await;
        match created {
            Ok(_) => {}
            Err(WebhookError::Rejected { code, .. }) if code.as_u16() == 409 => {}
            Err(error) => tracing::warn!(user = user.name, %error, "role binding can't be created"),
        }
    }
}

pub(super) fn client(kubeconfig: &Path) -> Result<WebhookClient, KubeconfigError> {
    WebhookClient::new(Kubeconfig::read(kubeconfig)?.with_path(BINDINGS))
}

fn binding(user: &User) -> Option<Value> {
    let named = |kind: &str, name: &str| {
        Value::from([("apiGroup", GROUP.into()), ("kind", kind.into()), ("name", name.into())])
    };
    Some(Value::from([
        ("apiVersion", format!("{GROUP}/v1").into()),
        ("kind", "ClusterRoleBinding".into()),
        ("metadata", Value::from([("name", format!("pintle-dev:{}", user.name).into())])),
        ("roleRef", named("ClusterRole", user.role?)),
        ("subjects", [named("User", user.name)].into_iter().collect()),
    ]))
}
