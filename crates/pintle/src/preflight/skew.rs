//! Versions of the cluster's components, judged by the version skew policy of Kubernetes.

use super::report::{Area, Report};
use pintle_meta::KubernetesVersion;
use std::collections::BTreeSet;

/// Number of minor versions by which a kubelet may be older than the API server.
const KUBELET_SKEW: u8 = 3;

/// Version in the tag of an image.
pub(super) fn of_image(image: &str) -> Option<KubernetesVersion> {
    let name = image.split('@').next()?;
    let (_, tag) = name.rsplit_once(':')?;
    minor_version(tag)
}

/// Version that the tag of an image of Pintle selects; `None` for all other images.
pub(super) fn selected_by(image: &str) -> Option<KubernetesVersion> {
    if image.contains("_pintle.") { of_image(image) } else { None }
}

/// Version in the value of `--kubernetes-version`.
pub(super) fn parse_flag(text: &str) -> Result<KubernetesVersion, &'static str> {
    minor_version(text).ok_or("expected a version such as 1.36 or v1.36.2")
}

/// The version with which a move is checked: that of the cluster, as far as Pintle can be it.
pub(super) fn of_move(found: &BTreeSet<KubernetesVersion>) -> Option<KubernetesVersion> {
    found.first().map(|cluster| (*cluster).clamp(KubernetesVersion::OLDEST, KubernetesVersion::NEWEST))
}

/// Compares the versions of the API servers with the one that Pintle would be.
pub(super) fn check_move(
    found: &BTreeSet<KubernetesVersion>,
    selected: KubernetesVersion,
    report: &mut Report,
) {
    let Some(&cluster) = found.first() else { return report_unknown(report) };
    if found.len() > 1 {
        let help = "finish the cluster's upgrade first, or correct --kubernetes-version";
        report.error(Area::Version, format!("the API servers are {}", list(found)), help);
    }

    let message = format!("the cluster is {cluster}, but Pintle would be {selected}");
    if cluster < KubernetesVersion::OLDEST {
        report.error(Area::Version, message, &format!("upgrade it to {} first", KubernetesVersion::OLDEST));
    } else if cluster > KubernetesVersion::NEWEST {
        report.error(Area::Version, message, "the move would be a downgrade; use a newer Pintle");
    } else if cluster != selected {
        let help = format!("{}. Pass the patch with --patch", setting(cluster));
        report.error(Area::Version, message, &help);
    }
}

/// Checks that no API server is more than one version from `target`. Returns the version from which they change.
pub(super) fn check_change(
    found: &BTreeSet<KubernetesVersion>,
    target: KubernetesVersion,
    report: &mut Report,
) -> Option<KubernetesVersion> {
    let distance = |version: &KubernetesVersion| version.minor().abs_diff(target.minor());
    // During the change, some servers have the new version already.
    let Some(cluster) = found.iter().copied().max_by_key(distance) else {
        report_unknown(report);
        return None;
    };

    let message = format!("the cluster is {}, and would become {target}", list(found));
    if found.iter().any(|other| other.minor().abs_diff(cluster.minor()) > 1) || distance(&cluster) > 1 {
        report.error(Area::Version, message, "change the version by one minor version at a time");
    } else {
        report.note(Area::Version, message, &setting(target));
    }
    Some(cluster)
}

/// Why a server of version `own` may not support a kubelet of this version; `None` if it does.
pub(super) fn kubelet_problem(kubelet: &str, own: KubernetesVersion) -> Option<String> {
    let Some(kubelet) = minor_version(kubelet) else {
        return Some("the version of the kubelet is not known".to_owned());
    };
    let oldest = KubernetesVersion::new(own.minor() - KUBELET_SKEW);

    if (oldest..=own).contains(&kubelet) {
        return None;
    }
    Some(format!("the kubelet is {kubelet}, but only {oldest} to {own} are supported"))
}

