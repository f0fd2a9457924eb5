//! Index of all roles and bindings, by the users and groups that they name. Immutable: a change makes a new
//! index, which shares all other parts with the old one.

use super::binding::{Binding, Subject, missing_role};
use super::policy_rule::PolicyRule;
use super::role::{Requested, Role};
use crate::authorization::{Attributes, Evaluation};
use crate::validity::Confirmed;
use foldhash::HashSet;
use foldhash::fast::RandomState;
use imbl::GenericHashMap;
use imbl::shared_ptr::DefaultSharedPtr;
use pintle_context::ObjectRef;
use pintle_flowcontrol::cpu::check_slice;
use pintle_identity::User;
use pintle_meta::field::aggregate;
use pintle_meta::{GroupResource, Str, Value};
use pintle_storage::Revision;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use tokio::task::coop::consume_budget;

/// Maximum size of the rules that a rules review repeats for further bindings to the same role, in bytes.
const REPEATED_SIZE_MAX: usize = 1024 * 1024;

/// Size in bytes of the bindings and roles that a decision visits before other work may run. A plain get is authorized
/// on a worker, and the administrator of a namespace can bind any number of large roles.
const STEP_BYTES: usize = 256 * 1024;
/// What a binding counts for, besides its role.
const BINDING_BYTES: usize = 256;

type HashMap<K, V> = GenericHashMap<K, V, RandomState, DefaultSharedPtr>;

/// Roles and bindings at one revision.
#[derive(Clone, Debug, Default)]
pub struct Index {
    /// Revision up to which the index is complete.
    pub revision: Revision,
    /// Equal only for indexes with the same roles and bindings.
    version: u64,
    /// By namespace; ClusterRoles and ClusterRoleBindings in "".
    scopes: HashMap<Str, Scope>,
}

/// Bindings by a user or group that is their subject.
type BindingsBySubject = HashMap<Str, Arc<Vec<Arc<Binding>>>>;

/// Roles and bindings of a namespace.
#[derive(Clone, Debug, Default)]
struct Scope {
    roles: HashMap<Str, Arc<Role>>,
    bindings: HashMap<Str, Arc<Binding>>,
    /// Bindings with the user as a subject.
    of_user: BindingsBySubject,
    /// Bindings with the group as a subject.
    of_group: BindingsBySubject,
}

/// Binding that applies to a user.
#[derive(Clone, Copy, Debug)]
struct BoundRole<'a> {
    binding: &'a Arc<Binding>,
    /// `None` if the role does not exist.
    role: Option<&'a Arc<Role>>,
}

/// The binding and the role that have allowed a watch. RBAC never denies, so no other object matters while these stay.
#[derive(Debug)]
pub(super) struct AllowedBy {
    binding: Weak<Binding>,
    role: Weak<Role>,
    confirmed: Confirmed,
}

impl AllowedBy {
    /// Whether `index` has both, unchanged.
    pub(super) fn is_in(&self, index: &Index) -> bool {
        self.confirmed.holds_at(index.version, || {
            let Some(binding) = self.binding.upgrade() else { return false };
            let current =
                index.scopes.get(&binding.namespace).and_then(|scope| scope.bindings.get(&binding.name));
            let role = index.role(&binding.namespace, &binding.role_kind, &binding.role);

            current.is_some_and(|current| Arc::ptr_eq(current, &binding))
                && role.is_some_and(|role| Arc::as_ptr(role) == self.role.as_ptr())
        })
    }
}

/// Bindings of a user, each with its role if that exists.
#[derive(Debug)]
pub struct Grants<'a>(Vec<BoundRole<'a>>);

/// Binding and rule that allow a request.
#[derive(Debug)]
pub(super) struct Grant<'a> {
    pub(super) binding: ObjectRef,
    /// Names of the binding, its role and its subject.
    pub(super) description: String,
    pub(super) role: ObjectRef,
    pub(super) rule: &'a PolicyRule,
}

