//! Properties that the OpenAPI document of a checkout has: kinds of shared types, unions, and subresources that are
//! not documents.

use super::merged::Merged;
use super::releases::Release;
use super::resources::{Resource, Version};
use super::{capitalized, group_version, is_stable, read_json};
use crate::failure::Failure;
use crate::go::Checkout;
use pintle_meta::value::Value;
use std::collections::BTreeSet;
use std::fmt::Write;

/// Generates the table.
pub(super) fn make(releases: &[Release<'_>]) -> String {
    let mut merged = Merged::default();
    for release in releases {
        merged.add(&facts(&release.published), release.version);
    }
    merged.to_string()
}

/// Shared types, unions, and the group versions that register the shared types.
fn facts(published: &Published) -> String {
    let mut text = String::new();
    for (name, definition) in published.definitions() {
        if kinds_of(definition).len() > 1 {
            let _ = writeln!(text, "everywhere {name}");
        }
        if name.rsplit('.').nth(1).is_some_and(is_stable) {
            for union in definition.items_at(&["x-kubernetes-unions"]) {
                let _ = writeln!(text, "union {name} {}", union_words(union));
            }
        }
    }

    let shared =
        published.definitions().map(|(_, definition)| kinds_of(definition)).filter(|kinds| kinds.len() > 1);
    let known: BTreeSet<(&str, &str)> =
        shared.flatten().map(|kind| (kind.text_at(&["group"]), kind.text_at(&["version"]))).collect();
    for (group, version) in known {
        let _ = writeln!(text, "known {}", group_version(group, version));
    }
    text
}

/// OpenAPI v2 document of a server with all API versions.
pub(super) struct Published(Value);

impl Published {
    pub(super) fn read(checkout: &Checkout) -> Result<Published, Failure> {
        let path = checkout.root().join("api/openapi-spec/swagger.json");
        let document = read_json(&path)?;
        if document["definitions"].is_empty() || document["paths"].is_empty() {
            return Err(Failure::file(&path, "has no definitions or no paths"));
        }
        Ok(Published(document))
    }

    /// Protocol of a subresource, as a suffix of its line; "" for documents.
    pub(super) fn access(&self, resource: &Resource, version: &Version, sub: &str) -> String {
        let path = format!("{}/{sub}", item_path(resource, version));
        let Some(get) = self.0.at(&["paths", &path, "get"]) else { return String::new() };

        if get.text_at(&["x-kubernetes-action"]) == "connect" {
            let has_subpath = self.0.at(&["paths", &format!("{path}/{{path}}")]).is_some();
            return if has_subpath { " connect=subpath" } else { " connect" }.to_owned();
        }
        if get.texts_at(&["produces"]).any(|media| media == "text/plain") {
            let api_version = group_version(&resource.group, &version.name);
            return format!(" text={api_version}/{}{}Options", resource.kind, capitalized(sub));
        }
        String::new()
    }

    /// Whether the document says that a successful delete returns a Status.
    pub(super) fn deletes_to_status(&self, resource: &Resource) -> bool {
        let item = item_path(resource, &resource.versions[0]);
        self.0.text_at(&["paths", &item, "delete", "responses", "200", "schema", "$ref"]).ends_with(".Status")
    }

    fn definitions(&self) -> impl Iterator<Item = (&str, &Value)> {
        let all = self.0["definitions"].as_map().into_iter().flat_map(|map| map.iter());
        all.map(|(name, definition)| (name.as_str(), definition))
    }
}

fn kinds_of(definition: &Value) -> &[Value] {
    definition.items_at(&["x-kubernetes-group-version-kind"])
}

/// Path of a single object.
fn item_path(resource: &Resource, version: &Version) -> String {
    let root = if resource.group.is_empty() { "api" } else { "apis" };
    let api_version = group_version(&resource.group, &version.name);
    let namespaces = if resource.is_namespaced { "/namespaces/{namespace}" } else { "" };
    format!("/{root}/{api_version}{namespaces}/{}/{{name}}", resource.plural)
}

/// Union as text: `type localhostProfile=LocalhostProfile`; `-` without a discriminator.
fn union_words(union: &Value) -> String {
    let mut words = match union.text_at(&["discriminator"]) {
        "" => "-".to_owned(),
        field => field.to_owned(),
    };
    let members = union["fields-to-discriminateBy"].as_map().into_iter().flat_map(|map| map.iter());
    for (field, value) in members {
        let _ = write!(words, " {field}={}", value.as_str().unwrap_or_default());
    }
    words
}
