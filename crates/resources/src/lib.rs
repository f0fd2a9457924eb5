//! What the stages of a request look up: the context of the request, the served resources, CRDs and their
//! conversion, extension API servers, and the addresses of Services.
//!
//! Nothing here decides about a request, or writes to storage.

mod aggregation;
mod cached_resource;
mod cluster_services;
mod context;
mod conversion;
mod crds;
mod served;
mod synced_revision;

pub use aggregation::{
    API_REGISTRATION_GROUP, Aggregation, ApiServices, Availability, CUSTOM_PRIORITY, Extension,
    ExtensionClient, ExtensionError, ExtensionEvent, ExtensionList, ExtensionResource, ExtensionTlsError,
};
pub use cached_resource::{
    CachedResource, EntryMemo, ObjectInUse, decode_entry, decoded_size, indexed_field,
};
pub use cluster_services::{ClientConfigError, ClusterServices, ServiceError, ServicePort};
pub use context::{
    AuditAnnotations, AuditContent, AuditContext, MeasuredRequest, Query, Received, RecentRequests,
    RequestInfo, RequestTrace, Stages, UI_PATH, Warnings, check_object_name, handler_span, header_text,
    path_matches, remove_managed_fields,
};
pub use context::{
    Change, FinishedTrace, ListedWatch, Note, ObjectRef, OpenWatches, Purpose, RecordedStep, Sensitivity,
    Step, TRACE_PATH, Trace, Tracer, Traces, Verdict, WatchClient, is_polled_by_page,
};
pub use conversion::{ConversionTable, Conversions};
pub use crds::{API_EXTENSIONS_GROUP, CRD_PLURAL, Crds, SyncedCrd, read_crd};
pub use served::{
    CustomGroups, Document, Documents, Encodings, Group, ResourceEndpoint, ServedResources, ServedVersion,
};
pub use synced_revision::SyncedRevision;
