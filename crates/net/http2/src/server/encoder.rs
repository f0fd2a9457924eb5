//! HPACK encoder of responses (RFC 7541). It uses no Huffman code, which costs more than the encryption of
//! the bytes that it saves. Its dynamic table only grows: a server has few values that repeat.

use super::decoder::{ENTRY_OVERHEAD, TABLE_MAX};
use super::forbidden_header::is_forbidden_in_response;
use crate::hpack::NAMES;
use crate::{Field, Indexing, Name, Text};
use http::header::{CONNECTION, CONTENT_LENGTH, DATE};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};

/// Maximum number of entries of the dynamic table, which is searched for each header.
const ENTRIES_MAX: usize = 16;
/// Index of `:status: 200` in the static table.
const STATUS_INDEX: usize = 8;
/// Index of `content-length` in the static table.
const CONTENT_LENGTH_INDEX: usize = 28;
/// Index of `date` in the static table.
const DATE_INDEX: usize = 33;

/// Status and headers of a response. Headers that only HTTP/1.1 may have are not sent.
#[derive(Debug)]
pub struct ResponseHead<'a> {
    /// Not informational.
    pub status: StatusCode,
    /// Headers of the handler.
    pub headers: &'a HeaderMap,
    /// Value of Date, unless `headers` has one.
    pub date: &'a [u8],
    /// Value of Content-Length, unless `headers` has one.
    pub content_length: Option<u64>,
}

/// Encoder of one connection.
#[derive(Debug)]
pub(super) struct Encoder {
    indexed_headers: &'static [&'static str],
    /// Dynamic table, the oldest entry first. Values are copies, since the originals may share large buffers.
    entries: Vec<(HeaderName, Box<[u8]>)>,
    /// Bytes that the table may still grow.
    room: usize,
    /// Whether the next block has to tell the client that the table is gone.
    has_size_update: bool,
}

impl Encoder {
    pub(super) fn new(indexed_headers: &'static [&'static str]) -> Encoder {
        Encoder { indexed_headers, entries: Vec::new(), room: TABLE_MAX, has_size_update: false }
    }

    /// Applies SETTINGS_HEADER_TABLE_SIZE. A table that is smaller than the default is not used at all.
    pub(super) fn limit_table(&mut self, size: u32) {
        if (size as usize) < TABLE_MAX {
            self.entries.clear();
            self.room = 0;
            self.has_size_update = true;
        }
    }

    pub(super) fn informational(&mut self, status: StatusCode, block: &mut Vec<u8>) {
        self.begin(block);
        write_status(status, block);
    }

    pub(super) fn response(&mut self, head: &ResponseHead<'_>, block: &mut Vec<u8>) {
        self.begin(block);
        write_status(head.status, block);
        self.write_headers(head.headers, block);

        if !head.headers.contains_key(DATE) {
            write_literal(DATE_INDEX, head.date, block);
        }
        if let Some(length) = head.content_length
            && !head.headers.contains_key(CONTENT_LENGTH)
        {
            write_literal(CONTENT_LENGTH_INDEX, length.to_string().as_bytes(), block);
        }
    }

    pub(super) fn trailers(&mut self, trailers: &HeaderMap, block: &mut Vec<u8>) {
        self.begin(block);
        self.write_headers(trailers, block);
    }

    fn begin(&mut self, block: &mut Vec<u8>) {
        if std::mem::take(&mut self.has_size_update) {
            Field::TableSize(0).write(block);
        }
    }

    fn write_headers(&mut self, headers: &HeaderMap, block: &mut Vec<u8>) {
        let has_connection = headers.contains_key(CONNECTION);
        for (name, value) in headers {
            let is_listed = has_connection && is_listed_in_connection(name, headers);
            if !is_listed && !is_forbidden_in_response(name) {
                self.write_header(name, value, block);
            }
        }
    }

    fn write_header(&mut self, name: &HeaderName, value: &HeaderValue, block: &mut Vec<u8>) {
        let bytes = value.as_bytes();
        let is_same = |entry: &(HeaderName, Box<[u8]>)| *entry.1 == *bytes && entry.0 == name;
        if let Some(at) = self.entries.iter().position(is_same) {
            Field::Indexed(NAMES.len() + self.entries.len() - at).write(block);
            return;
        }

        let size = ENTRY_OVERHEAD + name.as_str().len() + bytes.len();
        let has_room = size <= self.room && self.entries.len() < ENTRIES_MAX;
        let indexing = if value.is_sensitive() {
            Indexing::Never
        } else if has_room && self.indexed_headers.contains(&name.as_str()) {
            self.entries.push((name.clone(), bytes.into()));
            self.room -= size;
            Indexing::Incremental
        } else {
            Indexing::Without
        };
        Field::Literal(Name::Text(Text::plain(name.as_ref())), Text::plain(bytes), indexing).write(block);
    }
}

fn write_status(status: StatusCode, block: &mut Vec<u8>) {
    if status == StatusCode::OK {
        Field::Indexed(STATUS_INDEX).write(block);
    } else {
        write_literal(STATUS_INDEX, status.as_str().as_bytes(), block);
    }
}

fn write_literal(name_index: usize, value: &[u8], block: &mut Vec<u8>) {
    Field::Literal(Name::Indexed(name_index), Text::plain(value), Indexing::Without).write(block);
}

/// Returns whether the header Connection names this one as its own (RFC 9110, section 7.6.1).
fn is_listed_in_connection(name: &HeaderName, headers: &HeaderMap) -> bool {
    let values = headers.get_all(CONNECTION).into_iter();
    let mut listed = values.flat_map(|value| value.as_bytes().split(|byte| *byte == b','));
    listed.any(|listed| listed.trim_ascii().eq_ignore_ascii_case(name.as_ref()))
}
