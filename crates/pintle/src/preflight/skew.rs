//! Versions of the cluster's components, judged by the version skew policy of Kubernetes.

use super::report::{Area, Report};
use crate::version::KUBERNETES_VERSION;

/// Number of minor versions by which a kubelet may be older than the API server.
const KUBELET_SKEW: u32 = 3;

/// Compares the version of kube-apiserver with Pintle's. Only the tag of its image tells it; false if not.
pub(super) fn check_apiserver(image: &str, report: &mut Report) -> bool {
    let own = own_minor_version();
    let supported = format!("1.{} or 1.{own}", own - 1);

    let name = image.split('@').next().unwrap_or_default();
    let Some(minor) = name.rsplit_once(':').and_then(|(_, tag)| minor_version(tag)) else {
        let help = format!("make sure that it is {supported}");
        report.note(Area::Manifest, "the version of kube-apiserver is not known", &help);
        return false;
    };

    let message = format!("kube-apiserver is 1.{minor}, and Pintle is {KUBERNETES_VERSION}");
    if minor > own {
        report.error(Area::Manifest, message, "the move would be a downgrade; use a newer Pintle");
    } else if minor + 1 < own {
        let help = format!(
            "components may only be one minor version apart; upgrade the cluster to {supported} first"
        );
        report.warning(Area::Manifest, message, &help);
    } else if minor < own {
        let help = format!("the move is also an upgrade; read the release notes of Kubernetes 1.{own}");
        report.note(Area::Manifest, message, &help);
    }
    true
}

/// Why a kubelet of this version is not supported; `None` if it is, or if the text is no version.
pub(super) fn kubelet_problem(version: &str) -> Option<String> {
    let minor = minor_version(version)?;
    let own = own_minor_version();
    let oldest = own - KUBELET_SKEW;

    let is_supported = (oldest..=own).contains(&minor);
    (!is_supported).then(|| format!("the kubelet is 1.{minor}, but only 1.{oldest} to 1.{own} are supported"))
}

fn own_minor_version() -> u32 {
    minor_version(KUBERNETES_VERSION).expect("the version of this program is valid")
}

/// 36 for `v1.36.2` and `1.36.2`.
fn minor_version(version: &str) -> Option<u32> {
    let (minor, _patch) = version.trim_start_matches('v').strip_prefix("1.")?.split_once('.')?;
    minor.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::super::report::Severity;
    use super::*;

    #[test]
    fn apiserver_is_at_most_one_version_older() {
        let cases = [
            ("registry.example.com:5000/kube-apiserver:v1.36.1@sha256:00", None),
            ("pintle:v1.36.2_pintle.0.1.0", None),
            ("kube-apiserver:v1.35.0", Some(Severity::Note)),
            ("kube-apiserver:v1.34.9", Some(Severity::Warning)),
            ("kube-apiserver:1.30.2", Some(Severity::Warning)),
            ("kube-apiserver:v1.37.0-rc.1", Some(Severity::Error)),
            ("kube-apiserver@sha256:00", Some(Severity::Note)),
        ];
        for (image, expected) in cases {
            let mut report = Report::default();
            check_apiserver(image, &mut report);
            assert_eq!(report.findings.first().map(|finding| finding.severity), expected, "{image}");
        }
    }

    #[test]
    fn kubelet_is_at_most_three_versions_older() {
        for version in ["v1.33.0", "v1.36.9+k3s1", ""] {
            assert_eq!(kubelet_problem(version), None, "{version}");
        }
        for version in ["v1.32.11", "v1.37.0"] {
            assert!(kubelet_problem(version).is_some(), "{version}");
        }
    }
}
