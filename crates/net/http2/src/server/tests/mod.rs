//! The state machine with raw frames.

mod errors;
mod flow;
mod limits;
mod random;

use super::{ErrorCode, *};
use crate::frames::*;
use crate::{Field, Malformed};
use http::StatusCode;

const STREAM_WINDOW: u32 = 100_000;
const SETTINGS_OF_TESTS: Settings = Settings {
    streams_max: 4,
    stream_window: STREAM_WINDOW,
    connection_window: 250_000,
    header_list_max: 10_000,
    header_block_max: 40_000,
    indexed_headers: &["content-type"],
};
/// `:method: GET`, `:scheme: https` and `:path: /`, as indexes into the static table.
const GET: &[u8] = b"\x82\x87\x84";

/// Records what happens on its stream.
#[derive(Debug)]
struct Recorder {
    head: Result<RequestHead, HeadTooLarge>,
    body: Vec<u8>,
    /// The trailers, after the end of the body.
    end: Option<Option<HeaderMap>>,
    opened_windows: usize,
}

impl StreamHandler for Recorder {
    fn data(&mut self, data: &[u8]) {
        assert!(self.end.is_none());
        self.body.extend_from_slice(data);
    }

    fn end(&mut self, trailers: Option<HeaderMap>) {
        assert!(self.end.replace(trailers).is_none());
    }

    fn window_opened(&mut self) {
        self.opened_windows += 1;
    }
}

struct Server(ServerConnection<Recorder>);

impl Server {
    /// Connection after both prefaces.
    fn new() -> Server {
        let mut server = Server(ServerConnection::new(SETTINGS_OF_TESTS));
        server.receive(&[PREFACE, &settings(&[])].concat()).unwrap();
        server.take_output();
        server
    }

    fn receive(&mut self, bytes: &[u8]) -> Result<(), ConnectionError> {
        self.0.receive(bytes, |_, head| match &head {
            Ok(head) if head.path.as_deref() == Some(b"rejected") => Err(Malformed),
            _ => Ok(Recorder { head, body: Vec::new(), end: None, opened_windows: 0 }),
        })
    }

    /// Returns the output that `bytes` cause.
    fn exchange(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.receive(bytes).unwrap();
        self.take_output()
    }

    fn take_output(&mut self) -> Vec<u8> {
        let output = self.0.output().to_vec();
        self.0.consume_output(output.len());
        output
    }

    fn recorder(&mut self, id: u32) -> &Recorder {
        self.0.stream(id).unwrap().0
    }

    fn sender(&mut self, id: u32) -> Sender<'_> {
        self.0.stream(id).unwrap().1
    }

    fn send_head(&mut self, id: u32, is_last: bool) {
        let headers = HeaderMap::new();
        let head =
            ResponseHead { status: StatusCode::OK, headers: &headers, date: b"", content_length: None };
        self.sender(id).send_head(&head, is_last);
    }
}

fn block(fields: &[(&str, &str)]) -> Vec<u8> {
    let mut block = Vec::new();
    for (name, value) in fields {
        Field::new(name, value.as_bytes()).write(&mut block);
    }
    block
}

/// Request without a body.
fn get(id: u32) -> Vec<u8> {
    frame(HEADERS, END_HEADERS | END_STREAM, id, GET)
}

/// Request whose body follows.
fn upload(id: u32, headers: &[(&str, &str)]) -> Vec<u8> {
    frame(HEADERS, END_HEADERS, id, &[GET, &block(headers)].concat())
}

/// Frames with `length` bytes of a body.
fn data(id: u32, length: usize) -> Vec<u8> {
    vec![7; length].chunks(PAYLOAD_MAX).flat_map(|part| frame(DATA, 0, id, part)).collect()
}

fn settings(values: &[(u16, u32)]) -> Vec<u8> {
    let setting = |(id, value): &(u16, u32)| [&id.to_be_bytes()[..], &value.to_be_bytes()].concat();
    frame(SETTINGS, 0, 0, &values.iter().flat_map(setting).collect::<Vec<_>>())
}

fn window_update(id: u32, increment: u32) -> Vec<u8> {
    frame(WINDOW_UPDATE, 0, id, &increment.to_be_bytes())
}

fn reset(id: u32, code: ErrorCode) -> Vec<u8> {
    frame(RST_STREAM, 0, id, &(code as u32).to_be_bytes())
}

fn goaway(last_stream: u32) -> Vec<u8> {
    frame(GOAWAY, 0, 0, &[last_stream.to_be_bytes(), [0; 4]].concat())
}

