//! Flags and environment of etcd, read as `pintle storage` reads them.

use super::logged;
use super::manifest::ContainerCommand;
use super::report::{Area, Finding, Report, Severity};
use crate::storage::config::{Configuration, LogLine};
use crate::storage::{self, StorageArgs};

const ERROR_HELP: &str = "Pintle's storage would not start; change or remove the flag";
const WARNING_HELP: &str = "make sure that the cluster does not depend on it";

/// Reports what would stop the start of a member, and what would have no effect.
pub(super) fn check(command: &ContainerCommand, report: &mut Report) {
    let environment = command.environment.iter().map(|(name, value)| (name.into(), value.into()));
    let configuration = match Configuration::read(&command.arguments, environment) {
        Ok(configuration) => configuration,
        Err(first) => {
            // The member stops at the first error, so the others are searched flag by flag.
            let flags = command.arguments.iter().filter(|word| word.starts_with('-') && word.contains('='));
            let others = flags.filter_map(|flag| Configuration::read(std::slice::from_ref(flag), []).err());
            for error in std::iter::once(first).chain(others) {
                report.error(Area::Flags, format!("etcd: {error}"), ERROR_HELP);
            }
            return;
        }
    };

    for line in &configuration.log_lines {
        match line {
            LogLine::Info(text) => report.note(Area::Flags, format!("etcd: {text}"), "nothing to do"),
            LogLine::Warning(text) => report.warning(Area::Flags, format!("etcd: {text}"), WARNING_HELP),
        }
    }

    let (checked, warnings) =
        logged::warnings_of(|| storage::check(&StorageArgs::of_words(&configuration.words)?));
    match checked {
        Ok(None) => {}
        Ok(Some(refusal)) => report.error_with_users(Finding::new(
            Severity::Error,
            Area::Flags,
            &format!("etcd: {refusal}"),
            ERROR_HELP,
        )),
        Err(error) => report.error(Area::Flags, format!("etcd: {error}"), ERROR_HELP),
    }
    for warning in warnings {
        report.warning(Area::Flags, format!("etcd: {warning}"), WARNING_HELP);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_with_tls_but_no_certificate_would_stop_the_member() {
        let command =
            ContainerCommand::of_command_line(&["--listen-metrics-urls=https://127.0.0.1:2381".to_owned()]);
        let mut report = Report::default();
        check(&command, &mut report);

        assert!(report.verdict(true).is_err());
        assert!(report.findings[0].message.contains("for a member with --cert-file"), "{report:?}");
    }

    #[test]
    fn open_url_would_stop_the_member_unless_its_own_environment_allows_it() {
        let mut command =
            ContainerCommand::of_command_line(&["--listen-client-urls=http://0.0.0.0:2379".to_owned()]);
        for (value, is_safe) in [("false", false), ("true", true)] {
            command.environment = vec![("PINTLE_ALLOW_OPEN_STORAGE".to_owned(), value.to_owned())];
            let mut report = Report::default();
            check(&command, &mut report);
            assert_eq!(report.verdict(true).is_ok(), is_safe, "{report:?}");
        }
    }

    #[test]
    fn member_is_recognized_under_each_of_its_names() {
        for program in ["etcd", "/usr/bin/etcd", "pintle storage", "/usr/bin/pintle storage"] {
            let line = format!("{program} --listen-client-urls=http://0.0.0.0:2379");
            let command =
                ContainerCommand::of_command_line(&Vec::from_iter(line.split(' ').map(String::from)));
            let mut report = Report::default();
            check(&command, &mut report);
            assert!(report.findings[0].help.contains("--allow-open-storage"), "{program}: {report:?}");
        }
    }

    #[test]
    fn open_peer_url_would_stop_a_member_with_users_in_any_order_of_the_manifests() {
        let command =
            ContainerCommand::of_command_line(&["--listen-peer-urls=http://localhost:2380".to_owned()]);
        let mut report = Report::default();
        check(&command, &mut report);
        assert!(report.verdict(true).is_ok(), "{report:?}");
        report.found_users();
        assert!(report.verdict(true).is_err());

        let mut report = Report::default();
        report.found_users();
        check(&command, &mut report);
        assert!(report.verdict(true).is_err());
    }
}
