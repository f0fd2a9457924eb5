//! Stage of flow control, between impersonation and authorization: a request gets its flow and a permit, or
//! 429. [`finish`] then adds to the response what the client learns of that.
//!
//! Upstream: filters.WithPriorityAndFairness, filters.WithMaxInFlightLimit

use super::{measure, receive};
use crate::server::Server;
use http::request::Parts;
use http::{HeaderName, HeaderValue, StatusCode, header};
use http_body::Body as _;
use pintle_context::{EvaluationLimits, Evaluator, Received};
use pintle_flowcontrol::priority::{Permit, Request, Schema, StreamedResponse};
use pintle_flowcontrol::{Rejection, RequestUsage};
use pintle_identity::{UNAUTHENTICATED, User};
use pintle_meta::evaluation::Allowance;
use pintle_transport::{LongRunning, Response, response};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const SCHEMA_UID: HeaderName = HeaderName::from_static("x-kubernetes-pf-flowschema-uid");
const LEVEL_UID: HeaderName = HeaderName::from_static("x-kubernetes-pf-prioritylevel-uid");

/// Longest wait for a seat or for memory.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// Classifies a request that acts as `user`, and waits until it may execute.
///
/// # Errors
/// Why it is rejected. Its response is [`too_many_requests`].
pub(super) async fn admit(server: &Server, received: &Received, user: &User) -> Result<Permit, Rejection> {
    let info = &received.info;
    let request = Request {
        user: &user.name,
        groups: &user.groups,
        verb: &info.verb,
        path: &info.path,
        is_resource: info.is_resource,
        group: &info.group,
        resource: &info.resource,
        subresource: &info.subresource,
        namespace: &info.namespace,
        is_read: info.is_read(),
        is_long_running: received.deadline.is_none(),
    };
    let classified =
        server.flows.priority.classify(&request, Arc::<Parts>::downgrade(&received.head), &received.usage);

    // Before it queues, where it takes memory, too.
    let deadline = wait_deadline(server, received);
    receive::reserve_memory(server, received, deadline).await.map_err(|_| Rejection::Memory)?;

    let is_busy = || server.flows.is_contended() || server.flows.memory.is_tight();
    classified.admit(deadline, is_busy).await
}

/// Lets the heartbeat of a node wait for the end of its round. Other requests go on at once.
pub(super) async fn hold_heartbeat(server: &Server, received: &Received, user: &User) {
    let Some(end) = join_heartbeat_round(server, received, user) else { return };
    metrics::counter!("pintle_held_node_heartbeats_total").increment(1);

    let started = Instant::now();
    // Boxed, because this future is a part of every request.
    Box::pin(sleep_until(end)).await;
    received.usage.held.get_or_init(|| started.elapsed());
}

/// The time until which a request is held, if it renews the Lease of a node. Leases of leader elections are in other
/// namespaces, and are never held. Anonymous requests don't count, or anybody could make a small cluster's heartbeats wait.
fn join_heartbeat_round(server: &Server, received: &Received, user: &User) -> Option<Instant> {
    let info = &received.info;
    let is_node_lease = info.namespace == "kube-node-lease"
        && info.resource == "leases"
        && info.group == "coordination.k8s.io";
    if !is_node_lease || info.verb != "update" || user.is_in(UNAUTHENTICATED) {
        return None;
    }

    let rounds = server.flows.heartbeats.as_ref()?;
    rounds.join(&received.client.last_heartbeat, Instant::now(), received.deadline?)
}

/// Gives budgets to the patterns and rules of a request. They wait for capacity as long as it would wait for a seat.
pub(super) fn evaluator(server: &Server, received: &Received) -> Evaluator {
    Evaluator::Limited(EvaluationLimits {
        allowance: Allowance::default(),
        places: server.flows.threads.evaluation_places().clone(),
        usage: Arc::clone(&received.usage),
        memory: received.body.memory().cloned(),
        wait_deadline: wait_deadline(server, received),
    })
}

