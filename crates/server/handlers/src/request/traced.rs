//! Start and end of the trace of a request. A request is traced if its client asks for that and may read
//! traces, or as a sample while somebody looks at the recent requests. Any other request that fails gets an
//! outline: a trace with only its outcome. Nothing here changes a response.

use super::measure::request_info;
use crate::server::Server;
use http::request::Parts;
use pintle_auth::{Attributes, Authenticated};
use pintle_context::{
    FinishedTrace, MeasuredRequest, ObjectRef, Purpose, Query, Received, RequestInfo, Sensitivity, Stages,
    Step, TRACE_PATH, Tracer, Verdict, Warnings, is_polled_by_page,
};
use pintle_flowcontrol::{RequestUsage, Wait};
use pintle_identity::User;
use pintle_meta::status::Cause;
use pintle_meta::{Reason, Status};
use pintle_sources::Sources;
use pintle_storage::trace::shorten;
use pintle_transport::Response;
use std::sync::Arc;
use std::time::Duration;

/// Header with which a client asks for a trace.
const HEADER: http::HeaderName = http::HeaderName::from_static("pintle-trace");
/// Shortest wait that is reported. A request that gets its seat at once also has a few microseconds.
const QUEUED_MIN: Duration = Duration::from_millis(1);

/// Trace of a running request; `None` after its end. It is stored on drop, so also if the client disconnects.
pub(super) struct TracedRequest(Option<Running>);

struct Running {
    server: Arc<Server>,
    head: Arc<Parts>,
    stages: Arc<Stages>,
    usage: Arc<RequestUsage>,
    measured: Arc<MeasuredRequest>,
    warnings: Arc<Warnings>,
    /// `None` if no trace was started, so that such a request allocates nothing.
    start: Option<Box<TraceStart>>,
}

/// What is only known at the start of a request.
struct TraceStart {
    audit_id: String,
    arrival: String,
    /// Audit level if authentication fails.
    audit_level: Option<&'static str>,
}

impl TracedRequest {
    /// Starts a trace if the request may need one. [`authenticated`] decides whether it goes on.
    pub(super) fn begin(
        server: &Arc<Server>,
        received: &Received,
        warnings: &Arc<Warnings>,
    ) -> TracedRequest {
        let may_be_sampled =
            server.monitoring.traces.is_sampling() && !is_polled_by_page(&received.info.path);
        let start = (may_be_sampled || received.head.headers.contains_key(HEADER)).then(|| {
            received.stages.start_trace();
            Box::new(TraceStart {
                audit_id: shorten(&received.audit_id).to_owned(),
                arrival: Sources.timestamp(),
                audit_level: server.access.audit.level(received, None),
            })
        });

        TracedRequest(Some(Running {
            server: Arc::clone(server),
            head: Arc::clone(&received.head),
            stages: Arc::clone(&received.stages),
            usage: Arc::clone(&received.usage),
            measured: Arc::clone(&received.measured),
            warnings: Arc::clone(warnings),
            start,
        }))
    }

    /// Ends the trace with the head of the response.
    pub(super) fn responded(&mut self, audit_id: &str, response: &Response) {
        if let Some(running) = self.0.take() {
            running.finish(audit_id, Some(response));
        }
    }
}

impl Drop for TracedRequest {
    fn drop(&mut self) {
        if let Some(running) = self.0.take() {
            running.finish(running.start.as_ref().map_or("", |start| &start.audit_id), None);
        }
    }
}

/// Decides whether a trace goes on, now that the user is known.
pub(super) async fn authenticated(server: &Server, request: &Authenticated) {
    if request.received.stages.tracer().is_on() {
        // Boxed, so that other requests don't reserve memory for it.
        Box::pin(decide(server, request)).await;
    }
}

async fn decide(server: &Server, request: &Authenticated) {
    let Authenticated { received, user, .. } = request;
    let is_requested = received.head.headers.contains_key(HEADER) && may_read_traces(server, user).await;
    let purpose =
        if is_requested { Some(Purpose::Requested) } else { server.monitoring.traces.sample(&user.name) };
    if purpose.is_none() {
        received.stages.take_trace();
        return;
    }

    let tracer = received.stages.tracer();
    tracer.edit(|trace| trace.purpose = purpose);
    tracer.acts_as(&user.name);
    report_audit_level(tracer, server.access.audit.level(received, Some(user)));
}

