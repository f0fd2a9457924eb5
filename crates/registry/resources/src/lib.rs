//! What the stages of a request look up: the served resources and their stored objects, CRDs and their
//! conversion, extension API servers, peer API servers, and the addresses of Services.
//!
//! Nothing here decides about a request, or writes to storage.

mod aggregation;
mod cached_resource;
mod cluster_services;
mod conversion;
mod crds;
mod openapi;
mod peers;
mod placements;
mod served;
mod storage_errors;
mod synced_revision;
pub mod work_size;

pub use aggregation::{
    API_REGISTRATION_GROUP, Aggregation, ApiServices, Availability, CUSTOM_PRIORITY, Extension,
    ExtensionClient, ExtensionError, ExtensionEvent, ExtensionList, ExtensionResource, ExtensionTlsError,
};
pub use cached_resource::{
    CachedResource, EntryMemo, ObjectInUse, decode_built_in, decode_entry, decoded_size, indexed_field,
};
pub use cluster_services::{ClientConfigError, ClusterServices, ServiceError, ServicePort};
pub use conversion::{ConversionTable, Conversions, Reads};
pub use crds::{API_EXTENSIONS_GROUP, CRD_PLURAL, Crds, SyncedCrd};
pub use openapi::{
    Document, DocumentReader, Documents, Encoding, ExtensionDocuments, Index, OpenApiGenerator,
};
pub use peers::{PeerClient, PeerError, PeerKey, PeerSettingsError, Peers, ServedBy};
pub use placements::Placements;
pub use served::{CustomGroups, Encodings, Group, ResourceEndpoint, ServedResources, ServedVersion};
pub use storage_errors::{cache_status, no_memory_status, storage_status, stored_status, undecodable_status};
pub use synced_revision::SyncedRevision;