/// End of the waits for a seat and for memory.
fn wait_deadline(server: &Server, received: &Received) -> Instant {
    let time_limit = match received.query.first("timeout").and_then(positive_duration) {
        Some(requested) if received.deadline.is_some() => requested.min(server.config.request_timeout),
        _ => server.config.request_timeout,
    };

    let arrived = received.measured.arrived;
    arrived + wait_limit(time_limit, received.deadline.map(|deadline| deadline - arrived))
}

/// A request waits for a quarter of its time limit. A write has an earlier deadline, which in kube-apiserver
/// begins only after the wait. Its wait ends long before that: clients repeat a request after 429, but not
/// after 504.
///
/// Upstream: filters.getRequestWaitContext
fn wait_limit(time_limit: Duration, until_deadline: Option<Duration>) -> Duration {
    let limit = WAIT_MAX.min(time_limit / 4);
    until_deadline.map_or(limit, |until_deadline| limit.min(until_deadline / 2))
}

fn positive_duration(text: &str) -> Option<Duration> {
    let nanos = pintle_meta::time::Duration::parse(text).ok()?.nanos();
    u64::try_from(nanos).ok().filter(|nanos| *nanos > 0).map(Duration::from_nanos)
}

/// Completes a rejection, adds the UIDs of FlowSchema and level, and counts a streamed response until its
/// end.
pub(super) fn finish(
    server: &Server,
    head: &Parts,
    usage: &RequestUsage,
    mut response: Response,
) -> Response {
    if let Some(rejection) = usage.rejection.get()
        && response.status() == StatusCode::TOO_MANY_REQUESTS
    {
        complete_rejection(server, head, usage.schema(), *rejection, &mut response);
    }

    let Some(schema) = usage.schema() else { return response };
    let Some(flow) = usage.flow.get() else { return response };
    add_uids(schema, &mut response);

    let is_streamed = response.body().size_hint().exact().is_none();
    if !is_streamed || response.extensions().get::<LongRunning>().is_some() {
        return response;
    }
    response.map(|body| body.keeping(StreamedResponse::new(flow)))
}

fn add_uids(schema: &Schema, response: &mut Response) {
    let headers = response.headers_mut();
    for (name, uid) in [(SCHEMA_UID, &schema.uid), (LEVEL_UID, &schema.level_uid)] {
        // A copy, because all threads would count references in one place.
        let uid = HeaderValue::from_str(uid).unwrap_or(HeaderValue::from_static(""));
        // That of an extension API server comes second.
        let of_extension = headers.insert(&name, uid);
        if let Some(of_extension) = of_extension {
            headers.append(name, of_extension);
        }
    }
}

/// Response to a rejected request. [`complete_rejection`] adds `Retry-After`.
///
/// Upstream: filters.tooManyRequests
pub(super) fn too_many_requests() -> Response {
    response::text(429, "Too many requests, please try again later.\n")
}

/// Counts a rejection, and tells the client when to come back.
fn complete_rejection(
    server: &Server,
    head: &Parts,
    schema: Option<&Schema>,
    rejection: Rejection,
    response: &mut Response,
) {
    let seconds = schema.map_or(1, |schema| schema.reject(rejection));
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(seconds));

    // A handler that gets no memory responds with a Status, and is counted like any other.
    let content_type = response.headers().get(header::CONTENT_TYPE);
    let is_plain = content_type.is_some_and(|ty| ty.as_bytes().starts_with(b"text/plain"));
    if is_plain {
        let metrics = measure::unrouted_endpoint_metrics(server, head);
        metrics.add_responses(429, 1);
        metrics.terminated(429);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wait_for_a_seat_ends_before_the_deadline() {
        for (time_limit, until_deadline, expected) in [
            (60, None, 15),
            (60, Some(60), 15),
            (60, Some(34), 15),
            (600, Some(600), 60),
            (600, Some(34), 17),
        ] {
            let limit = wait_limit(Duration::from_secs(time_limit), until_deadline.map(Duration::from_secs));
            assert_eq!(limit, Duration::from_secs(expected), "{time_limit} {until_deadline:?}");
        }
    }
}
