//! Limits of sizes and numbers, and floods.

use super::*;
use crate::server::control::{OVERHEAD_FRAMES_MAX, STREAM_ERRORS_MAX};

fn assert_flood(server: &mut Server, sent: &[u8]) {
    assert_eq!(server.receive(sent).unwrap_err().code, ErrorCode::EnhanceYourCalm);
}

/// Opens a stream and resets it at once.
fn rapid_reset(id: u32) -> Vec<u8> {
    [get(id), reset(id, ErrorCode::NoError)].concat()
}

#[test]
fn streams_above_the_limit_are_refused() {
    let mut server = Server::new();
    assert_eq!(server.exchange(&[1, 3, 5, 7, 9].map(get).concat()), reset(9, ErrorCode::RefusedStream));
    assert_eq!(server.exchange(&[reset(1, ErrorCode::NoError), get(11)].concat()), []);
}

#[test]
fn indexed_fields_count_with_their_decoded_size() {
    let entry = [&b"\x40\x01x\x7f\xa1\x1e"[..], &[b'y'; 4000]].concat();
    let mut server = Server::new();
    server.receive(&frame(HEADERS, END_HEADERS, 1, &[GET, &entry, &[0xbe; 10_000]].concat())).unwrap();
    assert!(server.recorder(1).head.is_err());

    server.receive(&frame(HEADERS, END_HEADERS, 3, &[GET, b"\xbe"].concat())).unwrap();
    assert_eq!(server.recorder(3).head.as_ref().unwrap().headers["x"].len(), 4000);

    server.receive(&frame(HEADERS, END_HEADERS | END_STREAM, 3, &[0xbe; 3])).unwrap();
    assert_eq!(server.recorder(3).end, Some(None), "large trailers are dropped");
}

#[test]
fn header_block_has_a_maximum_of_frames_and_of_bytes() {
    for (length, count) in [(0, FRAMES_MAX - 1), (PAYLOAD_MAX, 2)] {
        let more = frame(CONTINUATION, 0, 1, &vec![0; length]);
        let mut server = Server::new();
        server.receive(&[frame(HEADERS, 0, 1, GET), more.repeat(count)].concat()).unwrap();
        assert_flood(&mut server, &more);
    }
}

#[test]
fn frames_without_a_request_are_limited_in_each_burst() {
    for sent in [
        frame(PING, 0, 0, &[0; 8]),
        settings(&[]),
        frame(PRIORITY, 0, 1, &[0; 5]),
        frame(DATA, 0, 3, b""),
        frame(HEADERS, END_HEADERS, 1, b""),
        reset(1, ErrorCode::NoError),
        frame(0x99, 0, 0, b""),
    ] {
        let mut server = Server::new();
        server.receive(&upload(3, &[])).unwrap();
        for _ in 0..2 {
            server.0.end_burst();
            server.receive(&sent.repeat(OVERHEAD_FRAMES_MAX)).unwrap();
        }
        assert_flood(&mut server, &sent);
    }
}

#[test]
fn rapid_resets_are_limited_across_bursts_before_the_first_response() {
    let mut rapid_resets = (1..).step_by(2).map(rapid_reset);
    let mut server = Server::new();
    for sent in rapid_resets.by_ref().take(1000) {
        server.receive(&sent).unwrap();
        server.0.end_burst();
    }
    assert_flood(&mut server, &rapid_resets.next().unwrap());
}

/// Such as those to an invalid URL, to a CORS preflight request and to `OPTIONS *`.
#[test]
fn responses_that_need_no_authentication_do_not_lift_the_limit_of_rapid_resets() {
    let headers = HeaderMap::new();
    for (status, is_last) in
        [(StatusCode::BAD_REQUEST, false), (StatusCode::NO_CONTENT, true), (StatusCode::OK, true)]
    {
        let mut server = Server::new();
        server.receive(&get(1)).unwrap();
        let head = ResponseHead { status, headers: &headers, date: b"", content_length: None };
        server.sender(1).send_head(&head, is_last);

        let mut rapid_resets = (3..).step_by(2).map(rapid_reset);
        for sent in rapid_resets.by_ref().take(1000) {
            server.receive(&sent).unwrap();
            server.0.end_burst();
        }
        assert_flood(&mut server, &rapid_resets.next().unwrap());
    }
}

#[test]
fn rapid_resets_beside_a_watch_are_limited_in_each_burst() {
    let mut server = Server::new();
    server.receive(&get(1)).unwrap();
    server.send_head(1, false);

    let mut rapid_resets = (3..).step_by(2).map(rapid_reset);
    for _ in 0..2 {
        server.0.end_burst();
        for sent in rapid_resets.by_ref().take(OVERHEAD_FRAMES_MAX) {
            server.receive(&sent).unwrap();
        }
    }

    // A complete response makes up for one.
    server.sender(1).send_data(b"", true);
    server.0.close_stream(1);
    server.receive(&rapid_resets.next().unwrap()).unwrap();
    assert_flood(&mut server, &rapid_resets.next().unwrap());
}

/// As a client does whose requests time out while the storage is unavailable.
#[test]
fn later_resets_have_no_limit() {
    let mut server = Server::new();
    for id in (1..).step_by(2).take(3000) {
        server.receive(&get(id)).unwrap();
        server.0.end_burst();
        server.receive(&reset(id, ErrorCode::NoError)).unwrap();
    }
}

#[test]
fn resets_by_the_server_are_limited() {
    let mut provocations = (1..).step_by(2).map(|id| [get(id), window_update(id, 0)].concat());
    let mut server = Server::new();
    for sent in provocations.by_ref().take(STREAM_ERRORS_MAX) {
        server.receive(&sent).unwrap();
        server.0.end_burst();
    }
    assert_flood(&mut server, &provocations.next().unwrap());
}
