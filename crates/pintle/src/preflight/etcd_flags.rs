//! Flags and environment of etcd, read as `pintle storage` reads them.

use super::logged;
use super::manifest::ContainerCommand;
use super::report::{Area, Report};
use crate::storage::config::{Configuration, LogLine};
use crate::storage::{self, StorageArgs};
use clap::{Args, Command, FromArgMatches};
use pintle_command::failure::Failure;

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

    let (checked, warnings) = logged::warnings_of(|| storage::check(&parse(&configuration.words)?));
    if let Err(error) = checked {
        report.error(Area::Flags, format!("etcd: {error}"), ERROR_HELP);
    }
    for warning in warnings {
        report.warning(Area::Flags, format!("etcd: {warning}"), WARNING_HELP);
    }
}

fn parse(words: &[String]) -> Result<StorageArgs, Failure> {
    let command = StorageArgs::augment_args(Command::new("storage")).no_binary_name(true);
    let args =
        command.try_get_matches_from(words).and_then(|matches| StorageArgs::from_arg_matches(&matches));
    args.map_err(|error| {
        // The other lines explain `--help`.
        let text = error.render().to_string();
        Failure::Usage(text.lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned())
    })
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
}
