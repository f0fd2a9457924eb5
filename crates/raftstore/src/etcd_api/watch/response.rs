//! Conversion of events to responses of etcd's API.

use crate::key_index::Record;
use crate::watch::Event;
use bytes::Bytes;
use pintle_wire::etcdserverpb::{ResponseHeader, WatchResponse};
use pintle_wire::mvccpb;
use pintle_wire::mvccpb::event::EventType;
use prost::Message;

/// Converts events to a response. With fragments enabled, splits it into parts of about `fragment_bytes`.
pub(super) fn event_responses(
    header: ResponseHeader,
    watch_id: i64,
    events: &[Event],
    fragment_bytes: Option<usize>,
) -> Vec<WatchResponse> {
    let events: Vec<mvccpb::Event> = events.iter().map(event).collect();
    let response = WatchResponse { header: Some(header), watch_id, events, ..WatchResponse::default() };
    match fragment_bytes {
        Some(fragment_bytes) if response.encoded_len() >= fragment_bytes && response.events.len() > 1 => {
            fragments(header, watch_id, response.events, fragment_bytes)
        }
        _ => vec![response],
    }
}

/// Marks all parts except the last as fragments.
fn fragments(
    header: ResponseHeader,
    watch_id: i64,
    events: Vec<mvccpb::Event>,
    fragment_bytes: usize,
) -> Vec<WatchResponse> {
    let mut responses: Vec<WatchResponse> = Vec::new();
    // As if a fragment were full, so that the first event begins a new one.
    let mut size = fragment_bytes;

    for event in events {
        let length = event.encoded_len();
        if size + length > fragment_bytes {
            let header = Some(header);
            responses.push(WatchResponse { header, watch_id, fragment: true, ..WatchResponse::default() });
            size = 0;
        }

        size += length;
        if let Some(response) = responses.last_mut() {
            response.events.push(event);
        }
    }

    if let Some(last) = responses.last_mut() {
        last.fragment = false;
    }
    responses
}

fn event(event: &Event) -> mvccpb::Event {
    let record = event.record();
    let prev_kv = event.prev.as_ref().map(key_value);

    if record.version.is_deletion() {
        let kv = mvccpb::KeyValue {
            key: record.key.clone(),
            mod_revision: signed(record.version.at.revision),
            ..mvccpb::KeyValue::default()
        };
        return mvccpb::Event { r#type: EventType::Delete.into(), kv: Some(kv), prev_kv };
    }
    mvccpb::Event { r#type: EventType::Put.into(), kv: Some(key_value(record)), prev_kv }
}

fn key_value(record: &Record) -> mvccpb::KeyValue {
    mvccpb::KeyValue {
        key: record.key.clone(),
        create_revision: signed(record.version.created),
        mod_revision: signed(record.version.at.revision),
        version: signed(record.version.version),
        value: Bytes::clone(&record.value),
        lease: record.version.lease,
    }
}

pub(super) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
