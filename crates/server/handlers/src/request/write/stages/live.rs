//! The live object: from the watch cache first, from storage if the cache does not have it.
//!
//! An error that was computed from a cached object is not final: the caller compares with storage
//! ([`refresh`]), and starts again if the object has changed.
//!
//! The stored object is decoded for each write. Decoded objects are not cached, to save memory.

use crate::request::receive;
use crate::request::write::context::WriteContext;
use bytes::Bytes;
use pintle_flowcontrol::cpu::WorkPermit;
use pintle_meta::{Status, Value};
use pintle_resources::{cache_status, storage_status, stored_status, undecodable_status, work_size};
use pintle_schema::{Struct, decode, form};
use pintle_storage::{KeyRange, KeyValue, RangeRequest, Revision};
use pintle_watchcache::{Error as CacheError, Freshness};

/// A stored object, in the requested version.
#[derive(Clone, Debug)]
pub(crate) struct LiveObject {
    /// Its bytes in the storage version, decrypted.
    pub(crate) stored: Bytes,
    /// Decoded, with its resourceVersion.
    pub(crate) object: Value,
    /// Revision of its last write.
    pub(crate) revision: Revision,
    /// It must be written again even if nothing changes, for a new encryption key. Only storage tells that,
    /// because the keys may have changed since the watch cache got the object.
    pub(crate) stale: bool,
    /// It comes from the watch cache, which may be behind.
    pub(crate) cached: bool,
    /// `stored` is known to be the protobuf encoding of `object`, except for the resourceVersion. Only the
    /// request that has encoded it knows that.
    pub(crate) is_served_as_stored: bool,
}

/// Version of a live object, to compare with storage.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LiveVersion {
    revision: Revision,
    cached: bool,
}

impl LiveObject {
    pub(crate) fn version(&self) -> LiveVersion {
        LiveVersion { revision: self.revision, cached: self.cached }
    }
}

/// The object of this name from the watch cache, or from storage if the cache does not have it.
pub(crate) async fn get(ctx: &WriteContext, name: &str) -> Result<Option<LiveObject>, Status> {
    match get_cached(ctx, name).await? {
        Some(live) => Ok(Some(live)),
        None => get_stored(ctx, name).await,
    }
}

/// The object that a write begins with.
pub(crate) async fn get_for_first_attempt(
    ctx: &WriteContext,
    name: &str,
    is_dry_run: bool,
) -> Result<Option<LiveObject>, Status> {
    if !is_dry_run {
        return get(ctx, name).await;
    }

    // A dry run has no transaction that would find a cached object outdated.
    let may_be_rejected = receive::has_stored_nothing(&ctx.head, &ctx.info);
    reserve_before_storage(ctx, name)?;
    let Some(kv) = read(ctx, name).await? else { return Ok(None) };
    decode_value(ctx, &kv, may_be_rejected).await.map(Some)
}

/// The object of this name from the watch cache; `None` also if it could not be decrypted at that time.
pub(crate) async fn get_cached(ctx: &WriteContext, name: &str) -> Result<Option<LiveObject>, Status> {
    let found = match ctx.view().get(&ctx.key(name), Freshness::Any).await {
        Err(CacheError::Undecryptable(_)) => return Ok(None),
        found => found.map_err(cache_status)?,
    };
    let Some(entry) = found.entry else { return Ok(None) };

    let stored = entry.value().map_err(Status::internal)?.clone();
    let revision = entry.mod_revision();
    let may_be_rejected = receive::has_stored_nothing(&ctx.head, &ctx.info);
    let object = read_object(ctx, entry.key(), &stored, revision, may_be_rejected).await?;
    Ok(Some(LiveObject { stored, object, revision, stale: false, cached: true, is_served_as_stored: false }))
}

/// Reserves memory for the object that storage is about to send to a dry run, or to a create whose name is taken. Without
/// that, hundreds of small requests could each fetch a megabyte, and delay all other calls to storage.
pub(crate) fn reserve_before_storage(ctx: &WriteContext, name: &str) -> Result<(), Status> {
    let cached = ctx.view().get_cached(&ctx.key(name)).entry;
    let Some(Ok(stored)) = cached.as_ref().map(|entry| entry.value()) else { return Ok(()) };
    receive::reserve_for_object(&ctx.head, work_size::of_encoded(stored), true)
}

/// The object of this name from storage.
pub(crate) async fn get_stored(ctx: &WriteContext, name: &str) -> Result<Option<LiveObject>, Status> {
    let Some(kv) = read(ctx, name).await? else { return Ok(None) };
    from_storage(ctx, &kv).await.map(Some)
}

