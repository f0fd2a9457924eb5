//! `/debug/copy`: what the copy of a cluster has, and how it differs from the original. `pintle dev` prints this text.

use super::{not_found, only_get};
use crate::request::read::all_objects;
use crate::server::{SERVER_PREFIXES, Server};
use pintle_auth::Authorized;
use pintle_meta::{Object, Status, Value};
use pintle_resources::{
    API_EXTENSIONS_GROUP, API_REGISTRATION_GROUP, CRD_PLURAL, ClusterServices, storage_status,
};
use pintle_storage::{ClusterIndex, KeyRange, RangeRequest, Revision};
use pintle_transport::{Response, response};
use pintle_watchcache::Freshness;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

const ADMISSION_GROUP: &str = "admissionregistration.k8s.io";
/// The number of resources whose objects are counted by name.
const LARGEST: usize = 8;

/// Returns a line for each server of an object that the copy does not connect to.
type Describe = fn(&ClusterServices, &Value) -> Vec<String>;

/// The resources whose objects name a server.
const NAMING_SERVERS: [(&str, &str, Describe); 4] = [
    (ADMISSION_GROUP, "mutatingwebhookconfigurations", skipped_webhooks),
    (ADMISSION_GROUP, "validatingwebhookconfigurations", skipped_webhooks),
    (API_EXTENSIONS_GROUP, CRD_PLURAL, unconvertible_versions),
    (API_REGISTRATION_GROUP, "apiservices", unavailable_extension),
];

/// The path exists only on a copy.
///
/// # Errors
/// Those of storage.
pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    if server.config.copy.is_none() {
        return Ok(not_found());
    }
    only_get(&request.received.head)?;

    let revision = server.storage.clusters.main().revision().await.map_err(|error| storage_status(&error))?;
    let mut lines = contents(&server, revision).await?;
    lines.push(
        "It connects to no server that its objects name, unless --allow-address names that server."
            .to_owned(),
    );
    for (group, plural, describe) in NAMING_SERVERS {
        let Some(endpoint) = server.served().preferred(group, plural) else { continue };
        match all_objects(&server, &endpoint, Freshness::Latest).await {
            Ok(objects) => {
                let services = server.apis.aggregation.services();
                lines.extend(objects.iter().flat_map(|object| describe(services, object)));
            }
            Err(status) => lines.push(format!("  The {plural} can't be read: {status}")),
        }
    }

    if server.storage.encryption.has_met_undecryptable() {
        lines.push(
            "Reading encrypted objects needs these keys in `-- --encryption-provider-config=FILE`:"
                .to_owned(),
        );
        let missing = server.storage.encryption.missing_keys(ClusterIndex::MAIN, revision).await;
        lines.extend(missing.map_err(|error| storage_status(&error))?.iter().map(|key| format!("  {key}")));
    }
    Ok(response::text(200, lines.join("\n") + "\n"))
}

async fn contents(server: &Server, revision: Revision) -> Result<Vec<String>, Status> {
    let served = server.served();
    let mut names = BTreeMap::new();
    for version in served.groups().flat_map(|group| &group.versions) {
        for (resource, _) in &version.resources {
            if let Some(storage) = &resource.storage {
                names.entry(format!("{}/", storage.prefix)).or_insert(resource.group_resource());
            }
        }
    }

    let mut counts = Vec::new();
    for (prefix, name) in names {
        counts.push((count_keys(server, &prefix, revision).await?, name));
    }
    counts.retain(|(count, _)| *count > 0);
    counts.sort_by_key(|(count, _)| Reverse(*count));
    let objects: u64 = counts.iter().map(|(count, _)| count).sum();

    let mut lines =
        vec![format!("The copy has {objects} objects of {} resources. The largest are:", counts.len())];
    lines.extend(counts.iter().take(LARGEST).map(|(count, name)| format!("{count:9} {name}")));

    let mut others = count_keys(server, "", revision).await?.saturating_sub(objects);
    for prefix in SERVER_PREFIXES {
        others = others.saturating_sub(count_keys(server, prefix, revision).await?);
    }
    if others > 0 {
        lines.push(format!("Keys that belong to no served resource: {others}."));
    }
    Ok(lines)
}

async fn count_keys(server: &Server, prefix: &str, revision: Revision) -> Result<u64, Status> {
    let range = KeyRange::prefix(format!("{}{prefix}", server.config.storage_prefix));
    let counted =
        server.storage.clusters.main().range(RangeRequest::new(range).count_only().at(revision)).await;
    Ok(counted.map_err(|error| storage_status(&error))?.count)
}

fn skipped_webhooks(services: &ClusterServices, configuration: &Value) -> Vec<String> {
    let lines = configuration.items_at(&["webhooks"]).iter().filter_map(|webhook| {
        let address = services.refused_address(&webhook["clientConfig"])?;
        Some(format!("  {address}: the admission webhook {} is skipped", webhook.text_at(&["name"])))
    });
    lines.collect()
}

fn unconvertible_versions(services: &ClusterServices, crd: &Value) -> Vec<String> {
    let versions =
        Vec::from_iter(crd.items_at(&["spec", "versions"]).iter().map(|version| version.text_at(&["name"])));
    match services.refused_address(&crd["spec"]["conversion"]["webhook"]["clientConfig"]) {
        Some(address) if versions.len() > 1 => vec![format!(
            "  {address}: {} can't be converted between {}; they are stored as {}",
            crd.name(),
            versions.join(" and "),
            Vec::from_iter(crd.texts_at(&["status", "storedVersions"])).join(" or "),
        )],
        _ => Vec::new(),
    }
}

fn unavailable_extension(services: &ClusterServices, api_service: &Value) -> Vec<String> {
    match services.refused_address(&api_service["spec"]) {
        Some(address) => vec![format!(
            "  {address}: the APIService {} is unavailable, and blocks the deletion of namespaces",
            api_service.name()
        )],
        None => Vec::new(),
    }
}
