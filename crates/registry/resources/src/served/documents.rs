//! OpenAPI documents of the served resources. Each is generated at its first request, then cached as bytes. A
//! change of custom resources replaces only the documents that it affects, and in those only its own part.

use super::document_parts::{Descriptions, Part, assemble, merge_v2, with_placeholders};
use super::{Group, ServedVersion};
use aws_lc_rs::digest::{Context, SHA512};
use bytes::Bytes;
use pintle_catalog::custom::{WithCustom, published};
use pintle_catalog::{OpenApiTypes, openapi_types};
use pintle_meta::value::to_json;
use pintle_meta::{KubernetesVersion, Str, Value};
use pintle_schema::Resource;
use pintle_schema::openapi::proto::{self, Form};
use pintle_schema::openapi::{Api, v2_document, v3_document, v3_index, v3_names};
use pintle_watchcache::CacheSize;
use std::collections::{BTreeMap, HashMap};
use std::slice;
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

/// OpenAPI documents of one set of served resources and extension servers. A change of either makes a new value.
#[derive(Debug)]
pub struct Documents {
    v2: OnceLock<Document>,
    index: OnceLock<Document>,
    /// Served built-in resources.
    resources: Arc<[Arc<Resource>]>,
    /// Their OpenAPI v3 documents, by name.
    built_in: Arc<BTreeMap<String, OnceLock<Document>>>,
    built_in_v2: Arc<OnceLock<BuiltInV2>>,
    /// Versions of custom resources, by the names of their documents.
    custom: BTreeMap<String, ServedVersion>,
    /// Parts of all resources in `custom`, by their addresses.
    custom_parts: HashMap<usize, Arc<CustomParts>>,
    /// Documents of extension servers, by the names of those of version 3.
    extensions: Arc<BTreeMap<String, ExtensionDocuments>>,
    /// Kubernetes version in the `info` of the documents.
    release: Str,
    version: KubernetesVersion,
    made: SystemTime,
}

/// OpenAPI documents of one version of an extension server.
#[derive(Clone, Debug, Default)]
pub struct ExtensionDocuments {
    /// Document of version 2, with only the paths of this version.
    pub v2: Option<Arc<Value>>,
    /// Document of version 3.
    pub v3: Option<Arc<Document>>,
}

/// OpenAPI document in both of its encodings.
#[derive(Debug)]
pub struct Document {
    /// Chunks of compact JSON.
    pub json: Arc<[Bytes]>,
    /// Chunks of the protobuf encoding of gnostic.
    pub protobuf: Arc<[Bytes]>,
    /// Upper-case hexadecimal SHA-512 of the JSON, or of everything on which it depends.
    pub hash: String,
}

/// OpenAPI v3 document of a version of a custom group. Its hash is known before the document is made, because
/// the index has the hashes of all documents, of which most clients request few.
#[derive(Debug, Default)]
pub(crate) struct CustomDocument {
    hash: OnceLock<String>,
    document: OnceLock<Document>,
}

/// The built-in resources in version 2.
#[derive(Debug)]
struct BuiltInV2 {
    part: Part,
    /// What others are merged into: definitions, parameters, and placeholders of the paths.
    outline: Value,
}

/// What one custom resource adds to documents. It lasts until its CRD changes.
#[derive(Debug)]
struct CustomParts {
    v2: OnceLock<Part>,
    /// For each of `Resource::versions`.
    v3: Vec<VersionPart>,
}

#[derive(Debug, Default)]
struct VersionPart {
    /// Hash of everything on which the part depends.
    hash: OnceLock<String>,
    part: OnceLock<Option<Part>>,
}

impl Documents {
    /// Documents of the built-in `resources`, generated later. `now` is the time of their last change.
    pub(super) fn new(
        resources: Arc<[Arc<Resource>]>,
        version: KubernetesVersion,
        now: SystemTime,
    ) -> Documents {
        let release = Str::from(version.to_string());
        let types = openapi_types(version);
        let names = v3_names(&Api { resources: &resources, types: &types, version: &release });
        let built_in = Arc::new(names.into_iter().map(|name| (name, OnceLock::new())).collect());

        Documents {
            v2: OnceLock::new(),
            index: OnceLock::new(),
            resources,
            built_in,
            built_in_v2: Arc::default(),
            custom: BTreeMap::new(),
            custom_parts: HashMap::new(),
            extensions: Arc::default(),
            release,
            version,
            made: now,
        }
    }

