//! Rules of roles: what a rule allows.

use crate::authorization::Attributes;
use foldhash::HashMap;
use pintle_context::path_matches;
use pintle_meta::field::go_quote;
use pintle_meta::{Str, Value};

/// Matches every verb, group, resource and path.
pub(super) const ALL: &str = "*";

/// Rule of a role.
///
/// Upstream: rbac.PolicyRule
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct PolicyRule {
    /// `get`, `list`, ..., or `*`. For URL paths, HTTP methods in lower case.
    pub verbs: Vec<Str>,
    /// API groups of `resources`.
    pub api_groups: Vec<Str>,
    /// Resources: `pods`, `pods/log`, `*/scale`, `*`.
    pub resources: Vec<Str>,
    /// Names of objects; empty for all.
    pub resource_names: Vec<Str>,
    /// URL paths, exact or with a final `*`.
    pub non_resource_urls: Vec<Str>,
}

impl PolicyRule {
    /// Rules of a Role or ClusterRole.
    pub fn of_role(role: &Value) -> Vec<PolicyRule> {
        role.items_at(&["rules"]).iter().map(PolicyRule::read).collect()
    }

    /// Reads one item of `rules`. Absent fields are empty.
    pub fn read(rule: &Value) -> PolicyRule {
        let texts = |field: &str| {
            // Most lists have one text, and `collect` would keep room for four.
            let mut texts = Vec::with_capacity(rule.items_at(&[field]).len());
            texts.extend(rule.texts_at(&[field]).map(Str::from));
            texts
        };
        PolicyRule {
            verbs: texts("verbs"),
            api_groups: texts("apiGroups"),
            resources: texts("resources"),
            resource_names: texts("resourceNames"),
            non_resource_urls: texts("nonResourceURLs"),
        }
    }

    /// Document of the rule, without empty fields.
    pub fn to_value(&self) -> Value {
        let mut rule = pintle_meta::Map::new();
        for (field, texts) in [
            ("verbs", &self.verbs),
            ("apiGroups", &self.api_groups),
            ("resources", &self.resources),
            ("resourceNames", &self.resource_names),
            ("nonResourceURLs", &self.non_resource_urls),
        ] {
            if !texts.is_empty() {
                rule.insert(field, texts.iter().cloned().map(Value::from).collect::<Value>());
            }
        }
        Value::Map(rule)
    }

    /// Whether the rule allows a request. `resource` is its resource with the subresource.
    ///
    /// Upstream: rbac.RuleAllows
    pub fn allows(&self, attributes: &Attributes<'_>, resource: &str) -> bool {
        if !has_or_all(&self.verbs, attributes.verb) {
            return false;
        }
        if !attributes.is_resource {
            return self.non_resource_urls.iter().any(|url| path_matches(url, attributes.path));
        }

        let is_resource = |allowed: &Str| resource_matches(allowed, resource, attributes.subresource);
        has_or_all(&self.api_groups, attributes.group)
            && self.resources.iter().any(is_resource)
            && (self.resource_names.is_empty() || has(&self.resource_names, attributes.name))
    }

    /// Number of values in all fields.
    pub(super) fn value_count(&self) -> usize {
        self.values().count()
    }

    /// Approximate size in memory, in bytes.
    pub(super) fn size(&self) -> usize {
        self.values().map(|value| size_of::<Str>() + value.len()).sum()
    }

    fn values(&self) -> impl Iterator<Item = &Str> {
        let fields =
            [&self.verbs, &self.api_groups, &self.resources, &self.resource_names, &self.non_resource_urls];
        fields.into_iter().flatten()
    }
}

/// Combines rules for resources that differ only in their verb.
///
/// Upstream: validation.CompactRules
pub fn compact(rules: &[PolicyRule]) -> Vec<PolicyRule> {
    let mut compacted: Vec<PolicyRule> = Vec::new();
    let mut indexes: HashMap<_, usize> = HashMap::default();

    for rule in rules {
        let key = (&rule.api_groups, &rule.resources, &rule.resource_names);
        if !rule.non_resource_urls.is_empty() {
            compacted.push(rule.clone());
        } else if let Some(&index) = indexes.get(&key) {
            compacted[index].verbs.extend_from_slice(&rule.verbs);
        } else {
            indexes.insert(key, compacted.len());
            compacted.push(rule.clone());
        }
    }
    compacted
}

/// Text of a rule in messages: `{APIGroups:[""], Resources:["pods"], Verbs:["get"]}`.
///
/// Upstream: rbac.CompactString
impl std::fmt::Display for PolicyRule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let fields = [
            ("APIGroups", &self.api_groups),
            ("Resources", &self.resources),
            ("NonResourceURLs", &self.non_resource_urls),
            ("ResourceNames", &self.resource_names),
            ("Verbs", &self.verbs),
        ];
        let text = |(name, texts): &(&str, &Vec<Str>)| {
            let texts: Vec<String> = texts.iter().map(|text| go_quote(text)).collect();
            format!("{name}:[{}]", texts.join(" "))
        };

        let parts: Vec<String> = fields.iter().filter(|(_, texts)| !texts.is_empty()).map(text).collect();
        write!(f, "{{{}}}", parts.join(", "))
    }
}

