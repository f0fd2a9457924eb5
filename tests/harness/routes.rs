//! Every route of a server: all verbs of all resources and subresources that discovery lists, and the other
//! paths. For tests of what must hold for each request.

use crate::apiserver::Apiserver;
use crate::http::request;
use bytes::Bytes;
use http::Request;
use http_body_util::Full;
use pintle_meta::Value;

/// Paths that are no resources.
const OTHER_PATHS: [&str; 10] = [
    "/",
    "/api",
    "/apis",
    "/healthz",
    "/livez",
    "/metrics",
    "/openapi/v2",
    "/openapi/v3",
    "/readyz",
    "/version",
];
/// Name in all paths of objects. No such object exists.
const NAME: &str = "no-such-object";

/// One request. It changes nothing, even if it is allowed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// HTTP method.
    pub method: &'static str,
    /// Path and query.
    pub target: String,
    /// Verb of a resource; "" for other paths.
    pub verb: String,
    /// Resource and subresource: `pods/log`; "" for other paths.
    pub resource: String,
}

impl Route {
    /// The request with these headers.
    pub fn request(&self, headers: &[(&str, &str)]) -> Request<Full<Bytes>> {
        let (content_type, body) = match self.method {
            "GET" | "DELETE" => return request(self.method, &self.target, headers, ""),
            "PATCH" => ("application/merge-patch+json", "{}"),
            // An object without a name is invalid.
            _ => ("application/json", "{}"),
        };
        request(self.method, &self.target, &[headers, &[("content-type", content_type)]].concat(), body)
    }

    fn other(path: &str) -> Route {
        Route { method: "GET", target: path.to_owned(), verb: String::new(), resource: String::new() }
    }
}

impl Apiserver {
    /// All routes, in the order of discovery.
    pub async fn routes(&self) -> Vec<Route> {
        let mut routes: Vec<Route> = OTHER_PATHS.map(Route::other).into();
        let mut versions = vec!["/api/v1".to_owned()];
        for group in self.get("/apis").await.json().items_at(&["groups"]) {
            routes.push(Route::other(&format!("/apis/{}", group.text_at(&["name"]))));
            for version in group.items_at(&["versions"]) {
                versions.push(format!("/apis/{}", version.text_at(&["groupVersion"])));
            }
        }

        for version in versions {
            for resource in self.get(&version).await.json().items_at(&["resources"]) {
                routes.extend(resource.texts_at(&["verbs"]).map(|verb| route(&version, resource, verb)));
            }
            routes.push(Route::other(&version));
        }
        routes
    }
}

fn route(version: &str, resource: &Value, verb: &str) -> Route {
    let name = resource.text_at(&["name"]);
    let (plural, subresource) = name.split_once('/').unwrap_or((name, ""));
    let is_namespaced = resource.get("namespaced").and_then(Value::as_bool) == Some(true);
    let namespace = if is_namespaced { "/namespaces/default" } else { "" };
    let collection = format!("{version}{namespace}/{plural}");
    let object = format!("{collection}/{NAME}");

    let (method, target) = match verb {
        _ if !subresource.is_empty() => (method(verb), format!("{object}/{subresource}")),
        "create" | "list" => (method(verb), collection),
        // An invalid version ends the watch at once.
        "watch" => ("GET", format!("{collection}?watch=1&resourceVersion=x")),
        "deletecollection" => ("DELETE", format!("{collection}?labelSelector={NAME}")),
        _ => (method(verb), object),
    };
    Route { method, target, verb: verb.to_owned(), resource: name.to_owned() }
}

fn method(verb: &str) -> &'static str {
    match verb {
        "create" => "POST",
        "update" => "PUT",
        "patch" => "PATCH",
        "delete" => "DELETE",
        _ => "GET",
    }
}
