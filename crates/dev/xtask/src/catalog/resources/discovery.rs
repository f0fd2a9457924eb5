//! Resources as `api/discovery` of a checkout lists them. Upstream records it with all API versions on.

use crate::catalog::types::ApiPackage;
use crate::catalog::{group_version, read_json};
use crate::failure::Failure;
use crate::go::Checkout;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pintle_meta::Value;
use sha2::{Digest, Sha256};
use std::fmt;
use std::path::Path;

/// All groups and resources.
pub(in crate::catalog) struct Discovery {
    /// Groups in the order of discovery, core ("") first, each with its versions, the preferred one first.
    pub(super) groups: Vec<(String, Vec<String>)>,
    /// Sorted by group and plural.
    pub(in crate::catalog) resources: Vec<Resource>,
    /// API versions, as `GROUP/VERSION`, that upstream serves and that are missing here.
    left_out: Vec<String>,
}

pub(in crate::catalog) struct Resource {
    pub(in crate::catalog) group: String,
    pub(in crate::catalog) plural: String,
    pub(in crate::catalog) kind: String,
    pub(in crate::catalog) is_namespaced: bool,
    pub(super) singular: String,
    pub(super) short_names: String,
    pub(super) categories: String,
    pub(in crate::catalog) stored_as: Option<Kind>,
    /// The preferred one first; never empty.
    pub(in crate::catalog) versions: Vec<Version>,
}

pub(in crate::catalog) struct Version {
    pub(in crate::catalog) name: String,
    pub(super) verbs: String,
    pub(super) subresources: Vec<Subresource>,
}

pub(super) struct Subresource {
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) verbs: String,
}

#[derive(Clone)]
pub(in crate::catalog) struct Kind {
    pub(in crate::catalog) group: String,
    pub(in crate::catalog) version: String,
    pub(in crate::catalog) name: String,
}

impl Kind {
    fn new(group: &str, version: &str, name: &str) -> Kind {
        Kind { group: group.to_owned(), version: version.to_owned(), name: name.to_owned() }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}", group_version(&self.group, &self.version), self.name)
    }
}

impl Resource {
    /// `apps deployments`, `core pods`
    pub(super) fn name(&self) -> String {
        format!("{} {}", group_word(&self.group), self.plural)
    }
}

/// Name of a group in the tables.
pub(super) fn group_word(group: &str) -> &str {
    if group.is_empty() { "core" } else { group }
}

impl Discovery {
    /// Whether upstream serves this `GROUP/VERSION`, and the input says that it is not implemented.
    pub(in crate::catalog) fn has_left_out(&self, api_version: &str) -> bool {
        self.left_out.iter().any(|known| known == api_version)
    }

    /// Kinds of all resources and subresources, and those that they are stored as.
    pub(in crate::catalog) fn kinds(&self) -> Vec<Kind> {
        let mut kinds = Vec::new();
        for resource in &self.resources {
            kinds.extend(resource.stored_as.clone());
            for version in &resource.versions {
                kinds.push(Kind::new(&resource.group, &version.name, &resource.kind));
                kinds.extend(version.subresources.iter().map(|sub| sub.kind.clone()));
            }
        }
        kinds
    }
}

/// Reads the documents, except those of the API versions `unimplemented`.
pub(in crate::catalog) fn discover(
    checkout: &Checkout,
    packages: &[ApiPackage],
    unimplemented: &[&str],
) -> Result<Discovery, Failure> {
    let directory = checkout.root().join("api/discovery");
    let mut groups = vec![(String::new(), vec!["v1".to_owned()])];
    let mut left_out = Vec::new();
    for group in read_json(&directory.join("apis.json"))?.items_at(&["groups"]) {
        let name = group.text_at(&["name"]);
        let mut versions = Vec::new();
        for version in group.items_at(&["versions"]).iter().map(|entry| entry.text_at(&["version"])) {
            let api_version = group_version(name, version);
            if unimplemented.contains(&api_version.as_str()) {
                left_out.push(api_version);
            } else {
                versions.push(version.to_owned());
            }
        }
        groups.push((name.to_owned(), versions));
    }

    let mut resources: Vec<Resource> = Vec::new();
    let group_versions =
        groups.iter().flat_map(|(group, versions)| versions.iter().map(move |version| (group, version)));
    for (group, version) in group_versions {
        let prefix = if group.is_empty() { "api".to_owned() } else { format!("apis__{group}") };
        let path = directory.join(format!("{prefix}__{version}.json"));
        let document = read_json(&path)?;

        let entries = document.items_at(&["resources"]);
        for entry in entries.iter().filter(|entry| !entry.text_at(&["name"]).contains('/')) {
            let plural = entry.text_at(&["name"]);
            let subresources = entries.iter().filter_map(|sub| subresource(sub, plural, group, version));
            let version = Version {
                name: version.clone(),
                verbs: list(entry, "verbs"),
                subresources: subresources.collect(),
            };

            match resources.iter_mut().find(|known| known.group == *group && known.plural == plural) {
                Some(known) => known.versions.push(version),
                None => resources.push(Resource {
                    group: group.clone(),
                    plural: plural.to_owned(),
                    kind: entry.text_at(&["kind"]).to_owned(),
                    is_namespaced: entry["namespaced"].as_bool() == Some(true),
                    singular: entry.text_at(&["singularName"]).to_owned(),
                    short_names: list(entry, "shortNames"),
                    categories: list(entry, "categories"),
                    stored_as: stored_as(entry, packages, &path)?,
                    versions: vec![version],
                }),
            }
        }
    }
    resources.sort_by_key(Resource::name);
    Ok(Discovery { groups, resources, left_out })
}

fn subresource(entry: &Value, plural: &str, group: &str, version: &str) -> Option<Subresource> {
    let name = entry.text_at(&["name"]).strip_prefix(plural)?.strip_prefix('/')?;
    let kind = match entry.text_at(&["version"]) {
        "" => Kind::new(group, version, entry.text_at(&["kind"])),
        other => Kind::new(entry.text_at(&["group"]), other, entry.text_at(&["kind"])),
    };
    Some(Subresource { name: name.to_owned(), kind, verbs: list(entry, "verbs") })
}

/// Discovery has only a hash of the storage version, so each version that has the kind is tried.
fn stored_as(entry: &Value, packages: &[ApiPackage], path: &Path) -> Result<Option<Kind>, Failure> {
    let Some(wanted) = entry.get("storageVersionHash").and_then(Value::as_str) else { return Ok(None) };
    let name = entry.text_at(&["kind"]);

    let mut versions = packages.iter().filter(|package| package.kinds.contains_key(name));
    let found =
        versions.find(|package| storage_version_hash(&package.group, &package.version, name) == wanted);
    let found =
        found.ok_or_else(|| Failure::file(path, format!("no version of {name} has the hash {wanted}")))?;
    Ok(Some(Kind::new(&found.group, &found.version, name)))
}

/// Upstream: discovery.StorageVersionHash
fn storage_version_hash(group: &str, version: &str, kind: &str) -> String {
    STANDARD.encode(&Sha256::digest(format!("{group}/{version}/{kind}"))[..8])
}

fn list(entry: &Value, key: &str) -> String {
    entry.texts_at(&[key]).collect::<Vec<_>>().join(",")
}