fn report_unknown(report: &mut Report) {
    let help =
        "pass --kubeconfig, or the server version that `kubectl version` prints with --kubernetes-version";
    report.error(Area::Version, "the version of kube-apiserver is not known", help);
}

/// How to make Pintle this version.
fn setting(version: KubernetesVersion) -> String {
    let tag = format!("{}_pintle.{}", version.release(), env!("CARGO_PKG_VERSION"));
    format!(
        "set --emulated-version={version}; with kubeadm, leave out that flag and put the \
         tag {tag} into the patch"
    )
}

fn list(versions: &BTreeSet<KubernetesVersion>) -> String {
    versions.iter().map(ToString::to_string).collect::<Vec<_>>().join(" and ")
}

/// 1.36 for `v1.36.2`, `1.36.2` and `1.36`.
fn minor_version(version: &str) -> Option<KubernetesVersion> {
    let minor = version.trim_start_matches('v').strip_prefix("1.")?.split('.').next()?;
    minor.parse().ok().map(KubernetesVersion::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn versions(minors: &[u8]) -> BTreeSet<KubernetesVersion> {
        minors.iter().copied().map(KubernetesVersion::new).collect()
    }

    #[test]
    fn only_tags_of_pintle_select_a_version() {
        let cases = [
            ("registry.example.com:5000/kube-apiserver:v1.36.1@sha256:00", Some(36), None),
            ("kube-apiserver:v1.37.0-rc.1", Some(37), None),
            ("kube-apiserver:1.30.2", Some(30), None),
            ("pintle:v1.34.3_pintle.0.2.0", Some(34), Some(34)),
            ("pintle:3.6.5-0_pintle.0.2.0", None, None),
            ("kube-apiserver@sha256:00", None, None),
            ("kube-apiserver:latest", None, None),
        ];
        for (image, in_tag, selected) in cases {
            assert_eq!(of_image(image).map(KubernetesVersion::minor), in_tag, "{image}");
            assert_eq!(selected_by(image).map(KubernetesVersion::minor), selected, "{image}");
        }
    }

    #[test]
    fn move_needs_the_version_of_all_servers() {
        let cases: [(&[u8], u8, bool); 7] = [
            (&[34], 34, true),
            (&[35], 36, false),
            (&[36], 35, false),
            (&[35, 36], 35, false),
            (&[33], 34, false),
            (&[99], 36, false),
            (&[], 36, false),
        ];
        for (found, selected, is_safe) in cases {
            let mut report = Report::default();
            check_move(&versions(found), KubernetesVersion::new(selected), &mut report);
            assert_eq!(report.verdict(true).is_ok(), is_safe, "{found:?} as {selected}");
        }
    }

    #[test]
    fn change_is_by_one_version() {
        let cases: [(&[u8], u8, Option<u8>, bool); 6] = [
            (&[34], 35, Some(34), true),
            (&[36], 35, Some(36), true),
            (&[35, 36], 35, Some(36), true),
            (&[34], 36, Some(34), false),
            (&[34, 36], 35, Some(36), false),
            (&[], 35, None, false),
        ];
        for (found, target, expected, is_safe) in cases {
            let mut report = Report::default();
            let cluster = check_change(&versions(found), KubernetesVersion::new(target), &mut report);

            assert_eq!(cluster.map(KubernetesVersion::minor), expected, "{found:?} to {target}");
            assert_eq!(report.verdict(false).is_ok(), is_safe, "{found:?} to {target}");
        }
    }

    #[test]
    fn kubelet_is_at_most_three_versions_older() {
        let own = KubernetesVersion::new(35);
        for version in ["v1.32.0", "v1.35.9+k3s1"] {
            assert_eq!(kubelet_problem(version, own), None, "{version}");
        }
        for version in ["v1.31.11", "v1.36.0", "v2.0.0", "devel"] {
            assert!(kubelet_problem(version, own).is_some(), "{version}");
        }
    }
}
