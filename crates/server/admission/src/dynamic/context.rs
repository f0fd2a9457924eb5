//! The request that policies and webhooks decide about: its objects in the versions of their rules, and its
//! namespace.

use super::Cluster;
use super::authorizer::AuthorizerChecks;
use crate::{AdmissionRequest, Operation};
use pintle_identity::user_info;
use pintle_meta::{GroupResource, LabelSelector, Map, Object, ObjectMut, Status, Str, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::decode::{self, DecodeError};
use pintle_schema::resource::View;
use pintle_schema::validation::FieldValue;
use pintle_schema::{Struct, defaults, form, object_meta};
use pintle_watchcache::Freshness;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

/// Request under review by admission policies and webhooks.
pub(super) struct AdmissionContext<'a> {
    pub(super) request: &'a AdmissionRequest<'a>,
    pub(super) cluster: &'a Cluster,
    /// Name of the object; empty while it is still to be generated.
    pub(super) name: Str,
    /// Namespace of the object. That of a Namespace is its own name, unless that is generated.
    pub(super) namespace: Str,
    pub(super) checks: AuthorizerChecks,
    /// Whether the limit of steps has stopped an expression of the current policy or webhook.
    pub(super) is_out_of_steps: AtomicBool,
    /// The stored Namespace; `None` for cluster-scoped objects, and for a Namespace that is being written.
    stored_namespace: Result<Option<Arc<Value>>, Status>,
    reduced_namespace: OnceLock<Value>,
    /// The objects in the version of the request, and in those that they were converted to.
    versions: Vec<Arc<VersionedAttributes>>,
    /// Result of the last patch, in the version of the request. Unlike `versions`, it has the empty lists that Go
    /// does not print.
    patched: Option<Value>,
}

/// The objects of a request in one version.
#[derive(Debug)]
pub(super) struct VersionedAttributes {
    pub(super) endpoint: ResourceEndpoint,
    /// Null for a delete.
    pub(super) object: Value,
    /// Null for creates and connections.
    pub(super) old: Value,
    description: OnceLock<Value>,
    condition_description: OnceLock<Value>,
}

/// Why the result of a patch is no object of the request's kind.
#[derive(Debug, thiserror::Error)]
pub(super) enum InvalidObject {
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("the patch changes the kind or apiVersion of the {kind}")]
    OtherType { kind: Str },
}

impl<'a> AdmissionContext<'a> {
    pub(super) async fn new(
        cluster: &'a Cluster,
        request: &'a AdmissionRequest<'a>,
        name: &str,
        object: &Value,
    ) -> AdmissionContext<'a> {
        let attributes = &request.attributes;
        let is_namespace = attributes.is_about("", "namespaces");
        let namespace = Str::from(if is_namespace { attributes.name } else { attributes.namespace });
        let stored_namespace = if namespace.is_empty() || (is_namespace && attributes.writes_object()) {
            Ok(None)
        } else {
            read_namespace(cluster, &namespace).await.map(Some)
        };

