//! `--emulated-version` and `--min-compatibility-version`.
//!
//! A value that stops kube-apiserver, or that this server can't serve, is ignored with a warning: earlier releases
//! ignored both flags, and what started then must still start.

use super::feature_gates::COMPONENT;
use crate::flags::FlagValues;
use pintle_meta::{EffectiveVersion, KubernetesVersion};

/// The versions that the server runs with.
///
/// Upstream: component-base/compatibility.effectiveVersion.Validate
pub(crate) fn read(flags: &FlagValues, warnings: &mut Vec<String>) -> EffectiveVersion {
    let mut emulation = KubernetesVersion::DEFAULT;
    let variable = flags.version_variable.clone().map(|text| (KubernetesVersion::VARIABLE, text));
    let flag = value(flags, "emulated-version", warnings).map(|text| ("--emulated-version", text));

    for (name, text) in variable.into_iter().chain(flag) {
        match KubernetesVersion::parse_served(&text) {
            Ok(version) => emulation = version,
            Err(error) => warnings.push(format!(
                "{name} has no effect: emulation of {text:?} is not implemented ({error}); the server \
                 has the APIs and feature gates of {emulation}"
            )),
        }
    }

    let mut effective = EffectiveVersion::of(emulation);
    if let Some(text) = value(flags, "min-compatibility-version", warnings) {
        let oldest = KubernetesVersion::OLDEST.previous();
        match KubernetesVersion::parse(&text).filter(|version| (oldest..=emulation).contains(version)) {
            Some(version) => effective.min_compatibility = version,
            None => warnings.push(format!(
                "--min-compatibility-version has no effect: {text:?} is no version from {oldest} to \
                 {emulation}; the server is compatible with {}",
                effective.min_compatibility
            )),
        }
    }
    effective
}

/// Version that `--emulated-version` names, even if this server can't serve it.
pub(crate) fn requested(flags: &FlagValues) -> Option<KubernetesVersion> {
    KubernetesVersion::parse(&value(flags, "emulated-version", &mut Vec::new())?)
}

/// Last value of a flag whose elements are `VERSION` or `COMPONENT=VERSION`.
///
/// Upstream: component-base/compatibility.toVersionMap
fn value(flags: &FlagValues, flag: &str, warnings: &mut Vec<String>) -> Option<String> {
    let mut last = None;
    for element in flags.list(flag) {
        let (component, version) = element.split_once('=').unwrap_or((COMPONENT, element.as_str()));
        if component.trim() == COMPONENT {
            last = Some(version.trim().to_owned());
        } else {
            warnings.push(format!("--{flag}: {element} has no effect: the only component is `{COMPONENT}`"));
        }
    }
    last
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Both minor versions, and the warnings.
    fn versions(variable: Option<&str>, words: &[&str]) -> ([u8; 2], Vec<String>) {
        let mut flags = FlagValues::from_words(words).unwrap();
        flags.version_variable = variable.map(str::to_owned);

        let mut warnings = Vec::new();
        let effective = read(&flags, &mut warnings);
        ([effective.emulation.minor(), effective.min_compatibility.minor()], warnings)
    }

    #[test]
    fn flag_wins_over_the_variable_and_both_over_the_default() {
        let cases: [(Option<&str>, &[&str], [u8; 2]); 5] = [
            (None, &[], [36, 35]),
            (None, &["--emulated-version=1.34"], [34, 33]),
            (Some("1.34"), &[], [34, 33]),
            (
                Some("1.34"),
                &["--emulated-version=kube=1.35", "--min-compatibility-version=kube=1.35"],
                [35, 35],
            ),
            (None, &["--min-compatibility-version=1.33"], [36, 33]),
        ];
        for (variable, words, expected) in cases {
            assert_eq!(versions(variable, words), (expected, Vec::new()), "{words:?}");
        }
    }

    #[test]
    fn value_that_can_not_be_served_causes_a_warning() {
        for word in [
            "--emulated-version=1.33",
            "--emulated-version=1.34.3",
            "--emulated-version=wardle=1.34",
            "--min-compatibility-version=1.32",
            "--min-compatibility-version=1.36",
        ] {
            let (minors, warnings) = versions(Some("1.35"), &[word]);

            assert_eq!(minors, [35, 34], "{word}");
            assert!(matches!(&warnings[..], [only] if only.contains(" has no effect: ")), "{warnings:?}");
        }
    }
}