#[test]
fn request_with_padding_priority_and_trailers_arrives_in_pieces_of_any_size() {
    let sent = [
        PREFACE.to_vec(),
        settings(&[(0x99, 1)]),
        frame(0x99, 0xff, 0, b"unknown"),
        frame(PRIORITY, 0, 9, &[0; 5]),
        frame(HEADERS, PADDED | HAS_PRIORITY, 1, b"\x02\0\0\0\0\x10\x83\x87\0\0"),
        frame(CONTINUATION, 0, 1, b"\x04\x02/"),
        frame(CONTINUATION, END_HEADERS, 1, &[b"a", &block(&[("content-length", "4")])[..]].concat()),
        frame(DATA, PADDED, 1, b"\x03bo\0\0\0"),
        // The reserved bit has no meaning.
        frame(DATA, 0, 1 | 1 << 31, b"dy"),
        frame(HEADERS, END_HEADERS | END_STREAM, 1, &block(&[("x", "y")])),
    ]
    .concat();

    for length in 1..=sent.len() {
        let mut server = Server(ServerConnection::new(SETTINGS_OF_TESTS));
        for piece in sent.chunks(length) {
            server.receive(piece).unwrap();
        }
        assert_eq!(server.0.buffered(), 0);

        let recorder = server.recorder(1);
        let head = recorder.head.as_ref().unwrap();
        assert_eq!(head.method, "POST");
        assert_eq!(head.path.as_deref(), Some(&b"/a"[..]));
        assert_eq!(head.content_length, Some(4));
        assert_eq!(recorder.body, b"body");
        assert_eq!(recorder.end.clone().flatten().unwrap()["x"], "y");
    }
}

#[test]
fn cookies_are_joined() {
    let mut server = Server::new();
    server.receive(&upload(1, &[("cookie", "a=1"), ("x", "y"), ("cookie", "b=2; c=3")])).unwrap();

    let headers = &server.recorder(1).head.as_ref().unwrap().headers;
    assert_eq!(headers["cookie"], "a=1; b=2; c=3");
    assert_eq!(headers.len(), 2);
}

#[test]
fn ping_and_settings_are_acknowledged() {
    let mut server = Server::new();
    assert_eq!(server.exchange(&frame(PING, 0, 0, b"12345678")), frame(PING, ACK, 0, b"12345678"));
    assert_eq!(server.exchange(&settings(&[])), frame(SETTINGS, ACK, 0, &[]));
    assert_eq!(
        server.exchange(&[frame(PING, ACK, 0, DRAIN_PING), frame(SETTINGS, ACK, 0, &[])].concat()),
        []
    );
}

#[test]
fn stream_is_reset_unless_both_sides_are_complete() {
    let mut server = Server::new();
    server.receive(&[get(1), upload(3, &[]), get(5)].concat()).unwrap();
    for (id, is_last) in [(1, true), (3, true), (5, false)] {
        server.send_head(id, is_last);
    }
    server.take_output();

    for id in [1, 3, 5] {
        server.0.close_stream(id);
    }
    assert_eq!(server.take_output(), [reset(3, ErrorCode::NoError), reset(5, ErrorCode::Internal)].concat());
}

#[test]
fn late_frames_of_a_closed_stream_only_change_the_dynamic_table() {
    let mut server = Server::new();
    server.receive(&upload(1, &[])).unwrap();
    server.0.close_stream(1);
    server.take_output();

    let trailers = frame(HEADERS, END_HEADERS | END_STREAM, 1, b"\x40\x01x\x01y");
    let late = [data(1, 10), window_update(1, 1), trailers, reset(1, ErrorCode::NoError)];
    assert_eq!(server.exchange(&late.concat()), []);

    server.receive(&frame(HEADERS, END_HEADERS, 3, &[GET, b"\xbe"].concat())).unwrap();
    assert_eq!(server.recorder(3).head.as_ref().unwrap().headers["x"], "y");
}

#[test]
fn drain_ends_with_the_response_to_its_ping() {
    let mut server = Server::new();
    server.0.start_drain();
    assert_eq!(server.take_output(), [goaway(STREAM_ID_MAX), frame(PING, 0, 0, DRAIN_PING)].concat());
    assert!(!server.0.is_drained());

    assert_eq!(server.exchange(&[get(1), frame(PING, ACK, 0, DRAIN_PING)].concat()), goaway(1));
    assert_eq!(server.exchange(&[upload(3, &[]), data(3, 10)].concat()), []);
    assert!(server.0.stream(3).is_none());

    assert!(!server.0.is_drained());
    server.0.close_stream(1);
    assert!(server.0.is_drained());
}

#[test]
fn drain_ends_also_if_the_client_ignores_it() {
    let mut server = Server::new();
    server.0.start_drain();
    server.take_output();

    for id in [1, 3, 5, 7] {
        assert_eq!(server.exchange(&[get(id), reset(id, ErrorCode::NoError)].concat()), []);
    }
    assert_eq!(server.exchange(&get(9)), goaway(7));
    assert!(server.0.is_drained());
}

#[test]
fn goaway_of_the_client_keeps_its_open_streams() {
    let mut server = Server::new();
    assert_eq!(server.exchange(&[get(1), goaway(0)].concat()), goaway(1));
    assert!(server.0.stream(1).is_some());
}
