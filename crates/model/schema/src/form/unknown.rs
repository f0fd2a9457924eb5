//! Fields of a stored object that its built-in type lacks, because a newer server wrote them.

use super::{StoredAs, StoredError, StoredVersion, begins_with_storage_kind, decode_built_in, stored_bytes};
use crate::decode::{self, DecodeError};
use crate::protobuf::wire::ReverseWriter;
use crate::protobuf::{self, Envelope, MAGIC};
use crate::resource::{Resource, Storage};
use crate::unknown_members;
use bytes::Bytes;
use pintle_meta::value::parse;

/// What the next write does with the fields of a stored object that its built-in type lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnknownFields {
    /// The object has none.
    None,
    /// [`keep_unknown`] copies them.
    Kept,
    /// The write has another version or another encoding, or the resource keeps no such fields.
    Lost,
}

/// Looks for unknown fields in the version in which a built-in object is stored. The next write has the encoding `form`.
///
/// # Errors
/// [`StoredError`] if the bytes are not an object of the resource.
pub fn unknown_fields(
    resource: &Resource,
    storage: &Storage,
    bytes: &[u8],
    form: StoredAs,
) -> Result<UnknownFields, StoredError> {
    let (stored, object) = decode_built_in(resource, storage, bytes)?;
    let has_unknown = if bytes.starts_with(MAGIC) {
        protobuf::has_unknown(stored.schema(), Envelope::read(bytes)?.raw)?
    } else {
        !decode::json(bytes, stored.schema())?.strict.is_empty()
    };
    if !has_unknown {
        return Ok(UnknownFields::None);
    }
    if !matches!(stored, StoredVersion::Current { kind, .. } if *kind == storage.kind) {
        return Ok(UnknownFields::Lost);
    }

    let known = stored_bytes(storage, &object, form)?;
    let written = keep_unknown(storage, bytes, known.clone())?;
    Ok(if written == known { UnknownFields::Lost } else { UnknownFields::Kept })
}

/// Stored bytes of an updated object, with the unknown fields of `before`, which a newer server wrote.
///
/// # Errors
/// [`StoredError`] if `before` is not an object of the resource.
pub fn keep_unknown(storage: &Storage, before: &[u8], updated: Bytes) -> Result<Bytes, StoredError> {
    match (before.starts_with(MAGIC), updated.starts_with(MAGIC)) {
        (true, true) => {}
        (false, false) if !storage.keeps_empty => return keep_unknown_members(storage, before, updated),
        _ => return Ok(updated),
    }

    let before = Envelope::read(before)?;
    let after = Envelope::read(&updated)?;
    // Field numbers of other versions may have another meaning.
    let is_comparable = before.api_version == after.api_version && before.kind == after.kind;
    if !is_comparable || !protobuf::has_unknown(&storage.schema, before.raw)? {
        return Ok(updated);
    }

    let out = ReverseWriter::with_capacity(before.raw.len() + after.raw.len());
    let kept = protobuf::write_envelope(&after.api_version, &after.kind, out, |out| {
        protobuf::put_with_unknown(&storage.schema, before.raw, after.raw, out);
    });
    Ok(kept?)
}

/// [`keep_unknown`] for an object that could be stored as protobuf, and is stored as JSON.
fn keep_unknown_members(storage: &Storage, before: &[u8], updated: Bytes) -> Result<Bytes, StoredError> {
    if !begins_with_storage_kind(storage, before) || decode::json(before, &storage.schema)?.strict.is_empty()
    {
        return Ok(updated);
    }

    let read = |bytes: &[u8]| parse(bytes).map_err(|error| DecodeError::Syntax(error.to_string()));
    let mut object = read(&updated)?;
    unknown_members::copy(&storage.schema, &read(before)?, &mut object);
    Ok(stored_bytes(storage, &object, StoredAs::Json)?)
}
