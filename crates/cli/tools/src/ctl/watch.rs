//! `watch`: prints changes of keys until it is interrupted.

use super::cluster::Cluster;
use super::key_args::WatchArgs;
use super::print::{Fields, Format, Header, KeyValueBody, SimpleFormat, json};
use super::request_error::RequestError;
use futures_util::{StreamExt, stream};
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::output;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use pintle_wire::etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse};
use pintle_wire::mvccpb::Event;
use pintle_wire::mvccpb::event::EventType;
use serde::Serialize;

/// Reason for the end of a watch, which members do not send with the compacted revision.
const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";

/// Watch response, as in etcdctl's JSON output.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Changes {
    header: Header,
    events: Vec<EventBody>,
    compact_revision: i64,
    canceled: bool,
    created: bool,
}

#[derive(Debug, Serialize)]
struct EventBody {
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    event_type: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kv: Option<KeyValueBody>,
    #[serde(skip_serializing_if = "Option::is_none")]
    prev_kv: Option<KeyValueBody>,
}

/// Prints events. Ends when the member ends the watch, or nobody reads the output.
pub(super) async fn watch(
    cluster: &Cluster,
    args: &WatchArgs,
    format: Format,
    hex: bool,
) -> Result<(), Failure> {
    format.check_not_table()?;

    let (key, range_end) = args.keys.range().to_etcd();
    let create = WatchCreateRequest {
        key,
        range_end,
        start_revision: args.rev,
        prev_kv: args.prev_kv,
        ..WatchCreateRequest::default()
    };
    let create = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };

    let mut connection = cluster.connect_any().await?;
    // The member ends the watch when the requests end.
    let requests = stream::iter([create]).chain(stream::pending());
    let opened = connection.watch.watch(requests).await;
    let mut responses = opened.map_err(|status| connection.failure(&status.into()))?.into_inner();

    let mut next = args.rev;
    let ended = |next: i64, why: &str| {
        let help = if next > 0 { format!("\nhelp: continue with --rev={next}") } else { String::new() };
        failed(format!("the watch ended: {why}{help}"))
    };
    loop {
        let response = match responses.message().await {
            Ok(Some(response)) => response,
            Ok(None) => return Err(ended(next, "the member closed it")),
            Err(status) => return Err(ended(next, &RequestError::from(status).to_string())),
        };
        if response.canceled {
            return Err(match response.compact_revision {
                0 => failed(format!("watch was canceled ({})", response.cancel_reason)),
                oldest => {
                    failed(format!("watch was canceled ({COMPACTED})\nhelp: the oldest revision is {oldest}"))
                }
            });
        }

        if response.events.is_empty() {
            continue;
        }
        if let Some(header) = &response.header {
            next = header.revision + 1;
        }
        if !print(&response, format, hex)? {
            return Ok(());
        }
    }
}

/// Prints the events of a response. Returns whether standard output is still open.
fn print(response: &WatchResponse, format: Format, hex: bool) -> Result<bool, Failure> {
    let header = Header::of(response.header.as_ref());
    match format {
        Format::Json => json(&Changes {
            header,
            events: response.events.iter().map(body).collect(),
            compact_revision: response.compact_revision,
            canceled: response.canceled,
            created: response.created,
        }),
        Format::Fields => {
            let add = |fields: Fields, event: &Event| {
                let fields = fields.value("Type", event.r#type().as_str_name());
                let fields = event.prev_kv.iter().fold(fields, |fields, kv| fields.key_value("Prev", kv));
                event.kv.iter().fold(fields, |fields, kv| fields.key_value("", kv))
            };
            response.events.iter().fold(Fields::of(header), add).print();
        }
        Format::Simple | Format::Table => {
            let simple = SimpleFormat { hex, values_only: false };
            let mut out = Vec::new();
            for event in &response.events {
                out.extend(format!("{}\n", event.r#type().as_str_name()).bytes());
                for kv in event.prev_kv.iter().chain(&event.kv) {
                    simple.append(kv, &mut out);
                }
            }
            return output(&out);
        }
    }
    Ok(true)
}

fn body(event: &Event) -> EventBody {
    EventBody {
        event_type: Some(event.r#type).filter(|number| *number != i32::from(EventType::Put)),
        kv: event.kv.as_ref().map(KeyValueBody::of),
        prev_kv: event.prev_kv.as_ref().map(KeyValueBody::of),
    }
}
