//! Context that the stages of a request share: request info, query, client connection, the warnings of its
//! response, what they add to its audit events and metrics, and their times and spans.

mod audit_annotations;
mod audit_context;
mod header_text;
mod measured_request;
mod object_name;
mod query;
mod received;
mod recent_requests;
mod request_info;
mod request_trace;
mod slow_requests;
mod stages;
mod trace;
mod warnings;

pub use audit_annotations::AuditAnnotations;
pub use audit_context::{AuditContent, AuditContext, remove_managed_fields};
pub use header_text::header_text;
pub use measured_request::MeasuredRequest;
pub use object_name::check_object_name;
pub use query::Query;
pub use received::Received;
pub use recent_requests::{RecentRequests, TRACE_PATH, UI_PATH, is_polled_by_page};
pub use request_info::{RequestInfo, path_matches};
pub use request_trace::{RequestTrace, handler_span};
pub use stages::Stages;
pub use trace::{
    Change, FinishedTrace, ListedWatch, Note, ObjectRef, OpenWatches, Purpose, RecordedStep, Sensitivity,
    Step, Trace, Tracer, Traces, Verdict, WatchClient,
};
pub use warnings::Warnings;
