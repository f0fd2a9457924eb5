//! Reviews: documents that the server evaluates and returns, but does not store.

mod access;

use crate::request::write::context::options::{OptionsKind, WriteOptions};
use crate::request::write::context::{WriteContext, begin};
use crate::request::write::stages::{
    decode, field_manager, metadata, mutating_admission, validate, validating_admission,
};
use crate::server::Server;
use pintle_auth::{Authorized, PolicyRule, UserRules, review_token};
use pintle_context::Warnings;
use pintle_identity::user_info;
use pintle_meta::{Map, Object, Status, Str, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::object_meta;
use pintle_transport::{Incoming, Response};
use std::sync::Arc;

/// Kind of a review.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Review {
    /// SubjectAccessReview and LocalSubjectAccessReview: whether a user may do something.
    SubjectAccess,
    /// SelfSubjectAccessReview: whether the client may do something.
    SelfSubjectAccess,
    /// SelfSubjectRulesReview: what the client may do in a namespace.
    SelfSubjectRules,
    /// SelfSubjectReview: who the client is.
    SelfSubject,
    /// TokenReview: whose token this is.
    Token,
}

impl Review {
    /// Review that a POST to `endpoint` requests.
    pub(crate) fn of(endpoint: &ResourceEndpoint) -> Option<Review> {
        let kind = endpoint.document_kind();
        match (kind.group.as_str(), kind.kind.as_str()) {
            ("authorization.k8s.io", "SubjectAccessReview" | "LocalSubjectAccessReview") => {
                Some(Review::SubjectAccess)
            }
            ("authorization.k8s.io", "SelfSubjectAccessReview") => Some(Review::SelfSubjectAccess),
            ("authorization.k8s.io", "SelfSubjectRulesReview") => Some(Review::SelfSubjectRules),
            ("authentication.k8s.io", "SelfSubjectReview") => Some(Review::SelfSubject),
            ("authentication.k8s.io", "TokenReview") => Some(Review::Token),
            _ => None,
        }
    }

    fn validate(self, ctx: &WriteContext, document: &Value) -> Result<(), Status> {
        let lacks = |field: &str| document.text_at(&["spec", field]).is_empty();
        match self {
            Review::SubjectAccess | Review::SelfSubjectAccess => validate::review(ctx, document),
            Review::SelfSubjectRules if lacks("namespace") => {
                Err(Status::bad_request("no namespace on request"))
            }
            Review::Token if lacks("token") => {
                Err(Status::bad_request("token is required for TokenReview in authentication"))
            }
            Review::SelfSubjectRules | Review::SelfSubject | Review::Token => Ok(()),
        }
    }
}

/// Handles a review.
///
/// # Errors
/// Those of the document and of admission, with kube-apiserver's messages.
pub(crate) async fn review(
    server: Arc<Server>,
    request: Authorized,
    endpoint: ResourceEndpoint,
    review: Review,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    let (ctx, body) = begin(server, request, endpoint, warnings)?;
    Box::pin(respond(ctx, review, body)).await
}

async fn respond(ctx: WriteContext, review: Review, body: Incoming) -> Result<Response, Status> {
    let format = decode::body_format(&ctx.head.headers)?;
    let body = ctx.read_body(body).await?;
    let options = WriteOptions::read(&ctx.query, OptionsKind::Create)?;
    let mut document = decode::object(&ctx, format, &body, options.field_validation)?;
    ctx.record(|audit| audit.record_object(&document));

    object_meta::wipe_system(&mut document);
    metadata::set_namespace(&ctx, &mut document)?;
    metadata::dedup_owner_references(&ctx, &mut document, metadata::Source::Client);
    field_manager::track_create(&ctx, &mut document);

    let ctx = WriteContext { name: document.name().into(), ..ctx };
    let document = mutating_admission::document(&ctx, document, options.dry_run).await?;
    review.validate(&ctx, &document)?;
    validating_admission::document(&ctx, &document, options.dry_run).await?;

    let reviewed = match review {
        Review::SubjectAccess => access::subject(&ctx, document).await,
        Review::SelfSubjectAccess => access::self_subject(&ctx, document).await,
        Review::SelfSubjectRules => review_rules(&ctx, &document).await,
        Review::SelfSubject => review_subject(&ctx),
        Review::Token => review_token(&ctx.server.access.authentication.tokens, document).await?,
    };
    ctx.respond(201, reviewed)
}

/// Sets the status of a review.
fn with_status(mut document: Value, status: Value) -> Value {
    if let Some(map) = document.as_map_mut() {
        map.insert("status", status);
    }
    document
}

/// SelfSubjectRulesReview: what the client may do in a namespace, by the rules of all authorizers that can list them.
///
/// Upstream: selfsubjectrulesreview.REST
async fn review_rules(ctx: &WriteContext, document: &Value) -> Value {
    let namespace = document.text_at(&["spec", "namespace"]);
    let UserRules { rules, is_incomplete, errors } =
        ctx.server.access.authorization.rules(&ctx.user, namespace).await;

    // Validation does not allow both in one rule.
    let (resources, paths): (Vec<PolicyRule>, Vec<PolicyRule>) =
        rules.into_iter().partition(|rule| rule.non_resource_urls.is_empty());
    let list = |rules: &[PolicyRule]| rules.iter().map(PolicyRule::to_value).collect::<Value>();

    let mut status = Map::new();
    status.insert("resourceRules", list(&resources));
    status.insert("nonResourceRules", list(&paths));
    status.insert("incomplete", is_incomplete);
    if !errors.is_empty() {
        status.insert("evaluationError", pintle_meta::field::aggregate(errors));
    }

    let kind = ctx.endpoint.document_kind();
    Value::from([
        ("kind", Value::from(kind.kind.clone())),
        ("apiVersion", Str::from(kind.group_version().to_string()).into()),
        ("metadata", Value::map()),
        ("spec", Value::map()),
        ("status", Value::Map(status)),
    ])
}

/// SelfSubjectReview: who the client is.
///
/// Upstream: selfsubjectreview.REST
fn review_subject(ctx: &WriteContext) -> Value {
    let kind = ctx.endpoint.document_kind();
    Value::from([
        ("kind", Value::from(kind.kind.clone())),
        ("apiVersion", Str::from(kind.group_version().to_string()).into()),
        ("metadata", Value::from([("creationTimestamp", ctx.now().into())])),
        ("status", Value::from([("userInfo", user_info(&ctx.user))])),
    ])
}