    /// Documents of the same built-in resources and of the custom resources in `groups`.
    #[must_use]
    pub fn with_custom<'a>(&self, groups: impl Iterator<Item = &'a Group>, now: SystemTime) -> Documents {
        let mut custom = BTreeMap::new();
        for group in groups {
            for version in group.versions.iter().filter(|version| version.is_custom()) {
                custom.insert(format!("apis/{}/{}", group.name, version.version), version.clone());
            }
        }
        self.changed(custom, Arc::clone(&self.extensions), now)
    }

    /// Documents of the same resources, and those of these extension servers.
    #[must_use]
    pub fn with_extensions(
        &self,
        extensions: BTreeMap<String, ExtensionDocuments>,
        now: SystemTime,
    ) -> Documents {
        self.changed(self.custom.clone(), Arc::new(extensions), now)
    }

    fn changed(
        &self,
        custom: BTreeMap<String, ServedVersion>,
        extensions: Arc<BTreeMap<String, ExtensionDocuments>>,
        made: SystemTime,
    ) -> Documents {
        let mut custom_parts = HashMap::new();
        for (resource, _) in custom.values().flat_map(|version| &version.resources) {
            let address = Arc::as_ptr(resource).addr();
            let parts = self.custom_parts.get(&address).cloned();
            custom_parts
                .entry(address)
                .or_insert_with(|| parts.unwrap_or_else(|| CustomParts::new(resource)));
        }

        let resources = Arc::clone(&self.resources);
        let built_in = Arc::clone(&self.built_in);
        Documents {
            v2: OnceLock::new(),
            index: OnceLock::new(),
            resources,
            built_in,
            built_in_v2: Arc::clone(&self.built_in_v2),
            custom,
            custom_parts,
            extensions,
            release: self.release.clone(),
            version: self.version,
            made,
        }
    }

    fn of_extension(&self, name: &str) -> Option<&Document> {
        self.extensions.get(name)?.v3.as_deref()
    }

    /// Size of the documents that are generated or fetched already.
    pub fn size(&self) -> CacheSize {
        let own = [&self.index].into_iter().chain(self.built_in.values());
        let of_extensions = self.extensions.values().filter_map(|documents| documents.v3.as_deref());

        let mut size = CacheSize::default();
        for document in own.filter_map(OnceLock::get).chain(of_extensions) {
            let chunks = document.json.iter().chain(document.protobuf.iter());
            size += CacheSize { entries: 1, bytes: chunks.map(Bytes::len).sum() };
        }

        // All other documents share the bytes of these.
        let mut parts: Vec<&Part> =
            self.built_in_v2.get().map(|built_in| &built_in.part).into_iter().collect();
        for custom in self.custom_parts.values() {
            parts.extend(custom.v2.get());
            parts.extend(custom.v3.iter().filter_map(|version| version.part.get()?.as_ref()));
        }
        size += CacheSize { entries: parts.len(), bytes: parts.iter().map(|part| part.bytes()).sum() };
        size
    }

    /// Time of the last change.
    pub fn made(&self) -> SystemTime {
        self.made
    }

    /// Whether there is an OpenAPI v3 document with this name.
    pub fn has(&self, name: &str) -> bool {
        self.built_in.contains_key(name)
            || self.custom.contains_key(name)
            || self.of_extension(name).is_some()
    }

    /// OpenAPI v2 document of all resources. The first call generates the parts that are missing, which is slow.
    pub fn v2(&self) -> &Document {
        self.v2.get_or_init(|| {
            let built_in = self.built_in_v2.get_or_init(|| self.generate_built_in_v2());
            let types = types_for_custom();

            let mut parts = vec![&built_in.part];
            for (resource, _) in self.custom.values().flat_map(|version| &version.resources) {
                let generate = || self.generate_custom_v2(resource, &types, &built_in.outline);
                parts.push(self.parts_of(resource).v2.get_or_init(generate));
            }

            // First, because extension servers add their kinds to built-in definitions.
            let extensions = self.generate_extensions_v2(&built_in.outline, &parts);
            let parts: Vec<&Part> = extensions.iter().chain(parts).collect();

            let hash = hash_of(parts.iter().map(|part| part.digest.as_slice()));
            Document::assembled(Form::V2, &parts, hash)
        })
    }

    fn generate_built_in_v2(&self) -> BuiltInV2 {
        let types = openapi_types(self.version);
        let mut document =
            v2_document(&Api { resources: &self.resources, types: &types, version: &self.release });
        let part = Part::new(Form::V2, &document, &Value::Null);

        if let Some(paths) = document.entry_at(&["paths"]) {
            *paths = Value::map();
        }
        let outline = with_placeholders(document, &[&part]);
        BuiltInV2 { part, outline }
    }

    /// The resource has a document of its own first, so that `deployments.apps.api.k8s.io` can't replace the
    /// definition `io.k8s.api.apps.v1.Deployment`.
    ///
    /// Upstream: builder.MergeSpecs
    fn generate_custom_v2(&self, resource: &Arc<Resource>, types: &OpenApiTypes, outline: &Value) -> Part {
        let types = WithCustom::new(types, resource);
        let own =
            v2_document(&Api { resources: slice::from_ref(resource), types: &types, version: &self.release });

        let mut merged = outline.clone();
        merge_repaired(&mut merged, own, &resource.group_resource().to_string(), Descriptions::Compared);
        Part::new(Form::V2, &merged, outline)
    }

    /// What extension servers add to all `others`; `None` if none has a document.
    fn generate_extensions_v2(&self, outline: &Value, others: &[&Part]) -> Option<Part> {
        if self.extensions.values().all(|documents| documents.v2.is_none()) {
            return None;
        }

        let known = with_placeholders(outline.clone(), others);
        let mut merged = known.clone();
        for (name, documents) in self.extensions.iter() {
            if let Some(extension) = &documents.v2 {
                merge_repaired(&mut merged, Value::clone(extension), name, Descriptions::Ignored);
            }
        }
        Some(Part::new(Form::V2, &merged, &known))
    }

    fn parts_of(&self, resource: &Arc<Resource>) -> &CustomParts {
        &self.custom_parts[&Arc::as_ptr(resource).addr()]
    }

    /// OpenAPI v3 document with this name. The first call generates it, which is slow.
    pub fn v3(&self, name: &str) -> Option<&Document> {
        if let Some(document) = self.of_extension(name) {
            return Some(document);
        }
        if let Some(version) = self.custom.get(name) {
            return self.custom_v3(name, version);
        }

        let cell = self.built_in.get(name)?;
        if let Some(document) = cell.get() {
            return Some(document);
        }

        let types = openapi_types(self.version);
        let api = Api { resources: &self.resources, types: &types, version: &self.release };
        let document = v3_document(&api, name)?;
        Some(cell.get_or_init(|| Document::v3(&document)))
    }

    /// Index of the OpenAPI v3 documents: their URLs with hashes. The first call generates the documents of
    /// the built-in resources.
    pub fn index(&self) -> &Document {
        self.index.get_or_init(|| {
            let mut hashes: BTreeMap<&str, &str> = BTreeMap::new();
            for name in self.built_in.keys() {
                if let Some(document) = self.v3(name) {
                    hashes.insert(name, &document.hash);
                }
            }
            for (name, version) in &self.custom {
                hashes.insert(name, self.custom_hash(version));
            }
            for name in self.extensions.keys() {
                if let Some(document) = self.of_extension(name) {
                    hashes.insert(name, &document.hash);
                }
            }

            Document::new(v3_index(hashes), Bytes::new())
        })
    }

    /// Hash of the OpenAPI v3 document of a custom group version.
    fn custom_hash<'a>(&self, version: &'a ServedVersion) -> &'a str {
        version.document.hash.get_or_init(|| {
            // A newer program can make another document of the same CRDs.
            let mut inputs = vec![env!("CARGO_PKG_VERSION"), self.release.as_str()];
            for (resource, at) in &version.resources {
                let generate = || hash_of([published(resource, &resource.versions[*at]).as_slice()]);
                inputs.push(self.parts_of(resource).v3[*at].hash.get_or_init(generate).as_str());
            }
            hash_of(inputs.into_iter().map(str::as_bytes))
        })
    }

    fn custom_v3<'a>(&self, name: &str, version: &'a ServedVersion) -> Option<&'a Document> {
        if let Some(document) = version.document.document.get() {
            return Some(document);
        }

        let built_in = types_for_custom();
        let mut parts = Vec::new();
        for (resource, at) in &version.resources {
            let part = self.parts_of(resource).v3[*at].part.get_or_init(|| {
                let types = WithCustom::new(&built_in, resource);
                let api = Api { resources: slice::from_ref(resource), types: &types, version: &self.release };
                Some(Part::new(Form::V3, &v3_document(&api, name)?, &Value::Null))
            });
            parts.push(part.as_ref()?);
        }

        let document = Document::assembled(Form::V3, &parts, self.custom_hash(version).to_owned());
        Some(version.document.document.get_or_init(|| document))
    }
}

