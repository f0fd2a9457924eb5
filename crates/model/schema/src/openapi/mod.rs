//! The OpenAPI documents of an API, computed from its resources and types.
//!
//! ```text
//! Resource ---> resource.rs --\                        /--> v3.rs: a document per group version \
//!               server.rs ----- > operations ---------<                                          > proto/
//! Struct -----> definition.rs -----------> schemas ----\--> v2.rs: one document                  /
//! ```
//!
//! # Requirements for serving
//!
//! The *hash* of a document is the upper-case hexadecimal SHA-512 of what determines its JSON. The ETag is
//! the hash in double quotes, for the protobuf form too, which `Vary: Accept` distinguishes.
//! All methods are handled like GET.
//!
//! `/openapi/v2`, `/openapi/v3/NAME`:
//! - The clauses of `Accept` (default: `*/*`) are tried by descending q, then in their order; for each clause, the
//!   forms in the order `application/json`, `.../com.github.proto-openapi.spec.vN.v1.0+protobuf`, and the old name
//!   of the latter with `@v1.0`, which returns the new name (version 2 tries the old one first). `*` matches
//!   in both parts of a clause. Without a match: 406 without a body.
//! - Headers: `Vary: Accept`, `Etag`, and `Last-Modified`, the time when the document last changed. `If-None-Match`
//!   (also `*`) and `If-Modified-Since` return 304 without a body and Content-Type.
//! - An unknown NAME is 404 without a body.
//! - Version 3 with `?hash=`: another hash than that of the document is redirected (301) to [`v3_address`], with the
//!   requested Content-Type; the right one adds `Cache-Control: public, immutable` and `Expires` in one year
//!   (RFC 1123, zone `UTC`). Without `?hash=`, neither header is set.
//!
//! `/openapi/v3` is [`v3_index`], always as `text/plain; charset=utf-8`, with its hash as ETag and the current time as
//! `Last-Modified`.
//!
//! Clients cache documents by hash, so all servers of a cluster must produce the same bytes: nothing here depends on
//! the order of resources or of a hash map.

mod custom;
mod custom_schema;
mod definition;
mod document;
mod operation;
mod parameter;
pub mod proto;
mod resource;
mod server;
mod v2;
mod v3;

use crate::resource::Resource;
use crate::types::Struct;
use pintle_meta::{GroupVersionKind, Value};
use std::sync::Arc;

/// OpenAPI data of types that is not in their schemas.
pub trait Types {
    /// The type of this definition name.
    fn definition(&self, name: &str) -> Option<&Arc<Struct>>;

    /// The type of this kind: lists, options, statuses.
    fn kind(&self, kind: &GroupVersionKind) -> Option<&Arc<Struct>>;

    /// Kinds of a definition, sorted.
    fn kinds_of(&self, definition: &str) -> Vec<GroupVersionKind>;

    /// Value of `x-kubernetes-unions` of a definition.
    fn unions(&self, definition: &str) -> Option<Value>;

    /// Description of a definition, or of one of its fields.
    fn describe(&self, definition: &str, field: Option<&str>) -> Option<&str>;

    /// Meaning of a value of the enum with this Go type.
    fn describe_value(&self, _go_type: &str, _value: &str) -> Option<&str> {
        None
    }

    /// Whether a definition belongs to a custom resource. Its name has the reversed parts of the group, the version and
    /// the kind: `com.example.stable.v1.Tab`. The definition of the list is in the same package.
    fn custom(&self, _definition: &str) -> bool {
        false
    }

    /// Schema of a custom resource or its list, for version 3 or 2. Definitions that it refers to are added.
    fn ready(&self, _definition: &str, _version_3: bool) -> Option<Value> {
        None
    }
}

/// An API to be described.
#[derive(Clone, Copy)]
pub struct Api<'a> {
    /// Its resources; only versions that are served are described.
    pub resources: &'a [Arc<Resource>],
    /// Their types.
    pub types: &'a dyn Types,
    /// Version of the server in every document's `info`: `1.36`.
    pub version: &'a str,
}

pub use custom_schema::{CustomKind, OBJECT_META};
pub use v2::{document as v2_document, group_version as v2_group_version};
pub use v3::{document as v3_document, names as v3_names, v3_address, v3_index};