        let object = form::printed(attributes.schema, object);
        let old = attributes.old().cloned().unwrap_or_default();
        AdmissionContext {
            request,
            cluster,
            name: name.into(),
            namespace,
            checks: AuthorizerChecks::default(),
            is_out_of_steps: AtomicBool::new(false),
            stored_namespace,
            reduced_namespace: OnceLock::new(),
            versions: vec![VersionedAttributes::new(request.endpoint, object, old)],
            patched: None,
        }
    }

    /// Whether the failure policy applies to the errors of the current expressions. kube-apiserver has no
    /// limit of steps and may deny the request, so a client must not get past a policy by a large object.
    pub(super) fn may_ignore_errors(&self) -> bool {
        !self.is_out_of_steps.load(Ordering::Relaxed)
    }

    /// The object in the version of the request.
    pub(super) fn object(&self) -> &Value {
        &self.versions[0].object
    }

    /// The object in the version of the request, if a policy or webhook has replaced it.
    pub(super) fn patched_object(&self) -> Option<&Value> {
        self.patched.as_ref()
    }

    /// The Namespace that the object is in; `None` for cluster-scoped objects.
    pub(super) fn namespace_object(&self) -> Result<Option<&Value>, &Status> {
        if self.request.attributes.namespace.is_empty() {
            return Ok(None);
        }
        self.stored_namespace.as_ref().map(Option::as_deref)
    }

    /// The Namespace with the fields that validations see; null if there is none.
    ///
    /// Upstream: cel.CreateNamespaceObject
    pub(super) fn reduced_namespace(&self) -> &Value {
        self.reduced_namespace.get_or_init(|| {
            let Ok(Some(namespace)) = self.namespace_object() else { return Value::Null };

            let mut namespace = namespace.clone();
            if let Value::Map(members) = &mut namespace {
                members.remove_all(["kind", "apiVersion"]);
            }
            namespace.remove_meta("managedFields");
            namespace.remove_meta("ownerReferences");
            namespace
        })
    }

    /// Whether a namespace selector matches. Upstream: namespace.Matcher
    pub(super) fn is_in_namespace_of(&self, selector: &LabelSelector) -> Result<bool, Status> {
        let stored = self.stored_namespace.as_ref().map_err(Status::clone)?;
        match stored {
            Some(namespace) => Ok(selector.matches_object(&**namespace)),
            None if self.request.attributes.is_about("", "namespaces") => {
                Ok(selector.matches_object(self.object()))
            }
            None => Ok(true),
        }
    }

    /// Whether an object selector matches the new or the old object. Upstream: object.Matcher
    pub(super) fn has_labels_of(&self, selector: &LabelSelector) -> bool {
        if matches!(self.request.attributes.operation, Operation::Connect) {
            return false;
        }

        let requested = &self.versions[0];
        let is_selected = |object: &Value| !object.is_null() && selector.matches_object(object);
        is_selected(&requested.object) || is_selected(&requested.old)
    }

    /// The objects in the version of `endpoint`.
    ///
    /// # Errors
    /// Those of a conversion webhook.
    pub(super) async fn in_version(
        &mut self,
        endpoint: &ResourceEndpoint,
    ) -> Result<Arc<VersionedAttributes>, Status> {
        let kind = &endpoint.version().kind;
        if let Some(converted) = self.versions.iter().find(|other| other.endpoint.version().kind == *kind) {
            return Ok(Arc::clone(converted));
        }

        let requested = &self.versions[0];
        let convert =
            |object: &Value| Box::pin(convert(self.request, &requested.endpoint, endpoint, object.clone()));
        let object = convert(&requested.object).await?;
        let old = convert(&requested.old).await?;

        let converted = VersionedAttributes::new(endpoint, object, old);
        self.versions.push(Arc::clone(&converted));
        Ok(converted)
    }

    /// Replaces the object by a changed one in the version of `before`.
    ///
    /// # Errors
    /// Those of a conversion webhook.
    pub(super) async fn replace(
        &mut self,
        before: &VersionedAttributes,
        object: Value,
    ) -> Result<(), Status> {
        let requested = Arc::clone(&self.versions[0]);
        let converted =
            Box::pin(convert(self.request, &before.endpoint, &requested.endpoint, object.clone())).await?;

        let converted = form::printed(requested.schema(), self.patched.insert(converted));
        self.versions = vec![VersionedAttributes::new(&requested.endpoint, converted, requested.old.clone())];
        if before.endpoint.version().kind != requested.endpoint.version().kind {
            let object = form::printed(before.schema(), &object);
            self.versions.push(VersionedAttributes::new(&before.endpoint, object, before.old.clone()));
        }
        Ok(())
    }

    /// AdmissionRequest with a null `object` and `oldObject`, and without a UID.
    ///
    /// Upstream: cel.CreateAdmissionRequest
    pub(super) fn description<'v>(&self, versioned: &'v VersionedAttributes) -> &'v Value {
        versioned.description.get_or_init(|| {
            let attributes = &self.request.attributes;
            let mut request = Map::new();
            request.insert("uid", "");
            request.insert("kind", group_version_kind(&versioned.endpoint));
            request.insert("resource", group_version_resource(&versioned.endpoint));
            request.insert("subResource", attributes.subresource);
            request.insert("requestKind", group_version_kind(self.request.endpoint));
            request.insert("requestResource", group_version_resource(self.request.endpoint));
            request.insert("requestSubResource", attributes.subresource);
            request.insert("name", self.name.clone());
            request.insert("namespace", self.namespace.clone());
            request.retain(|name, value| name == "uid" || value.as_str() != Some(""));

            request.insert("operation", attributes.operation.name());
            request.insert("userInfo", user_info(attributes.user));
            request.insert("object", Value::Null);
            request.insert("oldObject", Value::Null);
            request.insert("dryRun", attributes.is_dry_run);
            request.insert("options", self.request.options.document(attributes));
            Value::Map(request)
        })
    }

    /// [`description`](Self::description) for match conditions: its `resource` is that of the request, even
    /// if the objects are converted.
    ///
    /// Upstream: matchconditions.matcher.Match
    pub(super) fn condition_description<'v>(&self, versioned: &'v VersionedAttributes) -> &'v Value {
        versioned.condition_description.get_or_init(|| {
            let mut description = self.description(versioned).clone();
            let resource = description["requestResource"].clone();
            if let Value::Map(members) = &mut description {
                members.insert("resource", resource);
            }
            description
        })
    }
}

