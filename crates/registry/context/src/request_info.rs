//! RequestInfo: verb, resource and name of a request, from its method and URL. Parsed once, for all stages.
//!
//! Upstream: request.RequestInfoFactory.NewRequestInfo

use super::Query;
use http::Method;
use pintle_meta::selector::{FieldSelector, LabelSelector};
use pintle_meta::{Status, Str};
use smallvec::SmallVec;

/// Action and resource of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestInfo {
    /// Whether the URL is that of an API resource.
    pub is_resource: bool,
    /// Percent-decoded path.
    pub path: String,
    /// `get`, `list`, `watch`, `deletecollection`, ...; for non-resource URLs, the method in lower case.
    pub verb: Str,
    /// `api` or `apis`.
    pub prefix: Str,
    /// API group, "" for core.
    pub group: Str,
    /// Version within the group.
    pub version: Str,
    /// "" for cluster-scoped resources and for all namespaces. For a Namespace object, its own name.
    pub namespace: Str,
    /// URL plural.
    pub resource: Str,
    /// Path segment below the object, or "".
    pub subresource: Str,
    /// Object name, or "". For lists and watches, the name in the field selector `metadata.name=`.
    pub name: Str,
    /// Path segments, from the resource on.
    pub parts: Vec<Str>,
    /// Raw field selector of a list, watch or deletecollection, or "". Empty below `/watch/`, whose paths may
    /// name one object.
    pub field_selector: Str,
    /// Raw label selector, as `field_selector`.
    pub label_selector: Str,
}

impl RequestInfo {
    /// Parses a method, a raw path and a query.
    ///
    /// # Errors
    /// kube-apiserver's message, without the URL, if nothing follows a `watch` or `proxy` prefix.
    pub fn of(method: &Method, raw_path: &str, query: &Query) -> Result<RequestInfo, &'static str> {
        let path = if raw_path.contains('%') {
            percent_encoding::percent_decode_str(raw_path).decode_utf8_lossy().into_owned()
        } else {
            raw_path.to_owned()
        };

        let mut info = RequestInfo::without_path(method, &path, query)?;
        info.path = path;
        Ok(info)
    }

    /// Parses a percent-decoded path, and leaves the field `path` empty.
    fn without_path(method: &Method, path: &str, query: &Query) -> Result<RequestInfo, &'static str> {
        let segments: SmallVec<[&str; 8]> = path.trim_matches('/').split('/').collect();
        let (prefix, group, version, parts) = match segments.as_slice() {
            ["api", version, parts @ ..] if !parts.is_empty() => ("api", "", *version, parts),
            ["apis", group, version, parts @ ..] if !parts.is_empty() => ("apis", *group, *version, parts),
            _ => {
                let verb = Str::from(method.as_str().to_lowercase());
                return Ok(RequestInfo { verb, ..RequestInfo::default() });
            }
        };

        let mut info = RequestInfo {
            is_resource: true,
            prefix: prefix.into(),
            group: group.into(),
            version: version.into(),
            ..RequestInfo::default()
        };
        info.read_resource(method, parts)?;
        info.refine_verb(query);
        if !is_verb_segment(parts[0]) {
            info.read_selectors(query);
        }
        Ok(info)
    }

    /// Whether `namespaces/NAME`, with any or an empty name, precedes the resource in the path.
    pub fn has_namespace_segments(&self) -> bool {
        let up_to_version = if self.prefix == "api" { 2 } else { 3 };
        let slashes = self.path.trim_matches('/').bytes().filter(|byte| *byte == b'/').count();
        slashes + 1 >= up_to_version + 2 + self.parts.len()
    }

    /// Whether the request changes nothing.
    pub fn is_read(&self) -> bool {
        matches!(self.verb.as_str(), "get" | "list" | "watch")
    }

    /// Whether the request is long-running: it has no timeout and occupies no seat of priority and fairness.
    pub fn is_long_running(&self) -> bool {
        self.verb == "watch"
            || self.verb == "proxy"
            || (!self.is_resource && self.path.starts_with("/debug/pprof/"))
            || ["attach", "exec", "proxy", "log", "portforward"].contains(&self.subresource.as_str())
    }

    /// Path without the part that a proxied server interprets, which may contain secrets.
    pub fn path_for_logs(&self) -> &str {
        let is_proxied = self.verb == "proxy" || self.subresource == "proxy";
        if is_proxied && let Some(start) = self.path.find("/proxy") {
            return &self.path[..start + "/proxy".len()];
        }
        &self.path
    }

    /// Reads the segments after the version, of which there is at least one.
    fn read_resource(&mut self, method: &Method, mut parts: &[&str]) -> Result<(), &'static str> {
        if is_verb_segment(parts[0]) {
            if parts.len() < 2 {
                return Err("unable to determine kind and namespace from url");
            }
            self.verb = parts[0].into();
            parts = &parts[1..];
        } else {
            self.verb = method_verb(method).into();
        }

        if parts[0] == "namespaces" && parts.len() > 1 {
            self.namespace = parts[1].into();
            if parts.len() > 2 && !matches!(parts[2], "status" | "finalize") {
                parts = &parts[2..];
            }
        }

        self.parts = parts.iter().map(|part| Str::from(*part)).collect();
        self.resource = self.parts.first().cloned().unwrap_or_default();
        self.name = self.parts.get(1).cloned().unwrap_or_default();
        if self.verb != "proxy" {
            self.subresource = self.parts.get(2).cloned().unwrap_or_default();
        }
        Ok(())
    }

    /// Changes `get` and `delete` without a name to `list`, `watch` and `deletecollection`.
    fn refine_verb(&mut self, query: &Query) {
        if !self.name.is_empty() {
            return;
        }

        match self.verb.as_str() {
            "get" => {
                self.verb = if query.flag("watch") { "watch".into() } else { "list".into() };
                self.name = selected_name(query).unwrap_or_default();
            }
            "delete" => self.verb = "deletecollection".into(),
            _ => {}
        }
    }

    fn read_selectors(&mut self, query: &Query) {
        if matches!(self.verb.as_str(), "list" | "watch" | "deletecollection") {
            let selector = |key| query.first(key).map(Str::from).unwrap_or_default();
            self.field_selector = selector("fieldSelector");
            self.label_selector = selector("labelSelector");
        }
    }
}

