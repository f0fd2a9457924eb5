//! Minor versions of Kubernetes, and the list of those that a server can be.

use std::fmt;

/// Versions that a server can be, the oldest first, each with the patch number that it reports.
const SERVED: &[(KubernetesVersion, u8)] = &[
    (KubernetesVersion::new(34), 3),
    (KubernetesVersion::new(35), 0),
    (KubernetesVersion::new(36), 2),
    (KubernetesVersion::new(37), 0),
];

/// Minor version of Kubernetes, such as 1.36. Tables also name versions that no server can be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KubernetesVersion {
    minor: u8,
}

/// Versions that decide how one server behaves.
///
/// Upstream: component-base/compatibility.EffectiveVersion
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EffectiveVersion {
    /// Version that the server is: `--emulated-version`.
    pub emulation: KubernetesVersion,
    /// Oldest version that must be able to use what the server stores: `--min-compatibility-version`.
    pub min_compatibility: KubernetesVersion,
}

/// Text that names no version that a server can be.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected one of {}", served_list())]
pub struct UnservedVersion;

impl KubernetesVersion {
    /// Version of a server without the setting. It stays when a newer one is added, so that an upgrade of the program
    /// never changes the version of a cluster.
    pub const DEFAULT: KubernetesVersion = KubernetesVersion::new(36);
    /// Oldest version that a server can be.
    pub const OLDEST: KubernetesVersion = SERVED[0].0;
    /// Newest version that a server can be.
    pub const NEWEST: KubernetesVersion = SERVED[SERVED.len() - 1].0;

    /// Environment variable that replaces [`KubernetesVersion::DEFAULT`]. The tags of the image set it.
    pub const VARIABLE: &str = "PINTLE_KUBERNETES_VERSION";

    /// Kubernetes 1.`minor`.
    pub const fn new(minor: u8) -> KubernetesVersion {
        KubernetesVersion { minor }
    }

    /// Versions that a server can be, the oldest first.
    pub fn served() -> impl Iterator<Item = KubernetesVersion> {
        SERVED.iter().map(|(version, _)| *version)
    }

    /// Parses `1.34`, `v1.34` or `1.34.0`. As in kube-apiserver's flags, other patch numbers are invalid.
    pub fn parse(text: &str) -> Option<KubernetesVersion> {
        let rest = text.strip_prefix('v').unwrap_or(text).strip_prefix("1.")?;
        let minor = rest.strip_suffix(".0").unwrap_or(rest);
        if !minor.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        minor.parse().ok().map(KubernetesVersion::new)
    }

    /// [`KubernetesVersion::parse`] for a version that a server can be.
    ///
    /// # Errors
    /// For all other texts.
    pub fn parse_served(text: &str) -> Result<KubernetesVersion, UnservedVersion> {
        let parsed = KubernetesVersion::parse(text);
        KubernetesVersion::served().find(|version| Some(*version) == parsed).ok_or(UnservedVersion)
    }

    /// Like [`parse_served`](Self::parse_served), for Pintle's own flags. They also take a release such as `v1.35.2`, as
    /// `kubectl version` prints it.
    ///
    /// # Errors
    /// For all other texts.
    pub fn parse_served_release(text: &str) -> Result<KubernetesVersion, UnservedVersion> {
        let release = text.split('+').next().unwrap_or_default();
        let of_release = release.rsplit_once('.').filter(|(_, patch)| patch.parse::<u16>().is_ok());
        KubernetesVersion::parse_served(text)
            .or_else(|error| KubernetesVersion::parse_served(of_release.ok_or(error)?.0))
    }

    /// 36 for 1.36.
    pub const fn minor(self) -> u8 {
        self.minor
    }

    /// The minor version before this one.
    #[must_use]
    pub const fn previous(self) -> KubernetesVersion {
        KubernetesVersion::new(self.minor.saturating_sub(1))
    }

    /// Release that a server of this version reports: `v1.36.2`.
    pub fn release(self) -> String {
        let patch = SERVED.iter().find(|(version, _)| *version == self).map_or(0, |(_, patch)| *patch);
        format!("v{self}.{patch}")
    }

    /// A line of a table without its conditions; `None` if this version lacks it. A line that not all versions have
    /// ends with `since=1.37`, `before=1.38`, or both in this order.
    pub fn select_line(self, line: &str) -> Option<&str> {
        let (line, before) = split_condition(line, "before=");
        let (line, since) = split_condition(line, "since=");

        let is_within = since.is_none_or(|first| first <= self) && before.is_none_or(|end| self < end);
        if is_within { Some(line) } else { None }
    }
}

impl fmt::Display for KubernetesVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "1.{}", self.minor)
    }
}

impl EffectiveVersion {
    /// A server of this version from which the way back by one version is open, as it is by default.
    pub const fn of(emulation: KubernetesVersion) -> EffectiveVersion {
        EffectiveVersion { emulation, min_compatibility: emulation.previous() }
    }
}

impl Default for EffectiveVersion {
    fn default() -> EffectiveVersion {
        EffectiveVersion::of(KubernetesVersion::DEFAULT)
    }
}

/// Removes the last word of `line` if it is `key` and a version.
fn split_condition<'a>(line: &'a str, key: &str) -> (&'a str, Option<KubernetesVersion>) {
    let (rest, word) = line.rsplit_once(' ').unwrap_or_default();
    match word.strip_prefix(key).and_then(KubernetesVersion::parse) {
        Some(version) => (rest, Some(version)),
        None => (line, None),
    }
}

fn served_list() -> String {
    KubernetesVersion::served().map(|version| version.to_string()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_have_no_patch_number() {
        for text in ["1.34", "v1.34", "1.34.0"] {
            assert_eq!(KubernetesVersion::parse(text), Some(KubernetesVersion::new(34)), "{text}");
        }
        for text in ["", "1.", "34", "2.34", "1.34.3", "1.+34", "1.340", "latest"] {
            assert_eq!(KubernetesVersion::parse(text), None, "{text}");
        }
    }

    #[test]
    fn line_is_selected_from_its_first_version_until_its_end() {
        let select = |minor, line: &'static str| KubernetesVersion::new(minor).select_line(line);

        let bounded = [36, 37, 38].map(|minor| select(minor, "  a b since=1.37 before=1.38"));
        assert_eq!(bounded, [None, Some("  a b"), None]);
        assert_eq!(select(38, "a stored-before=1.37"), Some("a stored-before=1.37"));
    }

    #[test]
    fn error_lists_the_served_versions() {
        assert_eq!(KubernetesVersion::parse_served("1.34"), Ok(KubernetesVersion::OLDEST));

        let error = KubernetesVersion::parse_served("1.33").unwrap_err().to_string();
        assert!(error.starts_with("expected one of 1.34, 1.35, 1.36"), "{error}");
    }

    #[test]
    fn served_versions_have_no_gap_and_include_the_default() {
        let minors: Vec<u8> = KubernetesVersion::served().map(KubernetesVersion::minor).collect();
        let range = KubernetesVersion::OLDEST.minor()..=KubernetesVersion::NEWEST.minor();

        assert_eq!(minors, Vec::from_iter(range));
        assert_eq!(KubernetesVersion::DEFAULT.release(), "v1.36.2");
    }
}
