//! Resources and schemas in the OpenAPI v2 document of kube-apiserver.

use crate::tree;
use pintle_meta::{Object, Value};
use std::collections::HashMap;

const KIND: &str = "x-kubernetes-group-version-kind";

#[derive(Clone)]
pub(super) struct Resource {
    /// Path of the collection, with `{namespace}` if it has one.
    pub(super) collection: String,
    /// Subresources that can be updated.
    pub(super) subresources: Vec<String>,
    pub(super) schema: Value,
}

pub(super) struct OpenApi {
    /// By the text of their `$ref`.
    definitions: HashMap<String, Value>,
    /// Number of scalar fields in each definition, at any depth.
    sizes: HashMap<String, usize>,
    /// By apiVersion and kind.
    resources: HashMap<(String, String), Resource>,
}

impl OpenApi {
    pub(super) fn new(document: &Value) -> OpenApi {
        let mut openapi =
            OpenApi { definitions: HashMap::new(), sizes: HashMap::new(), resources: HashMap::new() };
        let mut schemas = HashMap::new();
        for (name, schema) in tree::children(&document["definitions"]) {
            openapi.definitions.insert(format!("#/definitions/{name}"), schema.clone());
            schemas.extend(schema.items_at(&[KIND]).iter().map(|kind| (type_of(kind), schema)));
        }
        for (name, _) in tree::children(&document["definitions"]) {
            openapi.measure(&format!("#/definitions/{name}"));
        }

        let paths = tree::children(&document["paths"]);
        for (collection, operations) in paths.iter().filter(|(path, _)| !path.contains("{name}")) {
            let kind = type_of(&operations["post"][KIND]);
            let Some(&schema) = schemas.get(&kind) else { continue };

            let prefix = format!("{collection}/{{name}}/");
            let updatable = paths.iter().filter(|(_, operations)| operations.get("put").is_some());
            let subresources = updatable.filter_map(|(path, _)| path.strip_prefix(&prefix));
            // A proxy would connect to the address in a generated object.
            let subresources =
                subresources.filter(|name| !name.starts_with("proxy")).map(str::to_owned).collect();
            let resource = Resource { collection: collection.clone(), subresources, schema: schema.clone() };
            openapi.resources.insert(kind, resource);
        }
        openapi
    }

    pub(super) fn has_kind(&self, kind: &str) -> bool {
        self.resources.keys().any(|(_, served)| served == kind)
    }

    pub(super) fn resource(&self, object: &Value) -> Option<Resource> {
        self.resources.get(&(object.api_version().to_owned(), object.kind().to_owned())).cloned()
    }

    /// The definition that a schema refers to, or else the schema itself.
    pub(super) fn resolve<'a>(&'a self, schema: &'a Value) -> &'a Value {
        self.definitions.get(schema.text_at(&["$ref"])).unwrap_or(schema)
    }

    /// Number of scalar fields of the definition in a schema; 1 if it has none.
    pub(super) fn size(&self, schema: &Value) -> usize {
        self.sizes.get(reference(schema)).copied().unwrap_or(1)
    }

    fn measure(&mut self, name: &str) -> usize {
        if let Some(size) = self.sizes.get(name) {
            return *size;
        }
        let Some(schema) = self.definitions.get(name).cloned() else { return 1 };

        // Ends the recursion of a definition that contains itself.
        self.sizes.insert(name.to_owned(), 1);
        let fields = tree::children(&schema["properties"]);
        let size = fields.iter().map(|(_, field)| self.measure(reference(field))).sum::<usize>().max(1);
        self.sizes.insert(name.to_owned(), size);
        size
    }
}

/// `$ref` of a schema, or of its items.
fn reference(schema: &Value) -> &str {
    schema.get("items").unwrap_or(schema).text_at(&["$ref"])
}

/// apiVersion and kind.
fn type_of(kind: &Value) -> (String, String) {
    let api_version = format!("{}/{}", kind.text_at(&["group"]), kind.text_at(&["version"]));
    (api_version.trim_start_matches('/').to_owned(), kind.text_at(&["kind"]).to_owned())
}
