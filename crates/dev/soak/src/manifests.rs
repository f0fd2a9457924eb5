//! Typical objects in JSON, for the soak test and the other commands of `pintle-load`.

/// A Node.
pub const NODE: &str = include_str!("../manifests/node.json");
/// A Pod.
pub const POD: &str = include_str!("../manifests/pod.json");
/// The CRD of the kind `Widget`.
pub const WIDGET_CRD: &str = include_str!("../manifests/widget-crd.json");
