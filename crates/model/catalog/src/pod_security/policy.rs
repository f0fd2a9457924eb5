//! Levels and versions of the Pod Security Standards, and the labels that select them for a namespace.
//!
//! Upstream: k8s.io/pod-security-admission/api

use pintle_meta::{FieldError, KubernetesVersion, Object, Value};
use std::fmt;

/// Prefix of the labels and of the audit annotations.
const PREFIX: &str = "pod-security.kubernetes.io/";

/// Level of a standard, from the most permissive to the strictest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Allows all pods.
    #[default]
    Privileged,
    /// Prevents known privilege escalations.
    Baseline,
    /// Requires hardened pods.
    Restricted,
}

/// Release of Kubernetes whose rules apply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Version {
    /// Kubernetes 1.x, with this minor version.
    Minor(u64),
    /// The rules of the Kubernetes version of the server.
    #[default]
    Latest,
}

/// Level in a version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Standard {
    /// Level.
    pub level: Level,
    /// Version.
    pub version: Version,
}

/// What happens to a pod that violates a standard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// It is rejected.
    Enforce,
    /// Its audit event gets an annotation.
    Audit,
    /// Its client gets a warning.
    Warn,
}

/// Standards of a namespace, by mode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Policy([Standard; 3]);

impl Level {
    /// Parses a level.
    ///
    /// # Errors
    /// kube-apiserver's text.
    pub fn parse(text: &str) -> Result<Level, &'static str> {
        let found = [Level::Privileged, Level::Baseline, Level::Restricted]
            .into_iter()
            .find(|level| level.as_str() == text);
        found.ok_or("must be one of privileged, baseline, restricted")
    }

    /// Name in labels.
    pub fn as_str(self) -> &'static str {
        match self {
            Level::Privileged => "privileged",
            Level::Baseline => "baseline",
            Level::Restricted => "restricted",
        }
    }
}

impl Version {
    /// Parses `latest` or `v1.x`.
    ///
    /// # Errors
    /// kube-apiserver's text.
    pub fn parse(text: &str) -> Result<Version, &'static str> {
        if text == "latest" {
            return Ok(Version::Latest);
        }

        let minor = text.strip_prefix("v1.").and_then(|minor| minor.parse::<i64>().ok());
        let version = minor.and_then(|minor| u64::try_from(minor).ok()).map(Version::Minor);
        // The comparison rejects signs and leading zeros.
        version.filter(|version| version.to_string() == text).ok_or(r#"must be "latest" or "v1.x""#)
    }
}

impl From<KubernetesVersion> for Version {
    fn from(version: KubernetesVersion) -> Version {
        Version::Minor(u64::from(version.minor()))
    }
}

impl Standard {
    /// The standard that a server of this version checks: it has no newer rules.
    ///
    /// Upstream: policy.checkRegistry.EvaluatePod
    #[must_use]
    pub fn known_to(self, server: KubernetesVersion) -> Standard {
        Standard { version: self.version.min(server.into()), ..self }
    }
}

impl Mode {
    /// All modes.
    pub const ALL: [Mode; 3] = [Mode::Enforce, Mode::Audit, Mode::Warn];

    /// Name in labels.
    pub fn as_str(self) -> &'static str {
        ["enforce", "audit", "warn"][self as usize]
    }

    /// Values of the labels for the level and the version.
    pub fn labels(self, namespace: &Value) -> (Option<&str>, Option<&str>) {
        let label_with_suffix = |suffix: &str| {
            let has_suffix = |key: &str| {
                key.strip_prefix(PREFIX).and_then(|rest| rest.strip_prefix(self.as_str())) == Some(suffix)
            };
            namespace.labels()?.iter().find(|(key, _)| has_suffix(key))?.1.as_str()
        };
        (label_with_suffix(""), label_with_suffix("-version"))
    }
}

impl Policy {
    /// Standard of a mode.
    pub fn get(&self, mode: Mode) -> Standard {
        self.0[mode as usize]
    }

    /// Sets the standard of a mode.
    pub fn set(&mut self, mode: Mode, standard: Standard) {
        self.0[mode as usize] = standard;
    }

    /// Whether all modes allow all pods.
    pub fn is_privileged(&self) -> bool {
        self.0.iter().all(|standard| standard.level == Level::Privileged)
    }

    /// Whether both have the same effect.
    pub fn is_equivalent(&self, other: &Policy) -> bool {
        let is_same = |(a, b): (&Standard, &Standard)| {
            a == b || (a.level, b.level) == (Level::Privileged, Level::Privileged)
        };
        self.0.iter().zip(&other.0).all(is_same)
    }

    /// Policy of a namespace if this is the default one, and the errors in its labels. An invalid level is enforced as
    /// `restricted`.
    ///
    /// Upstream: api.PolicyToEvaluate
    pub fn of_namespace(mut self, namespace: &Value) -> (Policy, Vec<FieldError>) {
        let mut errors = Vec::new();
        if !namespace.labels().is_some_and(|labels| labels.keys().any(|key| key.starts_with(PREFIX))) {
            return (self, errors);
        }

        for mode in Mode::ALL {
            let mut invalid = |suffix: &str, value: &str, detail: &str| {
                let path = format!("metadata.labels[{PREFIX}{}{suffix}]", mode.as_str());
                errors.push(FieldError::invalid(path, &value.into(), detail));
            };

            let standard = &mut self.0[mode as usize];
            let (level, version) = mode.labels(namespace);
            if let Some(text) = level {
                standard.level = Level::parse(text).unwrap_or_else(|detail| {
                    invalid("", text, detail);
                    if mode == Mode::Enforce { Level::Restricted } else { Level::Privileged }
                });
            }
            if let Some(text) = version {
                standard.version = Version::parse(text)
                    .inspect_err(|detail| invalid("-version", text, detail))
                    .unwrap_or_default();
            }
        }

        // A namespace that enforces a level also warns about workloads whose pods would be rejected.
        let is_enforced = Mode::Enforce.labels(namespace).0.is_some_and(|text| Level::parse(text).is_ok());
        let enforced = self.get(Mode::Enforce);
        let warned = self.get(Mode::Warn);
        if let (None, version_label) = Mode::Warn.labels(namespace)
            && is_enforced
            && enforced.level > warned.level
        {
            let version = if version_label.is_some() { warned.version } else { enforced.version };
            self.set(Mode::Warn, Standard { version, ..enforced });
        }

        (self, errors)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Version::Minor(minor) => write!(f, "v1.{minor}"),
            Version::Latest => f.write_str("latest"),
        }
    }
}

impl fmt::Display for Standard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.level.as_str(), self.version)
    }
}