/// Whether the segment after the version is a verb, as in the deprecated `/api/v1/watch/pods`.
fn is_verb_segment(segment: &str) -> bool {
    matches!(segment, "proxy" | "watch")
}

/// Whether a URL path of a policy, which may end in `*` for all paths with this prefix, matches a path.
pub fn path_matches(pattern: &str, path: &str) -> bool {
    pattern == path || (pattern.ends_with('*') && path.starts_with(pattern.trim_end_matches('*')))
}

fn method_verb(method: &Method) -> &'static str {
    match method.as_str() {
        "POST" => "create",
        "GET" | "HEAD" => "get",
        "PUT" => "update",
        "PATCH" => "patch",
        "DELETE" => "delete",
        _ => "",
    }
}

/// Name in `fieldSelector=metadata.name=NAME`, so that a list can be authorized by `resourceNames`. A
/// query with an invalid list option has none.
fn selected_name(query: &Query) -> Option<Str> {
    let selector = FieldSelector::parse(query.first("fieldSelector")?).ok()?;
    let name = selector.exact("metadata.name")?;

    query.integer("limit").ok()?;
    query.integer("timeoutSeconds").ok()?;
    LabelSelector::parse(query.first("labelSelector").unwrap_or_default()).ok()?;

    let is_usable = !name.is_empty() && pintle_meta::names::path_segment_name(name).is_empty();
    if is_usable { Some(Str::from(name)) } else { None }
}

/// Checks that a storage key can have this name.
///
/// # Errors
/// 400.
pub fn check_object_name(name: &str) -> Result<(), Status> {
    let problems = pintle_meta::names::path_segment_name(name);
    if problems.is_empty() {
        return Ok(());
    }

    let name = pintle_meta::field::go_quote(name);
    Err(Status::bad_request(format!("Name parameter invalid: {name}: {}", problems.join(";"))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(method: Method, path: &str, query: &str) -> RequestInfo {
        RequestInfo::of(&method, path, &Query::parse(query)).unwrap()
    }

    #[test]
    fn urls_are_parsed_as_in_kube_apiserver() {
        for (method, path, query, want) in [
            (Method::GET, "/api/v1/pods", "", ("list", "", "", "pods", "", "")),
            (Method::GET, "/api/v1/namespaces", "watch=1", ("watch", "", "", "namespaces", "", "")),
            (Method::GET, "/api/v1/namespaces/a", "watch=1", ("get", "", "a", "namespaces", "a", "")),
            (
                Method::PUT,
                "/api/v1/namespaces/a/status",
                "",
                ("update", "", "a", "namespaces", "a", "status"),
            ),
            (Method::DELETE, "/api/v1/namespaces/a/pods", "", ("deletecollection", "", "a", "pods", "", "")),
            (
                Method::PATCH,
                "/apis/apps/v1/namespaces/a/deployments/d/scale",
                "",
                ("patch", "apps", "a", "deployments", "d", "scale"),
            ),
            (Method::GET, "/api/v1/watch/namespaces/a/pods/p", "", ("watch", "", "a", "pods", "p", "")),
            (Method::GET, "/api/v1/watch/pods/p/status", "", ("watch", "", "", "pods", "p", "status")),
            (Method::GET, "/api/v1/proxy/nodes/n/x", "", ("proxy", "", "", "nodes", "n", "")),
            (
                Method::GET,
                "/api/v1/watch/pods",
                "fieldSelector=metadata.name%3Dx",
                ("watch", "", "", "pods", "", ""),
            ),
            (
                Method::GET,
                "/api/v1/pods",
                "fieldSelector=metadata.name%3Dx",
                ("list", "", "", "pods", "x", ""),
            ),
        ] {
            let got = info(method, path, query);
            let seen =
                (&*got.verb, &*got.group, &*got.namespace, &*got.resource, &*got.name, &*got.subresource);
            assert!(got.is_resource && seen == want, "{path}?{query}: {seen:?}");
        }

        let selected = info(Method::GET, "/api/v1/pods", "fieldSelector=a%3Db&labelSelector=c");
        assert_eq!((&*selected.field_selector, &*selected.label_selector), ("a=b", "c"));
        assert_eq!(info(Method::GET, "/api/v1/watch/pods", "labelSelector=c").label_selector, "");
        assert_eq!(info(Method::GET, "/api/v1/pods/p", "labelSelector=c").label_selector, "");

        for path in ["/", "/api", "/api/v1", "/apis/apps/v1", "/healthz", "/openapi/v3/apis/apps/v1"] {
            assert!(!info(Method::GET, path, "").is_resource, "{path}");
        }
    }

    #[test]
    fn names_that_are_no_path_segments_are_rejected() {
        assert_eq!(check_object_name("a b"), Ok(()));
        for (name, want) in [
            ("..", "Name parameter invalid: \"..\": may not be '..'"),
            ("a%/", "Name parameter invalid: \"a%/\": may not contain '/';may not contain '%'"),
        ] {
            assert_eq!(check_object_name(name).unwrap_err().message, want);
        }
    }
}
