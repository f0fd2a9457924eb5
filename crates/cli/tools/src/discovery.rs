//! The resources of a server, from aggregated discovery.

use crate::api_client::{ApiClient, ApiError};
use crate::manifests::Manifest;
use http::Request;
use http::header::ACCEPT;
use pintle_catalog::catalog;
use pintle_command::terminal::printable;
use pintle_meta::value::parse;
use pintle_meta::{GroupResource, Object, Value};
use pintle_schema::resource::Scope;
use std::collections::HashSet;

const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/// The server has no such resource or kind.
#[derive(Debug, thiserror::Error)]
#[error("{problem}\nhelp: {help}")]
pub(crate) struct UnknownResource {
    problem: String,
    help: String,
}

#[derive(Default)]
pub(crate) struct Discovery {
    /// In the server's order of preference.
    resources: Vec<ApiResource>,
    /// APIServices whose resources the server does not know.
    unavailable: Vec<String>,
}

/// A resource in one version.
pub(crate) struct ApiResource {
    group: String,
    /// Group and version.
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) plural: String,
    singular: String,
    short_names: Vec<String>,
    pub(crate) is_namespaced: bool,
    /// Whether it can be listed and deleted, as the garbage collector needs.
    is_collected: bool,
}

impl Discovery {
    pub(crate) async fn read(client: &ApiClient) -> Result<Discovery, ApiError> {
        let mut discovery = Discovery::default();
        for path in ["/api", "/apis"] {
            let body = client.body(Request::get(path).header(ACCEPT, AGGREGATED)).await?;
            let document = parse(&body).map_err(|error| client.failed(error))?;
            for group in document.items_at(&["items"]) {
                discovery.add(group);
            }
        }
        Ok(discovery)
    }

    /// The built-in resources, for a command that has no server to ask.
    pub(crate) fn built_in() -> Discovery {
        let stored =
            catalog().resources().iter().filter_map(|resource| Some((resource, resource.storage.as_ref()?)));
        let resources = stored.map(|(resource, storage)| ApiResource {
            group: resource.group.to_string(),
            api_version: format!("{}/{}", resource.group, storage.kind.version)
                .trim_start_matches('/')
                .to_owned(),
            kind: resource.names.kind.to_string(),
            plural: resource.names.plural.to_string(),
            singular: resource.names.singular.to_string(),
            short_names: resource.names.short_names.iter().map(ToString::to_string).collect(),
            is_namespaced: resource.scope == Scope::Namespaced,
            is_collected: true,
        });
        Discovery { resources: resources.collect(), unavailable: Vec::new() }
    }

    fn add(&mut self, group: &Value) {
        for version in group.items_at(&["versions"]) {
            let listed = version.items_at(&["resources"]);
            self.resources.extend(listed.iter().map(|resource| ApiResource::read(group, version, resource)));

            if listed.is_empty() && version.text_at(&["freshness"]) == "Stale" {
                self.unavailable.push(format!("{}.{}", version.text_at(&["version"]), group.name()));
            }
        }
    }

    /// The resources whose objects the garbage collector deletes, each in its preferred version. It ignores Events.
    pub(crate) fn collected(&self) -> impl Iterator<Item = &ApiResource> {
        let mut seen = HashSet::from(["events".to_owned(), "events.events.k8s.io".to_owned()]);
        self.resources
            .iter()
            .filter(move |resource| resource.is_collected && seen.insert(resource.full_name()))
    }

    /// The resource of an object.
    pub(crate) fn of_manifest(&self, manifest: &Manifest) -> Result<&ApiResource, UnknownResource> {
        let api_version = manifest.object.api_version();
        let kind = manifest.object.kind();

        let of_kind = || self.resources.iter().filter(|resource| resource.kind.eq_ignore_ascii_case(kind));
        if let Some(found) =
            of_kind().find(|resource| resource.api_version == api_version && resource.kind == kind)
        {
            return Ok(found);
        }

        let problem = format!("{}: the server has no kind {kind:?} in {api_version:?}", manifest.location);
        let help = match of_kind().next() {
            Some(similar) => {
                format!("it has the kind {:?} in {:?}; use these", similar.kind, similar.api_version)
            }
            None => self.help_for_unknown(),
        };
        Err(UnknownResource { problem, help })
    }

    /// The resource of a kind in this version, or else in another one of its group.
    pub(crate) fn of_kind(&self, api_version: &str, kind: &str) -> Option<&ApiResource> {
        let group = api_version.split_once('/').map_or("", |(group, _)| group);
        let versions =
            self.resources.iter().filter(|resource| resource.group == group && resource.kind == kind);
        versions.min_by_key(|resource| resource.api_version != api_version)
    }

