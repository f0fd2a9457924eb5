//! The resources of a server, from aggregated discovery.

use super::{TraceFailure, document};
use crate::api_client::ApiClient;
use http::Request;
use http::header::ACCEPT;
use pintle_meta::{Object, Value};

const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/// All resources, in the server's order of preference.
pub(super) struct Discovery(Vec<ApiResource>);

/// A resource in one version.
pub(super) struct ApiResource {
    group: String,
    /// Group and version.
    pub(super) api_version: String,
    kind: String,
    pub(super) plural: String,
    /// Singular and short names.
    other_names: Vec<String>,
    pub(super) is_namespaced: bool,
}

impl Discovery {
    pub(super) async fn read(client: &ApiClient) -> Result<Discovery, TraceFailure> {
        let mut resources = Vec::new();
        for path in ["/api", "/apis"] {
            let body = client.body(Request::get(path).header(ACCEPT, AGGREGATED)).await?;
            for group in document(path, &body)?.items_at(&["items"]) {
                for version in group.items_at(&["versions"]) {
                    let listed = version.items_at(&["resources"]).iter();
                    resources.extend(listed.map(|resource| ApiResource::read(group, version, resource)));
                }
            }
        }
        Ok(Discovery(resources))
    }

    /// The resource of an object.
    pub(super) fn of_object(&self, object: &Value) -> Result<&ApiResource, TraceFailure> {
        let api_version = object.api_version();
        let kind = object.kind();

        let found =
            self.0.iter().find(|resource| resource.api_version == api_version && resource.kind == kind);
        found.ok_or_else(|| TraceFailure::UnknownResource(format!("kind {kind:?} in {api_version:?}")))
    }

    /// The resource with a name as kubectl takes it: `deployments`, `Deployment`, `deploy` or `deploy.apps`.
    pub(super) fn named(&self, text: &str) -> Result<&ApiResource, TraceFailure> {
        let lower_case = text.to_lowercase();
        let (name, group) = lower_case.split_once('.').unwrap_or((&lower_case, ""));

        let mut in_group = self.0.iter().filter(|resource| group.is_empty() || resource.group == group);
        let found = in_group.find(|resource| {
            resource.plural == name || resource.other_names.iter().any(|other| other == name)
        });
        found.ok_or_else(|| TraceFailure::UnknownResource(format!("resource {text:?}")))
    }
}

impl ApiResource {
    fn read(group: &Value, version: &Value, resource: &Value) -> ApiResource {
        let group = group.name();
        let version = version.text_at(&["version"]);
        let other_names = resource.texts_at(&["shortNames"]).chain([resource.text_at(&["singularResource"])]);

        ApiResource {
            group: group.to_owned(),
            api_version: if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") },
            kind: resource.text_at(&["responseKind", "kind"]).to_owned(),
            plural: resource.text_at(&["resource"]).to_owned(),
            other_names: other_names.map(str::to_owned).collect(),
            is_namespaced: resource.text_at(&["scope"]) == "Namespaced",
        }
    }
}
