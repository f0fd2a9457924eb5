//! POST: creates an object.

use crate::request::write::attempt;
use crate::request::write::context::WriteContext;
use crate::request::write::context::options::{OptionsKind, WriteOptions};
use crate::request::write::stages::commit::CommitOptions;
use crate::request::write::stages::{decode, field_manager, metadata, mutating_admission, namespace};
use bytes::Bytes;
use pintle_meta::{Object, Status, Value};
use pintle_schema::object_meta;
use pintle_transport::{Incoming, Response};

pub(crate) async fn create(mut ctx: WriteContext, body: Incoming) -> Result<Response, Status> {
    let format = decode::body_format(&ctx.head.headers)?;
    namespace::look_up_before_body(&ctx).await?;
    let body = ctx.read_body(body).await?;

    loop {
        let outcome = create_once(&mut ctx, format, &body).await;
        let Some(next) = attempt::context_after_crd_change(&ctx, &outcome) else { return outcome };
        ctx = next;
    }
}

async fn create_once(
    ctx: &mut WriteContext,
    format: decode::BodyFormat,
    body: &Bytes,
) -> Result<Response, Status> {
    let options = WriteOptions::read(&ctx.query, OptionsKind::Create)?;
    let mut object = decode::object(ctx, format, body, options.field_validation)?;
    ctx.record(|audit| audit.record_object(&object));

    object_meta::wipe_system(&mut object);
    metadata::set_namespace(ctx, &mut object)?;
    metadata::dedup_owner_references(ctx, &mut object, metadata::Source::Client);
    let object = with_managed_fields(ctx, object).await?;

    // Admission keeps this name, even if a webhook changes that of the object.
    ctx.name = object.name().into();
    let mutated = mutating_admission::create(ctx, object, options.dry_run).await?;
    let commit_options = CommitOptions { dry_run: options.dry_run, may_drop_managed_fields: true };
    let created = attempt::create(ctx, mutated, commit_options).await?;

    ctx.respond_with_live(201, created)
}

/// A restored object may already have managers of other API versions.
async fn with_managed_fields(ctx: &WriteContext, object: Value) -> Result<Value, Status> {
    let track = || {
        let mut object = object.clone();
        field_manager::track_create(ctx, &mut object);
        Ok(object)
    };
    field_manager::with_conversions(ctx, track).await
}
