//! TokenRequest: issues a token for a service account, which can be bound to a pod, a Secret or a node.
//!
//! Upstream: storage.TokenREST.Create

use crate::request::write::clients::loopback;
use crate::request::write::context::options::{OptionsKind, WriteOptions};
use crate::request::write::context::{WriteContext, begin};
use crate::request::write::stages::decode::{self, Expected};
use crate::request::write::stages::{field_manager, metadata, mutating_admission, validating_admission};
use crate::server::Server;
use pintle_auth::{
    Authorized, BoundObject, NewToken, SignError, TokenIssuer, is_webhook_token_request,
    validate_token_request,
};
use pintle_config::Gate;
use pintle_context::{Warnings, check_object_name};
use pintle_meta::time::Time;
use pintle_meta::{
    FieldError, GroupResource, GroupVersion, GroupVersionKind, Object, Status, UngatedChange, Value,
};
use pintle_resources::ResourceEndpoint;
use pintle_schema::decode::{set_field, zero};
use pintle_schema::defaults;
use pintle_schema::object_meta::set_meta;
use pintle_transport::{Incoming, Response};
use std::sync::Arc;

const GROUP: &str = "authentication.k8s.io";
const KIND: &str = "TokenRequest";
/// Annotation with the ID of the new token, which the events of its requests have, too.
const ISSUED_ID: &str = "authentication.kubernetes.io/issued-credential-id";

/// Object to which the token is bound.
enum Bound {
    None,
    Pod { pod: Value, node: Option<Value> },
    Secret(Value),
    Node(Value),
}

/// Handles a TokenRequest.
pub(super) async fn respond(
    server: Arc<Server>,
    request: Authorized,
    endpoint: ResourceEndpoint,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    let annotations = Arc::clone(&request.received.annotations);
    let (ctx, body) = begin(server, request, endpoint, warnings)?;
    // Without a signing key, kube-apiserver does not have this subresource.
    let issuer = ctx.server.access.authentication.token_issuer.as_ref().ok_or_else(Status::no_such_path)?;

    let (document, options) = read(&ctx, body).await?;
    let document = mutating_admission::document(&ctx, document, options.dry_run).await?;
    let (document, id) = issue(&ctx, issuer, document, &options).await?;
    annotations.add(ISSUED_ID, || format!("JTI={id}"));
    ctx.respond(201, document)
}

/// Reads the request document, with defaults and managed fields. It may name the UID of the service account.
async fn read(ctx: &WriteContext, body: Incoming) -> Result<(Value, WriteOptions), Status> {
    let format = decode::body_format(&ctx.head.headers)?;
    let body = ctx.read_body(body).await?;
    let options = WriteOptions::read(&ctx.query, OptionsKind::Create)?;

    let kind_schema = ctx.endpoint.document_schema();
    let expected = Expected { kind: ctx.endpoint.document_kind(), schema: kind_schema, also: None };
    let mut document = decode::document(&expected, format, &body, options.field_validation, &ctx.warnings)?;
    defaults::apply(kind_schema, &mut document);
    ctx.record(|audit| audit.record_object(&document));

    metadata::set_namespace(ctx, &mut document)?;
    metadata::dedup_owner_references(ctx, &mut document, metadata::Source::Client);
    field_manager::track_update(ctx, &mut document, &zero(kind_schema));
    Ok((document, options))
}

fn has_attestations(ctx: &WriteContext) -> bool {
    UngatedChange::TokenAttestations.applies(ctx.server.config.feature_gates)
}

