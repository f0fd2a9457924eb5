//! Rules of FlowSchemas, and whether they match a request.
//!
//! Upstream: flowcontrol.matchesFlowSchema

use super::Request;

const ALL: &str = "*";
const SERVICE_ACCOUNT_PREFIX: &str = "system:serviceaccount:";

/// Rule of a FlowSchema. It matches if one subject and one rule for the request's kind of URL do.
#[derive(Clone, Debug, Default)]
pub struct Rule {
    /// Users.
    pub subjects: Vec<Subject>,
    /// Requests for resources.
    pub resource_rules: Vec<ResourceRule>,
    /// Requests for other URLs.
    pub non_resource_rules: Vec<NonResourceRule>,
}

/// Subject of a rule. A name may be `*`.
#[derive(Clone, Debug)]
pub enum Subject {
    /// The user with this name.
    User(String),
    /// The members of this group.
    Group(String),
    /// A service account.
    ServiceAccount {
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
}

/// Requests for resources. A list may be `*` alone.
#[derive(Clone, Debug, Default)]
pub struct ResourceRule {
    /// Verbs.
    pub verbs: Vec<String>,
    /// API groups.
    pub groups: Vec<String>,
    /// Plurals, or `PLURAL/SUBRESOURCE`.
    pub resources: Vec<String>,
    /// Whether requests without a namespace match.
    pub cluster_scope: bool,
    /// Namespaces.
    pub namespaces: Vec<String>,
}

/// Requests for URLs that are not those of resources.
#[derive(Clone, Debug, Default)]
pub struct NonResourceRule {
    /// Verbs, or `*` alone.
    pub verbs: Vec<String>,
    /// Paths. Each also matches the paths below it.
    pub urls: Vec<String>,
}

impl Rule {
    /// Rule for all requests of the members of these groups.
    pub(super) fn everything_of(groups: &[&str]) -> Rule {
        let all = || vec![ALL.to_owned()];
        let resources = ResourceRule {
            verbs: all(),
            groups: all(),
            resources: all(),
            cluster_scope: true,
            namespaces: all(),
        };
        Rule {
            subjects: groups.iter().map(|group| Subject::Group((*group).to_owned())).collect(),
            resource_rules: vec![resources],
            non_resource_rules: vec![NonResourceRule { verbs: all(), urls: all() }],
        }
    }

    pub(super) fn matches(&self, request: &Request<'_>) -> bool {
        if !self.subjects.iter().any(|subject| subject.matches(request)) {
            return false;
        }

        if request.is_resource {
            self.resource_rules.iter().any(|rule| rule.matches(request))
        } else {
            self.non_resource_rules.iter().any(|rule| rule.matches(request))
        }
    }
}

impl Subject {
    fn matches(&self, request: &Request<'_>) -> bool {
        match self {
            Subject::User(name) => name == ALL || name == request.user,
            Subject::Group(name) => name == ALL || request.groups.contains(name),
            Subject::ServiceAccount { namespace, name } => {
                let account = service_account_name(namespace, request.user);
                account.is_some_and(|account| name == ALL || name == account)
            }
        }
    }
}

/// Name of the service account of `namespace` that has this user name.
fn service_account_name<'a>(namespace: &str, user: &'a str) -> Option<&'a str> {
    user.strip_prefix(SERVICE_ACCOUNT_PREFIX)?.strip_prefix(namespace)?.strip_prefix(':')
}

impl ResourceRule {
    fn matches(&self, request: &Request<'_>) -> bool {
        let is_in_scope = if request.namespace.is_empty() {
            self.cluster_scope
        } else {
            includes(&self.namespaces, request.namespace)
        };

        is_in_scope
            && includes(&self.verbs, request.verb)
            && includes(&self.groups, request.group)
            && (is_all(&self.resources) || self.resources.iter().any(|name| resource_matches(name, request)))
    }
}

fn resource_matches(name: &str, request: &Request<'_>) -> bool {
    match name.strip_prefix(request.resource) {
        Some(rest) if request.subresource.is_empty() => rest.is_empty(),
        Some(rest) => rest.strip_prefix('/') == Some(request.subresource),
        None => false,
    }
}

impl NonResourceRule {
    fn matches(&self, request: &Request<'_>) -> bool {
        includes(&self.verbs, request.verb) && self.urls.iter().any(|url| url_matches(url, request.path))
    }
}

fn url_matches(url: &str, path: &str) -> bool {
    if url == ALL || url == path {
        return true;
    }

    let prefix = url.strip_suffix('*').unwrap_or(url);
    path.strip_prefix(prefix).is_some_and(|rest| prefix.ends_with('/') || rest.starts_with('/'))
}

fn includes(list: &[String], value: &str) -> bool {
    is_all(list) || list.iter().any(|item| item == value)
}

fn is_all(list: &[String]) -> bool {
    matches!(list, [only] if only == ALL)
}

#[cfg(test)]
mod tests {
    use super::super::tests::get;
    use super::*;

    fn list(items: &[&str]) -> Vec<String> {
        items.iter().map(|item| (*item).to_owned()).collect()
    }

    #[test]
    fn service_accounts_match_by_namespace_and_name() {
        for (name, user, expected) in [
            ("*", "system:serviceaccount:shop:web", true),
            ("*", "system:serviceaccount:shop2:web", false),
            ("*", "shop:web", false),
            ("web", "system:serviceaccount:shop:web", true),
            ("web", "system:serviceaccount:shop:web2", false),
        ] {
            let subject = Subject::ServiceAccount { namespace: "shop".to_owned(), name: name.to_owned() };
            assert_eq!(subject.matches(&get(user)), expected, "{name} {user}");
        }
    }

    #[test]
    fn resources_match_with_their_subresource_and_scope() {
        let rule = ResourceRule {
            verbs: list(&["get"]),
            groups: list(&["*"]),
            resources: list(&["pods", "nodes/status"]),
            cluster_scope: false,
            namespaces: list(&["*"]),
        };

        for (resource, subresource, namespace, expected) in [
            ("pods", "", "shop", true),
            ("pods", "", "", false),
            ("pods", "status", "shop", false),
            ("pod", "", "shop", false),
            ("nodes", "", "shop", false),
            ("nodes", "status", "shop", true),
        ] {
            let request = Request { resource, subresource, namespace, ..get("ann") };
            assert_eq!(rule.matches(&request), expected, "{request:?}");
        }
        assert!(!rule.matches(&Request { verb: "list", ..get("ann") }));
    }

    #[test]
    fn urls_match_the_paths_below_them() {
        for (url, path, expected) in [
            ("*", "/any", true),
            ("/livez", "/livez", true),
            ("/livez", "/livez/ping", true),
            ("/livez", "/livezz", false),
            ("/livez/*", "/livez/ping", true),
            ("/livez/*", "/livez", false),
            ("/", "/livez", true),
        ] {
            assert_eq!(url_matches(url, path), expected, "{url} {path}");
        }
    }
}
