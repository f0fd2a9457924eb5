//! Reads single fields of protobuf responses and events. Decoding whole objects would take CPU time from the server.

use crate::failure::Failure;
use pintle_schema::protobuf::Envelope;
use pintle_schema::protobuf::wire::find;

/// The field of `ObjectMeta` in each kind.
const METADATA: u32 = 1;
/// Fields of `ObjectMeta`.
const UID: u32 = 5;
const RESOURCE_VERSION: u32 = 6;
/// Field of `ListMeta`.
const LIST_RESOURCE_VERSION: u32 = 2;
/// Field of `Status`.
const REASON: u32 = 4;
/// Fields of `WatchEvent`, and of its `RawExtension`.
const TYPE: u32 = 1;
const OBJECT: u32 = 2;
const RAW: u32 = 1;
/// Size of the length that precedes an event.
const FRAME_HEADER: usize = 4;

pub(crate) fn uid(response: &[u8]) -> Result<&str, Failure> {
    metadata_text(response, UID).ok_or_else(|| Failure::Server("a response has no UID".to_owned()))
}

/// The resourceVersion from which a watch resumes after this event. `None` for an error.
pub(crate) fn version_of_event(frame: &[u8]) -> Option<&str> {
    let (event_type, object) = split_event(frame)?;
    if event_type == b"ERROR" { None } else { metadata_text(object, RESOURCE_VERSION) }
}

/// The type of an event, and its object.
pub(crate) fn split_event(frame: &[u8]) -> Option<(&[u8], &[u8])> {
    let event = frame.get(FRAME_HEADER..)?;
    find(event, &[TYPE]).zip(find(event, &[OBJECT, RAW]))
}

pub(crate) fn is_bookmark(frame: &[u8]) -> bool {
    matches!(split_event(frame), Some((b"BOOKMARK", _)))
}

/// Whether an error event has the status 410.
pub(crate) fn is_expiry(frame: &[u8]) -> bool {
    let reason = split_event(frame).and_then(|(_, object)| find(Envelope::message(object)?, &[REASON]));
    matches!(reason, Some(b"Expired" | b"Gone"))
}

pub(crate) fn version_of_list(response: &[u8]) -> Result<&str, Failure> {
    let version = metadata_text(response, LIST_RESOURCE_VERSION);
    version.ok_or_else(|| Failure::Server("a list has no resourceVersion".to_owned()))
}

fn metadata_text(object: &[u8], number: u32) -> Option<&str> {
    str::from_utf8(find(Envelope::message(object)?, &[METADATA, number])?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encoding::Encoding::Protobuf;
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
        frame_of(event_type, &pod())
    }

    fn frame_of(event_type: &str, object: &[u8]) -> Vec<u8> {
        let mut extension = Vec::new();
        put_text(1, object, &mut extension);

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
    fn expiry_differs_from_other_errors() {
        for (reason, expected) in [("Expired", true), ("InternalError", false)] {
            let mut status = Vec::new();
            put_text(4, reason.as_bytes(), &mut status);
            let mut envelope = b"k8s\0".to_vec();
            put_text(2, &status, &mut envelope);

            assert_eq!(is_expiry(&frame_of("ERROR", &envelope)), expected);
        }
    }

    #[test]
    fn list_has_a_version() {
        let list = r#"{"apiVersion": "v1", "kind": "PodList", "metadata": {"resourceVersion": "9"},
            "items": [{}, {}]}"#;
        let list = Protobuf.encode(&manifests::manifest(list)).unwrap();

        assert_eq!(version_of_list(&list).unwrap(), "9");
    }

    #[test]
    fn only_events_with_an_object_have_a_version() {
        assert_eq!(version_of_event(&frame("BOOKMARK")), Some("17"));
        assert_eq!(version_of_event(&frame("ERROR")), None);
        assert_eq!(version_of_event(&frame("ADDED")[..20]), None);
    }
}
