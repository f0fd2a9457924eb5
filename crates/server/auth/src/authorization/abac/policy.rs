//! One policy, and the requests that it allows.

use crate::authorization::{Attributes, PolicyRule};
use pintle_config::{UnknownResource, check_resource_name};
use pintle_context::path_matches;
use pintle_identity::{AUTHENTICATED, User};
use pintle_meta::{Str, Value};

/// Matches every value.
const ALL: &str = "*";
/// Verbs that a policy with `readonly` allows.
const READ_VERBS: [&str; 3] = ["get", "list", "watch"];

/// Policy of version v1beta1. All fields are texts, "" if not set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Policy {
    /// User name. If both this and `group` are set, both must match.
    pub(super) user: Str,
    /// One of the user's groups, or "" for any.
    pub(super) group: Str,
    /// Allows only reads.
    pub(super) readonly: bool,
    /// API group of `resource`, or `*`.
    pub(super) api_group: Str,
    /// URL plural with all its subresources, or `*`.
    pub(super) resource: Str,
    /// Namespace, or `*`; "" matches requests without a namespace.
    pub(super) namespace: Str,
    /// URL path, or a prefix that ends in `*`. Such a policy matches no resource.
    pub(super) non_resource_path: Str,
}

/// Fields that have a wrong type, or not the effect that their author expects.
#[derive(Debug, thiserror::Error)]
pub(super) enum InvalidPolicy {
    #[error("{0} must be a string")]
    NotString(&'static str),
    #[error("{0} must be true or false")]
    NotBool(&'static str),
    #[error("the policy is for nobody; set spec.user or spec.group")]
    NoSubject,
    #[error(
        "with `*` as its user or group, a policy is for all authenticated users; remove the `*` or the name"
    )]
    NameBesideWildcard,
    #[error("resource: {0}")]
    Resource(UnknownResource),
}

impl Policy {
    /// Reads the fields of version v1beta1.
    ///
    /// Upstream: v1beta1.Convert_v1beta1_Policy_To_abac_Policy
    pub(super) fn v1beta1(spec: &Value) -> Result<Policy, InvalidPolicy> {
        let policy = Policy {
            user: text(spec, "user")?,
            group: text(spec, "group")?,
            readonly: flag(spec, "readonly")?,
            api_group: text(spec, "apiGroup")?,
            resource: text(spec, "resource")?,
            namespace: text(spec, "namespace")?,
            non_resource_path: text(spec, "nonResourcePath")?,
        };

        if policy.user.is_empty() && policy.group.is_empty() {
            return Err(InvalidPolicy::NoSubject);
        }
        policy.check_names()?;

        let is_for_all = policy.user == ALL || policy.group == ALL;
        Ok(if is_for_all { policy.of_all_users() } else { policy })
    }

    /// Reads the fields of version v0, in which a missing field matches everything.
    ///
    /// Upstream: v0.Convert_v0_Policy_To_abac_Policy
    pub(super) fn v0(policy: &Value) -> Result<Policy, InvalidPolicy> {
        let user = text(policy, "user")?;
        let group = text(policy, "group")?;
        let resource = text(policy, "resource")?;
        let namespace = text(policy, "namespace")?;

        let or_all = |text: Str| if text.is_empty() { Str::from(ALL) } else { text };
        let has_paths = resource.is_empty() && namespace.is_empty();
        let is_for_all = (user.is_empty() && group.is_empty()) || user == ALL || group == ALL;

        let policy = Policy {
            user,
            group,
            readonly: flag(policy, "readonly")?,
            api_group: ALL.into(),
            resource: or_all(resource),
            namespace: or_all(namespace),
            non_resource_path: if has_paths { ALL.into() } else { Str::new() },
        };
        policy.check_names()?;
        Ok(if is_for_all { policy.of_all_users() } else { policy })
    }

