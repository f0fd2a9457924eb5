//! Context that the stages of a request share: request info, query, client connection, the warnings of its
//! response, what they add to its audit events and metrics, their times and spans, and the limits of their evaluations.
//!
//! Nothing here knows which resources are served, or decides about a request.

mod audit_context;
mod evaluation;
mod header_text;
mod latency;
mod metrics;
mod query;
mod received;
mod request_info;
mod stages;
mod trace;
mod warnings;

pub use audit_context::{AuditAnnotations, AuditContent, AuditContext, remove_managed_fields};
pub use evaluation::{EvaluationLimits, Evaluator};
pub use header_text::header_text;
pub use latency::RequestLatency;
pub use metrics::{
    DryRun, EndpointLabels, EndpointMetrics, Filter, MeasuredRequest, RequestMetrics, Scope, VerbLabel,
};
pub use query::Query;
pub use received::Received;
pub use request_info::{RequestInfo, check_object_name, path_matches};
pub use stages::{
    RecentRequests, RequestTrace, Stages, TRACE_PATH, UI_PATH, handler_span, is_polled_by_page,
};
pub use trace::{
    Change, FinishedTrace, ListedWatch, Note, ObjectRef, OpenWatches, Purpose, RecordedStep, Sensitivity,
    Step, Trace, Tracer, Traces, Verdict, WatchClient, changed_parts, mask_secret,
};
pub use warnings::Warnings;