/// The document with its token, and the ID of the token.
async fn issue(
    ctx: &WriteContext,
    issuer: &TokenIssuer,
    mut document: Value,
    options: &WriteOptions,
) -> Result<(Value, String), Status> {
    check_names(ctx, &document)?;
    let account = get_from_storage(ctx, "serviceaccounts", &ctx.name).await?;
    check_uid(ctx, &document, &account)?;

    let now = ctx.server.sources.unix_seconds();
    complete(ctx, issuer, &account, now, &mut document);
    let errors = validate_token_request(&document);
    if !errors.is_empty() {
        return Err(Status::invalid(GROUP, KIND, "", &errors));
    }
    validating_admission::document(ctx, &document, options.dry_run).await?;

    let bound = bound_object(ctx, &document).await?;
    let audiences: Vec<String> = document.texts_at(&["spec", "audiences"]).map(str::to_owned).collect();
    let requested = document.at(&["spec", "expirationSeconds"]).and_then(Value::as_int).unwrap_or_default();
    let lifetime = issuer.lifetime(requested, &audiences, &bound.borrowed()).map_err(not_generated)?;
    if lifetime.reported != requested {
        let reported = lifetime.reported;
        let warning = format!("requested expiration of {requested} seconds shortened to {reported} seconds");
        ctx.warnings.add(warning);
        if let Some(slot) = document.entry_at(&["spec", "expirationSeconds"]) {
            *slot = reported.into();
        }
    }

    let id = ctx.server.sources.uuid();
    let token = NewToken {
        service_account: &account,
        bound_to: bound.borrowed(),
        audiences: &audiences,
        lifetime,
        id: &id,
        now,
    };
    let token = issuer.sign(&token).await.map_err(not_generated)?;

    let expires = Time::from_unix(now.saturating_add(lifetime.reported)).to_value();
    let status = Value::from([("token", token.into()), ("expirationTimestamp", expires)]);
    set(ctx, &mut document, "status", status);
    Ok((document, id))
}

/// Checks that the document names no other service account than the URL.
fn check_names(ctx: &WriteContext, document: &Value) -> Result<(), Status> {
    let name = ctx.name.as_str();
    let mismatch = |field: &str, value: &str, what: &str| {
        let why = format!("must match the service account {what} if specified");
        Status::invalid(GROUP, KIND, name, &[FieldError::invalid(field, &value.into(), why)])
    };

    if !document.name().is_empty() && document.name() != name {
        return Err(mismatch("metadata.name", document.name(), "name"));
    }
    if document.namespace() != ctx.namespace.as_str() {
        return Err(mismatch("metadata.namespace", document.namespace(), "namespace"));
    }
    Ok(())
}

/// Checks that the document has no other UID than the service account. Without the gate, that is a warning.
fn check_uid(ctx: &WriteContext, document: &Value, account: &Value) -> Result<(), Status> {
    if document.uid().is_empty() || document.uid() == account.uid() {
        return Ok(());
    }

    let why = format!(
        "the UID in the token request ({}) does not match the UID of the service account ({})",
        document.uid(),
        account.uid()
    );
    if ctx.server.config.feature_gates.is_enabled(Gate::TokenRequestServiceAccountUIDValidation) {
        return Err(Status::conflict(&GroupResource::new(GROUP, KIND), &ctx.name, &why));
    }

    ctx.annotations.add("authentication.k8s.io/token-request-uid-mismatch", || why.as_str());
    ctx.warnings.add(format!(
        "{why} but TokenRequestServiceAccountUIDValidation is not enabled. In the future, this will return a \
         conflict error"
    ));
    Ok(())
}

fn not_generated(error: SignError) -> Status {
    Status::internal(format!("failed to generate token: {error}"))
}

/// Sets what the client left out, and removes a status.
fn complete(ctx: &WriteContext, issuer: &TokenIssuer, account: &Value, now: i64, document: &mut Value) {
    let schema = ctx.endpoint.document_schema();
    set_meta(schema, document, "name", account.name());
    if document.uid().is_empty() {
        set_meta(schema, document, "uid", account.uid());
    }
    set_meta(schema, document, "creationTimestamp", Time::from_unix(now).to_value());

    if let Some(audiences) = document.entry_at(&["spec", "audiences"])
        && audiences.is_empty()
    {
        *audiences = issuer.audiences().iter().map(|audience| Value::from(audience.as_str())).collect();
    }

    let empty = zero(schema).get("status").cloned().unwrap_or_default();
    set(ctx, document, "status", empty);
}

fn set(ctx: &WriteContext, document: &mut Value, field: &str, value: Value) {
    if let Some(map) = document.as_map_mut() {
        set_field(ctx.endpoint.document_schema(), map, field, value);
    }
}

