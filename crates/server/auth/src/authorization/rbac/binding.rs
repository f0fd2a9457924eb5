//! A binding and its subjects, in the form in which the index keeps them.

use foldhash::HashSet;
use pintle_identity::{User, service_account};
use pintle_meta::field::go_quote;
use pintle_meta::{Object, Str, Value};
use std::sync::OnceLock;

/// RoleBinding or ClusterRoleBinding.
#[derive(Debug)]
pub(super) struct Binding {
    pub(super) namespace: Str,
    pub(super) name: Str,
    pub(super) role_kind: Str,
    pub(super) role: Str,
    pub(super) subjects: Vec<Subject>,
    /// Description of the binding for each subject, from its first use.
    descriptions: Box<[OnceLock<Box<str>>]>,
}

/// Subject of a binding that can name a user.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Subject {
    User(Str),
    Group(Str),
    ServiceAccount { namespace: Str, name: Str, user_name: Str },
}

impl Binding {
    /// Reads a RoleBinding or ClusterRoleBinding.
    pub(super) fn read(binding: &Value) -> Binding {
        let namespace = binding.namespace();

        let mut subjects = Vec::new();
        let mut seen = HashSet::default();
        for subject in binding.items_at(&["subjects"]) {
            let Some(subject) = Subject::read(subject, namespace) else { continue };
            let is_new = seen.insert(subject.clone());
            if is_new {
                subjects.push(subject);
            }
        }

        Binding {
            namespace: Str::from(namespace),
            name: Str::from(binding.name()),
            role_kind: Str::from(binding.text_at(&["roleRef", "kind"])),
            role: Str::from(binding.text_at(&["roleRef", "name"])),
            descriptions: subjects.iter().map(|_| OnceLock::new()).collect(),
            subjects,
        }
    }

    /// Why the binding applies to a user, for audit events; "" if it does not.
    pub(super) fn description(&self, user: &User) -> &str {
        let Some(at) = self.first_subject(user) else { return "" };
        self.descriptions[at].get_or_init(|| self.describe(&self.subjects[at]).into())
    }

    /// Position of the first subject that names the user, or one of the user's groups.
    fn first_subject(&self, user: &User) -> Option<usize> {
        let groups: HashSet<&str> = user.groups.iter().map(String::as_str).collect();
        self.subjects.iter().position(|subject| subject.applies_to(&user.name, &groups))
    }

    /// Upstream: validation.clusterRoleBindingDescriber, validation.roleBindingDescriber
    fn describe(&self, subject: &Subject) -> String {
        let (kind, name) = if self.namespace.is_empty() {
            ("ClusterRoleBinding", go_quote(&self.name))
        } else {
            ("RoleBinding", go_quote(&format!("{}/{}", self.name, self.namespace)))
        };

        format!("{kind} {name} of {} {} to {}", self.role_kind, go_quote(&self.role), subject.describe())
    }
}

impl Subject {
    /// Reads a subject of a binding in `binding_namespace`; `None` if it can't name a user.
    fn read(subject: &Value, binding_namespace: &str) -> Option<Subject> {
        let name = Str::from(subject.text_at(&["name"]));
        match subject.text_at(&["kind"]) {
            "User" => Some(Subject::User(name)),
            "Group" => Some(Subject::Group(name)),
            "ServiceAccount" => {
                // Without a namespace, it is in that of the RoleBinding. A ClusterRoleBinding has none.
                let namespace = match subject.text_at(&["namespace"]) {
                    "" => binding_namespace,
                    namespace => namespace,
                };
                if namespace.is_empty() {
                    return None;
                }

                let user_name = Str::from(service_account::user_name(namespace, &name));
                Some(Subject::ServiceAccount { namespace: Str::from(namespace), name, user_name })
            }
            _ => None,
        }
    }

    /// Upstream: validation.appliesToUser
    fn applies_to(&self, user: &str, groups: &HashSet<&str>) -> bool {
        match self {
            Subject::User(user_name) | Subject::ServiceAccount { user_name, .. } => user_name == user,
            Subject::Group(name) => groups.contains(name.as_str()),
        }
    }

    fn describe(&self) -> String {
        match self {
            Subject::User(name) => format!("User {}", go_quote(name)),
            Subject::Group(name) => format!("Group {}", go_quote(name)),
            Subject::ServiceAccount { namespace, name, .. } => {
                format!("ServiceAccount {}", go_quote(&format!("{name}/{namespace}")))
            }
        }
    }
}

/// kube-apiserver's text about a binding whose role does not exist.
pub(super) fn missing_role(binding: &Binding) -> String {
    match binding.role_kind.as_str() {
        "Role" => format!("role.rbac.authorization.k8s.io {} not found", go_quote(&binding.role)),
        "ClusterRole" => {
            format!("clusterrole.rbac.authorization.k8s.io {} not found", go_quote(&binding.role))
        }
        kind => format!("unsupported role reference kind: {}", go_quote(kind)),
    }
}