/// This comes before flow control, so a client without the right must cause no read of storage.
async fn may_read_traces(server: &Server, user: &User) -> bool {
    let info = RequestInfo { verb: "get".into(), path: TRACE_PATH.to_owned(), ..RequestInfo::default() };
    server.access.authorization.allows_now(&Attributes::of_request(user, &info)).await
}

impl Running {
    /// `response` is `None` if the client has disconnected.
    fn finish(&self, audit_id: &str, response: Option<&Response>) {
        let code = response.map_or(0, |response| response.status().as_u16());
        let is_traced = self.stages.tracer().is_on();
        if !is_traced && (!FinishedTrace::is_failure(code) || is_polled_by_page(self.head.uri.path())) {
            return;
        }

        let time = self.measured.arrived.elapsed();
        // Both were parsed when the request arrived.
        let (Some(info), Some(query)) = (request_info(&self.head), self.head.extensions.get()) else {
            return;
        };

        let stages = if is_traced { &*self.stages } else { &self.stages.outlined() };
        let tracer = stages.tracer();
        let mut has_no_user = false;
        let mut has_object = false;
        tracer.edit(|trace| {
            trace.has_ended = true;
            trace.target = ObjectRef::named_by(&info);
            has_no_user = trace.purpose.is_none();
            has_object = trace.has_object();

            if trace.user.is_empty() {
                trace.user = self.measured.user.get().cloned().unwrap_or_default();
            }
        });
        if is_traced && has_no_user {
            let purpose = self.server.monitoring.traces.sample("");
            tracer.edit(|trace| trace.purpose = purpose);
            report_audit_level(tracer, self.start.as_ref().and_then(|start| start.audit_level));
        }

        self.report_flow(tracer);
        if let Some(status) = response.and_then(|response| response.extensions().get::<Status>()) {
            if is_traced {
                report_rejection(stages, status);
            } else if self.stages.is_forbidden() {
                rejected(tracer, "authorization", "authorizers").note(Sensitivity::None, &status.message);
            }
        }
        self.report_response(tracer, response, &info, has_object);

        let Some(trace) = stages.take_trace() else { return };
        self.server.monitoring.traces.add(FinishedTrace {
            id: 0,
            audit_id: shorten(audit_id).to_owned(),
            method: shorten(self.head.method.as_str()).to_owned(),
            path: shorten(info.path_for_logs()).to_owned(),
            query: summarize_query(&info, query),
            arrival: self.start.as_ref().map_or_else(|| Sources.timestamp(), |start| start.arrival.clone()),
            code,
            time,
            stages: stages.times(),
            trace,
        });
    }

    fn report_flow(&self, tracer: Tracer<'_>) {
        let Some(flow) = self.usage.flow.get() else { return };

        let mut step = if self.server.flows.priority.has_levels() {
            let mut step = tracer.report("flow control", format_args!("FlowSchema {}", flow.schema));
            step.note(Sensitivity::None, format_args!("priority level: {}", flow.level));
            step
        } else {
            tracer.report("flow control", "limits of requests in flight")
        };

        if !flow.distinguisher.is_empty() {
            step.note(Sensitivity::None, format_args!("flow: {}", flow.distinguisher));
        }

        let queued = self.usage.waited(Wait::Queue);
        if queued >= QUEUED_MIN {
            step.note(Sensitivity::None, format_args!("time in queues: {queued:.1?}"));
        }

        step.verdict(Verdict::Allowed);
        if let Some(rejection) = self.usage.rejection.get() {
            step.verdict(Verdict::Rejected);
            step.note(Sensitivity::None, format_args!("reason: {}", rejection.as_str()));
        }
    }

    fn report_response(
        &self,
        tracer: Tracer<'_>,
        response: Option<&Response>,
        info: &RequestInfo,
        has_object: bool,
    ) {
        let Some(response) = response else {
            tracer.report("response", "none: the client has disconnected");
            return;
        };

        let mut step = tracer.report("response", response.status());
        let code = response.status().as_u16();
        if code >= 400
            && let Some(status) = response.extensions().get::<Status>()
        {
            // Other errors may quote the query, and so may the admission of exec. A 403 for impersonation may
            // quote an extra, and has a step of its own, like one for authorization.
            let quotes_nothing =
                !has_object && info.subresource.is_empty() && matches!(code, 404 | 410 | 429 | 504);
            if quotes_nothing {
                step.note(Sensitivity::None, &status.message);
            } else if has_object || !matches!(code, 401 | 403) {
                step.note(Sensitivity::Values, &status.message);
            }
        }

        if step.takes_notes() {
            for warning in self.warnings.texts() {
                step.note(Sensitivity::Values, format_args!("warning: {warning}"));
            }
        }
    }
}

