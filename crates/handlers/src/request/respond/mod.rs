//! Responses: content negotiation, encoding, compression and common headers.

mod accept;
mod document;
mod encoder;
mod gzip;
mod gzip_stream;
mod negotiate;
mod protobuf;
mod scheduled;

pub(crate) use accept::{Clause, accept_clauses};
pub(crate) use document::{AUDIT_ID, document, finish, internal_error, status, status_document, timed_out};
pub(crate) use encoder::{ListMeta, ListPage, ResponseEncoder};
pub(crate) use gzip::{accepts_gzip, compressed, set_gzip_headers};
pub(crate) use gzip_stream::GzipStream;
pub(crate) use negotiate::{
    As, DISCOVERY, Format, Negotiated, Route, negotiate, negotiate_kind, negotiate_plain, negotiate_stream,
};
pub(crate) use protobuf::enveloped;
pub(crate) use scheduled::{SchedulesItself, scheduled};