    fn check_names(&self) -> Result<(), InvalidPolicy> {
        let subjects = [self.user.as_str(), self.group.as_str()];
        let is_name = |subject: &&str| ![ALL, "", AUTHENTICATED].contains(subject);
        if subjects.contains(&ALL) && subjects.iter().any(is_name) {
            return Err(InvalidPolicy::NameBesideWildcard);
        }

        // Other unknown names may be right: impersonation and reviews ask about resources that no URL has.
        match check_resource_name(&self.api_group, &self.resource) {
            Err(UnknownResource::Misnamed(meant))
                if self.api_group == ALL || self.api_group == meant.group =>
            {
                Err(InvalidPolicy::Resource(UnknownResource::Misnamed(meant)))
            }
            _ => Ok(()),
        }
    }

    /// The same policy for all authenticated users.
    fn of_all_users(self) -> Policy {
        Policy { user: Str::new(), group: AUTHENTICATED.into(), ..self }
    }

    /// Whether the policy allows a request.
    ///
    /// Upstream: abac.matches
    pub(super) fn allows(&self, request: &Attributes<'_>) -> bool {
        if !self.is_for(request.user) {
            return false;
        }
        if self.readonly && !READ_VERBS.contains(&request.verb) {
            return false;
        }
        if !request.is_resource {
            return path_matches(&self.non_resource_path, request.path);
        }

        let matches = |allowed: &str, requested: &str| allowed == ALL || allowed == requested;
        matches(&self.namespace, request.namespace)
            && matches(&self.resource, request.resource)
            && matches(&self.api_group, request.group)
    }

    /// Upstream: abac.subjectMatches
    fn is_for(&self, user: &User) -> bool {
        let matches_user = self.user.is_empty() || self.user == user.name;
        matches_user && (self.group.is_empty() || user.is_in(&self.group))
    }

    /// Rules for a user in a namespace: for resources, and for paths.
    ///
    /// Upstream: abac.PolicyList.RulesFor
    pub(super) fn rules(&self, user: &User, namespace: &str) -> Vec<PolicyRule> {
        if !self.is_for(user) || (self.namespace != ALL && self.namespace != namespace) {
            return Vec::new();
        }

        let verbs: &[&str] = if self.readonly { &READ_VERBS } else { &[ALL] };
        let with_verbs =
            || PolicyRule { verbs: verbs.iter().copied().map(Str::from).collect(), ..PolicyRule::default() };

        let mut rules = Vec::new();
        if !self.resource.is_empty() {
            rules.push(PolicyRule {
                api_groups: vec![self.api_group.clone()],
                resources: vec![self.resource.clone()],
                ..with_verbs()
            });
        }
        if !self.non_resource_path.is_empty() {
            rules
                .push(PolicyRule { non_resource_urls: vec![self.non_resource_path.clone()], ..with_verbs() });
        }
        rules
    }
}

fn text(policy: &Value, field: &'static str) -> Result<Str, InvalidPolicy> {
    match &policy[field] {
        Value::Null => Ok(Str::new()),
        value => value.as_str().map(Str::from).ok_or(InvalidPolicy::NotString(field)),
    }
}

