//! Splits a watch stream into events with little CPU time: only the framing and the time stamp of an event are parsed.

use crate::encoding::Encoding;
use crate::manifests::STAMP;
use memchr::memmem::Finder;
use std::sync::LazyLock;

static STAMPED: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(STAMP));

/// Annotation of a written object: its number, the number of the change, and the time of the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stamp {
    /// Number of the object.
    pub(crate) object: u32,
    /// Number of the change of this object.
    pub(crate) change: u32,
    /// Time of the request, in nanoseconds since the start.
    pub(crate) sent: u64,
}

impl Stamp {
    /// Value of the annotation.
    pub(crate) fn text(self) -> String {
        format!("{:07}-{:07}-{:020}", self.object, self.change, self.sent)
    }

    /// Finds the first stamp in an event, in JSON or protobuf.
    pub(crate) fn find(bytes: &[u8]) -> Option<Stamp> {
        let rest = &bytes[STAMPED.find(bytes)? + STAMP.len()..];
        // In JSON, quotes and a colon precede the value; in protobuf, a tag and a length.
        let begin = rest.iter().take(4).position(u8::is_ascii_digit)?;
        let text = rest.get(begin..begin + 36)?;
        let number = |from: usize, to: usize| std::str::from_utf8(&text[from..to]).ok()?.parse::<u64>().ok();
        let small = |from, to| number(from, to).and_then(|number| u32::try_from(number).ok());
        Some(Stamp { object: small(0, 7)?, change: small(8, 15)?, sent: number(16, 36)? })
    }
}

/// Splits a stream into events.
#[derive(Debug)]
pub(crate) struct Frames {
    encoding: Encoding,
    /// Incomplete event at the end of the previous chunk.
    begun: Vec<u8>,
}

impl Frames {
    pub(crate) fn new(encoding: Encoding) -> Frames {
        Frames { encoding, begun: Vec::new() }
    }

    /// Calls `event` for each event that is complete with this chunk.
    pub(crate) fn push(&mut self, chunk: &[u8], mut event: impl FnMut(&[u8])) {
        let mut rest = chunk;
        // Copy only the missing part of an incomplete event.
        while !self.begun.is_empty() {
            if self.end(&self.begun).is_some() {
                event(&self.begun);
                self.begun.clear();
                break;
            }
            if rest.is_empty() {
                return;
            }
            let (piece, after) = rest.split_at(self.needed(rest));
            self.begun.extend_from_slice(piece);
            rest = after;
        }
        while let Some(end) = self.end(rest) {
            event(&rest[..end]);
            rest = &rest[end..];
        }
        self.begun.extend_from_slice(rest);
    }

    /// End of the first event in the buffer.
    fn end(&self, bytes: &[u8]) -> Option<usize> {
        match self.encoding {
            Encoding::Json => memchr::memchr(b'\n', bytes).map(|at| at + 1),
            Encoding::Protobuf => {
                let (length, rest) = bytes.split_first_chunk::<4>()?;
                let length = u32::from_be_bytes(*length) as usize;
                (rest.len() >= length).then_some(4 + length)
            }
        }
    }

    /// Size of the part that belongs to the incomplete event.
    fn needed(&self, rest: &[u8]) -> usize {
        let wanted = match self.encoding {
            Encoding::Json => memchr::memchr(b'\n', rest).map_or(rest.len(), |at| at + 1),
            Encoding::Protobuf => match self.begun.first_chunk::<4>() {
                Some(length) => 4 + u32::from_be_bytes(*length) as usize - self.begun.len(),
                None => 4 - self.begun.len(),
            },
        };
        wanted.min(rest.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAMPS: [Stamp; 3] = [
        Stamp { object: 0, change: 1, sent: 12 },
        Stamp { object: 99, change: 2, sent: u64::MAX },
        Stamp { object: 9_999_999, change: 9_999_999, sent: 0 },
    ];

    fn event(encoding: Encoding, stamp: Stamp) -> Vec<u8> {
        match encoding {
            Encoding::Json => {
                let line = r#"{"a":{"$key":"$stamp"},"b":1}"#.replace("$key", STAMP).replace("$stamp", &stamp.text());
                (line + "\n").into_bytes()
            }
            Encoding::Protobuf => {
                let content = [STAMP.as_bytes(), &[0x12, 36], stamp.text().as_bytes(), b"\n\n"].concat();
                [&u32::try_from(content.len()).unwrap().to_be_bytes()[..], &content].concat()
            }
        }
    }

    #[test]
    fn events_are_complete_for_all_chunk_sizes() {
        for encoding in [Encoding::Json, Encoding::Protobuf] {
            let stream: Vec<u8> = STAMPS.iter().flat_map(|stamp| event(encoding, *stamp)).collect();
            for size in 1..=stream.len() {
                let mut frames = Frames::new(encoding);
                let mut found = Vec::new();
                for chunk in stream.chunks(size) {
                    frames.push(chunk, |event| found.push(Stamp::find(event).unwrap()));
                }
                assert_eq!(found, STAMPS, "{encoding:?} in pieces of {size}");
            }
        }
    }

    #[test]
    fn events_without_a_stamp_are_ignored() {
        for bytes in [&b""[..], b"{}", STAMP.as_bytes(), format!("{STAMP}\":\"12").as_bytes()] {
            assert_eq!(Stamp::find(bytes), None);
        }
    }
}
