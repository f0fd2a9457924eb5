//! Record of an audited request: emits the events of its stages.
//!
//! ```text
//! RequestReceived > ResponseStarted (long-running requests) > ResponseComplete or Panic
//! ```
//! The last event is emitted when the record is dropped: by the response body that it moved into, by the task
//! of an upgraded connection, or with the request if the client disconnects before there is a response.

use super::backend::{Backends, NotStored, Receipts, Room};
use super::event::{self, CommonFields, ObjectReference, RecordedResponse};
use super::policy::{AuditDetail, Level, Stage};
use super::recorded_body::{Encoding, RecordedBody, is_whole};
use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use metrics::{Counter, counter};
use pintle_context::{AuditAnnotations, AuditContext, Received, RequestInfo, RequestLatency};
use pintle_identity::User;
use pintle_meta::{KubernetesVersion, Reason, Status};
use pintle_sources::Sources;
use pintle_transport::{Body, Response, UpgradedConnection};
use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::time::Instant;

/// Beginning of a Status.
const STATUS_PREFIX: &[u8] = b"{\"kind\":\"Status\"";
/// Codes of the errors of decoding, patching and validation. That of a patch quotes the whole patched object, and
/// kube-apiserver logs it at every level.
const QUOTING_CODES: [u16; 3] = [400, 422, 500];
const HIDDEN_MESSAGE: &str = "(hidden: it may quote a secret value)";

/// Record of an audited request. Dropping it emits the remaining events.
#[derive(Debug)]
pub struct AuditRecord {
    backends: Arc<Backends>,
    /// It is reserved when the request may begin.
    room: Room,
    deadline: Option<Instant>,
    pub(super) sources: Sources,
    /// Version of the server, whose types responses have.
    pub(super) version: KubernetesVersion,
    detail: AuditDetail,
    is_long_running: bool,
    /// Whether the request changes nothing.
    is_read: bool,
    /// Whether an error may quote a Secret that the level keeps out of the events.
    hides_errors: bool,
    /// First event of a request that changes nothing. It is stored together with the next one, which halves
    /// the cost.
    received: Option<Bytes>,
    /// Whether no event is left to emit.
    is_finished: bool,
    pub(super) common: CommonFields,
    pub(super) reference: Option<ObjectReference>,
    pub(super) context: Arc<AuditContext>,
    pub(super) annotations: Arc<AuditAnnotations>,
    pub(super) response: Option<RecordedResponse>,
    latency: Option<RequestLatency>,
}

impl AuditRecord {
    pub(super) fn new(
        backends: Arc<Backends>,
        sources: Sources,
        version: KubernetesVersion,
        detail: AuditDetail,
        request: &AuditedRequest<'_>,
        user: Option<&User>,
    ) -> AuditRecord {
        let records_objects = detail.level >= Level::Request;
        let context = Arc::new(AuditContext::new(records_objects, detail.omits_managed_fields));

        AuditRecord {
            room: if backends.have_room() { Room::Reserved } else { Room::Limited },
            deadline: request.deadline,
            backends,
            sources,
            version,
            detail,
            is_long_running: request.info.is_long_running(),
            is_read: request.info.is_read(),
            hides_errors: detail.level < Level::RequestResponse && writes_secret(request.info),
            received: None,
            is_finished: false,
            common: CommonFields::new(detail.level, request, user),
            reference: ObjectReference::of(request.info),
            context,
            annotations: Arc::clone(request.annotations),
            response: None,
            latency: request.latency.clone(),
        }
    }

    /// Where the stages of the request record what they know.
    pub fn context(&self) -> Arc<AuditContext> {
        Arc::clone(&self.context)
    }

    /// Emits the first event, before the request does anything. While a strict backend fails, the policy can't omit
    /// this event: it stops the request if it is lost too, and otherwise shows that the backend has recovered.
    ///
    /// # Errors
    /// If the request must not continue. After [`NotStored::Failed`], the record has no further events.
    pub async fn request_received(&mut self) -> Result<(), NotStored> {
        self.reserve_room().await?;
        if self.detail.omitted.has(Stage::RequestReceived) && !self.backends.has_failing_strict() {
            return Ok(());
        }

        let event = event::encode(self, Stage::RequestReceived);
        if self.is_read && !self.backends.are_strict() {
            self.received = Some(event);
            return Ok(());
        }

        let stored = self.backends.store(&[event], self.room).wait(self.deadline).await;
        self.is_finished = stored == Err(NotStored::Failed);
        stored
    }