fn flag(policy: &Value, field: &'static str) -> Result<bool, InvalidPolicy> {
    match &policy[field] {
        Value::Null => Ok(false),
        value => value.as_bool().ok_or(InvalidPolicy::NotBool(field)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    fn user(name: &str, groups: &[&str]) -> User {
        let groups = groups.iter().map(|group| (*group).to_owned()).collect();
        User { name: name.to_owned(), groups, ..User::default() }
    }

    fn v1beta1(spec: &str) -> Policy {
        Policy::v1beta1(&parse(spec.as_bytes()).unwrap()).unwrap()
    }

    #[test]
    fn user_and_group_must_both_match() {
        let alice = user("alice", &["dev", AUTHENTICATED]);

        for (subject, is_for) in [
            (r#""user":"alice""#, true),
            (r#""user":"bob""#, false),
            (r#""group":"dev""#, true),
            (r#""group":"ops""#, false),
            (r#""user":"alice","group":"dev""#, true),
            (r#""user":"alice","group":"ops""#, false),
            (r#""user":"bob","group":"dev""#, false),
            (r#""user":"*""#, true),
            (r#""group":"*","user":"*""#, true),
        ] {
            assert_eq!(v1beta1(&format!("{{{subject}}}")).is_for(&alice), is_for, "{subject}");
        }

        // `*` does not include anonymous users.
        assert!(!v1beta1(r#"{"user":"*"}"#).is_for(&user("system:anonymous", &["system:unauthenticated"])));
    }

    #[test]
    fn resource_includes_its_subresources() {
        let alice = user("alice", &[]);
        let policy = v1beta1(r#"{"user":"alice","namespace":"a","resource":"pods","readonly":true}"#);
        let request = |verb, group, resource, namespace, subresource| {
            let resource = Attributes::of_resource(&alice, verb, group, resource);
            policy.allows(&Attributes { namespace, subresource, ..resource })
        };

        assert!(request("get", "", "pods", "a", ""));
        assert!(request("get", "", "pods", "a", "log"));
        assert!(!request("create", "", "pods", "a", ""));
        assert!(!request("get", "apps", "pods", "a", ""));
        assert!(!request("get", "", "pods", "", ""));
        assert!(!request("get", "", "secrets", "a", ""));

        let path =
            Attributes { is_resource: false, path: "/", ..Attributes::of_resource(&alice, "get", "", "") };
        assert!(!policy.allows(&path));
    }

    #[test]
    fn paths_are_exact_or_prefixes() {
        let alice = user("alice", &[]);

        for (own, path, is_allowed) in [
            ("/metrics", "/metrics", true),
            ("/metrics", "/metrics/slis", false),
            ("/metrics*", "/metrics/slis", true),
            ("*", "/any", true),
            ("", "/any", false),
        ] {
            let policy = v1beta1(&serde_json::json!({"user": "alice", "nonResourcePath": own}).to_string());
            let request =
                Attributes { is_resource: false, path, ..Attributes::of_resource(&alice, "post", "", "") };
            assert_eq!(policy.allows(&request), is_allowed, "{own} {path}");

            let pods = Attributes::of_resource(&alice, "get", "", "pods");
            assert!(!policy.allows(&pods), "{own}");
        }
    }

    #[test]
    fn missing_fields_of_version_v0_match_everything() {
        let read = |policy: &str| Policy::v0(&parse(policy.as_bytes()).unwrap()).unwrap();
        let all = Policy {
            group: AUTHENTICATED.into(),
            api_group: ALL.into(),
            resource: ALL.into(),
            namespace: ALL.into(),
            non_resource_path: ALL.into(),
            ..Policy::default()
        };

        assert_eq!(read("{}"), all);
        assert_eq!(read(r#"{"user":"*"}"#), all);

        let pods = read(r#"{"user":"bob","resource":"pods","readonly":true}"#);
        let expected = Policy {
            user: "bob".into(),
            group: Str::new(),
            readonly: true,
            resource: "pods".into(),
            non_resource_path: Str::new(),
            ..all
        };
        assert_eq!(pods, expected);
    }

    #[test]
    fn rules_are_listed_for_the_namespace() {
        let alice = user("alice", &[]);
        let policy =
            v1beta1(r#"{"user":"alice","namespace":"a","resource":"pods","apiGroup":"*","readonly":true}"#);

        let rules = policy.rules(&alice, "a");
        assert_eq!(rules.len(), 1);
        assert_eq!(rules[0].verbs, READ_VERBS.map(Str::from));

        assert!(policy.rules(&alice, "b").is_empty());
        assert!(policy.rules(&user("bob", &[]), "a").is_empty());
    }
}