fn report_audit_level(tracer: Tracer<'_>, level: Option<&str>) {
    match level {
        Some(level) => tracer.report("audit", format_args!("level {level}")),
        None => tracer.report("audit", "disabled"),
    };
}

/// Names the stage that has rejected a request with `status`, if none of its steps says so. Checks of the path, the
/// body and the stored object record no steps, so the stage follows from the error that they return. An error that
/// several stages can return gets no step.
fn report_rejection(stages: &Stages, status: &Status) {
    let tracer = stages.tracer();
    let mut is_explained = false;
    let mut is_write = false;
    tracer.edit(|trace| {
        // The step may be among those that are left out.
        is_explained = trace.is_truncated || trace.has_failed_step();
        is_write = trace.has_object();
    });
    if is_explained {
        return;
    }

    let times = stages.times();
    let has_run = |stage: &str| times.iter().any(|(name, ..)| *name == stage);
    let is_before_admission = !has_run("mutating admission");
    let names_object = status.details.as_ref().is_some_and(|details| !details.name.is_empty());

    match status.reason {
        Reason::Conflict => report_conflict(tracer, status),
        Reason::AlreadyExists => {
            rejected(tracer, "storage", "create: the key exists");
        }
        Reason::NotFound if names_object => {
            let stage = if has_run("read") { "read" } else { "storage" };
            rejected(tracer, stage, "read: the key does not exist");
        }
        Reason::NotFound | Reason::MethodNotAllowed if status.details.is_some() && is_before_admission => {
            rejected(tracer, "routing", "path and verb");
        }
        Reason::BadRequest
        | Reason::Invalid
        | Reason::RequestEntityTooLarge
        | Reason::UnsupportedMediaType
            if is_write && is_before_admission =>
        {
            rejected(tracer, "decoding", "body and options").note(Sensitivity::Values, &status.message);
        }
        _ => {}
    }
}

fn report_conflict(tracer: Tracer<'_>, status: &Status) {
    let causes = status.details.iter().flat_map(|details| &details.causes);
    let fields: Vec<&Cause> = causes.filter(|cause| cause.reason == "FieldManagerConflict").collect();
    if fields.is_empty() {
        rejected(tracer, "storage", "preconditions of the write").note(Sensitivity::Values, &status.message);
        return;
    }

    let mut step = rejected(tracer, "managed fields", "field managers");
    for cause in fields {
        step.note(Sensitivity::Fields, format_args!("{}: {}", cause.field, cause.message));
    }
}

fn rejected<'a>(tracer: Tracer<'a>, stage: &'static str, name: &str) -> Step<'a> {
    let mut step = tracer.report(stage, name);
    step.verdict(Verdict::Rejected);
    step
}

/// Options of the API whose values say nothing about the content of an object.
const SHOWN: [&str; 17] = [
    "allowWatchBookmarks",
    "dryRun",
    "fieldManager",
    "fieldValidation",
    "follow",
    "force",
    "gracePeriodSeconds",
    "includeObject",
    "limit",
    "propagationPolicy",
    "resourceVersion",
    "resourceVersionMatch",
    "sendInitialEvents",
    "tailLines",
    "timeout",
    "timeoutSeconds",
    "watch",
];
/// Options that are shown without their values, which may quote objects or secrets.
const NAMED: [&str; 6] =
    ["command", "container", "continue", "fieldSelector", "labelSelector", "shardSelector"];
/// Maximum length of a shown value, in bytes. It is that of a field manager.
const VALUE_MAX: usize = 128;

/// The query of a request as a trace may show it. A query can hold secrets, such as the command of an exec, so
/// only what is known to be harmless is kept.
///
/// The first value of each known option, not URL-encoded. Unknown parameters are left out, names included.
fn summarize_query(info: &RequestInfo, query: &Query) -> String {
    // The proxied server gives these parameters their meaning.
    if info.verb == "proxy" || info.subresource == "proxy" {
        return String::new();
    }

    let mut parameters = Vec::new();
    for name in SHOWN.iter().chain(&NAMED) {
        let Some(value) = query.first(name) else { continue };

        if SHOWN.contains(name) && value.len() <= VALUE_MAX {
            parameters.push(format!("{name}={value}"));
        } else {
            parameters.push(format!("{name}=(hidden)"));
        }
    }
    parameters.join("&")
}