    /// Records a response and emits the events that are due. A response that is still being sent keeps the
    /// record.
    pub async fn responded(mut self: Box<Self>, mut response: Response) -> Response {
        if self.is_finished {
            return response;
        }

        self.record_response(&mut response);
        if self.is_long_running {
            self.emit(Stage::ResponseStarted).await;
        }

        if let Some(connection) = response.extensions().get::<UpgradedConnection>().cloned() {
            connection.keep(self);
            return response;
        }
        if is_whole(&response) {
            self.is_finished = true;
            self.emit(Stage::ResponseComplete).await;
            return response;
        }

        if self.is_long_running {
            return response.map(|body| body.keeping(self));
        }

        let has_object = self.detail.level == Level::RequestResponse;
        let encoding = if has_object { Encoding::of(&response) } else { None };
        response.map(|body| Body::streamed(RecordedBody::new(body, self, encoding)))
    }

    /// Records the response to a request that failed before authentication was complete. It has this event
    /// only.
    ///
    /// Upstream: filters.WithFailedAuthenticationAudit, filters.withFailedRequestAudit
    pub async fn rejected(mut self: Box<Self>, response: &mut Response) {
        self.record_response(response);
        self.is_finished = true;
        self.emit(Stage::ResponseStarted).await;
    }

    /// Emits all events of a read whose result is not sent yet. They have no objects.
    ///
    /// # Errors
    /// If the result must not be sent.
    pub async fn completed(mut self: Box<Self>, failure: Option<Status>) -> Result<(), NotStored> {
        self.request_received().await?;

        let code = failure.as_ref().map_or(StatusCode::OK.as_u16(), |status| status.code);
        self.response = Some(RecordedResponse { code, status: failure, object: None });
        self.is_finished = true;

        let deadline = self.deadline;
        self.store(&[Stage::ResponseComplete]).wait(deadline).await
    }

    /// Emits the event of the stage Panic, which is the last one.
    pub async fn panicked(mut self: Box<Self>, message: &str) {
        let text = format!("APIServer panic'd: {message}");
        self.response = Some(RecordedResponse::of(Status::failure(500, Reason::InternalError, text)));

        self.is_finished = true;
        self.emit(Stage::Panic).await;
    }

    /// Whether objects are recorded without their managed fields.
    pub(super) fn omits_managed_fields(&self) -> bool {
        self.detail.omits_managed_fields
    }

    /// Runs `work`, which takes long, on another thread.
    pub(super) fn run_blocking(self: Box<Self>, work: impl FnOnce(Box<Self>) + Send + 'static) {
        let backends = Arc::clone(&self.backends);
        backends.run_blocking(move || work(self));
    }

    fn record_response(&mut self, response: &mut Response) {
        let mut status = response.extensions_mut().remove::<Status>();
        if let Some(status) = &mut status
            && self.hides_errors
            && QUOTING_CODES.contains(&status.code)
        {
            HIDDEN_MESSAGE.clone_into(&mut status.message);
            status.details = None;
        }
        let mut object = self.response_object(response);

        // The Status for a client that accepts no format of it is not negotiated, and not recorded.
        if status.is_none() && object.as_ref().is_some_and(|object| object.starts_with(STATUS_PREFIX)) {
            object = None;
        }

        self.response = Some(RecordedResponse { code: response.status().as_u16(), status, object });
    }

    /// Document of a response as JSON, if the level includes it and the body is one piece in memory.
    fn response_object(&self, response: &Response) -> Option<Bytes> {
        if self.detail.level != Level::RequestResponse {
            return None;
        }

        let encoding = Encoding::of(response)?;
        let document = response.body().as_whole()?;
        encoding.to_json(document, self.detail.omits_managed_fields, self.version)
    }

