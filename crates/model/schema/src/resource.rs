//! API resource as data, from the catalog or from a CustomResourceDefinition. Both are handled in the same way.

use crate::json_path::JsonPath;
use crate::strategy::Strategy;
use crate::types::Struct;
use crate::validation::Validation;
use pintle_meta::{GroupResource, GroupVersion, GroupVersionKind, KubernetesVersion, Str, Value};
use std::sync::Arc;

/// API resource with everything that is needed to serve it.
#[derive(Clone, Debug)]
pub struct Resource {
    /// API group, "" for core.
    pub group: Str,
    /// Names.
    pub names: Names,
    /// Cluster or namespace.
    pub scope: Scope,
    /// Versions, preferred first.
    pub versions: Vec<Version>,
    /// Looks up the removed versions of a kind, which are loaded on first use. See
    /// [`Resource::removed_versions`].
    pub removed_versions_of: fn(&str) -> &'static [RemovedVersion],
    /// Storage; `None` for resources without storage (reviews).
    pub storage: Option<Storage>,
    /// Revision of the last change of the CRD that alters responses, for the keys of what is cached for reads. 0 for
    /// built-in resources.
    pub generation: u64,
    /// `metadata.generation` of the CRD. It also rises with checks and list types, on which only writes depend.
    pub spec_generation: i64,
    /// Strategy settings that are data.
    pub flags: StrategyFlags,
    /// Validation of the kind. Custom resources have their own instance.
    pub validation: Arc<dyn Validation>,
    /// Strategy of the kind. Custom resources have their own instance.
    pub strategy: Arc<dyn Strategy>,
}

/// Names of a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Names {
    /// Plural name, as in URLs.
    pub plural: Str,
    /// Singular name.
    pub singular: Str,
    /// Kind.
    pub kind: Str,
    /// Kind of its lists.
    pub list_kind: Str,
    /// Short names for kubectl.
    pub short_names: Vec<Str>,
    /// Categories (`all`).
    pub categories: Vec<Str>,
}

/// Scope of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Cluster-scoped.
    Cluster,
    /// Namespaced.
    Namespaced,
}

/// Version of a resource.
#[derive(Clone, Debug)]
pub struct Version {
    /// `v1`, `v1beta1`...
    pub name: Str,
    /// Whether it is served. In the catalog: whether it is served by default.
    pub served: bool,
    /// Whether only Kubernetes versions after that of the server have it. In the catalog: `false`.
    pub is_of_later_release: bool,
    /// Kind with group and version.
    pub kind: GroupVersionKind,
    /// Schema of its objects.
    pub schema: Arc<Struct>,
    /// Verbs of the resource itself.
    pub verbs: Verbs,
    /// Table columns.
    pub columns: Vec<Column>,
    /// Fields that field selectors support.
    pub selectable_fields: Vec<SelectableField>,
    /// `status`, `scale`, ...
    pub subresources: Vec<Subresource>,
    /// Deprecation warning. The catalog also has those of later Kubernetes versions.
    pub deprecated: Option<String>,
    /// Kubernetes versions that have it.
    pub lifecycle: Lifecycle,
}

/// Kubernetes versions in which an API version of a built-in kind changes. By default, all versions have it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lifecycle {
    /// First one that serves it.
    pub introduced: Option<KubernetesVersion>,
    /// First one that warns of it.
    pub deprecated: Option<KubernetesVersion>,
    /// First one that no longer serves it.
    pub removed: Option<KubernetesVersion>,
    /// The versions before this one store the resource in it, whatever their minimum compatibility version is.
    pub stored_before: Option<KubernetesVersion>,
}

/// Version that the resource does not serve, but in which an older server may have stored its objects.
#[derive(Debug)]
pub struct RemovedVersion {
    /// Kind with group and version. The group may be another one than that of the resource.
    pub kind: GroupVersionKind,
    /// Schema of its objects, with the defaults of this version.
    pub schema: Arc<Struct>,
    /// Converts an object with the defaults of `schema` to the fields of the storage version, in any order.
    /// [`Strategy::set_defaults`] follows, so this sets the dependent defaults only where they differ.
    pub convert: fn(&mut Value),
}

/// Subresource.
#[derive(Clone, Debug)]
pub struct Subresource {
    /// Last path segment: `status`.
    pub name: Str,
    /// Kind of requests and responses.
    pub kind: GroupVersionKind,
    /// Schema of that kind; `None` for streams (log, exec, proxy).
    pub schema: Option<Arc<Struct>>,
    /// Verbs.
    pub verbs: Verbs,
    /// Fields that a write through it does not change: `spec`, `metadata.labels`.
    pub resets: Vec<Str>,
    /// Protocol of the subresource.
    pub access: Access,
    /// Relation of its documents to the object.
    pub view: View,
    /// Table columns of its documents; empty if a table has those of the object.
    pub columns: Vec<Column>,
}

