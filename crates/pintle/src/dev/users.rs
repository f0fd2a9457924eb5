//! Users of a development server, and the roles that they are bound to.

use pintle_meta::Value;
use pintle_tools::manifests::Manifest;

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

/// The ClusterRoleBindings of all users that have a role.
pub(super) fn bindings() -> Vec<Manifest> {
    let objects = USERS.iter().filter_map(binding);
    objects.map(|object| Manifest { location: "roles of the users".to_owned(), object }).collect()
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
