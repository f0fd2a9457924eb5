//! API discovery, in two formats: unaggregated, with a document for each group and version, and aggregated
//! (apidiscovery.k8s.io), with everything below `/api` or `/apis` in one document with an ETag.

mod aggregated;
mod legacy;
mod listing;
#[cfg(test)]
mod tests;

use super::known_apis::{self, KnownApis};
use super::{not_found, only_get, peers};
use crate::request::respond::{self, DISCOVERY};
use crate::server::Server;
use http::request::Parts;
use pintle_auth::Authorized;
use pintle_meta::{GroupVersion, Status, Value};
use pintle_resources::ServedResources;
use pintle_transport::Response;
use std::sync::Arc;

/// Parsed discovery path.
enum DiscoveryPath<'a> {
    /// `/api`
    CoreVersions,
    /// `/apis`
    Groups,
    /// `/apis/GROUP`
    Group(&'a str),
    /// `/api/VERSION`, `/apis/GROUP/VERSION`
    Resources(&'a str, &'a str),
}

/// Responds to a path below `/api` or `/apis`; 404 if it is not a discovery path.
///
/// # Errors
/// 404 for an unknown version, 405, 406, and 503 while the response could lack resources.
pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    let head = &request.received.head;
    let path = request.received.info.path.as_str();
    let Some(parsed) = DiscoveryPath::of(path) else { return Ok(not_found()) };

    let apis = KnownApis::of(&server)?;
    if let Some(name) = parsed.missing_in(&apis.served)
        && let Some(peer) = peers::of(&server, &request, || name)?
    {
        return Box::pin(peers::proxy(server, peer, request)).await;
    }

    let incomplete = apis.incomplete_versions();
    let KnownApis { served, api_services } = apis;
    let listed = || listing::listed_groups(&served, &api_services, &incomplete);

    match parsed {
        // kube-aggregator serves these two for every method, and its routes do not check media types.
        DiscoveryPath::Group(name) => match listed().iter().find(|group| group.name == name) {
            Some(group) => document_response(head, &legacy::group(group, true)),
            None => Ok(not_found()),
        },
        DiscoveryPath::Groups => {
            if !path.ends_with('/')
                && let Some(accepted) = aggregated::wanted(head, server.config.feature_gates)
            {
                let groups = listing::in_aggregated_order(listed(), &api_services);
                return Ok(aggregated::respond(&groups, false, &server.apis.peers, &accepted, head));
            }
            document_response(head, &legacy::groups(&listed()))
        }
        DiscoveryPath::CoreVersions => {
            only_get(head)?;
            DISCOVERY.check(head)?;

            if let Some(accepted) = aggregated::wanted(head, server.config.feature_gates) {
                return Ok(aggregated::respond(&listed(), true, &server.apis.peers, &accepted, head));
            }
            let address = server.config.external_address(server.network.address.port());
            document_response(head, &legacy::core(&served, &address))
        }
        DiscoveryPath::Resources(group, version) => {
            if incomplete.contains(&GroupVersion::new(group, version)) {
                return Err(known_apis::unreadable(group, version));
            }
            resource_list(&served, head, group, version)
        }
    }
}

fn resource_list(
    served: &ServedResources,
    head: &Parts,
    name: &str,
    version: &str,
) -> Result<Response, Status> {
    let Some(group) = served.published_groups().find(|group| group.name == name) else {
        return Ok(not_found());
    };
    let version = match group.version(version) {
        Some(version) => version,
        None if group.is_custom() => return Ok(not_found()),
        None => return Err(Status::no_such_path()),
    };

    only_get(head)?;
    DISCOVERY.check(head)?;
    document_response(head, &legacy::resources(name, version))
}

impl<'a> DiscoveryPath<'a> {
    fn of(path: &'a str) -> Option<DiscoveryPath<'a>> {
        let parts: Vec<&str> = path.strip_prefix('/')?.trim_end_matches('/').split('/').collect();
        match parts[..] {
            ["api"] => Some(DiscoveryPath::CoreVersions),
            ["apis"] => Some(DiscoveryPath::Groups),
            ["api", version] => Some(DiscoveryPath::Resources("", version)),
            ["apis", group] => Some(DiscoveryPath::Group(group)),
            ["apis", group, version] => Some(DiscoveryPath::Resources(group, version)),
            _ => None,
        }
    }

    /// Name of the group or version in the path, if it is not among `served`.
    fn missing_in(&self, served: &ServedResources) -> Option<String> {
        match *self {
            DiscoveryPath::Group(group) if served.group(group).is_none() => Some(group.to_owned()),
            DiscoveryPath::Resources(group, version) => {
                let is_served = served.group(group).is_some_and(|group| group.version(version).is_some());
                if is_served { None } else { Some(format!("{group}/{version}")) }
            }
            _ => None,
        }
    }
}

fn document_response(head: &Parts, document: &Value) -> Result<Response, Status> {
    let negotiated = respond::negotiate_plain(head)?;
    Ok(respond::document(200, &negotiated, document))
}