impl Document {
    /// Encodes a document of version 3.
    pub fn v3(document: &Value) -> Document {
        Document::new(to_json(document), proto::v3(document))
    }

    fn new(json: Vec<u8>, protobuf: Bytes) -> Document {
        let hash = hash_of([json.as_slice()]);
        Document { json: Arc::new([Bytes::from(json)]), protobuf: Arc::new([protobuf]), hash }
    }

    fn assembled(form: Form, parts: &[&Part], hash: String) -> Document {
        let (json, protobuf) = assemble(form, parts);
        Document { json: json.into(), protobuf: protobuf.into(), hash }
    }
}

impl CustomParts {
    fn new(resource: &Resource) -> Arc<CustomParts> {
        let v3 = resource.versions.iter().map(|_| VersionPart::default()).collect();
        Arc::new(CustomParts { v2: OnceLock::new(), v3 })
    }
}

/// Custom resources refer only to metadata, Scale and options, which all Kubernetes versions have alike.
fn types_for_custom() -> OpenApiTypes {
    openapi_types(KubernetesVersion::DEFAULT)
}

fn merge_repaired(document: &mut Value, mut other: Value, source: &str, descriptions: Descriptions) {
    let repaired = proto::repair_v2(&mut other, document);
    if let Some(first) = repaired.first() {
        let count = repaired.len();
        tracing::warn!(
            source,
            first,
            count,
            "invalid definitions or paths in OpenAPI v2; omitting their invalid parts"
        );
    }
    merge_v2(document, other, descriptions);
}

