//! iSCSI volumes and names (RFC 3720).

use super::network::validate_lun;
use crate::validation::pod::steps::required;
use pintle_schema::validation::{ErrorList, FieldValue};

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
    use super::is_iscsi_name;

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
