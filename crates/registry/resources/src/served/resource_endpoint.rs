//! Endpoint of a resource: the resource, one of its versions, and optionally a subresource.

use pintle_context::{EndpointLabels, EndpointMetrics, RequestInfo, RequestMetrics};
use pintle_meta::{GroupResource, GroupVersionKind, ObjectMut, Status, Str, Value};
use pintle_schema::resource::{Column, Scope, Subresource, Verb, Version, View};
use pintle_schema::{Resource, Struct, scale};
use std::sync::Arc;

/// Encodings of a resource's documents besides JSON and YAML.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encodings {
    /// Whether they have a protobuf encoding.
    pub protobuf: bool,
    /// Whether they can be returned as a `Table`.
    pub table: bool,
    /// Whether the router compares media types before the handler does. Custom resources have no routes of
    /// their own.
    pub has_route: bool,
}

/// Endpoint of a resource or of a subresource, in one version.
#[derive(Clone, Debug)]
pub struct ResourceEndpoint {
    /// The resource with all of its versions, as it was served when the endpoint was looked up.
    pub resource: Arc<Resource>,
    version: usize,
    subresource: Option<usize>,
}

impl ResourceEndpoint {
    /// Endpoint of the resource itself, in the version at index `version`.
    pub fn new(resource: Arc<Resource>, version: usize) -> ResourceEndpoint {
        ResourceEndpoint { resource, version, subresource: None }
    }

    /// Endpoint of a subresource; `None` if the resource has none with this name.
    pub fn with_subresource(mut self, name: &str) -> Option<ResourceEndpoint> {
        let index = self.version().subresources.iter().position(|sub| sub.name == name)?;
        self.subresource = Some(index);
        Some(self)
    }

    /// Endpoint of the resource itself, without the subresource.
    pub fn whole(self) -> ResourceEndpoint {
        ResourceEndpoint { subresource: None, ..self }
    }

    /// Requested version.
    pub fn version(&self) -> &Version {
        &self.resource.versions[self.version]
    }

    /// Requested subresource.
    pub fn subresource(&self) -> Option<&Subresource> {
        self.subresource.map(|at| &self.version().subresources[at])
    }

    /// Part of the object that the endpoint's documents show.
    pub fn view(&self) -> &View {
        self.subresource().map_or(&View::Whole, |sub| &sub.view)
    }

    /// Kind of request and response documents.
    pub fn document_kind(&self) -> &GroupVersionKind {
        self.subresource().map_or(&self.version().kind, |sub| &sub.kind)
    }

    /// Kind in which objects are stored, whatever the version of the request is. Errors name it. Its group
    /// differs from the request's only for events, which two groups serve.
    pub fn storage_kind(&self) -> &GroupVersionKind {
        self.resource.storage.as_ref().map_or(&self.version().kind, |storage| &storage.kind)
    }

    /// Schema of request and response documents. For streams, which have no documents, the schema of the
    /// object.
    pub fn document_schema(&self) -> &Arc<Struct> {
        self.subresource().and_then(|sub| sub.schema.as_ref()).unwrap_or(&self.version().schema)
    }

    /// Table columns of the subresource, if they differ from those of the object.
    pub fn own_columns(&self) -> Option<&[Column]> {
        self.subresource().map(|sub| sub.columns.as_slice()).filter(|columns| !columns.is_empty())
    }

    /// Encodings of the endpoint's documents. Only built-in kinds have a protobuf encoding.
    pub fn encodings(&self) -> Encodings {
        let protobuf = pintle_catalog::catalog().kind(self.document_kind()).is_some();
        let table = match self.subresource() {
            None => self.version().verbs.has(Verb::List),
            Some(sub) if sub.name == "scale" => true,
            Some(sub) => sub.name == "status" && self.resource.strategy.status_has_table(),
        };
        Encodings { protobuf, table, has_route: !self.resource.is_custom() }
    }

    /// Checks that the object has a document here.
    ///
    /// # Errors
    /// 500 for the Scale of a custom object without a number of replicas.
    pub fn check_document(&self, object: &Value) -> Result<(), Status> {
        match self.view() {
            View::Scale(paths) if self.version().schema.is_open() && !scale::has_replicas(paths, object) => {
                let path = paths.spec_replicas.join(".");
                Err(Status::internal(format!("the spec replicas field \".{path}\" does not exist")))
            }
            _ => Ok(()),
        }
    }

    /// Response document for `object`: the object itself, or its `Scale`.
    pub fn document_of(&self, object: Value) -> Value {
        let View::Scale(paths) = self.view() else { return object };

        let mut scale = scale::of(paths, self.document_schema(), &object);
        scale.set_group_version_kind(self.document_kind());
        scale
    }

    /// Metrics of requests to the endpoint.
    pub fn metrics(&self, metrics: &RequestMetrics, labels: EndpointLabels) -> Arc<EndpointMetrics> {
        metrics.resource(&self.resource, self.version, self.subresource, labels)
    }

    /// Group and plural of the resource.
    pub fn group_resource(&self) -> GroupResource {
        self.resource.group_resource()
    }

    /// Whether the resource is namespaced.
    pub fn is_namespaced(&self) -> bool {
        self.resource.scope == Scope::Namespaced
    }

    /// Namespace in the storage key; `None` for cluster-scoped resources and requests for all namespaces.
    pub fn namespace_of<'a>(&self, info: &'a RequestInfo) -> Option<&'a str> {
        if self.is_namespaced() && !info.namespace.is_empty() { Some(&info.namespace) } else { None }
    }

    /// Key prefix of the objects, relative to the storage prefix; `None` for resources that are not stored.
    pub fn storage_prefix(&self) -> Option<&Str> {
        self.resource.storage.as_ref().map(|storage| &storage.prefix)
    }
}
