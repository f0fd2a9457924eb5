//! OpenAPI documents of the served resources. Each is generated at its first request, then cached as bytes. A
//! change of custom resources replaces only the documents that it affects.

use super::merge_v2::{Descriptions, merge_v2};
use super::{Group, ServedVersion};
use aws_lc_rs::digest::{self, Context, SHA512};
use bytes::Bytes;
use pintle_catalog::custom::{WithCustom, published};
use pintle_catalog::openapi_types;
use pintle_meta::value::to_json;
use pintle_meta::{KubernetesVersion, Str, Value};
use pintle_schema::Resource;
use pintle_schema::openapi::{Api, proto, v2_document, v3_document, v3_index, v3_names};
use pintle_watchcache::CacheSize;
use std::collections::BTreeMap;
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
    /// Versions of custom resources, by the names of their documents.
    custom: BTreeMap<String, ServedVersion>,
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
    /// Compact JSON.
    pub json: Bytes,
    /// Protobuf encoding of gnostic.
    pub protobuf: Bytes,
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
            custom: BTreeMap::new(),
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
        let resources = Arc::clone(&self.resources);
        let built_in = Arc::clone(&self.built_in);
        Documents {
            v2: OnceLock::new(),
            index: OnceLock::new(),
            resources,
            built_in,
            custom,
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
        let own = [&self.v2, &self.index].into_iter().chain(self.built_in.values());
        let custom = self.custom.values().map(|version| &version.document.document);
        let of_extensions = self.extensions.values().filter_map(|documents| documents.v3.as_deref());

        let mut size = CacheSize::default();
        for document in own.chain(custom).filter_map(OnceLock::get).chain(of_extensions) {
            size += CacheSize { entries: 1, bytes: document.json.len() + document.protobuf.len() };
        }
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

    /// OpenAPI v2 document of all resources. The first call generates it, which is slow.
    pub fn v2(&self) -> &Document {
        self.v2.get_or_init(|| {
            let built_in = Api {
                resources: &self.resources,
                types: &openapi_types(self.version),
                version: &self.release,
            };
            let mut document = v2_document(&built_in);

            // In a document of their own, so that `deployments.apps.api.k8s.io` can't replace the definition
            // `io.k8s.api.apps.v1.Deployment`. Upstream: builder.MergeSpecs
            merge_repaired(&mut document, self.custom_v2(), "CRDs", Descriptions::Compared);
            for (name, documents) in self.extensions.iter() {
                if let Some(extension) = &documents.v2 {
                    merge_repaired(&mut document, Value::clone(extension), name, Descriptions::Ignored);
                }
            }

            Document::new(to_json(&document), proto::v2(&document))
        })
    }

    /// OpenAPI v2 document of only the custom resources.
    fn custom_v2(&self) -> Value {
        let mut resources: Vec<Arc<Resource>> = Vec::new();
        for (resource, _) in self.custom.values().flat_map(|version| &version.resources) {
            if !resources.iter().rev().any(|known| Arc::ptr_eq(known, resource)) {
                resources.push(Arc::clone(resource));
            }
        }

        let types = WithCustom::new(resources.iter());
        v2_document(&Api { resources: &resources, types: &types, version: &self.release })
    }

    /// OpenAPI v3 document with this name. The first call generates it, which is slow.
    pub fn v3(&self, name: &str) -> Option<&Document> {
        if let Some(document) = self.of_extension(name) {
            return Some(document);
        }
        if let Some(version) = self.custom.get(name) {
            return version.document.get(name, version, &self.release);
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
                hashes.insert(name, version.document.hash(version, &self.release));
            }
            for name in self.extensions.keys() {
                if let Some(document) = self.of_extension(name) {
                    hashes.insert(name, &document.hash);
                }
            }

            Document::new(v3_index(hashes), Bytes::new())
        })
    }
}

impl Document {
    /// Encodes a document of version 3.
    pub fn v3(document: &Value) -> Document {
        Document::new(to_json(document), proto::v3(document))
    }

    fn new(json: Vec<u8>, protobuf: Bytes) -> Document {
        let hash = hexadecimal(&digest::digest(&SHA512, &json));
        Document { json: json.into(), protobuf, hash }
    }
}

impl CustomDocument {
    fn hash(&self, version: &ServedVersion, release: &str) -> &str {
        self.hash.get_or_init(|| {
            let mut inputs = Context::new(&SHA512);
            // A newer program can make another document of the same CRDs.
            inputs.update(env!("CARGO_PKG_VERSION").as_bytes());
            inputs.update(release.as_bytes());
            for (resource, at) in &version.resources {
                inputs.update(&published(resource, &resource.versions[*at]));
            }
            hexadecimal(&inputs.finish())
        })
    }

    fn get(&self, name: &str, version: &ServedVersion, release: &str) -> Option<&Document> {
        if let Some(document) = self.document.get() {
            return Some(document);
        }

        let resources: Vec<Arc<Resource>> =
            version.resources.iter().map(|(resource, _)| Arc::clone(resource)).collect();
        let types = WithCustom::new(resources.iter());
        let api = Api { resources: &resources, types: &types, version: release };
        let document = v3_document(&api, name)?;

        let hash = self.hash(version, release).to_owned();
        let encoded = Document { json: to_json(&document).into(), protobuf: proto::v3(&document), hash };
        Some(self.document.get_or_init(|| encoded))
    }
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

fn hexadecimal(digest: &digest::Digest) -> String {
    digest.as_ref().iter().map(|byte| format!("{byte:02X}")).collect()
}
