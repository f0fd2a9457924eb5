//! Context that the stages of a request share: request info, query, client connection, the warnings of its response,
//! what they add to its audit events and metrics, and their times and spans.

mod audit_annotations;
mod audit_context;
mod measured_request;
mod object_name;
mod query;
mod received;
mod recent_requests;
mod request_info;
mod request_trace;
mod slow_requests;
mod stages;
mod warnings;

pub use audit_annotations::AuditAnnotations;
pub use audit_context::{AuditContent, AuditContext, remove_managed_fields};
pub use measured_request::MeasuredRequest;
pub use object_name::check_object_name;
pub use query::Query;
pub use received::Received;
pub use recent_requests::{RecentRequests, UI_PATH};
pub use request_info::{RequestInfo, path_matches};
pub use request_trace::{RequestTrace, handler_span};
pub use stages::Stages;
pub use warnings::Warnings;
