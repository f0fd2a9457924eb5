//! Splits a watch stream into events with little CPU time: only their type, resourceVersion and stamp are parsed.

use crate::encoding::Encoding;
use crate::manifests::{RUN_ID, STAMP};
use crate::metadata;
use memchr::memmem::Finder;
use std::sync::LazyLock;

static STAMPED: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(STAMP));
/// In the JSON of an event, these fields come before any other of their name. Within a string, the quotes are escaped.
static TYPE: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(r#""type":""#));
static VERSION: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(r#""resourceVersion":""#));

/// What a watcher has to know of an event.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Event<'a> {
    Change {
        version: &'a str,
    },
    Bookmark {
        version: &'a str,
    },
    /// An error with the status 410.
    Expired,
    /// Another error, or something that is no event.
    Error,
}

impl Event<'_> {
    pub(crate) fn parse(encoding: Encoding, frame: &[u8]) -> Event<'_> {
        let string_after = |key: &Finder<'_>| {
            let rest = &frame[key.find(frame)? + key.needle().len()..];
            Some(&rest[..memchr::memchr(b'"', rest)?])
        };
        let (event_type, version) = match encoding {
            Encoding::Json => {
                (string_after(&TYPE), string_after(&VERSION).and_then(|it| str::from_utf8(it).ok()))
            }
            Encoding::Protobuf => {
                (metadata::split_event(frame).map(|it| it.0), metadata::version_of_event(frame))
            }
        };
        let is_expiry = || match encoding {
            Encoding::Json => {
                encoding.decode(frame).is_ok_and(|event| event["object"]["code"].as_int() == Some(410))
            }
            Encoding::Protobuf => metadata::is_expiry(frame),
        };

        match (event_type, version) {
            (Some(b"ADDED" | b"MODIFIED" | b"DELETED"), Some(version)) => Event::Change { version },
            (Some(b"BOOKMARK"), Some(version)) => Event::Bookmark { version },
            _ if is_expiry() => Event::Expired,
            _ => Event::Error,
        }
    }
}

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
    /// Value of the annotation. It begins with the ID of the run.
    pub(crate) fn text(self) -> String {
        format!("{}-{}-{}-{:016}.", *RUN_ID, self.object, self.change, self.sent)
    }

    /// The stamp of an event, in JSON or protobuf, if this run has written it.
    pub(crate) fn find(bytes: &[u8]) -> Option<Stamp> {
        Stamp::after_key(&bytes[STAMPED.find(bytes)? + STAMP.len()..])
    }

    /// The stamps of this run in a list.
    pub(crate) fn find_all(bytes: &[u8]) -> impl Iterator<Item = Stamp> {
        STAMPED.find_iter(bytes).filter_map(|at| Stamp::after_key(&bytes[at + STAMP.len()..]))
    }

    fn after_key(rest: &[u8]) -> Option<Stamp> {
        // In JSON, quotes and a colon precede the value; in protobuf, a tag and a length.
        let value = rest.strip_prefix(b"\":\"").or_else(|| rest.get(2..))?;
        let mut rest = value.strip_prefix(RUN_ID.as_bytes())?.strip_prefix(b"-")?;

        let mut number = |end: u8| {
            let (digits, after) = rest.split_at(rest.iter().position(|byte| *byte == end)?);
            rest = &after[1..];
            str::from_utf8(digits).ok()?.parse::<u64>().ok()
        };
        let object = number(b'-')?.try_into().ok()?;
        let change = number(b'-')?.try_into().ok()?;
        Some(Stamp { object, change, sent: number(b'.')? })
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
                let content =
                    [STAMP.as_bytes(), &[0x12, stamp.text().len() as u8], stamp.text().as_bytes(), b"\n\n"]
                        .concat();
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
    fn stamp_of_another_run_is_ignored() {
        let own = String::from_utf8(event(Encoding::Json, STAMPS[0])).unwrap();
        let other = own.replace(&*RUN_ID, "0123456z");

        assert_eq!(Stamp::find(other.as_bytes()), None);
        assert_eq!(Stamp::find_all((other + &own).as_bytes()).collect::<Vec<_>>(), [STAMPS[0]]);
    }

    #[test]
    fn events_in_json_have_a_type_and_a_version() {
        for (event_type, object, expected) in [
            (
                "MODIFIED",
                r#"{"metadata":{"resourceVersion":"7"},"type":"ERROR"}"#,
                Event::Change { version: "7" },
            ),
            ("BOOKMARK", r#"{"metadata":{"resourceVersion":"8"}}"#, Event::Bookmark { version: "8" }),
            ("ERROR", r#"{"metadata":{},"code":410}"#, Event::Expired),
            ("ERROR", r#"{"metadata":{"resourceVersion":"9"},"code":500}"#, Event::Error),
            ("ADDED", "{}", Event::Error),
        ] {
            let line = format!(r#"{{"type":"{event_type}","object":{object}}}"#);
            assert_eq!(Event::parse(Encoding::Json, line.as_bytes()), expected, "{line}");
        }
    }

    #[test]
    fn events_without_a_stamp_are_ignored() {
        for bytes in [&b""[..], b"{}", STAMP.as_bytes(), format!("{STAMP}\":\"12").as_bytes()] {
            assert_eq!(Stamp::find(bytes), None);
        }
    }
}