impl VersionedAttributes {
    fn new(endpoint: &ResourceEndpoint, object: Value, old: Value) -> Arc<VersionedAttributes> {
        Arc::new(VersionedAttributes {
            endpoint: endpoint.clone(),
            object,
            old,
            description: OnceLock::new(),
            condition_description: OnceLock::new(),
        })
    }

    /// Decodes what a patch has made of the object. Also returns the errors of a strict decoding. A custom
    /// object keeps its unknown fields until it is stored.
    ///
    /// # Errors
    /// If a value has a wrong type, or the object is of another type.
    pub(super) fn decode(&self, mut patched: Value) -> Result<(Value, Vec<String>), InvalidObject> {
        let schema = self.schema();
        let other_type = || InvalidObject::OtherType { kind: self.object.kind().into() };

        if schema.is_open() {
            let object = decode::changed(patched, schema)?.value;
            // Validation rejects another kind.
            if object.kind().is_empty() || object.api_version() != self.object.api_version() {
                return Err(other_type());
            }
            return Ok((object, Vec::new()));
        }

        // A built-in type implies them. Webhooks remove them if they compare with an object that a decoder
        // has stripped.
        if let Value::Map(members) = &mut patched {
            for field in ["kind", "apiVersion"] {
                if members.get(field).is_none_or(|value| value.is_null() || value.as_str() == Some("")) {
                    members.insert(field, self.object[field].clone());
                }
            }
        }

        let decode::Decoded { value: object, strict } = decode::value(patched, schema)?;
        if object.kind() != self.object.kind() || object.api_version() != self.object.api_version() {
            return Err(other_type());
        }
        Ok((object, strict))
    }

    /// A decoded object with its defaults.
    pub(super) fn defaulted(&self, mut object: Value) -> Value {
        let endpoint = &self.endpoint;
        if *endpoint.view() == View::Whole && *endpoint.document_kind() == endpoint.version().kind {
            form::default(&endpoint.resource, endpoint.version(), &mut object);
        } else {
            defaults::apply(self.schema(), &mut object);
        }
        object
    }

    /// Whether `other` equals the object, whatever units its quantities have.
    ///
    /// Upstream: equality.Semantic.DeepEqual
    pub(super) fn is_same(&self, other: &Value) -> bool {
        let schema = self.schema();
        if schema.is_open() {
            return *other == self.object;
        }
        FieldValue::root(other, schema).is_equal(&FieldValue::root(&self.object, schema))
    }

    fn schema(&self) -> &Struct {
        let schema = self.endpoint.document_schema();
        if !self.endpoint.resource.is_custom() {
            return schema;
        }

        // The Scale of a custom resource is a built-in kind.
        pintle_catalog::catalog().kind(self.endpoint.document_kind()).unwrap_or(schema)
    }
}

fn group_version_kind(endpoint: &ResourceEndpoint) -> Value {
    let kind = endpoint.document_kind();
    Value::from([
        ("group", kind.group.clone().into()),
        ("version", kind.version.clone().into()),
        ("kind", kind.kind.clone().into()),
    ])
}

fn group_version_resource(endpoint: &ResourceEndpoint) -> Value {
    Value::from([
        ("group", endpoint.resource.group.clone().into()),
        ("version", endpoint.version().name.clone().into()),
        ("resource", endpoint.resource.names.plural.clone().into()),
    ])
}

async fn read_namespace(cluster: &Cluster, name: &str) -> Result<Arc<Value>, Status> {
    if let Some(cached) = cluster.namespaces.get("", name, Freshness::Any).await? {
        return Ok(cached);
    }

    let current = Box::pin(cluster.namespaces.get("", name, Freshness::Latest)).await?;
    current.ok_or_else(|| Status::not_found(&GroupResource::new("", "namespaces"), name))
}

async fn convert(
    request: &AdmissionRequest<'_>,
    from: &ResourceEndpoint,
    to: &ResourceEndpoint,
    object: Value,
) -> Result<Value, Status> {
    // A Scale is the same in all versions of its resource.
    if object.is_null() || from.document_kind() == to.document_kind() {
        return Ok(object);
    }

    match (&from.resource.storage, &to.resource.storage) {
        // Two groups serve these objects, and only have the stored form in common.
        (Some(from_storage), Some(to_storage)) if from.resource.group != to.resource.group => {
            let version = Str::from(object.resource_version());
            let stored = form::to_stored(&from.resource, from_storage, from.version(), object);
            let mut served = form::serve(&to.resource, to_storage, to.version(), stored, 0);

            if version.is_empty() {
                served.remove_meta("resourceVersion");
            } else {
                object_meta::set_meta(&to.version().schema, &mut served, "resourceVersion", version);
            }

            served.set_group_version_kind(to.document_kind());
            Ok(served)
        }
        _ => request.conversions.convert(&from.resource, from.version(), to.version(), object).await,
    }
}
