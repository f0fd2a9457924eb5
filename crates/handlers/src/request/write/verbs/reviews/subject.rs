//! SelfSubjectReview: who the client is.
//!
//! Upstream: selfsubjectreview.REST

use super::WriteContext;
use pintle_identity::user_info;
use pintle_meta::{Str, Value};

/// The user of the request.
pub(super) fn review_subject(ctx: &WriteContext) -> Value {
    let kind = ctx.endpoint.document_kind();
    Value::from([
        ("kind", Value::from(kind.kind.clone())),
        ("apiVersion", Str::from(kind.group_version().to_string()).into()),
        ("metadata", Value::from([("creationTimestamp", ctx.now().into())])),
        ("status", Value::from([("userInfo", user_info(&ctx.user))])),
    ])
}