/// Upper-case hexadecimal SHA-512 of the concatenated inputs.
fn hash_of<'a>(inputs: impl IntoIterator<Item = &'a [u8]>) -> String {
    let mut context = Context::new(&SHA512);
    for input in inputs {
        context.update(input);
    }
    context.finish().as_ref().iter().map(|byte| format!("{byte:02X}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_catalog::custom;
    use pintle_meta::value::parse;
    use std::time::UNIX_EPOCH;

    fn resource(kind: &str) -> Arc<Resource> {
        let crd = r#"{"spec":{"group":"example.com","versions":[{"name":"v1","served":true,"storage":true,
            "schema":{"openAPIV3Schema":{"type":"object"}}}]},
            "status":{"acceptedNames":{"plural":"LOWERs","singular":"LOWER","kind":"KIND","listKind":"KINDList"},
            "conditions":[{"type":"Established","status":"True"}]}}"#;
        let crd = crd.replace("LOWER", &kind.to_lowercase()).replace("KIND", kind);
        let source: custom::CrdSource = Arc::new(move || parse(crd.as_bytes()).unwrap());
        Arc::new(custom::resource(&source(), 1, &source).unwrap())
    }

    fn with_resources(documents: &Documents, resources: &[Arc<Resource>]) -> Documents {
        let group = Group::new("example.com".into(), resources.iter());
        documents.with_custom(group.iter(), UNIX_EPOCH)
    }

    fn document(documents: &Documents, form: Form) -> &Document {
        match form {
            Form::V2 => documents.v2(),
            Form::V3 => documents.v3("apis/example.com/v1").unwrap(),
        }
    }

    #[test]
    fn new_crd_shares_the_bytes_of_the_others_and_gives_the_document_of_a_new_server() {
        let new_server = || Documents::new(Arc::new([]), KubernetesVersion::DEFAULT, UNIX_EPOCH);
        let resources = ["Tab", "Pane"].map(resource);
        let before = with_resources(&new_server(), &resources[..1]);
        let after = with_resources(&before, &resources);
        let restarted = with_resources(&new_server(), &resources);

        for form in [Form::V2, Form::V3] {
            let address_of_tab = |documents: &Documents| {
                let mut chunks = document(documents, form).json.iter();
                chunks
                    .find(|chunk| chunk.starts_with(br#","com.example.v1.TabList":"#))
                    .map(|chunk| chunk.as_ptr())
            };
            // The list, because the first definition of a document has no comma.
            assert_eq!(address_of_tab(&before).unwrap(), address_of_tab(&after).unwrap());

            let changed = document(&after, form);
            assert_ne!(changed.hash, document(&before, form).hash);
            assert_eq!(changed.hash, document(&restarted, form).hash);
            assert!(changed.json == document(&restarted, form).json);

            let parsed = parse(&changed.json.concat()).unwrap();
            assert!(parsed["paths"].get("/apis/example.com/v1/namespaces/{namespace}/panes").is_some());
            let decoded = |bytes: &[u8]| proto::decode(form, bytes, &|yaml| yaml.into()).unwrap();
            assert!(decoded(&changed.protobuf.concat()) == decoded(&proto::encode(form, &parsed)));
        }
    }
}
