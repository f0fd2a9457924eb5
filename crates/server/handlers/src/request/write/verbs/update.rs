//! PUT: replaces an object. Some resources are created by PUT, too.

use crate::request::write::attempt::{self, UpdatedObjectInfo};
use crate::request::write::context::WriteContext;
use crate::request::write::context::options::{OptionsKind, WriteOptions};
use crate::request::write::scale;
use crate::request::write::stages::live::LiveObject;
use crate::request::write::stages::{decode, field_manager, metadata, namespace};
use bytes::Bytes;
use pintle_meta::{Object, ObjectMut, Status, Value};
use pintle_transport::{Incoming, Response};

/// Document that replaces the whole object or the view of a subresource.
pub(crate) struct Replacement(pub(crate) Value);

pub(crate) async fn update(mut ctx: WriteContext, body: Incoming) -> Result<Response, Status> {
    if ctx.endpoint.resource.flags.create_on_update {
        namespace::look_up_before_body(&ctx).await?;
    }
    let body = ctx.read_body(body).await?;

    loop {
        let outcome = update_once(&ctx, &body).await;
        let Some(next) = attempt::context_after_crd_change(&ctx, &outcome) else { return outcome };
        ctx = next;
    }
}

async fn update_once(ctx: &WriteContext, body: &Bytes) -> Result<Response, Status> {
    let options = WriteOptions::read(&ctx.query, OptionsKind::Update)?;
    let format = decode::body_format(&ctx.head.headers)?;
    let mut object = decode::object(ctx, format, body, options.field_validation)?;
    ctx.record(|audit| audit.record_object(&object));

    metadata::set_namespace(ctx, &mut object)?;
    metadata::check_name_in_url(ctx, &object)?;
    metadata::dedup_owner_references(ctx, &mut object, metadata::Source::Client);

    let updated = attempt::update(ctx, &Replacement(object), &options).await?;
    ctx.respond_with_live(updated.code(), updated.written)
}

impl UpdatedObjectInfo for Replacement {
    fn updated(&self, ctx: &WriteContext, live: &LiveObject, _: &WriteOptions) -> Result<Value, Status> {
        let Replacement(document) = self;
        let before = scale::live_document(ctx, live);
        metadata::check_precondition(ctx, "UID", document.uid(), live.object.uid())?;

        let mut document = document.clone();
        field_manager::track_update(ctx, &mut document, &before);
        Ok(document)
    }

    fn created(&self, ctx: &WriteContext, _: &WriteOptions) -> Result<Value, Status> {
        let Replacement(object) = self;
        if !ctx.endpoint.resource.flags.create_on_update {
            return Err(ctx.not_found());
        }

        // A UID means an existing object.
        metadata::check_precondition(ctx, "UID", object.uid(), "")?;
        let mut object = object.clone();
        // Unlike in a create, admission sees the other system fields that the client sent.
        object.remove_meta("selfLink");
        field_manager::track_create(ctx, &mut object);
        Ok(object)
    }
}
