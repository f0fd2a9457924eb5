//! `/debug/api_priority_and_fairness/`: tables of the priority levels, their queues and their requests.
//!
//! Upstream: flowcontrol.configController.Install

use super::not_found;
use crate::request::measure::request_info;
use crate::server::Server;
use http::request::Parts;
use pintle_auth::Authorized;
use pintle_flowcontrol::priority::{ESTIMATED_SEAT_TIME, LevelSnapshot, RequestSnapshot};
use pintle_meta::Status;
use pintle_meta::time::Time;
use pintle_transport::{Response, response};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

pub(super) const PATH: &str = "/debug/api_priority_and_fairness";

/// Idle queues are listed up to this index. A level may have ten million.
const IDLE_QUEUES_MAX: u32 = 1024;
/// Characters of a cell that are shown. Each row is as wide as the widest.
const CELL_MAX: usize = 512;

const LEVEL_COLUMNS: &str = "PriorityLevelName ActiveQueues IsIdle IsQuiescing WaitingRequests ExecutingRequests \
    DispatchedRequests RejectedRequests TimedoutRequests CancelledRequests";
const QUEUE_COLUMNS: &str = "PriorityLevelName Index PendingRequests ExecutingRequests SeatsInUse NextDispatchR \
    InitialSeatsSum MaxSeatsSum TotalWorkSum";
/// With the spelling of kube-apiserver.
const REQUEST_COLUMNS: &str = "PriorityLevelName FlowSchemaName QueueIndex RequestIndexInQueue FlowDistingsher \
    ArriveTime InitialSeats FinalSeats AdditionalLatency StartTime";
const DETAIL_COLUMNS: &str = "UserName Verb APIPath Namespace Name APIVersion Resource SubResource";

type Row = Vec<String>;

pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    if !server.flows.priority.has_levels() {
        return Ok(not_found());
    }

    let levels = server.flows.priority.levels();
    let requests = server.flows.priority.requests(&levels);
    let all = levels.iter().zip(&requests);

    let rows = match request.received.info.path.strip_prefix(PATH) {
        Some("/dump_priority_levels") => {
            let mut rows = vec![header(LEVEL_COLUMNS)];
            rows.extend(all.map(|(level, requests)| level_row(level, requests)));
            rows
        }
        Some("/dump_queues") => {
            let mut rows = vec![header(QUEUE_COLUMNS)];
            rows.extend(all.flat_map(|(level, requests)| queue_rows(level, requests)));
            rows
        }
        Some("/dump_requests") => {
            let has_details =
                request.received.query.first("includeRequestDetails").is_some_and(|on| !on.is_empty());
            let mut columns = header(REQUEST_COLUMNS);
            if has_details {
                columns.extend(header(DETAIL_COLUMNS));
            }

            let mut rows = vec![columns];
            rows.extend(requests.iter().flat_map(|requests| request_rows(&server, requests, has_details)));
            rows
        }
        _ => return Ok(not_found()),
    };

    Ok(response::bytes(200, "text/plain; charset=utf-8", aligned(&rows)))
}

fn header(columns: &str) -> Row {
    columns.split(' ').map(str::to_owned).collect()
}

fn level_row(level: &LevelSnapshot, requests: &[RequestSnapshot]) -> Row {
    let waiting: Vec<Option<u32>> =
        requests.iter().filter(|request| request.is_queued).map(|request| request.queue).collect();
    let active_queues: BTreeSet<_> = waiting.iter().collect();

    vec![
        level.name.clone(),
        active_queues.len().to_string(),
        requests.is_empty().to_string(),
        level.is_quiescing.to_string(),
        waiting.len().to_string(),
        (requests.len() - waiting.len()).to_string(),
        level.dispatched.to_string(),
        level.rejected.to_string(),
        level.timed_out.to_string(),
        level.cancelled.to_string(),
    ]
}

fn queue_rows(level: &LevelSnapshot, requests: &[RequestSnapshot]) -> Vec<Row> {
    let configured = level.queuing.map_or(0, |queuing| queuing.queues);
    let mut indexes: BTreeSet<u32> = (0..configured.min(IDLE_QUEUES_MAX)).collect();
    indexes.extend(requests.iter().filter_map(|request| request.queue));

    indexes.into_iter().map(|index| queue_row(level, index, requests)).collect()
}