impl Index {
    /// Sets a Role, or a ClusterRole if `namespace` is empty. `None` deletes it.
    pub fn set_role(&mut self, namespace: &str, name: &str, role: Option<&Value>) {
        let role = role.map(|role| Arc::new(Role::new(PolicyRule::of_role(role))));

        self.change(namespace, |scope| {
            if let Some(role) = role {
                scope.roles.insert(Str::from(name), role);
            } else {
                scope.roles.remove(name);
            }
        });
    }

    /// Sets a RoleBinding, or a ClusterRoleBinding if `namespace` is empty. `None` deletes it.
    pub fn set_binding(&mut self, namespace: &str, name: &str, binding: Option<&Value>) {
        let binding = binding.map(|binding| Arc::new(Binding::read(binding)));

        self.change(namespace, |scope| {
            if let Some(old) = scope.bindings.remove(name) {
                for subject in &old.subjects {
                    scope.unlink(subject, &old);
                }
            }

            if let Some(binding) = binding {
                for subject in &binding.subjects {
                    scope.link(subject, &binding);
                }
                scope.bindings.insert(Str::from(name), binding);
            }
        });
    }

    fn change(&mut self, namespace: &str, change: impl FnOnce(&mut Scope)) {
        // Of the process, because a lost watch starts with a new index.
        static NEXT_VERSION: AtomicU64 = AtomicU64::new(1);
        self.version = NEXT_VERSION.fetch_add(1, Ordering::Relaxed);

        // Taken out, so that the parts which no published index shares are changed in place.
        let mut scope = self.scopes.remove(namespace).unwrap_or_default();
        change(&mut scope);

        if !scope.roles.is_empty() || !scope.bindings.is_empty() {
            self.scopes.insert(Str::from(namespace), scope);
        }
    }

