//! Responses: content negotiation, encoding, compression and common headers.

mod accept;
mod document;
mod encoder;
mod gzip;
mod negotiate;
mod protobuf;

pub use accept::{Clause, accept_clauses};
pub use document::{document, finish, internal_error, status, status_document};
pub use encoder::{ListMeta, ListPage, ResponseEncoder};
pub use gzip::compressed;
pub use negotiate::{
    As, DISCOVERY, Format, Negotiated, Route, media_types, negotiate, negotiate_error, negotiate_kind,
    negotiate_plain, negotiate_stream,
};
pub use protobuf::enveloped;
