//! How many concurrent requests a server takes on a connection. hyper's pooled client does not tell, so this
//! reads the SETTINGS frames as they pass (RFC 9113, section 6.5). It leaves invalid frames to hyper.

use pintle_http2::SETTINGS;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Limit for a server that names none. Upstream: http2.defaultMaxConcurrentStreams
const DEFAULT_STREAMS: usize = 1000;
/// Identifier of SETTINGS_MAX_CONCURRENT_STREAMS.
const MAX_CONCURRENT_STREAMS: u16 = 3;

/// Limit of the newest connection of a dialer. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct StreamLimit(Arc<AtomicUsize>);

impl StreamLimit {
    /// Allows one request until the server has answered: one that hyper has queued can't be taken back.
    pub(super) fn unknown() -> StreamLimit {
        StreamLimit(Arc::new(AtomicUsize::new(1)))
    }

    pub(super) fn get(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    /// Removes the limit for HTTP/1.1, where hyper opens a connection for each concurrent request.
    pub(super) fn remove(&self) {
        self.set(usize::MAX);
    }

    fn set(&self, streams: usize) {
        self.0.store(streams, Ordering::Relaxed);
    }
}

/// Follows the frames of a server, and keeps a [`StreamLimit`] current.
#[derive(Debug)]
pub(super) struct SettingsReader {
    limit: StreamLimit,
    /// Becomes the limit at the end of a SETTINGS frame.
    streams: usize,
    /// Start of a frame header, or of a setting.
    partial: Vec<u8>,
    /// Bytes of the current frame's payload that are still to come.
    remaining: usize,
    is_settings: bool,
}

impl SettingsReader {
    pub(super) fn new(limit: StreamLimit) -> SettingsReader {
        SettingsReader {
            limit,
            streams: DEFAULT_STREAMS,
            partial: Vec::new(),
            remaining: 0,
            is_settings: false,
        }
    }

    /// Takes the next bytes from the server.
    pub(super) fn read(&mut self, mut bytes: &[u8]) {
        while let Some(&byte) = bytes.first() {
            let mut taken = 1;
            if self.remaining == 0 {
                self.read_header(byte);
            } else if self.is_settings {
                self.read_setting(byte);
            } else {
                taken = self.remaining.min(bytes.len());
                self.remaining -= taken;
            }
            bytes = &bytes[taken..];

            if self.is_settings && self.remaining == 0 {
                self.is_settings = false;
                self.partial.clear();
                // With a limit of 0, each request would leave another connection behind.
                self.limit.set(self.streams.max(1));
            }
        }
    }

    fn read_header(&mut self, byte: u8) {
        self.partial.push(byte);
        let [a, b, c, kind, _flags, _, _, _, _] = self.partial[..] else { return };

        self.partial.clear();
        self.remaining = u32::from_be_bytes([0, a, b, c]) as usize;
        self.is_settings = kind == SETTINGS;
    }

    fn read_setting(&mut self, byte: u8) {
        self.remaining -= 1;
        self.partial.push(byte);
        let [high, low, a, b, c, d] = self.partial[..] else { return };

        self.partial.clear();
        if u16::from_be_bytes([high, low]) == MAX_CONCURRENT_STREAMS {
            self.streams = u32::from_be_bytes([a, b, c, d]) as usize;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_http2::{ACK, DATA, frame};

    #[test]
    fn limit_follows_the_settings_however_they_are_split() {
        let settings = |streams| frame(SETTINGS, 0, 0, &[0, 3, 0, 0, 0, streams, 0, 4, 0, 1, 0, 0]);

        for chunk_length in 1..32 {
            let limit = StreamLimit::unknown();
            let mut reader = SettingsReader::new(limit.clone());

            for (bytes, expected) in [
                (frame(SETTINGS, 0, 0, &[]), DEFAULT_STREAMS),
                ([settings(8), frame(SETTINGS, ACK, 0, &[])].concat(), 8),
                (frame(DATA, 0, 1, &settings(5)), 8),
                ([frame(DATA, 0, 1, b"a"), settings(250)].concat(), 250),
                (settings(0), 1),
            ] {
                for chunk in bytes.chunks(chunk_length) {
                    reader.read(chunk);
                }
                assert_eq!(limit.get(), expected);
            }
        }
    }
}
