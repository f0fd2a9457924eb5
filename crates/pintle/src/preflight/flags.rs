//! Flags of kube-apiserver, read as `pintle apiserver` reads them.

use super::report::{Area, Report};
use crate::flags::{FlagError, FlagTable, FlagValues, flagz, normalize, support};
use crate::options::{self, Options, feature_gates, kubernetes_version};
use pintle_meta::KubernetesVersion;

const ERROR_HELP: &str = "Pintle would not start; change or remove the flag";
const WARNING_HELP: &str = "make sure that the cluster does not depend on it";

/// The well-formed flags of an API server.
#[derive(Clone)]
pub(super) struct Flags {
    words: Vec<String>,
    /// Value of [`KubernetesVersion::VARIABLE`] in its container.
    pub(super) version_variable: Option<String>,
}

impl Flags {
    /// Reports the malformed ones.
    pub(super) fn read(arguments: &[String], report: &mut Report) -> Flags {
        Flags { words: well_formed(arguments, report), version_variable: None }
    }

    /// Version that Pintle would be on storage without a record.
    pub(super) fn version(&self) -> KubernetesVersion {
        // `check` reports the errors.
        kubernetes_version::read(&self.values(), &mut options::OptionErrors::default()).emulation
    }

    /// Version that Pintle would be on storage with this record.
    pub(super) fn version_on(&self, recorded: Option<KubernetesVersion>) -> KubernetesVersion {
        recorded.filter(|_| !kubernetes_version::is_set(&self.values())).unwrap_or_else(|| self.version())
    }

    /// Version that kube-apiserver would emulate.
    pub(super) fn emulated_version(&self) -> Option<KubernetesVersion> {
        kubernetes_version::requested(&self.values())
    }

    /// The same flags for a server of this version.
    pub(super) fn with_version(&self, version: KubernetesVersion) -> Flags {
        let mut flags = self.clone();
        if self.version() != version {
            flags.words.push(format!("--emulated-version={version}"));
        }
        flags
    }

    /// Reports what would stop the start, and what would have no effect. Returns the options, if they are valid.
    pub(super) fn check(&self, report: &mut Report) -> Option<Options> {
        let flags = self.values();
        let (options, warnings) = match options::read(&flags) {
            Ok((options, warnings)) => (Some(options), warnings),
            Err(errors) => {
                for error in errors.0 {
                    report.error(Area::Flags, error, ERROR_HELP);
                }
                (None, support::warnings(&flags))
            }
        };

        report_missing_resources(&flags, report);

        let needless: Vec<String> = at_their_defaults(&flags).into_iter().map(support::warning).collect();
        for warning in warnings.iter().filter(|warning| !needless.contains(warning)) {
            report.warning(Area::Flags, warning, WARNING_HELP);
        }
        options
    }

    fn values(&self) -> FlagValues {
        let words: Vec<&str> = self.words.iter().map(String::as_str).collect();
        let mut values = FlagValues::from_words(&words).expect("each of these flags is accepted by itself");
        values.version_variable.clone_from(&self.version_variable);
        values
    }
}

/// Pintle starts without these resources, but a component that waits for them never begins its work.
fn report_missing_resources(flags: &FlagValues, report: &mut Report) {
    // `check` reports the errors.
    let version = kubernetes_version::read(flags, &mut options::OptionErrors::default());
    for gate in
        feature_gates::settings(flags, &mut options::OptionErrors::default()).missing_resources(version)
    {
        let name = gate.name();
        let message =
            format!("the resources of {name} are missing, and other components would wait for them");
        report.error(Area::Flags, message, "turn the gate off in all components before the move");
    }
}

/// Flags on the command line that change nothing in kube-apiserver either.
fn at_their_defaults(flags: &FlagValues) -> Vec<&'static str> {
    let values = flagz::values(flags);
    let defaults = flagz::values(&FlagValues::from_words(&[]).expect("no flag is malformed"));
    flags.names().filter(|name| values.get(name) == defaults.get(name)).collect()
}

/// Returns the well-formed flags as `--name=value`, and reports all others. The server stops at the first of these.
fn well_formed(arguments: &[String], report: &mut Report) -> Vec<String> {
    let table = FlagTable::load();
    let mut flags = Vec::new();
    let mut rest = arguments;
    while !rest.is_empty() {
        let is_followed_by_value = rest.get(1).is_some_and(|word| !word.starts_with('-'));
        let length = match normalize(&table, &rest[..1]) {
            Err(FlagError::NoValue(_)) => rest.len().min(2),
            Err(FlagError::Unknown(_)) if is_followed_by_value && !rest[0].contains('=') => 2,
            _ => 1,
        };
        let (words, following) = rest.split_at(length);
        rest = following;

        match read_one(&table, words) {
            Ok(flag) => flags.extend(flag),
            Err(error) => report.error(Area::Flags, &error, &help_for(&error)),
        }
    }
    flags
}

fn help_for(error: &FlagError) -> String {
    match error.similar_flag() {
        Some(name) => format!("{ERROR_HELP}; a similar flag exists: '--{name}'"),
        None => ERROR_HELP.to_owned(),
    }
}

/// Normalizes the words of one flag, and validates its value. `None` for a final `--`.
fn read_one(table: &FlagTable, words: &[String]) -> Result<Option<String>, FlagError> {
    let Some(flag) = normalize(table, words)?.pop() else { return Ok(None) };
    // `--help`, with which no server starts.
    if !flag.contains('=') {
        return Err(FlagError::Argument(flag));
    }

    FlagValues::from_words(&[&flag])?;
    Ok(Some(flag))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn messages(line: &str) -> (Option<Options>, Vec<String>) {
        let line = format!("--advertise-address=192.0.2.1 --authorization-mode RBAC {line}");
        let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let mut report = Report::default();
        let options = Flags::read(&arguments, &mut report).check(&mut report);
        (options, report.findings.into_iter().map(|finding| finding.message).collect())
    }

    #[test]
    fn all_malformed_flags_are_reported_and_the_others_are_read() {
        let (options, messages) = messages(
            "--cloud-provider aws --etcd-servers http://a:1 --insecure-port=0 --secure-port=https --help \
             --etcd-prefix /a --event-ttl",
        );
        assert_eq!(
            messages,
            [
                "unknown flag: --cloud-provider",
                "unknown flag: --insecure-port",
                "invalid argument \"https\" for \"--secure-port\" flag: expected a whole number",
                "unexpected argument \"--help\": only flags are accepted",
                "flag needs an argument: --event-ttl",
            ]
        );
        assert_eq!(options.unwrap().storage.prefix, "/a/");
    }

    #[test]
    fn gate_is_an_error_in_the_versions_that_lack_its_resources() {
        for (version, is_missing) in [("1.34", false), ("1.36", false), ("1.37", true)] {
            let flags = format!("--emulated-version={version} --feature-gates=GenericWorkload=true");
            let (_, messages) = messages(&flags);
            assert_eq!(
                messages.iter().any(|message| message.contains("would wait")),
                is_missing,
                "{version}"
            );
        }
    }

    #[test]
    fn flags_without_effect_are_reported_beside_errors() {
        let (options, messages) =
            messages("--etcd-servers=http://a:1 --secure-port=70000 --kubelet-read-only-port=1");
        assert!(options.is_none());
        assert_eq!(
            messages,
            [
                "--secure-port must be from 0 to 65535, but is 70000",
                "--kubelet-read-only-port has no effect: only the secure port of kubelets is used",
            ]
        );
    }
}
