//! Reads single fields of protobuf responses and events. Decoding whole objects would take CPU time from the server.

use crate::failure::Failure;
use pintle_schema::protobuf::Envelope;
use pintle_schema::protobuf::wire::{FieldContent, Fields};

/// The field of `ObjectMeta` in each kind.
const METADATA: u32 = 1;
/// Fields of `ObjectMeta`.
const UID: u32 = 5;
const RESOURCE_VERSION: u32 = 6;
/// Fields of `WatchEvent`, and of its `RawExtension`.
const TYPE: u32 = 1;
const OBJECT: u32 = 2;
const RAW: u32 = 1;
/// Size of the length that precedes an event.
const FRAME_HEADER: usize = 4;

pub(super) fn uid(response: &[u8]) -> Result<&str, Failure> {
    metadata_text(response, UID).ok_or_else(|| Failure::Server("a response has no UID".to_owned()))
}

/// The resourceVersion from which a watch resumes after this event. `None` for an error.
pub(super) fn version_of_event(frame: &[u8]) -> Option<&str> {
    let event = frame.get(FRAME_HEADER..)?;
    if field(event, TYPE)? == b"ERROR" {
        return None;
    }

    let object = field(field(event, OBJECT)?, RAW)?;
    metadata_text(object, RESOURCE_VERSION)
}

fn metadata_text(object: &[u8], number: u32) -> Option<&str> {
    let envelope = Envelope::read(object).ok()?;
    let metadata = field(envelope.raw, METADATA)?;
    str::from_utf8(field(metadata, number)?).ok()
}

fn field(message: &[u8], wanted: u32) -> Option<&[u8]> {
    Fields::new(message).find_map(|field| match field {
        Ok((number, FieldContent::Bytes(content))) if number == wanted => Some(content),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::Encoding::Protobuf;
    use crate::manifests;
    use bytes::Bytes;
    use pintle_meta::ObjectMut;
    use pintle_schema::protobuf::wire::put_text;

    fn pod() -> Bytes {
        let mut pod = manifests::pod("web");
        pod.set_meta("uid", "a-b");
        pod.set_meta("resourceVersion", "17");
        Protobuf.encode(&pod).unwrap()
    }

    fn frame(event_type: &str) -> Vec<u8> {
        let mut extension = Vec::new();
        put_text(1, &pod(), &mut extension);

        let mut frame = vec![0; 4];
        put_text(1, event_type.as_bytes(), &mut frame);
        put_text(2, &extension, &mut frame);
        frame
    }

    #[test]
    fn uid_is_read_from_a_response() {
        assert_eq!(uid(&pod()).unwrap(), "a-b");
        assert!(uid(b"{}").is_err());
    }

    #[test]
    fn only_events_with_an_object_have_a_version() {
        assert_eq!(version_of_event(&frame("BOOKMARK")), Some("17"));
        assert_eq!(version_of_event(&frame("ERROR")), None);
        assert_eq!(version_of_event(&frame("ADDED")[..20]), None);
    }
}
