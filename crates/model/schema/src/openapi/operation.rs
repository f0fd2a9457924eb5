//! Operations, independent of the document version: created by `server` and `resource`, written by `v2` and `v3`.

use pintle_meta::{GroupVersionKind, Str};

/// Operation: a method of a path.
#[derive(Clone, Debug)]
pub(super) struct Operation {
    /// `/apis/apps/v1/namespaces/{namespace}/deployments/{name}`
    pub(super) path: String,
    /// Key in the path's item.
    pub(super) method: Method,
    /// `readAppsV1NamespacedDeployment`
    pub(super) id: String,
    /// `apps_v1`
    pub(super) tag: String,
    /// For people.
    pub(super) description: String,
    /// `x-kubernetes-action`; `None` for operations without a resource.
    pub(super) action: Option<&'static str>,
    /// `x-kubernetes-group-version-kind`
    pub(super) kind: Option<GroupVersionKind>,
    /// Media types of the body.
    pub(super) consumes: &'static [&'static str],
    /// Media types of responses.
    pub(super) produces: &'static [&'static str],
    /// In query and path, sorted by name.
    pub(super) parameters: Vec<Parameter>,
    /// Request body.
    pub(super) body: Option<Body>,
    /// Successful responses.
    pub(super) responses: Vec<(ResponseCode, Model)>,
}

/// Methods in the order in which a path's item lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Method {
    Get,
    Put,
    Post,
    Delete,
    Options,
    Head,
    Patch,
}

/// A request's body.
#[derive(Clone, Debug)]
pub(super) struct Body {
    /// Its definition.
    pub(super) definition: Str,
    /// Whether the body is required.
    pub(super) required: bool,
}

/// Content of a response.
#[derive(Clone, Debug)]
pub(super) enum Model {
    /// Text or a stream.
    Text,
    /// A document of this definition.
    Definition(Str),
}

/// Status codes of success.
#[derive(Clone, Copy, Debug)]
pub(super) enum ResponseCode {
    Ok,
    Created,
    Accepted,
}

/// Parameter in the query or path. Parameters that all operations of a path have are written once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Parameter {
    pub(super) name: Str,
    pub(super) location: ParameterLocation,
    /// `string`, `integer`, `boolean`
    pub(super) ty: &'static str,
    pub(super) description: Str,
}

/// Location of a parameter. Parameters with the same name are sorted by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ParameterLocation {
    Path,
    Query,
}

impl Method {
    /// Each of them, in order.
    pub(super) const ALL: [Method; 7] = [
        Method::Get,
        Method::Put,
        Method::Post,
        Method::Delete,
        Method::Options,
        Method::Head,
        Method::Patch,
    ];

    /// Key in the path's item.
    pub(super) fn key(self) -> &'static str {
        match self {
            Method::Get => "get",
            Method::Put => "put",
            Method::Post => "post",
            Method::Delete => "delete",
            Method::Options => "options",
            Method::Head => "head",
            Method::Patch => "patch",
        }
    }
}

impl ResponseCode {
    /// Status code and its phrase.
    pub(super) fn code_and_phrase(self) -> (&'static str, &'static str) {
        match self {
            ResponseCode::Ok => ("200", "OK"),
            ResponseCode::Created => ("201", "Created"),
            ResponseCode::Accepted => ("202", "Accepted"),
        }
    }
}

impl ParameterLocation {
    /// Value of `in`.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            ParameterLocation::Path => "path",
            ParameterLocation::Query => "query",
        }
    }
}

/// Brings parameters into the order of every document.
pub(super) fn sort(parameters: &mut [Parameter]) {
    parameters.sort_by(|a, b| (&a.name, a.location).cmp(&(&b.name, b.location)));
}

/// Parameters that every operation of a path has.
pub(super) fn common(operations: &[Operation]) -> Vec<Parameter> {
    let Some((first, others)) = operations.split_first() else { return Vec::new() };
    let is_common = |parameter: &&Parameter| others.iter().all(|other| has(&other.parameters, parameter));
    first.parameters.iter().filter(is_common).cloned().collect()
}

/// Whether `parameters` has one with this name and location.
pub(super) fn has(parameters: &[Parameter], parameter: &Parameter) -> bool {
    parameters.iter().any(|other| other.name == parameter.name && other.location == parameter.location)
}

/// Identifier of a group: `rbac.authorization.k8s.io` is `rbacAuthorization.k8s.io`. Characters that identifiers cannot
/// have are removed and the next letter is capitalized; the first one if `capitalize` is set.
pub(super) fn identifier(text: &str, mut capitalize: bool) -> String {
    let mut identifier = String::with_capacity(text.len());
    for (index, character) in text.chars().enumerate() {
        let is_valid = character.is_alphabetic() || character == '_' || (index > 0 && character.is_numeric());
        if !is_valid {
            capitalize = true;
        } else if capitalize {
            identifier.extend(character.to_uppercase());
            capitalize = false;
        } else {
            identifier.push(character);
        }
    }
    identifier
}

/// Tag of the operations of a path, and the part of their ids after the verb: `apps_v1` and `AppsV1`.
pub(super) fn tag_and_scope(path: &str) -> (String, String) {
    let mut parts = path.trim_matches('/').split('/');
    let (group, version) = match (parts.next(), parts.next()) {
        (Some("api"), version) => ("core", version),
        (Some("apis"), Some(group)) => (group, parts.next()),
        (first, _) => return (identifier(first.unwrap_or_default(), false), String::new()),
    };
    let group = group.strip_suffix(".k8s.io").unwrap_or(group);

    let mut tag = identifier(group, false);
    let mut scope = identifier(group, true);
    if let Some(version) = version {
        tag.push('_');
        tag.push_str(&identifier(version, false));
        scope.push_str(&identifier(version, true));
    }
    (tag, scope)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derives_tags_and_ids_from_groups() {
        let check = |path: &str, tag: &str, scope: &str| {
            assert_eq!(tag_and_scope(path), (tag.to_owned(), scope.to_owned()), "{path}");
        };

        check("/api/", "core", "Core");
        check("/api/v1/pods", "core_v1", "CoreV1");
        check("/apis/", "apis", "");
        check("/apis/apps/", "apps", "Apps");
        check("/apis/flowcontrol.apiserver.k8s.io/v1/", "flowcontrolApiserver_v1", "FlowcontrolApiserverV1");
        check("/apis/stable.example.com/v1/tabs", "stableExampleCom_v1", "StableExampleComV1");
        check("/.well-known/openid-configuration/", "WellKnown", "");
    }
}
