//! Truncation of events that are too large for a backend.
//!
//! Upstream: k8s.io/apiserver/plugin/pkg/audit/truncate

use crate::recorded_body::TRUNCATED;
use bytes::Bytes;
use pintle_meta::value::{parse, to_json};

/// The event without its objects, with an annotation that says so; `None` if it is still larger than `limit`
/// bytes.
///
/// Upstream: truncate.truncate
pub(super) fn without_objects(event: &[u8], limit: usize) -> Option<Bytes> {
    let mut event = parse(event).ok()?;
    let map = event.as_map_mut()?;
    map.remove_all(["requestObject", "responseObject"]);

    *event.entry_at(&["annotations", TRUNCATED])? = "true".into();
    event.entry_at(&["annotations"])?.as_map_mut()?.sort();

    let mut json = to_json(&event);
    json.push(b'\n');
    if json.len() <= limit { Some(json.into()) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_event_keeps_its_metadata() {
        let event = br#"{"kind":"Event","verb":"get","requestObject":{"a":1},"responseObject":{},"annotations":{"b":"2"}}"#;
        let small = without_objects(event, 200).unwrap();
        let expected = "{\"kind\":\"Event\",\"verb\":\"get\",\"annotations\":{\"audit.k8s.io/truncated\":\"true\",\"b\":\"2\"}}\n";
        assert_eq!(small, expected);
        assert_eq!(without_objects(event, expected.len() - 1), None);

        let bare = without_objects(br#"{"kind":"Event"}"#, 200).unwrap();
        assert_eq!(bare, "{\"kind\":\"Event\",\"annotations\":{\"audit.k8s.io/truncated\":\"true\"}}\n");
    }
}
