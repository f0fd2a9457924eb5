//! iSCSI volumes and names (RFC 3720).

use super::network::unit;
use crate::validation::pod::steps::required;
use pintle_schema::validation::{ErrorList, FieldValue};

const FORM: &str = "must be valid format";
const START: &str = "must be valid format starting with iqn, eui, or naa";

/// iSCSI volume of a pod.
///
/// Upstream: core.validateISCSIVolumeSource
pub(super) fn iscsi(source: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&source.get("targetPortal"), errors);
    let target = source.get("iqn");
    if target.text().is_empty() {
        errors.push(target.required(""));
    } else if !has_known_start(target.text()) {
        errors.push(target.invalid(START));
    } else if !is_initiator(target.text()) {
        errors.push(target.invalid(FORM));
    }
    unit(&source.get("lun"), errors);
    let secret = source.get("secretRef");
    let authenticates =
        ["chapAuthDiscovery", "chapAuthSession"].iter().any(|member| source.get(member).flag());
    if authenticates && !secret.is_set() {
        errors.push(secret.required(""));
    }
    let initiator = source.get("initiatorName");
    let error_path = source.error_path("initiatorname");
    if !initiator.is_set() {
        return;
    }
    let initiator = initiator.reported_at(&error_path);
    if !has_known_start(initiator.text()) {
        errors.push(initiator.invalid(START));
    } else if !is_initiator(initiator.text()) {
        errors.push(initiator.invalid(FORM));
    }
}

/// The volume name and the portal form an interface name of limited length.
pub(super) fn fits_beside_portal(volume: &FieldValue<'_>, errors: &mut ErrorList) {
    const MAX: usize = 64;
    let name = volume.get("name");
    let portal = volume.get("iscsi.targetPortal");
    let length = name.byte_len() + ":".len() + portal.byte_len();
    if volume.get("iscsi.initiatorName").is_set() && length > MAX {
        let detail = "Total length of <volume name>:<iscsi.targetPortal> must be under 64 characters if iscsi.initiatorName is specified.";
        errors.push(name.invalid(detail));
    }
}

fn has_known_start(name: &str) -> bool {
    ["iqn", "eui", "naa"].iter().any(|start| name.starts_with(start))
}

/// Whether this is an iSCSI name: `iqn.2001-04.com.example:disk`, or `eui.` or `naa.` and digits.
pub(in crate::validation) fn is_initiator(name: &str) -> bool {
    let numbered = |length: usize| {
        let rest = name.get(3..).and_then(|rest| rest.strip_prefix(|c: char| c != '\n'));
        rest.is_some_and(|rest| rest.len() == length && rest.bytes().all(|byte| byte.is_ascii_alphanumeric()))
    };
    match name.get(..3) {
        Some("eui") => numbered(16),
        Some("naa") => numbered(32),
        // kube-apiserver ignores text before the first valid name.
        Some("iqn") => name.match_indices("iqn.").any(|(at, start)| is_qualified(&name[at + start.len()..])),
        _ => false,
    }
}

/// `2001-04.com.example:disk`
fn is_qualified(name: &str) -> bool {
    let Some((owner, unique)) = name.split_once(':') else { return false };
    let (date, authority) = owner.split_at_checked(8).unwrap_or_default();
    let is_date = date.bytes().enumerate().all(|(at, byte)| match at {
        4 => byte == b'-',
        7 => byte == b'.',
        _ => byte.is_ascii_digit(),
    });
    let in_domain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.');
    let is_free =
        |c: char| !matches!(c, ',' | ';' | '*' | '&' | '$' | '|' | '\t' | '\n' | '\x0c' | '\r' | ' ');
    is_date
        && !authority.is_empty()
        && authority.bytes().all(in_domain)
        && !unique.is_empty()
        && unique.chars().all(is_free)
}

#[cfg(test)]
mod tests {
    use super::is_initiator;

    #[test]
    fn accepts_iqn_eui_and_naa_names() {
        for name in ["iqn.2001-04.com.example:a:b", "iqn-iqn.2001-04.a:b", "eui.02004567A425678D"] {
            assert!(is_initiator(name), "{name}");
        }
        for name in ["iqn.2001-04.com.example", "iqn.201-04.a:b", "iqn.2001-04.a:b c", "eui.1", "naa", "x"] {
            assert!(!is_initiator(name), "{name}");
        }
    }
}
