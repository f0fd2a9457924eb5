//! Attributes of an authorization check.

use crate::validity::{DecisionInputs, Validity};
use pintle_context::RequestInfo;
use pintle_identity::User;
use pintle_meta::field::go_quote;
use pintle_meta::selector::{FieldRequirement, FieldSelector, LabelRequirement, LabelSelector};
use pintle_meta::{GroupResource, Status};
use std::borrow::Cow;

/// Attributes of an authorization check: who wants to do what.
///
/// Upstream: authorizer.AttributesRecord
#[derive(Clone, Debug)]
pub struct Attributes<'a> {
    /// User as whom the request acts, after any impersonation.
    pub user: &'a User,
    /// `get`, `list`, `create`, ...; for non-resource paths, the HTTP method in lower case.
    pub verb: &'a str,
    /// Whether a resource is requested. If not, only `path` is set.
    pub is_resource: bool,
    /// URL path, without the query.
    pub path: &'a str,
    /// API group, "" for core.
    pub group: &'a str,
    /// API version; `*` for a check that applies to all.
    pub version: &'a str,
    /// "" for cluster-scoped resources, and for requests to all namespaces.
    pub namespace: &'a str,
    /// Plural, as in the URL.
    pub resource: &'a str,
    /// `status`, `log`, ...; "" for the object itself.
    pub subresource: &'a str,
    /// Name of the object; "" for a collection.
    pub name: &'a str,
    /// Requirements of the field selector. Empty if there is none or if it can't be parsed: a selector can
    /// only narrow a request.
    pub field_selector: Vec<FieldRequirement>,
    /// Requirements of the label selector, as `field_selector`.
    pub label_selector: Vec<LabelRequirement>,
    /// Set for a watch. An authorizer adds all that could end its Allow, or turn its result into a Deny.
    pub inputs: Option<&'a DecisionInputs>,
}

impl<'a> Attributes<'a> {
    /// Attributes of a request.
    ///
    /// Upstream: filters.GetAuthorizerAttributes
    pub fn of_request(user: &'a User, info: &'a RequestInfo) -> Attributes<'a> {
        Attributes {
            user,
            verb: &info.verb,
            is_resource: info.is_resource,
            path: &info.path,
            group: &info.group,
            version: &info.version,
            namespace: &info.namespace,
            resource: &info.resource,
            subresource: &info.subresource,
            name: &info.name,
            field_selector: field_requirements(&info.field_selector),
            label_selector: label_requirements(&info.label_selector),
            inputs: None,
        }
    }

    /// Attributes of a resource, without a namespace, name, subresource or selectors.
    pub fn of_resource(user: &'a User, verb: &'a str, group: &'a str, resource: &'a str) -> Attributes<'a> {
        Attributes {
            user,
            verb,
            is_resource: true,
            path: "",
            group,
            version: "*",
            namespace: "",
            resource,
            subresource: "",
            name: "",
            field_selector: Vec::new(),
            label_selector: Vec::new(),
            inputs: None,
        }
    }

    /// Calls `limit` if the decision is about a watch.
    pub(super) fn limit_validity(&self, limit: impl FnOnce(&mut Validity)) {
        if let Some(inputs) = self.inputs {
            inputs.limit(limit);
        }
    }

    /// Whether the decision is about a watch that is open already, and not about a request.
    pub(super) fn is_recheck(&self) -> bool {
        self.inputs.is_some_and(DecisionInputs::is_recheck)
    }

    /// Resource and subresource as in the rules of a role: `pods/log`.
    pub fn combined_resource(&self) -> Cow<'a, str> {
        if self.subresource.is_empty() {
            return Cow::Borrowed(self.resource);
        }
        Cow::Owned([self.resource, "/", self.subresource].concat())
    }

    /// Resource, group and subresource as kubectl names them: `deployments.apps/scale`.
    pub(super) fn qualified_resource(&self) -> String {
        let slash = if self.subresource.is_empty() { "" } else { "/" };
        format!("{}{slash}{}", GroupResource::new(self.group, self.resource), self.subresource)
    }

    /// 403 with kube-apiserver's message, and the reason of the authorizers, which may be empty.
    ///
    /// Upstream: responsewriters.ForbiddenStatusError
    pub fn forbidden(&self, reason: &str) -> Status {
        let resource = GroupResource::new(self.group, self.resource);
        let colon = if reason.is_empty() { "" } else { ": " };
        Status::forbidden(&resource, self.name, &format!("{}{colon}{reason}", self.denial()))
    }

    fn denial(&self) -> String {
        let user = go_quote(&self.user.name);
        let text = format!("User {user} cannot {} {}", self.verb, self.target());

        // A client may show the message as HTML.
        text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
    }

    fn target(&self) -> String {
        if !self.is_resource {
            return format!("path {}", go_quote(self.path));
        }

        let resource = go_quote(&self.combined_resource());
        let group = go_quote(self.group);
        let scope = match self.namespace {
            "" => "at the cluster scope".to_owned(),
            namespace => format!("in the namespace {}", go_quote(namespace)),
        };
        format!("resource {resource} in API group {group} {scope}")
    }
}

fn field_requirements(selector: &str) -> Vec<FieldRequirement> {
    if selector.is_empty() {
        return Vec::new();
    }
    FieldSelector::parse(selector).map(|parsed| parsed.requirements().to_vec()).unwrap_or_default()
}

fn label_requirements(selector: &str) -> Vec<LabelRequirement> {
    if selector.is_empty() {
        return Vec::new();
    }
    LabelSelector::parse(selector).map(|parsed| parsed.requirements().to_vec()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn denials_name_user_verb_and_target() {
        let bob = User { name: "b<ob".to_owned(), ..User::default() };
        let pods = Attributes {
            namespace: "a",
            subresource: "log",
            ..Attributes::of_resource(&bob, "get", "", "pods")
        };
        assert_eq!(
            pods.forbidden("").message,
            "pods is forbidden: User \"b&lt;ob\" cannot get resource \"pods/log\" in API group \"\" in the namespace \"a\""
        );

        let roles = Attributes::of_resource(&bob, "list", "rbac.authorization.k8s.io", "roles");
        assert!(roles.forbidden("why").message.ends_with("at the cluster scope: why"));

        let path = Attributes { is_resource: false, path: "/metrics", ..pods };
        assert!(path.forbidden("").message.ends_with("User \"b&lt;ob\" cannot get path \"/metrics\""));
    }

    #[test]
    fn invalid_selectors_count_as_absent() {
        let bob = User::default();
        let info =
            RequestInfo { field_selector: "a=b".into(), label_selector: "a in".into(), ..Default::default() };

        let attributes = Attributes::of_request(&bob, &info);
        assert_eq!(attributes.field_selector.len(), 1);
        assert_eq!(attributes.label_selector.len(), 0);
    }
}
