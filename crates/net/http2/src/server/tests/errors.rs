//! Violations of the protocol.

use super::*;

#[test]
fn connection_must_begin_with_the_preface_and_settings() {
    for sent in [b"GET / HTTP/1.1\r\n".to_vec(), [PREFACE, &get(1)].concat()] {
        let mut server = Server(ServerConnection::new(SETTINGS_OF_TESTS));
        assert_eq!(server.receive(&sent).unwrap_err().code, ErrorCode::Protocol);
    }
}

#[test]
fn connection_errors_end_with_goaway() {
    use ErrorCode::{Compression, FlowControl, FrameSize, Protocol};
    let unfinished = frame(HEADERS, 0, 5, GET);

    // Stream 3 is open, and stream 1 was skipped.
    for (sent, code) in [
        (frame(DATA, 0, 0, b"a"), Protocol),
        (frame(DATA, 0, 2, b"a"), Protocol),
        (frame(DATA, 0, 5, b"a"), Protocol),
        (frame(DATA, PADDED, 3, b"\x01"), Protocol),
        (frame(DATA, PADDED, 3, b""), Protocol),
        (frame(DATA, 0, 3, &[0; PAYLOAD_MAX + 1])[..HEAD].to_vec(), FrameSize),
        (get(0), Protocol),
        (get(4), Protocol),
        (get(1), Protocol),
        (frame(HEADERS, END_HEADERS | PADDED, 5, b"\x09\x82"), Protocol),
        (frame(HEADERS, END_HEADERS | HAS_PRIORITY, 5, GET), FrameSize),
        (frame(HEADERS, END_HEADERS | HAS_PRIORITY, 5, b"\0\0\0\x05\0"), Protocol),
        (frame(HEADERS, END_HEADERS, 5, b"\xff"), Compression),
        (frame(HEADERS, END_HEADERS, 5, b"\x04\x81\x00"), Compression),
        (frame(CONTINUATION, END_HEADERS, 3, b""), Protocol),
        ([unfinished.clone(), frame(CONTINUATION, END_HEADERS, 3, b"")].concat(), Protocol),
        ([unfinished.clone(), frame(PING, 0, 0, &[0; 8])].concat(), Protocol),
        ([unfinished, frame(0x99, 0, 5, b"")].concat(), Protocol),
        (frame(PRIORITY, 0, 0, &[1; 5]), Protocol),
        (frame(PRIORITY, 0, 3, &[0; 4]), FrameSize),
        (frame(PRIORITY, 0, 3, b"\x80\0\0\x03\0"), Protocol),
        (reset(0, Protocol), Protocol),
        (reset(5, Protocol), Protocol),
        (frame(RST_STREAM, 0, 3, &[0; 5]), FrameSize),
        (frame(SETTINGS, 0, 3, b""), Protocol),
        (frame(SETTINGS, 0, 0, &[0; 5]), FrameSize),
        (frame(SETTINGS, ACK, 0, &[0; 6]), FrameSize),
        (settings(&[(2, 2)]), Protocol),
        (settings(&[(4, 1 << 31)]), FlowControl),
        ([window_update(3, 1), settings(&[(4, (1 << 31) - 1)])].concat(), FlowControl),
        (settings(&[(5, 16_383)]), Protocol),
        (settings(&[(5, 1 << 24)]), Protocol),
        (frame(PUSH_PROMISE, END_HEADERS, 3, &[0, 0, 0, 2]), Protocol),
        (frame(PING, 0, 3, &[0; 8]), Protocol),
        (frame(PING, 0, 0, &[0; 7]), FrameSize),
        (frame(GOAWAY, 0, 3, &[0; 8]), Protocol),
        (frame(GOAWAY, 0, 0, &[0; 7]), FrameSize),
        (window_update(0, 0), Protocol),
        (window_update(5, 1), Protocol),
        (window_update(0, (1 << 31) - 1), FlowControl),
        (frame(WINDOW_UPDATE, 0, 0, &[1; 3]), FrameSize),
    ] {
        let mut server = Server::new();
        server.receive(&upload(3, &[])).unwrap();

        let error = server.receive(&sent).expect_err(&format!("{sent:x?}"));
        assert_eq!(error.code, code, "{sent:x?}");
        let payload = [&[0, 0, 0, 3, 0, 0, 0, code as u8], error.reason.as_bytes()].concat();
        assert_eq!(server.take_output(), frame(GOAWAY, 0, 0, &payload));
        assert!(server.0.is_drained());
    }
}