/// The value of this name in storage.
pub(crate) async fn read(ctx: &WriteContext, name: &str) -> Result<Option<KeyValue>, Status> {
    ctx.view().check_reachable().map_err(cache_status)?;

    let request = RangeRequest::new(KeyRange::key(ctx.key(name)));
    let response = ctx.stages.run("storage", ctx.view().storage().range(request)).await;
    let response = response.map_err(|error| storage_status(&error))?;
    Ok(response.kvs.into_iter().next())
}

/// Decodes a value of storage.
pub(crate) async fn from_storage(ctx: &WriteContext, kv: &KeyValue) -> Result<LiveObject, Status> {
    decode_value(ctx, kv, receive::has_stored_nothing(&ctx.head, &ctx.info)).await
}

async fn decode_value(
    ctx: &WriteContext,
    kv: &KeyValue,
    may_be_rejected: bool,
) -> Result<LiveObject, Status> {
    let stored = kv.bytes().map_err(Status::internal)?.clone();
    let object = read_object(ctx, &kv.key, &stored, kv.mod_revision, may_be_rejected).await?;
    Ok(LiveObject {
        stored,
        object,
        revision: kv.mod_revision,
        stale: kv.stale,
        cached: false,
        is_served_as_stored: false,
    })
}

/// Reads the object from storage, and compares it with `version`. A stale one counts as changed.
pub(crate) async fn refresh(
    ctx: &WriteContext,
    name: &str,
    version: LiveVersion,
) -> Result<Refreshed, Status> {
    if !version.cached {
        return Ok(Refreshed::Current);
    }

    Ok(match read(ctx, name).await? {
        Some(now) if now.mod_revision == version.revision && !now.stale => Refreshed::Current,
        Some(now) => Refreshed::Changed(from_storage(ctx, &now).await?),
        None => Refreshed::Deleted,
    })
}

/// Converts and decodes stored bytes, and reserves the memory for each step.
async fn read_object(
    ctx: &WriteContext,
    key: &[u8],
    stored: &Bytes,
    revision: Revision,
    may_be_rejected: bool,
) -> Result<Value, Status> {
    let resource = &ctx.endpoint.resource;
    let version = ctx.endpoint.version();
    let reserve = |bytes| receive::reserve_for_object(&ctx.head, bytes, may_be_rejected);

    reserve(work_size::of_encoded(stored))?;
    let readable = ctx.server.apis.conversions.stored(resource, version, stored.clone(), reserve).await?;

    // The request has reserved everything but the defaults.
    let mut permit = WorkPermit::acquire().await;
    permit.reserve(work_size::of_defaults(resource, &readable));
    let object =
        form::from_stored_with_hidden_fields(resource, ctx.storage()?, version, &readable, revision.get())
            .map_err(|error| undecodable_status(key, &error))?;
    drop(permit);

    // Only the defaults of a CRD can make an object much larger than its stored bytes.
    if resource.is_custom() {
        reserve(work_size::of_document(&object))?;
    }
    Ok(object)
}

/// `live` in its storage version, read from its bytes; `None` if the version of the request loses no fields.
///
/// # Errors
/// 500 if the bytes can't be decoded.
pub(crate) fn with_lost_fields(ctx: &WriteContext, live: &LiveObject) -> Result<Option<Value>, Status> {
    let resource = &ctx.endpoint.resource;
    if !resource.strategy.loses_fields_in(&ctx.endpoint.version().name) {
        return Ok(None);
    }

    let storage = ctx.storage()?;
    let version = resource.version(&storage.kind.version);
    let version = version.ok_or_else(|| Status::internal("the resource lacks its storage version"))?;
    form::from_stored_with_hidden_fields(resource, storage, version, &live.stored, live.revision.get())
        .map(Some)
        .map_err(|error| stored_status(&error))
}

/// Takes the parts that the request can't write from `old`, the result of [`with_lost_fields`]. Preparation has
/// restored them only as far as the version of the request has them. `schema` is the type of both objects.
pub(crate) fn restore_unwritten(ctx: &WriteContext, schema: &Struct, object: &mut Value, old: &Value) {
    let unwritten: &[&str] = match (&*ctx.info.verb, ctx.subresource()) {
        ("delete" | "deletecollection", _) => &["spec", "status"],
        (_, "status") => &["spec"],
        _ => &["status"],
    };
    if let Value::Map(members) = object {
        for &part in unwritten {
            decode::set_field(schema, members, part, old[part].clone());
        }
    }
}

/// Outcome of [`refresh`].
pub(crate) enum Refreshed {
    Current,
    Changed(LiveObject),
    Deleted,
}
