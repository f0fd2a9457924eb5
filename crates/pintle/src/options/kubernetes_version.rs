//! `--emulated-version` and `--min-compatibility-version`.

use super::OptionErrors;
use super::feature_gates::COMPONENT;
use crate::flags::FlagValues;
use pintle_config::FeatureGates;
use pintle_meta::{EffectiveVersion, KubernetesVersion};

/// The versions that the server runs with. Without a setting, they hold until it has read the record in storage.
///
/// Upstream: component-base/compatibility.effectiveVersion.Validate
pub(crate) fn read(flags: &FlagValues, errors: &mut OptionErrors) -> EffectiveVersion {
    let mut emulation = KubernetesVersion::DEFAULT;
    let variable = flags.version_variable.clone().map(|text| (KubernetesVersion::VARIABLE, text));
    let flag = value(flags, "emulated-version", errors).map(|text| ("--emulated-version", text));

    for (name, text) in variable.into_iter().chain(flag) {
        match KubernetesVersion::parse_served(&text) {
            Ok(version) => emulation = version,
            Err(error) => errors.add(format!("{name}: {text:?} can't be emulated: {error}")),
        }
    }

    let mut effective = EffectiveVersion::of(emulation);
    if let Some(text) = value(flags, "min-compatibility-version", errors) {
        let oldest = KubernetesVersion::OLDEST.previous();
        match KubernetesVersion::parse(&text).filter(|version| (oldest..=emulation).contains(version)) {
            Some(version) => effective.min_compatibility = version,
            None => errors.add(format!(
                "--min-compatibility-version must be from {oldest} to {emulation}, but is {text:?}"
            )),
        }
    }
    effective
}

/// Whether the flag or the variable names a version.
pub(crate) fn is_set(flags: &FlagValues) -> bool {
    flags.version_variable.is_some() || !flags.list("emulated-version").is_empty()
}

/// The feature gates of a server without a setting, once it knows its version.
///
/// # Errors
/// All errors that the flags have in this version.
pub(crate) fn gates_in(flags: &FlagValues, version: KubernetesVersion) -> Result<FeatureGates, String> {
    let mut flags = flags.clone();
    flags.version_variable = Some(version.to_string());
    super::read(&flags).map(|(options, _)| options.feature_gates).map_err(|errors| errors.to_string())
}

/// Version that `--emulated-version` names, even if this server can't serve it.
pub(crate) fn requested(flags: &FlagValues) -> Option<KubernetesVersion> {
    KubernetesVersion::parse(&value(flags, "emulated-version", &mut OptionErrors::default())?)
}

/// Last value of a flag whose elements are `VERSION` or `COMPONENT=VERSION`.
///
/// Upstream: component-base/compatibility.toVersionMap
fn value(flags: &FlagValues, flag: &str, errors: &mut OptionErrors) -> Option<String> {
    let mut last = None;
    for element in flags.list(flag) {
        let (component, version) = element.split_once('=').unwrap_or((COMPONENT, element.as_str()));
        if component.trim() == COMPONENT {
            last = Some(version.trim().to_owned());
        } else {
            errors.add(format!("--{flag}: {element}: the only component is `{COMPONENT}`"));
        }
    }
    last
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Both minor versions, and the errors.
    fn versions(variable: Option<&str>, words: &[&str]) -> ([u8; 2], Vec<String>) {
        let mut flags = FlagValues::from_words(words).unwrap();
        flags.version_variable = variable.map(str::to_owned);

        let mut errors = OptionErrors::default();
        let effective = read(&flags, &mut errors);
        ([effective.emulation.minor(), effective.min_compatibility.minor()], errors.0)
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
    fn value_that_can_not_be_served_is_an_error() {
        for word in [
            "--emulated-version=1.33",
            "--emulated-version=1.34.3",
            "--emulated-version=wardle=1.34",
            "--min-compatibility-version=1.32",
            "--min-compatibility-version=1.36",
        ] {
            let (_, errors) = versions(Some("1.35"), &[word]);

            let flag = word.split('=').next().unwrap();
            assert!(matches!(&errors[..], [only] if only.starts_with(flag)), "{errors:?}");
        }
    }
}
