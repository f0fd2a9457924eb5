//! The request that policies and webhooks decide about: its objects in the versions that they ask for, and its namespace.

use super::Cluster;
use super::authorizer::AuthorizerChecks;
use crate::{AdmissionRequest, Operation};
use pintle_config::user_info;
use pintle_meta::{GroupResource, LabelSelector, Map, Object, ObjectMut, Status, Str, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::resource::View;
use pintle_schema::{decode, form, object_meta};
use pintle_watchcache::Freshness;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

/// Request under review by admission policies and webhooks.
pub(super) struct AdmissionContext<'a> {
    pub(super) request: &'a AdmissionRequest<'a>,
    pub(super) cluster: &'a Cluster,
    /// Name of the object; empty while it is still to be generated.
    pub(super) name: Str,
    /// Namespace of the object. That of a Namespace is its own name.
    pub(super) namespace: Str,
    pub(super) checks: AuthorizerChecks,
    /// Whether the limit of steps has stopped an expression of the current policy or webhook.
    pub(super) is_out_of_steps: AtomicBool,
    /// The stored Namespace; `None` for cluster-scoped objects, and for a Namespace that is being written.
    stored_namespace: Result<Option<Arc<Value>>, Status>,
    reduced_namespace: OnceLock<Value>,
    /// The objects in the version of the request, and in those that they were converted to.
    versions: Vec<Arc<VersionedAttributes>>,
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

impl<'a> AdmissionContext<'a> {
    pub(super) async fn new(
        cluster: &'a Cluster,
        request: &'a AdmissionRequest<'a>,
        object: Value,
    ) -> AdmissionContext<'a> {
        let attributes = &request.attributes;
        let name = Str::from(if attributes.name.is_empty() { object.name() } else { attributes.name });
        let is_namespace = attributes.is_about("", "namespaces");
        let namespace = if is_namespace { name.clone() } else { attributes.namespace.into() };
        let stored_namespace = match namespace.is_empty() || (is_namespace && attributes.writes_object()) {
            true => Ok(None),
            false => read_namespace(cluster, &namespace).await.map(Some),
        };
        let own =
            VersionedAttributes::new(request.endpoint, object, attributes.old().cloned().unwrap_or_default());
        AdmissionContext {
            request,
            cluster,
            name,
            namespace,
            checks: AuthorizerChecks::default(),
            is_out_of_steps: AtomicBool::new(false),
            stored_namespace,
            reduced_namespace: OnceLock::new(),
            versions: vec![own],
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

    /// The Namespace that the object is in; `None` for cluster-scoped objects.
    pub(super) fn namespace_object(&self) -> Result<Option<&Value>, &Status> {
        match &self.stored_namespace {
            _ if self.request.attributes.namespace.is_empty() => Ok(None),
            stored => stored.as_ref().map(Option::as_deref),
        }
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
        Ok(match self.stored_namespace.as_ref().map_err(Status::clone)? {
            Some(namespace) => selector.matches_object(&**namespace),
            None if self.request.attributes.is_about("", "namespaces") => {
                selector.matches_object(self.object())
            }
            None => true,
        })
    }

    /// Whether an object selector matches the new or the old object. Upstream: object.Matcher
    pub(super) fn has_labels_of(&self, selector: &LabelSelector) -> bool {
        let own = &self.versions[0];
        let has_labels = !matches!(self.request.attributes.operation, Operation::Connect);
        has_labels
            && [&own.object, &own.old]
                .into_iter()
                .any(|object| !object.is_null() && selector.matches_object(object))
    }

    /// The objects in the version of `endpoint`.
    ///
    /// # Errors
    /// Those of a conversion webhook.
    pub(super) async fn in_version(
        &mut self,
        endpoint: &ResourceEndpoint,
    ) -> Result<Arc<VersionedAttributes>, Status> {
        if let Some(known) =
            self.versions.iter().find(|known| known.endpoint.version().kind == endpoint.version().kind)
        {
            return Ok(Arc::clone(known));
        }
        let own = &self.versions[0];
        let convert =
            |object: &Value| Box::pin(convert(self.request, &own.endpoint, endpoint, object.clone()));
        let converted =
            VersionedAttributes::new(endpoint, convert(&own.object).await?, convert(&own.old).await?);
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
        let own = Arc::clone(&self.versions[0]);
        let converted =
            Box::pin(convert(self.request, &before.endpoint, &own.endpoint, object.clone())).await?;
        self.versions = vec![VersionedAttributes::new(&own.endpoint, converted, own.old.clone())];
        if before.endpoint.version().kind != own.endpoint.version().kind {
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
            for (names, endpoint) in [
                (["kind", "resource", "subResource"], &versioned.endpoint),
                (["requestKind", "requestResource", "requestSubResource"], self.request.endpoint),
            ] {
                let (kind, resource) = (endpoint.document_kind(), &endpoint.resource);
                let named = |group: &Str, version: &Str, key: &str, name: &Str| {
                    Value::from([
                        ("group", group.clone().into()),
                        ("version", version.clone().into()),
                        (key, name.clone().into()),
                    ])
                };
                request.insert(names[0], named(&kind.group, &kind.version, "kind", &kind.kind));
                request.insert(
                    names[1],
                    named(&resource.group, &endpoint.version().name, "resource", &resource.names.plural),
                );
                request.insert(names[2], attributes.subresource);
            }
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

    /// [`description`](Self::description) for match conditions: its `resource` is that of the request, even if the objects
    /// are converted.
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

    /// Decodes what a patch has made of the object, and sets its defaults. Also returns the errors of a strict decoding.
    ///
    /// # Errors
    /// If a value has a wrong type, or the kind has changed.
    pub(super) fn decode(&self, mut patched: Value) -> Result<(Value, Vec<String>), String> {
        let kind = self.endpoint.document_kind();
        let schema = pintle_catalog::catalog().kind(kind).unwrap_or(self.endpoint.document_schema());

        // A built-in type implies them. Webhooks remove them if they compare with an object that a decoder has stripped.
        if !schema.is_open()
            && let Value::Map(members) = &mut patched
        {
            for field in ["kind", "apiVersion"] {
                if members.get(field).is_none_or(|value| value.is_null() || value.as_str() == Some("")) {
                    members.insert(field, self.object[field].clone());
                }
            }
        }

        let decode::Decoded { value: mut object, strict } =
            decode::value(patched, schema).map_err(|error| error.to_string())?;
        if (object.kind(), object.api_version()) != (self.object.kind(), self.object.api_version()) {
            return Err(format!("the patch changes the kind or apiVersion of the {}", kind.kind));
        }
        if *self.endpoint.view() == View::Whole && *kind == self.endpoint.version().kind {
            form::default(&self.endpoint.resource, self.endpoint.version(), &mut object);
        }
        Ok((object, strict))
    }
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
            match version.is_empty() {
                true => drop(served.remove_meta("resourceVersion")),
                false => object_meta::set_meta(&to.version().schema, &mut served, "resourceVersion", version),
            }
            served.set_group_version_kind(to.document_kind());
            Ok(served)
        }
        _ => request.conversions.convert(&from.resource, from.version(), to.version(), object).await,
    }
}