fn has(texts: &[Str], wanted: &str) -> bool {
    texts.iter().any(|text| text == wanted)
}

fn has_or_all(texts: &[Str], wanted: &str) -> bool {
    texts.iter().any(|text| text == wanted || text == ALL)
}

fn resource_matches(allowed: &str, resource: &str, subresource: &str) -> bool {
    allowed == ALL
        || allowed == resource
        || (!subresource.is_empty() && allowed.strip_prefix("*/") == Some(subresource))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authorization::rbac::missing;
    use pintle_identity::User;
    use pintle_schema::yaml;

    pub(crate) fn rule(text: &str) -> PolicyRule {
        PolicyRule::read(&yaml::parse(text.as_bytes()).unwrap().value)
    }

    #[test]
    fn resources_subresources_and_names_match_as_in_kube_apiserver() {
        let user = User::default();
        let allows = |text: &str, resource: &str, name: &str| {
            let (plural, subresource) = resource.split_once('/').unwrap_or((resource, ""));
            let attributes =
                Attributes { name, subresource, ..Attributes::of_resource(&user, "get", "", plural) };
            rule(text).allows(&attributes, resource)
        };

        for (resources, resource, allowed) in [
            ("pods", "pods", true),
            ("pods", "pods/log", false),
            ("pods/log", "pods/log", true),
            ("pods/log", "pods", false),
            ("'*'", "pods/log", true),
            ("'*/log'", "pods/log", true),
            ("'*/log'", "pods", false),
            ("'*/scale'", "pods/log", false),
            ("'pods/*'", "pods/log", false),
        ] {
            let text = format!("{{verbs: [get], apiGroups: [''], resources: [{resources}]}}");
            assert_eq!(allows(&text, resource, "a"), allowed, "{resources} {resource}");
        }

        let named = "{verbs: ['*'], apiGroups: ['*'], resources: [pods], resourceNames: [a]}";
        assert!(allows(named, "pods", "a"));
        assert!(!allows(named, "pods", "b"));
        assert!(!allows(named, "pods", ""));
        assert!(!allows("{verbs: [list], apiGroups: [''], resources: [pods]}", "pods", "a"));
        assert!(!allows("{verbs: [get], apiGroups: [apps], resources: [pods]}", "pods", "a"));
    }

    #[test]
    fn paths_are_exact_or_prefixes() {
        let user = User::default();
        let allows = |url: &str, path: &str| {
            let attributes =
                Attributes { is_resource: false, path, ..Attributes::of_resource(&user, "get", "", "") };
            rule(&format!("{{verbs: [get], nonResourceURLs: ['{url}']}}")).allows(&attributes, "")
        };

        assert!(allows("/livez", "/livez"));
        assert!(!allows("/livez", "/livez/etcd"));
        assert!(allows("*", "/x"));
        assert!(allows("/livez/*", "/livez/etcd"));
        assert!(!allows("/livez/*", "/livez"));

        // A rule for resources allows no path.
        let path =
            Attributes { is_resource: false, path: "/api", ..Attributes::of_resource(&user, "get", "", "") };
        assert!(!rule("{verbs: ['*'], apiGroups: ['*'], resources: ['*']}").allows(&path, ""));
    }

    #[test]
    fn missing_rules_are_broken_down_and_compacted() {
        let owned = [
            rule("{verbs: [get], apiGroups: [''], resources: [pods, '*/scale']}"),
            rule("{verbs: [get], apiGroups: [apps], resources: ['*'], resourceNames: [a]}"),
            rule("{verbs: [get], nonResourceURLs: ['/a/*']}"),
        ];
        let lacks = |text: &str| -> Vec<String> {
            compact(&missing(&owned, &[rule(text)])).iter().map(ToString::to_string).collect()
        };

        assert_eq!(lacks("{verbs: [get], apiGroups: [''], resources: [pods, x/scale]}"), [""; 0]);
        assert_eq!(
            lacks("{verbs: [get, list, watch], apiGroups: [''], resources: [pods]}"),
            ["{APIGroups:[\"\"], Resources:[\"pods\"], Verbs:[\"list\" \"watch\"]}"]
        );

        assert_eq!(lacks("{verbs: [get], apiGroups: [apps], resources: [x], resourceNames: [a]}"), [""; 0]);
        assert_eq!(lacks("{verbs: [get], apiGroups: [apps], resources: [x]}").len(), 1);

        assert_eq!(
            lacks("{verbs: [get], nonResourceURLs: [/a/b, /a]}"),
            ["{NonResourceURLs:[\"/a\"], Verbs:[\"get\"]}"]
        );
    }
}
