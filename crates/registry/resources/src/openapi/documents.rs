//! The OpenAPI documents that a server has, and their hashes. Clients read the hashes of all documents, and then request
//! few of them. So a hash is made of everything on which its document depends, and not of the document.

use super::generator::OpenApiGenerator;
use super::part::Encoding;
use crate::served::{Group, ServedVersion};
use aws_lc_rs::digest::{Context, SHA512};
use bytes::Bytes;
use pintle_catalog::custom::published;
use pintle_catalog::openapi_types;
use pintle_meta::value::to_json;
use pintle_meta::{KubernetesVersion, Str, Value};
use pintle_schema::Resource;
use pintle_schema::openapi::{Api, proto, v3_index, v3_names};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

/// OpenAPI documents of one set of served resources and extension servers. A change of either makes a new value.
#[derive(Debug)]
pub struct Documents {
    pub(super) built_in: Arc<BuiltInApi>,
    /// Versions of custom resources, by the names of their documents.
    pub(super) custom: Arc<BTreeMap<String, ServedVersion>>,
    /// Documents of extension servers, by the names of those of version 3.
    pub(super) extensions: Arc<BTreeMap<String, ExtensionDocuments>>,
    v2_hash: OnceLock<Str>,
    index: OnceLock<Index>,
    made: SystemTime,
}

/// The served built-in resources.
#[derive(Debug)]
pub(super) struct BuiltInApi {
    pub(super) resources: Arc<[Arc<Resource>]>,
    pub(super) version: KubernetesVersion,
    /// Kubernetes version in the `info` of the documents.
    pub(super) release: Str,
    /// Names of their documents of version 3.
    names: BTreeSet<String>,
    hash: OnceLock<Str>,
}

/// OpenAPI documents of one version of an extension server.
#[derive(Clone, Debug, Default)]
pub struct ExtensionDocuments {
    /// Document of version 2, with only the paths of this version.
    pub(crate) v2: Option<Arc<Value>>,
    pub(crate) v3: Option<Arc<FetchedDocument>>,
}

/// Document of version 3 that an extension server has sent, in both encodings.
#[derive(Debug)]
pub(crate) struct FetchedDocument {
    json: Bytes,
    protobuf: Bytes,
    hash: Str,
}

/// A document that can be [read](OpenApiGenerator::read).
#[derive(Debug)]
pub struct Document<'a> {
    /// Upper-case hexadecimal SHA-512 of everything on which it depends.
    pub hash: Str,
    pub(super) of: &'a Documents,
    pub(super) content: Content<'a>,
}