    /// Bindings that apply to a user, each once, and their roles: those of the cluster, then those of
    /// `namespace`.
    ///
    /// Upstream: validation.DefaultRuleResolver.VisitRulesFor
    fn bindings<'a>(
        &'a self,
        user: &'a User,
        namespace: &'a str,
    ) -> impl Iterator<Item = BoundRole<'a>> + Send {
        let namespace = if namespace.is_empty() { None } else { Some(namespace) };
        let scopes = std::iter::once("").chain(namespace).filter_map(|scope| self.scopes.get(scope));

        // A user can have a group many times.
        let mut seen_lists = HashSet::default();
        let lists = scopes
            .flat_map(|scope| scope.lists_of(user))
            .filter(move |list| seen_lists.insert(Arc::as_ptr(list).addr()));

        // A binding can name many of the user's groups.
        let mut seen_bindings = HashSet::default();
        let bindings = lists
            .flat_map(|list| list.iter())
            .filter(move |binding| seen_bindings.insert(Arc::as_ptr(binding).addr()));

        bindings.map(|binding| BoundRole {
            binding,
            role: self.role(&binding.namespace, &binding.role_kind, &binding.role),
        })
    }

    /// The role to which a binding in `namespace` refers.
    ///
    /// Upstream: validation.DefaultRuleResolver.GetRoleReferenceRules
    pub fn role(&self, namespace: &str, kind: &str, name: &str) -> Option<&Arc<Role>> {
        let scope = match kind {
            "Role" if !namespace.is_empty() => namespace,
            "ClusterRole" => "",
            _ => return None,
        };
        self.scopes.get(scope)?.roles.get(name)
    }

    /// Decision for one request.
    ///
    /// Upstream: rbac.RBACAuthorizer.Authorize
    pub async fn authorize(&self, attributes: &Attributes<'_>) -> Evaluation {
        self.decide(attributes).await.0
    }

    /// Like [`authorize`](Self::authorize). For a watch, it also returns what allows it.
    pub(super) async fn decide(&self, attributes: &Attributes<'_>) -> (Evaluation, Option<AllowedBy>) {
        let requested = Requested::new(attributes);
        let mut errors: Vec<String> = Vec::new();
        let mut seen_roles = HashSet::default();
        let mut visited_bytes = 0;

        for BoundRole { binding, role } in self.bindings(attributes.user, attributes.namespace) {
            visited_bytes += BINDING_BYTES + role.map_or(0, |role| role.size);
            if visited_bytes > STEP_BYTES {
                visited_bytes = 0;
                check_slice();
                consume_budget().await;
            }

            let Some(role) = role else {
                errors.push(missing_role(binding));
                continue;
            };
            if seen_roles.insert(Arc::as_ptr(role).addr()) && role.allows(&requested) {
                let reason = ["RBAC: allowed by ", binding.description(attributes.user)].concat();
                let allowed_by = attributes.inputs.map(|_| AllowedBy {
                    binding: Arc::downgrade(binding),
                    role: Arc::downgrade(role),
                    confirmed: Confirmed::at(self.version),
                });
                return (Evaluation { is_allowed_by_rbac: true, ..Evaluation::allow(reason) }, allowed_by);
            }
        }

        let reason = if errors.is_empty() { String::new() } else { format!("RBAC: {}", aggregate(errors)) };
        (Evaluation::no_opinion(reason), None)
    }

    /// The binding by which [`authorize`](Self::authorize) allows a request, and its first rule that does.
    pub(super) fn grant<'a>(&'a self, attributes: &Attributes<'a>) -> Option<Grant<'a>> {
        let requested = Requested::new(attributes);
        let BoundRole { binding, role } = self
            .bindings(attributes.user, attributes.namespace)
            .find(|bound| bound.role.is_some_and(|role| role.allows(&requested)))?;

        let resource = attributes.combined_resource();
        let rule = role?.rules().iter().find(|rule| rule.allows(attributes, &resource))?;

        let object = |plural: &str, namespace: &str, name: &Str| {
            let cluster = if namespace.is_empty() { "cluster" } else { "" };
            let resource = GroupResource::new(super::GROUP, format!("{cluster}{plural}"));
            ObjectRef { resource, namespace: namespace.into(), name: name.clone() }
        };
        let role_namespace = if binding.role_kind == "Role" { binding.namespace.as_str() } else { "" };

        Some(Grant {
            binding: object("rolebindings", &binding.namespace, &binding.name),
            description: binding.description(attributes.user).to_owned(),
            role: object("roles", role_namespace, &binding.role),
            rule,
        })
    }

    /// Bindings that apply to a user in the order of storage: those of the cluster first, then by name.
    ///
    /// Upstream: validation.DefaultRuleResolver.RulesFor
    pub fn grants<'a>(&'a self, user: &'a User, namespace: &'a str) -> Grants<'a> {
        let mut bindings: Vec<_> = self.bindings(user, namespace).collect();
        bindings.sort_by_key(|&BoundRole { binding, .. }| (&binding.namespace, &binding.name));
        Grants(bindings)
    }
}

impl<'a> Grants<'a> {
    /// Rules of each role, once.
    pub fn rules(&self) -> Vec<&'a PolicyRule> {
        let mut seen = HashSet::default();
        let roles = self.roles().filter(|role| seen.insert(Arc::as_ptr(role)));
        roles.flat_map(|role| role.rules()).collect()
    }

    /// Rules for a rules review. As in kube-apiserver, those of a role are repeated for each binding to it,
    /// but only up to a size.
    pub fn listed_rules(&self) -> Vec<PolicyRule> {
        let mut rules = Vec::new();
        let mut seen = HashSet::default();
        let mut repeated_size = 0;

        for role in self.roles() {
            let is_repeated = !seen.insert(Arc::as_ptr(role));
            if is_repeated {
                if repeated_size > REPEATED_SIZE_MAX {
                    continue;
                }
                repeated_size += role.size;
            }
            rules.extend_from_slice(role.rules());
        }
        rules
    }

    /// Names of the roles that do not exist.
    pub fn missing_roles(&self) -> impl Iterator<Item = &str> {
        self.dangling().map(|binding| binding.role.as_str())
    }

    /// Errors about the roles that do not exist, as the authorizer reports them.
    pub fn errors(&self) -> Vec<String> {
        self.dangling().map(missing_role).collect()
    }

    fn roles(&self) -> impl Iterator<Item = &'a Arc<Role>> {
        self.0.iter().filter_map(|bound| bound.role)
    }

    /// Bindings whose role does not exist.
    fn dangling(&self) -> impl Iterator<Item = &Binding> {
        self.0.iter().filter(|bound| bound.role.is_none()).map(|bound| &**bound.binding)
    }
}

