//! Versions of the cluster's components, judged by the version skew policy of Kubernetes.

use super::report::{Area, Report};
use pintle_meta::KubernetesVersion;

/// Number of minor versions by which a kubelet may be older than the API server.
const KUBELET_SKEW: u32 = 3;

/// Minor version in the tag of an image.
pub(super) fn of_image(image: &str) -> Option<u32> {
    let name = image.split('@').next()?;
    let (_, tag) = name.rsplit_once(':')?;
    minor_version(tag)
}

/// Minor version in the value of `--kubernetes-version`.
pub(super) fn parse_flag(text: &str) -> Result<u32, &'static str> {
    minor_version(text).ok_or("expected a version such as 1.36 or v1.36.2")
}

/// Compares the minor version of kube-apiserver with Pintle's.
pub(super) fn check_apiserver(minor: Option<u32>, report: &mut Report) {
    let own = own_minor_version();
    let supported = format!("1.{} or 1.{own}", own - 1);

    let Some(minor) = minor else {
        let help = "pass the server version that `kubectl version` prints with --kubernetes-version";
        report.error(Area::Manifest, "the version of kube-apiserver is not known", help);
        return;
    };

    let message =
        format!("kube-apiserver is 1.{minor}, and Pintle is {}", KubernetesVersion::DEFAULT.release());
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
}

/// Why a kubelet of this version may not be supported; `None` if it is.
pub(super) fn kubelet_problem(version: &str) -> Option<String> {
    let Some(minor) = minor_version(version) else {
        return Some("the version of the kubelet is not known".to_owned());
    };
    let own = own_minor_version();
    let oldest = own - KUBELET_SKEW;

    if (oldest..=own).contains(&minor) {
        return None;
    }
    Some(format!("the kubelet is 1.{minor}, but only 1.{oldest} to 1.{own} are supported"))
}

fn own_minor_version() -> u32 {
    KubernetesVersion::DEFAULT.minor().into()
}

/// 36 for `v1.36.2`, `1.36.2` and `1.36`.
fn minor_version(version: &str) -> Option<u32> {
    let minor = version.trim_start_matches('v').strip_prefix("1.")?.split('.').next()?;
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
            ("kube-apiserver@sha256:00", Some(Severity::Error)),
            ("kube-apiserver:latest", Some(Severity::Error)),
        ];
        for (image, expected) in cases {
            let mut report = Report::default();
            check_apiserver(of_image(image), &mut report);
            assert_eq!(report.findings.first().map(|finding| finding.severity), expected, "{image}");
        }
    }

    #[test]
    fn kubelet_is_at_most_three_versions_older() {
        for version in ["v1.33.0", "v1.36.9+k3s1"] {
            assert_eq!(kubelet_problem(version), None, "{version}");
        }
        for version in ["v1.32.11", "v1.37.0", "v2.0.0", "devel"] {
            assert!(kubelet_problem(version).is_some(), "{version}");
        }
    }
}
