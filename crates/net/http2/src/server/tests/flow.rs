//! Flow control in both directions, and DATA frames.

use super::*;

#[test]
fn send_windows_follow_updates_and_settings() {
    let mut server = Server::new();
    server.receive(&[settings(&[(4, 10)]), get(1)].concat()).unwrap();
    server.sender(1).send_data(&[0; 10], false);

    // The lower setting makes the window negative.
    for (sent, window, opened) in [
        (settings(&[(4, 4)]), 0, 0),
        (window_update(1, 6), 0, 0),
        (window_update(1, 1), 1, 1),
        (settings(&[(4, 3)]), 0, 1),
        (settings(&[(4, 100_000)]), 65_525, 2),
        (window_update(0, 100_000), 99_997, 2),
    ] {
        server.receive(&sent).unwrap();
        assert_eq!(server.sender(1).window(), window);
        assert_eq!(server.recorder(1).opened_windows, opened);
    }
}

#[test]
fn consecutive_data_of_a_stream_shares_frames() {
    let mut server = Server::new();
    server.receive(&[get(1), get(3)].concat()).unwrap();

    server.sender(1).send_data(b"a", false);
    server.sender(3).send_data(b"b", false);
    server.sender(3).send_data(&[b'b'; PAYLOAD_MAX], false);
    server.sender(3).send_data(b"", true);
    server.sender(1).send_data(b"c", false);

    let expected = [
        frame(DATA, 0, 1, b"a"),
        frame(DATA, 0, 3, &[b'b'; PAYLOAD_MAX]),
        frame(DATA, END_STREAM, 3, b"b"),
        frame(DATA, 0, 1, b"c"),
    ];
    assert!(server.0.output() == expected.concat());

    // The header of the last frame is gone.
    server.0.consume_output(server.0.output().len() - 1);
    server.sender(1).send_data(b"d", true);
    assert_eq!(server.take_output(), [b"c", &frame(DATA, END_STREAM, 1, b"d")[..]].concat());
}

#[test]
fn receive_windows_open_when_data_is_released() {
    let mut server = Server::new();
    assert_eq!(server.exchange(&[upload(1, &[]), data(1, 70_000)].concat()), []);

    server.sender(1).release(1000);
    assert_eq!(server.take_output(), [], "the client has enough window");
    server.sender(1).release(69_000);
    assert_eq!(server.take_output(), [window_update(0, 70_000), window_update(1, 70_000)].concat());
}

#[test]
fn small_release_is_announced_when_the_window_runs_out() {
    let mut server = Server::new();
    server.receive(&[upload(1, &[]), data(1, 10)].concat()).unwrap();
    server.sender(1).release(10);
    assert_eq!(server.exchange(&data(1, STREAM_WINDOW as usize - 10)), window_update(1, 10));
}

#[test]
fn data_of_closed_streams_returns_to_the_connection() {
    let mut server = Server::new();
    let sent = [upload(1, &[]), data(1, 70_000), reset(1, ErrorCode::NoError)];
    assert_eq!(server.exchange(&sent.concat()), window_update(0, 70_000));
    assert_eq!(server.exchange(&data(1, 65_536)), window_update(0, 65_536));
}

#[test]
fn window_of_the_connection_bounds_all_streams() {
    let mut server = Server::new();
    for (id, length) in [(1, 100_000), (3, 100_000), (5, 50_000)] {
        server.receive(&[upload(id, &[]), data(id, length)].concat()).unwrap();
    }
    assert_eq!(server.receive(&data(5, 1)).unwrap_err().code, ErrorCode::FlowControl);
}