/// Object that `spec.boundObjectRef` names.
async fn bound_object(ctx: &WriteContext, document: &Value) -> Result<Bound, Status> {
    let Some(reference) = document.at(&["spec", "boundObjectRef"]).filter(|found| !found.is_null()) else {
        return Ok(Bound::None);
    };

    let name = reference.text_at(&["name"]);
    let kind = reference.text_at(&["kind"]);
    let kind = match GroupVersion::parse(reference.text_at(&["apiVersion"])) {
        Ok(version) => version.with_kind(kind),
        Err(_) => GroupVersionKind::new("", "", kind),
    };

    let bound = match (kind.group.as_str(), kind.kind.as_str()) {
        ("", "Pod") => {
            let pod = get_from_storage(ctx, "pods", name).await?;
            if pod.text_at(&["spec", "serviceAccountName"]) != ctx.name.as_str() {
                let account = pintle_meta::field::go_quote(&ctx.name);
                return Err(Status::bad_request(format!(
                    "cannot bind token for serviceaccount {account} to pod running with different \
                     serviceaccount name."
                )));
            }
            let node = node_of(ctx, &pod).await?;
            Bound::Pod { pod, node }
        }
        ("", "Node") => Bound::Node(get_from_storage(ctx, "nodes", name).await?),
        ("", "Secret") => Bound::Secret(get_from_storage(ctx, "secrets", name).await?),
        _ if has_attestations(ctx) && is_webhook_token_request(document) => {
            return Err(Status::bad_request(format!(
                "cannot bind token to object of type {kind} (feature gate \
                 APIServerWebhookAuthenticationToken is disabled)"
            )));
        }
        _ => return Err(Status::bad_request(format!("cannot bind token to object of type {kind}"))),
    };

    let uid = reference.text_at(&["uid"]);
    if !uid.is_empty() && bound.uid() != uid {
        let why = format!(
            "the UID in the bound object reference ({uid}) does not match the UID in record. The object \
             might have been deleted and then recreated"
        );
        return Err(Status::conflict(&GroupResource::new(kind.group, kind.kind), name, &why));
    }
    Ok(bound)
}

/// Node of a pod. If it does not exist, the token has only its name.
async fn node_of(ctx: &WriteContext, pod: &Value) -> Result<Option<Value>, Status> {
    let name = pod.text_at(&["spec", "nodeName"]);
    if name.is_empty() {
        return Ok(None);
    }

    let nodes = ctx.server.served().preferred("", "nodes").ok_or_else(Status::no_such_path)?;
    let name_only = Value::from([("metadata", Value::from([("name", name.into())]))]);
    if let Ok(Some(node)) = loopback::get_cached(&ctx.server, &nodes, &name_only).await {
        return Ok(Some(node));
    }

    let node = loopback::get_stored(&ctx.server, &nodes, &name_only).await?;
    Ok(Some(node.unwrap_or(name_only)))
}

/// Object of the request's namespace, read from storage.
async fn get_from_storage(ctx: &WriteContext, plural: &str, name: &str) -> Result<Value, Status> {
    if name.is_empty() {
        return Err(Status::bad_request("Name parameter required."));
    }
    check_object_name(name)?;

    let endpoint = ctx.server.served().preferred("", plural).ok_or_else(Status::no_such_path)?;
    let found = loopback::get_stored(&ctx.server, &endpoint, &loopback::named(&ctx.namespace, name)).await?;
    found.ok_or_else(|| Status::not_found(&endpoint.group_resource(), name))
}

impl Bound {
    fn borrowed(&self) -> BoundObject<'_> {
        match self {
            Bound::None => BoundObject::None,
            Bound::Pod { pod, node } => BoundObject::Pod { pod, node: node.as_ref() },
            Bound::Secret(secret) => BoundObject::Secret(secret),
            Bound::Node(node) => BoundObject::Node(node),
        }
    }

    fn uid(&self) -> &str {
        match self {
            Bound::None => "",
            Bound::Pod { pod: object, .. } | Bound::Secret(object) | Bound::Node(object) => object.uid(),
        }
    }
}
