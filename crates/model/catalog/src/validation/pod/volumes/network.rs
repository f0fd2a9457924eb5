//! Network volumes, and the names of iSCSI (RFC 3720).

use crate::validation::field_rules::required;
use crate::validation::pod::steps::REPEATED_MAX;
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
fn validate_lun(lun: &FieldValue<'_>, errors: &mut ErrorList) {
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

const BAD_FORMAT: &str = "must be valid format";
const BAD_PREFIX: &str = "must be valid format starting with iqn, eui, or naa";

/// iSCSI volume of a pod.
///
/// Upstream: core.validateISCSIVolumeSource
pub(super) fn validate_iscsi_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&source.get("targetPortal"), errors);

    let iqn = source.get("iqn");
    if iqn.text().is_empty() {
        errors.push(iqn.required(""));
    } else if !has_known_prefix(iqn.text()) {
        errors.push(iqn.invalid(BAD_PREFIX));
    } else if !is_iscsi_name(iqn.text()) {
        errors.push(iqn.invalid(BAD_FORMAT));
    }

    validate_lun(&source.get("lun"), errors);

    let secret_ref = source.get("secretRef");
    let uses_chap = ["chapAuthDiscovery", "chapAuthSession"].iter().any(|member| source.get(member).flag());
    if uses_chap && !secret_ref.is_set() {
        errors.push(secret_ref.required(""));
    }

    let initiator = source.get("initiatorName");
    let error_path = source.error_path("initiatorname");
    if !initiator.is_set() {
        return;
    }
    let initiator = initiator.reported_at(&error_path);
    if !has_known_prefix(initiator.text()) {
        errors.push(initiator.invalid(BAD_PREFIX));
    } else if !is_iscsi_name(initiator.text()) {
        errors.push(initiator.invalid(BAD_FORMAT));
    }
}

/// The volume name and the portal form an interface name of limited length.
pub(super) fn validate_interface_name_length(volume: &FieldValue<'_>, errors: &mut ErrorList) {
    const MAX: usize = 64;

    let name = volume.get("name");
    let portal = volume.get("iscsi.targetPortal");
    let length = name.byte_len() + ":".len() + portal.byte_len();
    if volume.get("iscsi.initiatorName").is_set() && length > MAX {
        let detail = "Total length of <volume name>:<iscsi.targetPortal> must be under 64 characters if iscsi.initiatorName is specified.";
        errors.push(name.invalid(detail));
    }
}

fn has_known_prefix(name: &str) -> bool {
    ["iqn", "eui", "naa"].iter().any(|prefix| name.starts_with(prefix))
}

/// Whether this is an iSCSI name: `iqn.2001-04.com.example:disk`, or `eui.` or `naa.` and digits.
pub(in crate::validation) fn is_iscsi_name(name: &str) -> bool {
    let has_identifier = |length: usize| {
        let rest = name.get(3..).and_then(|rest| rest.strip_prefix(|c: char| c != '\n'));
        rest.is_some_and(|rest| rest.len() == length && rest.bytes().all(|byte| byte.is_ascii_alphanumeric()))
    };

    match name.get(..3) {
        Some("eui") => has_identifier(16),
        Some("naa") => has_identifier(32),
        // kube-apiserver ignores text before the first valid name.
        Some("iqn") => {
            name.match_indices("iqn.").any(|(at, prefix)| is_iqn_suffix(&name[at + prefix.len()..]))
        }
        _ => false,
    }
}

/// `2001-04.com.example:disk`
fn is_iqn_suffix(name: &str) -> bool {
    let Some((owner, unique)) = name.split_once(':') else { return false };
    let (date, authority) = owner.split_at_checked(8).unwrap_or_default();

    let is_date = date.bytes().enumerate().all(|(at, byte)| match at {
        4 => byte == b'-',
        7 => byte == b'.',
        _ => byte.is_ascii_digit(),
    });
    let in_domain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.');
    let is_allowed_in_unique =
        |c: char| !matches!(c, ',' | ';' | '*' | '&' | '$' | '|' | '\t' | '\n' | '\x0c' | '\r' | ' ');

    is_date
        && !authority.is_empty()
        && authority.bytes().all(in_domain)
        && !unique.is_empty()
        && unique.chars().all(is_allowed_in_unique)
}

#[cfg(test)]
mod tests {
    use super::{is_host_and_port, is_iscsi_name};

    #[test]
    fn accepts_host_and_port() {
        assert!(["a:1", ":", "[::1]:2", "a:"].into_iter().all(is_host_and_port));
        assert!(
            !["a", "::1", "[::1]", "[::1]2:3", "[a:1", "a]:1", "a:b:1"].into_iter().any(is_host_and_port)
        );
    }

    #[test]
    fn accepts_iqn_eui_and_naa_names() {
        for name in ["iqn.2001-04.com.example:a:b", "iqn-iqn.2001-04.a:b", "eui.02004567A425678D"] {
            assert!(is_iscsi_name(name), "{name}");
        }
        for name in ["iqn.2001-04.com.example", "iqn.201-04.a:b", "iqn.2001-04.a:b c", "eui.1", "naa", "x"] {
            assert!(!is_iscsi_name(name), "{name}");
        }
    }
}