/// `requests` are those of the whole level, sorted by queue.
fn queue_row(level: &LevelSnapshot, index: u32, requests: &[RequestSnapshot]) -> Row {
    let start = requests.partition_point(|request| request.queue < Some(index));
    let rest = &requests[start..];
    let in_queue = &rest[..rest.partition_point(|request| request.queue == Some(index))];

    let waiting = in_queue.iter().filter(|request| request.is_queued).count();
    let seats = in_queue.iter().filter(|request| request.has_seat).count();
    vec![
        level.name.clone(),
        index.to_string(),
        waiting.to_string(),
        (in_queue.len() - waiting).to_string(),
        seats.to_string(),
        seat_seconds(level.virtual_times.get(&index).copied().unwrap_or_default()),
        waiting.to_string(),
        waiting.to_string(),
        seat_seconds(ESTIMATED_SEAT_TIME * u32::try_from(waiting).unwrap_or(u32::MAX)),
    ]
}

fn seat_seconds(time: Duration) -> String {
    format!("{}.{:08}ss", time.as_secs(), time.subsec_nanos() / 10)
}

fn request_rows(server: &Server, requests: &[RequestSnapshot], has_details: bool) -> Vec<Row> {
    let mut rows = Vec::new();
    for queue in requests.chunk_by(|one, next| one.queue == next.queue) {
        for (position, request) in queue.iter().enumerate() {
            let mut row = vec![
                request.flow.level.clone(),
                request.flow.schema.clone(),
                request.queue.map_or(-1, i64::from).to_string(),
                if request.is_queued { position.to_string() } else { "-1".to_owned() },
                request.flow.distinguisher.clone(),
                timestamp(server, Some(request.arrived)),
                "1".to_owned(),
                "0".to_owned(),
                "0s".to_owned(),
                timestamp(server, request.started),
            ];
            if has_details {
                row.extend(details(request));
            }
            rows.push(row);
        }
    }
    rows
}

fn details(request: &RequestSnapshot) -> Row {
    let details = request.details.upgrade();
    let head = details.as_ref().and_then(|details| details.downcast_ref::<Parts>());
    let info = head.and_then(request_info).unwrap_or_default();
    let separator = if info.group.is_empty() { "" } else { "/" };
    vec![
        request.user.clone(),
        info.verb.to_string(),
        info.path.clone(),
        info.namespace.to_string(),
        info.name.to_string(),
        format!("{}{separator}{}", info.group, info.version),
        info.resource.to_string(),
        info.subresource.to_string(),
    ]
}

/// RFC 3339 with nanoseconds; Go's zero time for `None`.
fn timestamp(server: &Server, time: Option<Instant>) -> String {
    let Some(time) = time else { return "0001-01-01T00:00:00Z".to_owned() };
    let since_epoch = server.sources.since_epoch().saturating_sub(time.elapsed());

    let seconds = Time::from_unix(since_epoch.as_secs().cast_signed()).to_string();
    let fraction = format!(".{:09}", since_epoch.subsec_nanos());
    format!("{}{}Z", seconds.trim_end_matches('Z'), fraction.trim_end_matches('0').trim_end_matches('.'))
}

/// Comma-separated cells in columns that are at least 8 characters wide.
fn aligned(rows: &[Row]) -> String {
    let rows: Vec<Row> = rows.iter().map(|row| row.iter().map(|cell| printable(cell)).collect()).collect();

    let mut widths = vec![8; rows[0].len()];
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (cell.chars().count() + ", ".len()).max(*width);
        }
    }

    let mut text = String::new();
    for row in &rows {
        let Some((last, others)) = row.split_last() else { continue };
        for (cell, width) in others.iter().zip(&widths) {
            text.push_str(&format!("{:width$}", format!("{cell},")));
        }
        text.push_str(last);
        text.push('\n');
    }
    text
}

/// Clients choose their names and paths, and must not add rows or control the terminal.
fn printable(cell: &str) -> String {
    cell.escape_debug().take(CELL_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_aligned_and_text_of_clients_is_escaped() {
        let rows = [header("Name Index Path"), header("global-default 7 /a\nb\u{1b}")];
        assert_eq!(aligned(&rows), "Name,           Index,  Path\nglobal-default, 7,      /a\\nb\\u{1b}\n");
        assert_eq!(printable(&"\u{10ffff}".repeat(CELL_MAX)).len(), CELL_MAX);
    }
}