    /// Waits while the queue of a blocking backend is full.
    async fn reserve_room(&mut self) -> Result<(), NotStored> {
        if self.room == Room::Limited {
            self.backends.wait_for_room(self.deadline).await?;
            self.room = Room::Reserved;
        }
        Ok(())
    }

    /// Emits an event, and waits for the backends as their modes ask.
    async fn emit(&mut self, stage: Stage) {
        // Only the first event can stop a request. The backends count and log those that they lose.
        let _ = self.reserve_room().await;
        let deadline = self.deadline;
        let _ = self.store(&[stage]).wait(deadline).await;
    }

    /// Stores the events of these stages, after the first event if that is not stored yet.
    fn store(&mut self, stages: &[Stage]) -> Receipts {
        let received = self.received.take();
        let later = stages.iter().filter_map(|stage| self.event(*stage));
        let events: Vec<Bytes> = received.into_iter().chain(later).collect();

        self.backends.store(&events, self.room)
    }

    fn event(&self, stage: Stage) -> Option<Bytes> {
        if self.detail.omitted.has(stage) {
            return None;
        }
        if stage == Stage::ResponseComplete
            && let Some(latency) = &self.latency
        {
            latency.annotate(&self.annotations);
        }
        // A write goes on after its client has left or timed out. It must not store what this event does not tell.
        if self.response.as_ref().is_some_and(|response| response.code == StatusCode::GATEWAY_TIMEOUT) {
            self.context.content().is_abandoned = true;
        }
        Some(event::encode(self, stage))
    }
}

impl Drop for AuditRecord {
    fn drop(&mut self) {
        if self.is_finished {
            return;
        }

        let mut stages = vec![Stage::ResponseComplete];
        if self.response.is_none() {
            // As after a timeout, a write may or may not be stored.
            let status =
                Status::timeout("request did not complete within requested timeout - context canceled", 0);
            self.response = Some(RecordedResponse::of(status));
            if self.is_long_running {
                stages.insert(0, Stage::ResponseStarted);
            }
        }

        // Nobody can wait for the backends here.
        drop(self.store(&stages));
    }
}

fn writes_secret(info: &RequestInfo) -> bool {
    info.resource == "secrets"
        && info.group.is_empty()
        && matches!(info.verb.as_str(), "create" | "update" | "patch")
}

/// Request of a client, or of a built-in controller: what its events say about the request itself.
#[derive(Debug)]
pub struct AuditedRequest<'a> {
    /// Value of the response header `Audit-Id`.
    pub audit_id: &'a str,
    /// Path and query.
    pub target: Cow<'a, str>,
    /// Verb, resource and name.
    pub info: &'a RequestInfo,
    /// Headers, for the user agent and the addresses of proxies.
    pub headers: &'a HeaderMap,
    /// Address that it came from.
    pub peer: IpAddr,
    /// When it arrived: wall clock time since the Unix epoch.
    pub arrived: Duration,
    /// End of all its waits for backends.
    pub deadline: Option<Instant>,
    /// Shared with the stages of the request, which add to them.
    pub annotations: &'a Arc<AuditAnnotations>,
    /// `None` for a watch, and for a request of a built-in controller.
    pub latency: Option<RequestLatency>,
}

impl<'a> From<&'a Received> for AuditedRequest<'a> {
    fn from(request: &'a Received) -> AuditedRequest<'a> {
        AuditedRequest {
            audit_id: &request.audit_id,
            target: request.target(),
            info: &request.info,
            headers: &request.head.headers,
            peer: request.client.address.ip(),
            arrived: request.arrived,
            deadline: request.deadline,
            annotations: &request.annotations,
            latency: RequestLatency::of(request),
        }
    }
}

/// In the order of [`Level`].
static TOTALS: LazyLock<[Counter; 4]> = LazyLock::new(|| {
    let names = ["None", "Metadata", "Request", "RequestResponse"];
    names.map(|level| counter!("apiserver_audit_level_total", "level" => level))
});

/// Counts a request whose events have this level.
///
/// Upstream: audit.ObservePolicyLevel
pub(super) fn count_level(level: Level) {
    TOTALS[level as usize].increment(1);
}