#[derive(Debug)]
pub(super) enum Content<'a> {
    V2,
    /// The document of version 3 with this name.
    BuiltIn(&'a str),
    Custom(&'a ServedVersion),
    Extension(&'a FetchedDocument),
}

/// The document at `/openapi/v3`: the URLs of all others, with their hashes.
#[derive(Debug)]
pub struct Index {
    /// Compact JSON.
    pub json: Bytes,
    /// Upper-case hexadecimal SHA-512 of the JSON.
    pub hash: Str,
}

impl Documents {
    /// Documents of the built-in `resources`. `now` is the time of their last change.
    pub(crate) fn new(
        resources: Arc<[Arc<Resource>]>,
        version: KubernetesVersion,
        now: SystemTime,
    ) -> Documents {
        let release = Str::from(version.to_string());
        let names =
            v3_names(&Api { resources: &resources, types: &openapi_types(version), version: &release });

        Documents {
            built_in: Arc::new(BuiltInApi { resources, version, release, names, hash: OnceLock::new() }),
            custom: Arc::default(),
            extensions: Arc::default(),
            v2_hash: OnceLock::new(),
            index: OnceLock::new(),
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
        Documents { custom: Arc::new(custom), ..self.changed_at(now) }
    }

    /// Documents of the same resources, and those of these extension servers.
    #[must_use]
    pub fn with_extensions(
        &self,
        extensions: BTreeMap<String, ExtensionDocuments>,
        now: SystemTime,
    ) -> Documents {
        Documents { extensions: Arc::new(extensions), ..self.changed_at(now) }
    }

    fn changed_at(&self, made: SystemTime) -> Documents {
        Documents {
            built_in: Arc::clone(&self.built_in),
            custom: Arc::clone(&self.custom),
            extensions: Arc::clone(&self.extensions),
            v2_hash: OnceLock::new(),
            index: OnceLock::new(),
            made,
        }
    }

    /// Time of the last change.
    pub fn made(&self) -> SystemTime {
        self.made
    }

    /// The OpenAPI v2 document of all resources.
    pub fn v2(&self, generator: &OpenApiGenerator) -> Document<'_> {
        let hash = self.v2_hash.get_or_init(|| {
            let mut hash = Hasher::of(self.built_in.hash(generator).as_bytes());
            for version in self.custom.values() {
                hash.add(self.custom_hash(version, generator).as_bytes());
            }
            for document in self.extensions.values().filter_map(|documents| documents.v2.as_ref()) {
                hash.add(&to_json(document));
            }
            hash.finish()
        });
        Document { hash: hash.clone(), of: self, content: Content::V2 }
    }

    /// The OpenAPI v3 document with this name, if there is one.
    pub fn v3(&self, name: &str, generator: &OpenApiGenerator) -> Option<Document<'_>> {
        let document = |hash, content| Some(Document { hash, of: self, content });
        if let Some(fetched) = self.extensions.get(name).and_then(|documents| documents.v3.as_deref()) {
            return document(fetched.hash.clone(), Content::Extension(fetched));
        }
        if let Some(version) = self.custom.get(name) {
            return document(self.custom_hash(version, generator).clone(), Content::Custom(version));
        }

        let name = self.built_in.names.get(name)?;
        let mut hash = Hasher::of(self.built_in.hash(generator).as_bytes());
        hash.add(name.as_bytes());
        document(hash.finish(), Content::BuiltIn(name))
    }

    /// The index of the OpenAPI v3 documents.
    pub fn v3_index(&self, generator: &OpenApiGenerator) -> &Index {
        self.index.get_or_init(|| {
            let mut hashes = BTreeMap::new();
            for name in self.built_in.names.iter().chain(self.custom.keys()).chain(self.extensions.keys()) {
                if let Some(document) = self.v3(name, generator) {
                    hashes.insert(name.as_str(), document.hash);
                }
            }

            let json = v3_index(hashes.iter().map(|(name, hash)| (*name, hash.as_str())));
            Index { hash: Hasher::of(&json).finish(), json: json.into() }
        })
    }

    fn custom_hash<'a>(&self, version: &'a ServedVersion, generator: &OpenApiGenerator) -> &'a Str {
        version.openapi_hash.get_or_init(|| {
            let mut hash = self.built_in.hash_of_program(generator);
            for (resource, at) in &version.resources {
                hash.add(&published(resource, &resource.versions[*at]));
            }
            hash.finish()
        })
    }
}

impl BuiltInApi {
    /// Another program can make another document of the same resources.
    fn hash_of_program(&self, generator: &OpenApiGenerator) -> Hasher {
        let mut hash = Hasher::of(env!("CARGO_PKG_VERSION").as_bytes());
        hash.add(generator.commit.as_bytes());
        hash.add(self.release.as_bytes());
        hash
    }

    /// Hash of the program, and of what its flags have turned on.
    pub(super) fn hash(&self, generator: &OpenApiGenerator) -> &Str {
        self.hash.get_or_init(|| {
            let mut hash = self.hash_of_program(generator);
            for resource in self.resources.iter() {
                for version in resource.versions.iter().filter(|version| version.served) {
                    hash.add(&published(resource, version));
                }
            }
            hash.finish()
        })
    }
}

impl FetchedDocument {
    pub(crate) fn new(document: &Value) -> FetchedDocument {
        let json = to_json(document);
        FetchedDocument { hash: Hasher::of(&json).finish(), json: json.into(), protobuf: proto::v3(document) }
    }

    pub(super) fn encoded(&self, encoding: Encoding) -> Bytes {
        match encoding {
            Encoding::Json => self.json.clone(),
            Encoding::Protobuf => self.protobuf.clone(),
        }
    }
}

/// SHA-512 of the concatenated inputs.
struct Hasher(Context);

impl Hasher {
    fn of(first: &[u8]) -> Hasher {
        let mut hasher = Hasher(Context::new(&SHA512));
        hasher.add(first);
        hasher
    }

    fn add(&mut self, input: &[u8]) {
        self.0.update(input);
    }

    /// In upper-case hexadecimal digits.
    fn finish(self) -> Str {
        let digits: String = self.0.finish().as_ref().iter().map(|byte| format!("{byte:02X}")).collect();
        digits.into()
    }
}
