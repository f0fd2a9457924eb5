//! The object of a commit: in its storage version before the transaction, and as the client sees it afterwards.

use crate::request::receive::reserve_for_object;
use crate::request::write::context::{WriteContext, trace};
use crate::request::write::stages::live::{self, LiveObject};
use crate::request::write::stages::validating_admission::Admitted;
use bytes::Bytes;
use pintle_admission::QuotaCharge;
use pintle_meta::value::to_json;
use pintle_meta::{ObjectMut, Status, Value};
use pintle_resources::stored_status;
use pintle_schema::protobuf::MAGIC;
use pintle_schema::{decode, form, serve};
use pintle_storage::Revision;

/// Object in its storage version, encoded.
#[derive(Clone, Debug)]
pub(crate) struct Stored {
    pub(super) object: Value,
    pub(super) bytes: Bytes,
    /// The bytes that it replaces.
    before: Option<Bytes>,
    /// Whether `bytes` has fields of `before` that this server does not know.
    has_unknown_fields: bool,
    pub(super) charge: Option<QuotaCharge>,
}

/// Converts the object to its storage version and encodes it. `live` is the object that it replaces.
pub(crate) async fn to_stored(
    ctx: &WriteContext,
    admitted: Admitted,
    live: Option<&LiveObject>,
) -> Result<Stored, Status> {
    let storage = ctx.storage()?;
    let resource = &ctx.endpoint.resource;

    let mut step = ctx.tracer().step("storage", "defaults and pruning after admission");
    step.before(&admitted.object);
    let object = as_read_back(ctx, admitted.object);
    trace::if_notable(step, object.as_ref());

    let object = object?;
    let (version, object) =
        ctx.server.apis.conversions.to_storage(resource, ctx.endpoint.version(), object).await?;
    let mut object = form::to_stored(resource, storage, version, object);
    if let Some(live) = live
        && let Some(old) = live::with_lost_fields(ctx, live)?
    {
        live::restore_unwritten(ctx, &storage.schema, &mut object, &old);
    }

    let before = live.map(|live| live.stored.clone());
    Ok(Stored { charge: admitted.charge, ..Stored::encode(ctx, object, before)? })
}

impl Stored {
    /// Encodes an object in its storage version, with the unknown fields of the bytes that it replaces.
    fn encode(ctx: &WriteContext, object: Value, before: Option<Bytes>) -> Result<Stored, Status> {
        let storage = ctx.storage()?;
        let encoded = form::stored_bytes(storage, &object, ctx.server.config.stored_as)
            .map_err(|error| Status::internal(error.to_string()))?;

        // No server could read it again. Custom objects have such values only in metadata, where validation finds them.
        if !encoded.starts_with(MAGIC)
            && !storage.schema.is_open()
            && let Some(error) = decode::raw::unstorable_error(&object)
        {
            return Err(Status::bad_request(error));
        }

        let bytes = match &before {
            Some(before) => form::keep_unknown(storage, before, encoded.clone())
                .map_err(|error| Status::internal(error.to_string()))?,
            None => encoded.clone(),
        };
        let has_unknown_fields = bytes != encoded;
        Ok(Stored { object, bytes, before, has_unknown_fields, charge: None })
    }

    /// A smaller object for another transaction, whose quotas are reserved already.
    pub(super) fn without_managed_fields(&self, ctx: &WriteContext) -> Result<Stored, Status> {
        let mut object = self.object.clone();
        object.remove_meta("managedFields");
        Stored::encode(ctx, object, self.before.clone())
    }

    /// Whether storing it in place of `live` would change nothing.
    pub(crate) fn is_unchanged(&self, live: &LiveObject) -> bool {
        !live.stale && self.bytes == live.stored
    }

    pub(crate) fn into_bytes(self) -> Bytes {
        self.bytes
    }

    /// The object in the version of the request, once it is stored at `revision`.
    pub(super) async fn into_live(
        self,
        ctx: &WriteContext,
        revision: Revision,
    ) -> Result<LiveObject, Status> {
        // The dry run of a create has no resourceVersion.
        let is_served_as_stored = revision != Revision::ZERO && self.is_served_as_stored(ctx);

        let mut object = self.object;
        if is_served_as_stored {
            form::set_revision(&ctx.endpoint.version().schema, &mut object, revision.get());
        } else {
            object = served(ctx, object, revision).await?;
        }
        Ok(LiveObject {
            stored: self.bytes,
            object,
            revision,
            stale: false,
            cached: false,
            is_served_as_stored,
        })
    }

    fn is_served_as_stored(&self, ctx: &WriteContext) -> bool {
        self.bytes.starts_with(MAGIC)
            && !self.has_unknown_fields
            && serve::is_unchanged_by_read(&ctx.endpoint.resource, ctx.endpoint.version(), &self.object)
    }
}

/// Prunes a custom object, or sets the defaults of a built-in one. kube-apiserver does so when it reads the
/// object back, so validating admission sees neither for what mutating admission and preparation have
/// changed.
pub(crate) fn as_read_back(ctx: &WriteContext, mut object: Value) -> Result<Value, Status> {
    let version = ctx.endpoint.version();
    if version.schema.is_open() {
        return decode::stored(object, &version.schema).map_err(|error| Status::internal(error.to_string()));
    }

    form::default(&ctx.endpoint.resource, version, &mut object);
    Ok(object)
}

/// Converts an object in its storage version to the version of the request.
async fn served(ctx: &WriteContext, stored: Value, revision: Revision) -> Result<Value, Status> {
    let resource = &ctx.endpoint.resource;
    let version = ctx.endpoint.version();
    let Some(storage) = resource.storage.as_ref() else { return Ok(stored) };
    if resource.strategy.conversion_webhook().is_none() {
        return Ok(form::serve(resource, storage, version, stored, revision.get()));
    }

    let bytes = Bytes::from(to_json(&stored));
    let reserve = |bytes| reserve_for_object(&ctx.head, bytes, false);
    let readable = ctx.server.apis.conversions.stored(resource, version, bytes, reserve).await?;
    form::from_stored(resource, storage, version, &readable, revision.get())
        .map_err(|error| stored_status(&error))
}
