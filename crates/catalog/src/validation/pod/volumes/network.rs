//! Network volumes.

use crate::validation::pod::steps::{REPEATED_MAX, required};
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// `nfs`.
///
/// Upstream: core.validateNFSVolumeSource
pub(super) fn validate_nfs_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&source.get("server"), errors);
    let path = source.get("path");
    required(&path, errors);
    if !path.text().starts_with('/') {
        errors.push(path.invalid("must be an absolute path"));
    }
}

/// `fc`.
///
/// Upstream: core.validateFCVolumeSource
pub(super) fn validate_fc_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    let target_wwns = source.get("targetWWNs");
    let lun = source.get("lun");
    match (target_wwns.len(), source.get("wwids").len()) {
        (0, 0) => errors.push(target_wwns.required("must specify either targetWWNs or wwids, but not both")),
        (0, _) | (_, 0) => {}
        _ => errors.push(target_wwns.invalid("targetWWNs and wwids can not be specified simultaneously")),
    }

    if target_wwns.is_empty() {
        return;
    }
    if !lun.is_set() {
        errors.push(lun.required("lun is required if targetWWNs is specified"));
    } else {
        validate_lun(&lun, errors);
    }
}

/// Logical unit number.
pub(super) fn validate_lun(lun: &FieldValue<'_>, errors: &mut ErrorList) {
    if !(0..=255).contains(&lun.int()) {
        errors.push(lun.invalid(names::range_message(0, 255)));
    }
}

/// `flocker`.
///
/// Upstream: core.validateFlockerVolumeSource
pub(super) fn validate_flocker_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    let name = source.get("datasetName");
    let uuid = source.get("datasetUUID");

    match (name.is_empty(), uuid.is_empty()) {
        (true, true) => errors.push(source.required("one of datasetName and datasetUUID is required")),
        (false, false) => {
            let detail = "datasetName and datasetUUID can not be specified simultaneously";
            errors.push(source.with_value(&"resource".into()).invalid(detail));
        }
        _ => {}
    }

    if name.text().contains('/') {
        errors.push(name.invalid("must not contain '/'"));
    }
}

/// `quobyte`.
///
/// Upstream: core.validateQuobyteVolumeSource
pub(super) fn validate_quobyte_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    const REGISTRY: &str = "must be a host:port pair or multiple pairs separated by commas";
    let registry = source.get("registry");
    let tenant = source.get("tenant");

    if registry.text().is_empty() {
        errors.push(registry.required(REGISTRY));
    } else if tenant.byte_len() >= 65 {
        errors.push(tenant.required("must be a UUID and may not exceed a length of 64 characters"));
    } else {
        let invalid_pairs = registry.text().split(',').filter(|pair| !is_host_and_port(pair));
        errors.extend(invalid_pairs.take(REPEATED_MAX).map(|_| registry.invalid(REGISTRY)));
    }

    required(&source.get("volume"), errors);
}

/// `host:port`; a host with colons is in brackets.
fn is_host_and_port(text: &str) -> bool {
    let has_brackets = |text: &str| text.contains(['[', ']']);
    let parts = match text.strip_prefix('[') {
        Some(rest) => rest.split_once("]:"),
        None => text.split_once(':'),
    };
    parts.is_some_and(|(host, port)| !has_brackets(host) && !has_brackets(port) && !port.contains(':'))
}

#[cfg(test)]
mod tests {
    use super::is_host_and_port;

    #[test]
    fn accepts_host_and_port() {
        assert!(["a:1", ":", "[::1]:2", "a:"].into_iter().all(is_host_and_port));
        assert!(
            !["a", "::1", "[::1]", "[::1]2:3", "[a:1", "a]:1", "a:b:1"].into_iter().any(is_host_and_port)
        );
    }
}