    /// The resource with a name as kubectl takes it: `deployments`, `Deployment`, `deploy`, `deploy.apps`,
    /// `deploy.v1.apps`, or with the start of its group, `netpol.networking`.
    ///
    /// Upstream: restmapper.shortcutExpander.expandResourceShortcut
    pub(crate) fn named(&self, text: &str) -> Result<&ApiResource, UnknownResource> {
        let lower_case = text.to_lowercase();
        let (name, group) = lower_case.split_once('.').unwrap_or((&lower_case, ""));

        // A full name comes first, so that no short name hides the resource of another group.
        let in_group = || self.resources.iter().filter(|resource| resource.is_in(group));
        let similar_groups = || self.resources.iter().filter(|resource| resource.group.starts_with(group));
        let found = in_group()
            .find(|resource| resource.has_full_name(name))
            .or_else(|| in_group().find(|resource| resource.has_short_name(name)))
            .or_else(|| similar_groups().find(|resource| resource.has_full_name(name)))
            .or_else(|| similar_groups().find(|resource| resource.has_short_name(name)));
        if let Some(found) = found {
            return Ok(found);
        }

        let help = if text.contains(',') {
            "name one resource: `pintle trace get pods web`".to_owned()
        } else {
            self.help_for_unknown()
        };
        Err(UnknownResource { problem: format!("the server has no resource {text:?}"), help })
    }

    fn help_for_unknown(&self) -> String {
        let help =
            "`kubectl api-resources` lists what it has; a custom resource needs its CustomResourceDefinition";
        if self.unavailable.is_empty() {
            return help.to_owned();
        }

        let names = printable(&self.unavailable.join(" "));
        format!(
            "{help}\nhelp: or it belongs to an unavailable API; see `kubectl describe apiservice {names}`"
        )
    }
}

impl ApiResource {
    fn read(group: &Value, version: &Value, resource: &Value) -> ApiResource {
        let group = group.name();
        let version = version.text_at(&["version"]);

        ApiResource {
            group: group.to_owned(),
            api_version: if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") },
            kind: resource.text_at(&["responseKind", "kind"]).to_owned(),
            plural: resource.text_at(&["resource"]).to_owned(),
            singular: resource.text_at(&["singularResource"]).to_owned(),
            short_names: resource.texts_at(&["shortNames"]).map(str::to_owned).collect(),
            is_collected: ["list", "delete"]
                .into_iter()
                .all(|verb| resource.items_at(&["verbs"]).contains(&verb.into())),
            is_namespaced: resource.text_at(&["scope"]) == "Namespaced",
        }
    }

    /// `deployments.apps`, or `pods`.
    pub(crate) fn full_name(&self) -> String {
        GroupResource::new(self.group.as_str(), self.plural.as_str()).to_string()
    }

    /// `group` may begin with a version: `v1.apps`, or `v1.` for the core group. Without one, any group will do.
    fn is_in(&self, group: &str) -> bool {
        let has_api_version = match group.split_once('.') {
            Some((version, "")) => self.api_version == version,
            Some((version, rest)) => self.api_version == format!("{rest}/{version}"),
            None => false,
        };
        group.is_empty() || self.group == group || has_api_version
    }

    /// `name` is in lower case. An extension server may list no singular name, so the kind counts too.
    fn has_full_name(&self, name: &str) -> bool {
        let is_singular = self.singular == name || self.kind.eq_ignore_ascii_case(name);
        !name.is_empty() && (self.plural == name || is_singular)
    }

    fn has_short_name(&self, name: &str) -> bool {
        self.short_names.iter().any(|short_name| short_name == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Group, version and plural of the resource with this name.
    fn resolve(name: &str) -> Option<String> {
        let resource = |group: &str, plural: &str, kind: &str, short_name: &str| ApiResource {
            is_collected: true,
            group: group.to_owned(),
            api_version: format!("{group}/v1").trim_start_matches('/').to_owned(),
            kind: kind.to_owned(),
            plural: plural.to_owned(),
            singular: String::new(),
            short_names: vec![short_name.to_owned()],
            is_namespaced: true,
        };
        let resources = vec![
            resource("", "pods", "Pod", "po"),
            resource("networking.k8s.io", "networkpolicies", "NetworkPolicy", "netpol"),
            resource("example.com", "netpols", "Netpol", "po"),
        ];

        let discovery = Discovery { resources, unavailable: Vec::new() };
        let found = discovery.named(name).ok()?;
        Some(format!("{} {}", found.api_version, found.plural))
    }

    #[test]
    fn names_are_resolved_as_in_kubectl() {
        for (name, expected) in [
            ("po", "v1 pods"),
            ("Pod", "v1 pods"),
            ("po.v1.", "v1 pods"),
            ("po.example.com", "example.com/v1 netpols"),
            ("netpol", "example.com/v1 netpols"),
            ("netpol.networking", "networking.k8s.io/v1 networkpolicies"),
            ("networkpolicies.networking", "networking.k8s.io/v1 networkpolicies"),
            ("netpol.v1.networking.k8s.io", "networking.k8s.io/v1 networkpolicies"),
        ] {
            assert_eq!(resolve(name).as_deref(), Some(expected), "{name}");
        }

        for unknown in ["", "p", "pods.apps", "po.v2.", "pods,netpol"] {
            assert_eq!(resolve(unknown), None, "{unknown}");
        }
    }
}
