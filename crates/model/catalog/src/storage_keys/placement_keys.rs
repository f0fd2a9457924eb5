//! Keys that say in which storage cluster a custom resource is. Flags can't: they differ between API servers, and
//! change while the objects stay. The keys belong to no resource, so they are never encrypted.
//!
//! ```text
//! main cluster    apiextensions-placements/GROUP/PLURAL    record: the key of the fence
//! other cluster   apiextensions-fences/GROUP/PLURAL/UUID   fence: the revision of the CRD that writers must know
//! ```

/// Prefix of the records. It sorts next to the CRDs, so that one storage watch has both.
pub const RECORDS: &str = "apiextensions-placements";
/// Prefix of the fences.
pub const FENCES: &str = "apiextensions-fences";

/// Key of the record of the resource with this prefix.
pub fn record(storage_prefix: &str, prefix: &str) -> String {
    format!("{storage_prefix}{RECORDS}/{prefix}")
}

/// What the key of a fence of the resource has before its UUID.
pub fn fences(storage_prefix: &str, prefix: &str) -> String {
    format!("{storage_prefix}{FENCES}/{prefix}/")
}

/// Prefix of the resource that the CRD with this name defines.
pub fn prefix_of_crd(name: &str) -> Option<String> {
    let (plural, group) = name.split_once('.')?;
    Some(format!("{group}/{plural}"))
}
