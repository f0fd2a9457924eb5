//! Random frames, mostly valid ones, between random actions of the caller. A model of the client checks the
//! output, and no byte of a window may get lost.

use super::*;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

/// What the client knows.
struct Client {
    random: StdRng,
    last_stream: u32,
    /// Window of the connection for the client.
    send_window: i64,
    /// Window of the connection for the server.
    receive_window: i64,
    /// Streams that the server has ended or reset.
    ended: Vec<u32>,
}

impl Client {
    /// One of the last streams.
    fn any_stream(&mut self) -> u32 {
        self.last_stream.saturating_sub(2 * self.random.random_range(0..4)).max(1)
    }

    fn next_frames(&mut self) -> Vec<u8> {
        let id = self.any_stream();
        let end_stream = if self.random.random_ratio(1, 4) { END_STREAM } else { 0 };

        match self.random.random_range(0..100) {
            0..20 => {
                self.last_stream += 2;
                let length = self.random.random_range(0..40_000).to_string();
                let headers =
                    if self.random.random() { block(&[("content-length", &length)]) } else { vec![] };
                let first = frame(HEADERS, end_stream, self.last_stream, GET);
                [first, frame(CONTINUATION, END_HEADERS, self.last_stream, &headers)].concat()
            }
            20..60 => {
                let length = self.random.random_range(0..=self.send_window.min(PAYLOAD_MAX as i64));
                self.send_window -= length;
                let padded = if length > 7 && self.random.random() { PADDED } else { 0 };
                frame(DATA, end_stream | padded, id, &vec![7; length as usize])
            }
            60..65 => frame(HEADERS, END_HEADERS | END_STREAM, id, b"\x40\x01x\x01y"),
            65..72 => reset(id, ErrorCode::NoError),
            72..80 => window_update(id, self.random.random_range(0..30_000)),
            80..90 => {
                let increment = self.random.random_range(1..30_000);
                self.receive_window += i64::from(increment);
                window_update(0, increment)
            }
            _ => {
                settings(&[(1, self.random.random_range(0..5000)), (4, self.random.random_range(0..70_000))])
            }
        }
    }

    fn read(&mut self, mut output: &[u8]) {
        while !output.is_empty() {
            let head = Head::of(output).unwrap();
            let payload = &output.split_off(..HEAD + head.length).unwrap()[HEAD..];
            assert!(head.length <= PAYLOAD_MAX);

            if head.kind == DATA {
                self.receive_window -= head.length as i64;
                assert!(self.receive_window >= 0);
            }
            if head.kind == WINDOW_UPDATE && head.stream == 0 {
                self.send_window += i64::from(u32::from_be_bytes(payload.try_into().unwrap()));
            }

            let is_response = matches!(head.kind, DATA | HEADERS);
            assert!(!(is_response && self.ended.contains(&head.stream)));
            if head.kind == RST_STREAM || (is_response && head.has(END_STREAM)) {
                self.ended.push(head.stream);
            }
        }
    }
}

/// Reads a part of a request body, or sends a part of a response.
fn act(server: &mut Server, id: u32, random: &mut StdRng) {
    let Some((recorder, mut sender)) = server.0.stream(id) else { return };
    sender.release(std::mem::take(&mut recorder.body).len());

    let is_last = random.random_ratio(1, 4);
    let length = random.random_range(0..=sender.window());
    sender.send_data(&vec![0; length], is_last);
    if is_last || random.random_ratio(1, 20) {
        server.0.close_stream(id);
    }
}

#[test]
fn windows_and_streams_stay_consistent() {
    for seed in 0..50 {
        println!("seed {seed}");
        let window = i64::from(SETTINGS_OF_TESTS.connection_window);
        let mut client = Client {
            random: StdRng::seed_from_u64(seed),
            last_stream: 1,
            send_window: window,
            receive_window: DEFAULT_WINDOW.into(),
            ended: Vec::new(),
        };
        let mut server = Server::new();
        server.receive(&get(1)).unwrap();

        for _ in 0..400 {
            let sent = client.next_frames();
            let (first, second) = sent.split_at(client.random.random_range(0..=sent.len()));
            server.receive(first).unwrap();
            server.receive(second).unwrap();
            if client.random.random_ratio(1, 3) {
                act(&mut server, client.any_stream(), &mut client.random);
            }

            client.read(&server.take_output());
            assert!(server.0.handlers().len() <= SETTINGS_OF_TESTS.streams_max as usize);
            assert_eq!(server.0.send_window() as i64, client.receive_window);
        }

        for id in 1..=client.last_stream {
            server.0.close_stream(id);
        }
        // The server announces the last bytes only with more of them.
        server.0.shared.release(window as usize);
        client.read(&server.take_output());
        assert_eq!(client.send_window, 2 * window);
    }
}

#[test]
fn damaged_frames_cause_no_panic() {
    let mut random = StdRng::seed_from_u64(0);
    let valid = [
        frame(HEADERS, PADDED | HAS_PRIORITY, 1, b"\x01\0\0\0\0\x10\x3f\xe1\x1f\x83\x87\0"),
        frame(CONTINUATION, END_HEADERS, 1, b"\x44\x01/\x58\x86\xa8\xeb\x10\x64\x9c\xbf\x5c\x014"),
        frame(DATA, PADDED, 1, b"\x01body\0"),
        frame(HEADERS, END_HEADERS | END_STREAM, 1, b"\xbf\x10\x01x\x01y"),
        settings(&[(1, 0), (4, 10), (5, 20_000)]),
        window_update(1, 10),
        frame(PING, 0, 0, &[0; 8]),
        reset(1, ErrorCode::NoError),
        goaway(0),
    ]
    .concat();
    Server::new().receive(&valid).unwrap();

    for _ in 0..10_000 {
        let mut sent = valid.clone();
        for _ in 0..random.random_range(1..4) {
            let at = random.random_range(0..sent.len());
            sent[at] = if random.random() { random.random() } else { random.random_range(0..10) };
        }

        let mut server = Server::new();
        if server.receive(&sent).is_err() {
            assert!(server.0.is_drained());
        }
    }
}
