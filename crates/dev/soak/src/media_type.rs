//! Media types of the Kubernetes API.

/// An object in JSON.
pub const JSON: &str = "application/json";
/// An object in protobuf.
pub const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
/// A configuration for server-side apply, in YAML or JSON.
pub const APPLY: &str = "application/apply-patch+yaml";
/// A JSON patch (RFC 6902).
pub const JSON_PATCH: &str = "application/json-patch+json";
/// A merge patch (RFC 7386).
pub const MERGE_PATCH: &str = "application/merge-patch+json";
/// A strategic merge patch.
pub const STRATEGIC_PATCH: &str = "application/strategic-merge-patch+json";
