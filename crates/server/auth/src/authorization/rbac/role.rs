//! Role with its rules by resource, so that a request is compared with few of them.

use super::policy_rule::PolicyRule;
use crate::authorization::Attributes;
use foldhash::HashMap;
use pintle_meta::Str;
use std::borrow::Cow;

/// Up to this number of rules, comparing all of them is faster than a lookup.
const UNINDEXED_RULES_MAX: usize = 8;

/// Rules of a Role or ClusterRole.
#[derive(Debug, Default)]
pub struct Role {
    rules: Vec<PolicyRule>,
    /// Positions of the rules that name a resource, by the resource. Empty if there are few rules.
    by_resource: HashMap<Str, Vec<usize>>,
    /// Positions of all other rules.
    others: Vec<usize>,
    /// Size of all rules in bytes.
    pub(super) size: usize,
}

/// Request as roles compare it with their rules.
#[derive(Debug)]
pub struct Requested<'a> {
    attributes: &'a Attributes<'a>,
    resource: Cow<'a, str>,
}

impl<'a> Requested<'a> {
    /// Prepares a request for the comparison with many roles.
    pub fn new(attributes: &'a Attributes<'a>) -> Requested<'a> {
        Requested { resource: attributes.combined_resource(), attributes }
    }
}

impl Role {
    /// Indexes the rules by resource, if there are many.
    pub fn new(rules: Vec<PolicyRule>) -> Role {
        let mut role = Role { size: rules.iter().map(PolicyRule::size).sum(), rules, ..Role::default() };
        for (at, rule) in role.rules.iter().enumerate() {
            let has_wildcard = rule.resources.iter().any(|resource| resource.starts_with('*'));
            if role.rules.len() <= UNINDEXED_RULES_MAX || has_wildcard || !rule.non_resource_urls.is_empty() {
                role.others.push(at);
                continue;
            }

            for resource in &rule.resources {
                let positions = role.by_resource.entry(resource.clone()).or_default();
                if positions.last() != Some(&at) {
                    positions.push(at);
                }
            }
        }
        role
    }

    /// All rules, in the order of the stored role.
    pub fn rules(&self) -> &[PolicyRule] {
        &self.rules
    }

    /// Whether a rule allows the request.
    pub fn allows(&self, requested: &Requested<'_>) -> bool {
        let named = self.by_resource.get(&*requested.resource);
        let mut candidates = named.into_iter().flatten().chain(&self.others);
        candidates.any(|at| self.rules[*at].allows(requested.attributes, &requested.resource))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_identity::User;

    fn rule(group: &str, resource: &str) -> PolicyRule {
        let one = |text: &str| vec![Str::from(text)];
        PolicyRule {
            verbs: one("get"),
            api_groups: one(group),
            resources: one(resource),
            ..Default::default()
        }
    }

    #[test]
    fn index_has_one_position_for_each_resource_of_a_rule() {
        let texts = |prefix: &str| (0..100).map(|at| Str::from(format!("{prefix}{}", at % 50))).collect();
        let wide = PolicyRule { api_groups: texts("g"), resources: texts("r"), ..PolicyRule::default() };

        let role = Role::new(vec![wide; 10]);
        assert_eq!(role.by_resource.values().map(Vec::len).sum::<usize>(), 10 * 50);
    }

    #[test]
    fn many_rules_allow_what_each_allows() {
        let user = User::default();
        let mut rules: Vec<_> = (0..20).map(|at| rule("apps", &format!("r{at}"))).collect();
        rules.push(rule("", "*/scale"));
        rules.push(rule("*", "any"));
        rules.push(PolicyRule {
            verbs: vec!["get".into()],
            non_resource_urls: vec!["/a".into()],
            ..Default::default()
        });

        let role = Role::new(rules);
        let allows = |group: &str, resource: &str, subresource: &str| {
            let attributes =
                Attributes { subresource, ..Attributes::of_resource(&user, "get", group, resource) };
            role.allows(&Requested::new(&attributes))
        };

        assert!(allows("apps", "r7", ""));
        assert!(!allows("apps", "r7", "status"));
        assert!(!allows("", "r7", ""));
        assert!(allows("", "x", "scale"));
        assert!(allows("x", "any", ""));
        assert!(!allows("x", "x", ""));

        let path =
            Attributes { is_resource: false, path: "/a", ..Attributes::of_resource(&user, "get", "", "") };
        assert!(role.allows(&Requested::new(&path)));
    }
}