impl Scope {
    /// Lists of the bindings that name the user, then those for each of the user's groups.
    fn lists_of<'a>(&'a self, user: &'a User) -> impl Iterator<Item = &'a Arc<Vec<Arc<Binding>>>> {
        let of_user = self.of_user.get(user.name.as_str());
        let of_groups = user.groups.iter().filter_map(|group| self.of_group.get(group.as_str()));
        of_user.into_iter().chain(of_groups)
    }

    /// The subjects of a binding are linked one after another, so a repeated link is the last one.
    fn link(&mut self, subject: &Subject, binding: &Arc<Binding>) {
        let (bindings, key) = self.bindings_of(subject);
        let list = bindings.entry(key.clone()).or_default();
        if !list.last().is_some_and(|linked| Arc::ptr_eq(linked, binding)) {
            Arc::make_mut(list).push(Arc::clone(binding));
        }
    }

    fn unlink(&mut self, subject: &Subject, binding: &Arc<Binding>) {
        let (bindings, key) = self.bindings_of(subject);
        let Some(mut list) = bindings.remove(key) else { return };

        Arc::make_mut(&mut list).retain(|linked| !Arc::ptr_eq(linked, binding));
        if !list.is_empty() {
            bindings.insert(key.clone(), list);
        }
    }

    fn bindings_of<'a>(&mut self, subject: &'a Subject) -> (&mut BindingsBySubject, &'a Str) {
        match subject {
            Subject::User(user_name) | Subject::ServiceAccount { user_name, .. } => {
                (&mut self.of_user, user_name)
            }
            Subject::Group(name) => (&mut self.of_group, name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_schema::yaml;

    fn read(text: &str) -> Value {
        yaml::parse(text.as_bytes()).unwrap().value
    }

    fn bind(index: &mut Index, namespace: &str, name: &str, subjects: &str) {
        let kind = if namespace.is_empty() { "ClusterRole" } else { "Role" };
        let text = format!(
            "{{metadata: {{name: {name}, namespace: '{namespace}'}}, roleRef: {{kind: {kind}, name: r}}, subjects: [{subjects}]}}"
        );
        index.set_binding(namespace, name, Some(&read(&text)));
    }

    fn names(index: &Index, user: &User, namespace: &str) -> Vec<String> {
        index.bindings(user, namespace).map(|bound| bound.binding.name.to_string()).collect()
    }

    #[test]
    fn bindings_are_found_by_user_group_and_service_account() {
        let mut index = Index::default();
        bind(&mut index, "", "c", "{kind: Group, name: dev}, {kind: ServiceAccount, name: s}");
        bind(&mut index, "a", "u", "{kind: User, name: bob}, {kind: Group, name: dev}");
        bind(&mut index, "a", "s", "{kind: ServiceAccount, name: s}");
        bind(&mut index, "b", "t", "{kind: ServiceAccount, name: s, namespace: a}");

        let bob = User { name: "bob".to_owned(), groups: vec!["dev".to_owned()], ..User::default() };
        assert_eq!(names(&index, &bob, "a"), ["c", "u"]);
        assert_eq!(names(&index, &bob, ""), ["c"]);
        assert_eq!(index.grants(&bob, "a").errors().len(), 2, "each binding counts once");

        let account = User { name: "system:serviceaccount:a:s".to_owned(), ..User::default() };
        assert_eq!(names(&index, &account, "a"), ["s"]);
        assert_eq!(names(&index, &account, "b"), ["t"]);
        assert_eq!(names(&index, &account, ""), [""; 0], "a ClusterRoleBinding has no namespace");
    }

    #[test]
    fn rules_of_a_role_are_repeated_up_to_a_size() {
        let mut index = Index::default();
        let name = "x".repeat(REPEATED_SIZE_MAX / 10);
        index.set_role("a", "r", Some(&read(&format!("{{rules: [{{resourceNames: [{name}]}}]}}"))));
        for number in 0..100 {
            bind(
                &mut index,
                "a",
                &format!("b{number}"),
                "{kind: Group, name: dev}, {kind: Group, name: ops}",
            );
        }

        let groups = ["dev", "ops", "dev"].map(str::to_owned).to_vec();
        let bob = User { name: "bob".to_owned(), groups, ..User::default() };
        assert_eq!(names(&index, &bob, "a").len(), 100);
        assert_eq!(index.grants(&bob, "a").rules().len(), 1);
        assert_eq!(index.grants(&bob, "a").listed_rules().len(), 11);
    }

    #[tokio::test]
    async fn a_long_decision_finds_the_binding_at_any_position() {
        let bob = User { name: "bob".to_owned(), ..User::default() };
        let get = Attributes { namespace: "a", ..Attributes::of_resource(&bob, "get", "", "pods") };
        let mut index = Index::default();
        index.set_role(
            "a",
            "r",
            Some(&read("{rules: [{verbs: [get], apiGroups: [''], resources: [pods]}]}")),
        );
        bind(&mut index, "a", "last", "{kind: User, name: bob}");

        for number in 0..STEP_BYTES / BINDING_BYTES + 2 {
            bind(&mut index, "", &format!("dangling-{number}"), "{kind: User, name: bob}");
            assert!(index.authorize(&get).await.is_allowed_by_rbac, "after {number} other bindings");
        }
        assert!(!index.authorize(&Attributes { verb: "delete", ..get }).await.is_allowed_by_rbac);
    }

    #[test]
    fn changes_replace_the_subjects_of_a_binding() {
        let mut index = Index::default();
        let [bob, eve] = ["bob", "eve"].map(|name| User { name: name.to_owned(), ..User::default() });
        bind(&mut index, "a", "u", "{kind: User, name: bob}");
        let before = index.clone();

        bind(&mut index, "a", "u", "{kind: User, name: eve}");
        assert_eq!(names(&index, &bob, "a").len(), 0);
        assert_eq!(names(&index, &eve, "a").len(), 1);
        assert_eq!(names(&before, &bob, "a"), ["u"], "the old index is unchanged");

        index.set_binding("a", "u", None);
        assert!(index.scopes.is_empty());
    }

    #[test]
    fn reasons_name_binding_role_and_subject() {
        let mut index = Index::default();
        bind(&mut index, "", "c", "{kind: Group, name: dev}");
        bind(&mut index, "a", "s", "{kind: ServiceAccount, name: s}");
        let account = User {
            name: "system:serviceaccount:a:s".to_owned(),
            groups: vec!["dev".to_owned()],
            ..User::default()
        };

        let reasons: Vec<_> = index
            .bindings(&account, "a")
            .map(|bound| bound.binding.description(&account).to_owned())
            .collect();
        assert_eq!(
            reasons,
            [
                "ClusterRoleBinding \"c\" of ClusterRole \"r\" to Group \"dev\"",
                "RoleBinding \"s/a\" of Role \"r\" to ServiceAccount \"s/a\"",
            ]
        );

        assert_eq!(
            index.grants(&account, "").errors(),
            ["clusterrole.rbac.authorization.k8s.io \"r\" not found"]
        );
    }
}