/// Relation between the documents of a subresource and the object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum View {
    /// The whole object; writes change a part of it.
    Whole,
    /// Scale (autoscaling/v1).
    Scale(ScalePaths),
    /// Action on the object or a stream: binding, eviction, exec.
    Action,
}

/// Paths of the fields of a Scale in the object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScalePaths {
    /// Desired replicas.
    pub spec_replicas: Vec<Str>,
    /// Current replicas.
    pub status_replicas: Vec<Str>,
    /// Selector of the pods: a label selector, a map of labels, or text. Empty if there is none.
    pub selector: Vec<Str>,
}

/// Protocol of a subresource.
#[derive(Clone, Debug, Default)]
pub enum Access {
    /// Requests and responses are documents of its kind.
    #[default]
    Documents,
    /// A GET returns text. The query has the fields of `options`.
    Text {
        /// Schema of the query.
        options: Arc<Struct>,
    },
    /// The connection is proxied. The query has the fields of the subresource's kind.
    Connect {
        /// A path can follow the name of the subresource.
        subpath: bool,
    },
}

/// Field that field selectors support.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SelectableField {
    /// Field label in selectors.
    pub label: Str,
    /// Field path in the storage version.
    pub field: Str,
}

/// Set of verbs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Verbs(u16);

/// Verb, as in authorization and discovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u16)]
pub enum Verb {
    /// POST.
    Create = 1,
    /// DELETE of one object.
    Delete = 2,
    /// DELETE of many.
    DeleteCollection = 4,
    /// GET of one object.
    Get = 8,
    /// GET of many.
    List = 16,
    /// PATCH.
    Patch = 32,
    /// PUT.
    Update = 64,
    /// GET with `watch`.
    Watch = 128,
}

/// Storage of a resource.
#[derive(Clone, Debug)]
pub struct Storage {
    /// Key prefix below the storage prefix, without leading and trailing slashes: `pods`, `services/specs`.
    pub prefix: Str,
    /// Storage version.
    pub kind: GroupVersionKind,
    /// Schema of the storage version.
    pub schema: Arc<Struct>,
    /// Always stored as JSON, which keeps empty lists and maps: custom resources, CRDs and APIServices.
    pub keeps_empty: bool,
    /// Fields with an index for field selectors.
    pub indexed: Vec<IndexedPath>,
}

/// Selectable field whose stored values are indexed.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexedPath {
    /// Path in stored objects: `spec.nodeName`.
    pub path: Str,
    /// What may be served in place of the stored value: the defaults of a missing field, and null if the field may be
    /// pruned. An empty map stands for any map or list.
    pub substitutes: Vec<Value>,
}

/// Column of a table.
#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    /// Name.
    pub name: Str,
    /// OpenAPI type of its cells.
    pub ty: Str,
    /// OpenAPI format, `name` for the object's name.
    pub format: Str,
    /// What the column shows, for people.
    pub description: Str,
    /// 0 is always shown, higher values in wide output only.
    pub priority: i32,
    /// Source of the cells.
    pub cell: Cell,
}

/// Source of a cell. Paths start at the root of the object.
#[derive(Clone, Debug, PartialEq)]
pub enum Cell {
    /// Value, or the zero value of its type if it is not set.
    Path(Vec<Str>),
    /// Time since a timestamp, in kubectl's format.
    Age(Vec<Str>),
    /// Number of items.
    Len(Vec<Str>),
    /// `key=value,...` of a map.
    Labels(Vec<Str>),
    /// A label selector in its text form.
    Selector(Vec<Str>),
    /// First value at a JSONPath, in the type of the column; null if there is none.
    JsonPath(JsonPath),
    /// Computed by [`crate::Strategy::table_cells`]. Cells beyond the columns follow at the end of the row.
    Computed,
}

/// Settings of kube-apiserver's strategies that are data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StrategyFlags {
    /// An update of a missing object creates it (AllowCreateOnUpdate).
    pub create_on_update: bool,
    /// An update without resourceVersion is allowed (AllowUnconditionalUpdate).
    pub unconditional_update: bool,
    /// When metadata.generation is incremented.
    pub generation: Generation,
    /// Rule for metadata.name.
    pub name: NameRule,
    /// Default propagation policy of deletes.
    pub propagation: Propagation,
    /// A delete returns the object instead of a Status.
    pub returns_deleted_object: bool,
    /// OpenAPI documents a Status anyway.
    pub documents_status: bool,
    /// Deletion has a grace period (pods).
    pub graceful_deletion: bool,
    /// Objects are deleted some time after their last write (TTLFunc).
    pub expires: bool,
    /// Fields that a write of the whole object does not change, and a create clears: `status`.
    pub resets: Vec<Str>,
}