/// Checks that `sent` resets stream 1, and that the connection stays usable.
fn assert_reset(sent: &[u8], code: ErrorCode) {
    let mut server = Server::new();
    assert!(server.exchange(sent).ends_with(&reset(1, code)), "{:x?}", &sent[..sent.len().min(200)]);
    assert!(server.0.stream(1).is_none());

    server.receive(&get(3)).unwrap();
    assert!(server.0.stream(3).is_some());
}

#[test]
fn malformed_requests_reset_their_stream() {
    let [method, scheme, path] = [(":method", "GET"), (":scheme", "https"), (":path", "/")];
    let mut requests = vec![
        vec![scheme, path],
        vec![method, path],
        vec![method, scheme],
        vec![method, (":scheme", "ftp"), path],
        vec![method, scheme, (":path", "")],
        vec![method, scheme, (":path", "rejected")],
        vec![method, scheme, ("x", "y"), path],
        vec![(":method", "G T"), scheme, path],
        vec![(":method", "CONNECT")],
        vec![(":method", "CONNECT"), (":authority", "a"), path],
        vec![method, scheme, path, ("content-length", "0"), ("content-length", "1")],
    ];
    for field in [
        path,
        (":status", "200"),
        (":protocol", "websocket"),
        (":authority", "a b"),
        (":authority", "user@a"),
        ("Upper", "case"),
        ("quote\"", "a"),
        ("", "empty"),
        ("x", "a\r\nb: c"),
        ("x", "\0"),
        ("content-length", "1"),
        ("content-length", "+0"),
        ("content-length", ""),
    ] {
        requests.push(vec![method, scheme, path, field]);
    }

    for fields in requests {
        assert_reset(&frame(HEADERS, END_HEADERS | END_STREAM, 1, &block(&fields)), ErrorCode::Protocol);
    }
}

#[test]
fn headers_of_http1_are_reported() {
    use ForbiddenHeader::{ConnectionSpecific, Te};

    for (headers, expected) in [
        (&[("connection", "close")][..], Some(ConnectionSpecific("Connection"))),
        (&[("transfer-encoding", "chunked")], Some(ConnectionSpecific("Transfer-Encoding"))),
        (&[("te", "gzip"), ("upgrade", "a"), ("keep-alive", "")], Some(ConnectionSpecific("Keep-Alive"))),
        (&[("te", "gzip")], Some(Te)),
        (&[("te", "trailers"), ("te", "trailers")], Some(Te)),
        (&[("te", "trailers")], None),
        (&[("te", "")], None),
    ] {
        let mut server = Server::new();
        server.receive(&upload(1, headers)).unwrap();

        let head = server.recorder(1).head.as_ref().unwrap();
        assert_eq!(head.forbidden_header, expected, "{headers:?}");
    }
}

#[test]
fn connect_is_valid_without_a_path() {
    let mut server = Server::new();
    let connect = block(&[(":method", "CONNECT"), (":authority", "a:1")]);
    assert_eq!(server.exchange(&frame(HEADERS, END_HEADERS, 1, &connect)), []);
}

#[test]
fn errors_in_a_body_reset_its_stream() {
    use ErrorCode::{FlowControl, Protocol, StreamClosed};
    let two_bytes = upload(1, &[("content-length", "2")]);
    let trailers = |flags, block: &[u8]| frame(HEADERS, END_HEADERS | flags, 1, block);

    for (sent, code) in [
        ([two_bytes.clone(), data(1, 3)], Protocol),
        ([two_bytes.clone(), frame(DATA, END_STREAM, 1, b"a")], Protocol),
        ([two_bytes, trailers(END_STREAM, b"")], Protocol),
        ([upload(1, &[]), trailers(0, b"")], Protocol),
        ([upload(1, &[]), trailers(END_STREAM, GET)], Protocol),
        ([upload(1, &[]), trailers(END_STREAM, &block(&[("upgrade", "a")]))], Protocol),
        ([upload(1, &[]), data(1, STREAM_WINDOW as usize + 1)], FlowControl),
        ([get(1), data(1, 1)], StreamClosed),
        ([get(1), trailers(END_STREAM, b"")], StreamClosed),
        ([get(1), window_update(1, 0)], Protocol),
        ([get(1), window_update(1, (1 << 31) - 1)], FlowControl),
    ] {
        assert_reset(&sent.concat(), code);
    }
}
