//! The Watch service. A stream can have any number of watches. Watches progress only while the client reads the stream,
//! so a slow client delays nobody else; they continue from their positions.

mod watch_stream;

use super::Service;
use super::interceptor::wants_leader;
use crate::key_index::Record;
use crate::watch::Event;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use pintle_wire::etcdserverpb::watch_server::Watch;
use pintle_wire::etcdserverpb::{ResponseHeader, WatchRequest, WatchResponse};
use pintle_wire::mvccpb;
use pintle_wire::mvccpb::event::EventType;
use prost::Message;
use std::sync::Arc;
use tonic::{Request, Response, Status, Streaming};
use watch_stream::ServerWatchStream;

impl Watch for Service {
    type WatchStream = BoxStream<'static, Result<WatchResponse, Status>>;

    async fn watch(
        &self,
        request: Request<Streaming<WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let is_leader_required = wants_leader(request.metadata());
        self.check_stream_admission(is_leader_required)?;
        // Here, because a client opens a stream again after an error, and gives up a watch that is cancelled.
        let restored = self.node.require_first_revision().await;
        restored.map_err(|error| self.resumable(error, is_leader_required))?;
        let credentials = self.credentials(&request);

        let service = Arc::new(self.clone());
        let stream = ServerWatchStream::new(Arc::clone(&service), credentials, request.into_inner().boxed());
        let responses = stream::unfold(Some(stream), |stream| async move {
            let mut stream = stream?;
            match stream.next().await {
                Ok(response) => Some((Ok(response), Some(stream))),
                Err(status) => Some((Err(status), None)),
            }
        });

        let leader_lost = stream::once(async move { service.leader_lost(is_leader_required).await });
        Ok(Response::new(until(responses.boxed(), leader_lost.boxed())))
    }
}

/// Forwards `responses` until they end or `end` returns the status with which the stream has to end.
fn until(
    responses: BoxStream<'static, Result<WatchResponse, Status>>,
    end: BoxStream<'static, Status>,
) -> BoxStream<'static, Result<WatchResponse, Status>> {
    stream::unfold(Some((responses, end)), |streams| async move {
        let (mut responses, mut end) = streams?;
        tokio::select! {
            biased;
            response = responses.next() => response.map(|response| (response, Some((responses, end)))),
            Some(status) = end.next() => Some((Err(status), None)),
        }
    })
    .boxed()
}

/// Converts events to a response. With fragments enabled, splits it into parts of about `fragment_bytes`.
fn event_responses(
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

fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