/// When metadata.generation is incremented.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Generation {
    /// Never: the value of the client is kept.
    #[default]
    Unmanaged,
    /// Managed by the server.
    Managed {
        /// A create sets 1.
        starts_at_one: bool,
        /// Fields whose changes increment it; `*` means all but metadata and status.
        bumped_by: Vec<Str>,
    },
}

/// Rule for metadata.name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NameRule {
    /// DNS-1123 subdomain.
    #[default]
    Subdomain,
    /// DNS-1123 label.
    Label,
    /// DNS-1035 label.
    Label1035,
    /// Anything that is valid in a URL path.
    PathSegment,
    /// Custom rule in the validation of the kind.
    Custom,
}

/// Default propagation policy of deletes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Propagation {
    /// Dependents are garbage collected after the owner is deleted.
    #[default]
    Background,
    /// Dependents are orphaned.
    Orphan,
    /// The resource is not garbage collected at all (events).
    Unsupported,
}

impl Resource {
    /// Whether an update through `version` may omit the resourceVersion.
    pub fn allows_unconditional_update(&self, version: &Version) -> bool {
        self.flags.unconditional_update && !self.strategy.needs_resource_version_in(&version.name)
    }

    /// Whether a delete through `version` returns the object instead of a Status.
    pub fn returns_deleted_object(&self, version: &Version) -> bool {
        self.flags.returns_deleted_object && !self.strategy.delete_returns_status_in(&version.name)
    }

    /// Group and plural.
    pub fn group_resource(&self) -> GroupResource {
        GroupResource { group: self.group.clone(), resource: self.names.plural.clone() }
    }

    /// Whether a CustomResourceDefinition defines it.
    pub fn is_custom(&self) -> bool {
        self.generation > 0
    }

    /// Version of this name.
    pub fn version(&self, name: &str) -> Option<&Version> {
        self.versions.iter().find(|version| version.name == name)
    }

    /// Versions that are only decoded from storage.
    pub fn removed_versions(&self) -> &'static [RemovedVersion] {
        (self.removed_versions_of)(&self.names.kind)
    }
}

impl Version {
    /// Group and version.
    pub fn group_version(&self) -> GroupVersion {
        self.kind.group_version()
    }

    /// Subresource of this name.
    pub fn subresource(&self, name: &str) -> Option<&Subresource> {
        self.subresources.iter().find(|subresource| subresource.name == name)
    }
}

impl Lifecycle {
    /// Whether `version` or an earlier one has introduced it.
    pub fn is_introduced(self, version: KubernetesVersion) -> bool {
        self.introduced.is_none_or(|first| first <= version)
    }

    /// Whether `version` or an earlier one has deprecated it.
    pub fn is_deprecated(self, version: KubernetesVersion) -> bool {
        self.deprecated.is_some_and(|first| first <= version)
    }

    /// Whether `version` or an earlier one has removed it.
    pub fn is_removed(self, version: KubernetesVersion) -> bool {
        self.removed.is_some_and(|first| first <= version)
    }

    /// Whether `version` has it.
    pub fn exists_in(self, version: KubernetesVersion) -> bool {
        self.is_introduced(version) && !self.is_removed(version)
    }
}

impl Verbs {
    /// Set of these verbs.
    pub fn of(verbs: impl IntoIterator<Item = Verb>) -> Verbs {
        Verbs(verbs.into_iter().fold(0, |bits, verb| bits | verb as u16))
    }

    /// Whether the set has `verb`.
    pub fn has(self, verb: Verb) -> bool {
        self.0 & verb as u16 != 0
    }

    /// Verbs in alphabetical order, as in discovery.
    pub fn iter(self) -> impl Iterator<Item = Verb> {
        Verb::ALL.into_iter().filter(move |verb| self.has(*verb))
    }
}

impl Verb {
    /// All verbs in alphabetical order.
    pub const ALL: [Verb; 8] = [
        Verb::Create,
        Verb::Delete,
        Verb::DeleteCollection,
        Verb::Get,
        Verb::List,
        Verb::Patch,
        Verb::Update,
        Verb::Watch,
    ];

    /// Name in authorization and discovery.
    pub fn as_str(self) -> &'static str {
        match self {
            Verb::Create => "create",
            Verb::Delete => "delete",
            Verb::DeleteCollection => "deletecollection",
            Verb::Get => "get",
            Verb::List => "list",
            Verb::Patch => "patch",
            Verb::Update => "update",
            Verb::Watch => "watch",
        }
    }

    /// Verb with this name.
    pub fn parse(name: &str) -> Option<Verb> {
        Verb::ALL.into_iter().find(|verb| verb.as_str() == name)
    }
}
