//! Command-line parsing. It has no side effects.

mod completion;
mod definition;
#[cfg(test)]
mod etcdctl_tests;
#[cfg(test)]
mod man_page;
#[cfg(test)]
mod reference;
mod short_help;

use crate::child;
use crate::dev::{DevArgs, without_start_flags};
use crate::envtest::EnvtestArgs;
use crate::flags::variables::{Environment, Server};
use crate::flags::{self, FlagTable, FlagValues};
use crate::options::{OptionErrors, kubernetes_version};
use crate::preflight::PreflightArgs;
use crate::storage::StorageArgs;
use crate::storage::config::Configuration;
use crate::suggestion;
use crate::version;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgMatches, Command, FromArgMatches};
use pintle_command::failure::Failure;
use pintle_meta::KubernetesVersion;
use pintle_raftstore::node::ETCD_VERSION;
use pintle_tools::ctl::{self, CtlArgs};
use pintle_tools::encryption::EncryptionArgs;
use pintle_tools::history::HistoryArgs;
use pintle_tools::init::InitArgs;
use pintle_tools::install::InstallArgs;
use pintle_tools::kubeconfig::KubeconfigArgs;
use pintle_tools::restore::RestoreArgs;
use pintle_tools::revert::RevertArgs;
use pintle_tools::top::TopArgs;
use pintle_tools::trace::TraceArgs;
use pintle_tools::undelete::UndeleteArgs;
use std::ffi::OsString;
use std::path::Path;

/// Parsed command line.
#[derive(Debug)]
pub(crate) enum CliCommand {
    /// Print a text, such as a version.
    Print(String),
    /// `pintle dev`.
    Dev(DevArgs),
    /// `pintle init`.
    Init(Box<InitArgs>),
    /// `pintle install`.
    Install(InstallArgs),
    /// `pintle kubeconfig`.
    Kubeconfig(KubeconfigArgs),
    /// `pintle restore`.
    Restore(RestoreArgs),
    /// `pintle envtest`.
    Envtest(EnvtestArgs),
    /// `pintle apiserver`, or `kube-apiserver`.
    Apiserver(FlagValues),
    /// `pintle preflight`.
    Preflight(PreflightArgs),
    /// `pintle storage`.
    Storage(Box<StorageArgs>),
    /// `pintle trace`.
    Trace(TraceArgs),
    /// `pintle ctl`.
    Ctl(Box<CtlArgs>),
    /// `pintle encryption`.
    Encryption(EncryptionArgs),
    /// `pintle top`.
    Top(TopArgs),
    /// `pintle history`.
    History(HistoryArgs),
    /// `pintle undelete`.
    Undelete(UndeleteArgs),
    /// `pintle revert`.
    Revert(RevertArgs),
    /// A command in a child process of `pintle dev`.
    Child(Box<CliCommand>),
}

/// Names under which the program behaves like a single command, and these commands: kubeadm's manifests and many
/// scripts start the programs of Kubernetes and etcd.
const ALIASES: [(&str, &str); 3] = [("kube-apiserver", "apiserver"), ("etcd", "storage"), ("etcdctl", "ctl")];

/// The flags of kubectl that choose a cluster and a namespace.
const CLUSTER_FLAGS: [&str; 5] = ["--kubeconfig", "--context", "--server", "--namespace", "-n"];

/// Parses the arguments of the process, including its name.
///
/// # Errors
/// The usage error, with a hint.
pub(crate) fn read(words: impl IntoIterator<Item = OsString>) -> Result<CliCommand, Failure> {
    let words: Result<Vec<String>, OsString> = words.into_iter().map(OsString::into_string).collect();
    let mut words = words.map_err(Failure::NotText)?;

    let name = words.first().and_then(|path| Path::new(path).file_name());
    if let Some((_, command)) = ALIASES.iter().find(|(alias, _)| name == Some(alias.as_ref())) {
        words.insert(1, (*command).to_owned());
    }

    if words.get(1).is_some_and(|word| word == child::FLAG) {
        words.remove(1);
        return Ok(CliCommand::Child(Box::new(parse_command(words)?)));
    }
    parse_command(words)
}

/// Parses the arguments without the flag of child processes.
fn parse_command(mut words: Vec<String>) -> Result<CliCommand, Failure> {
    let flags = FlagTable::load();
    let mut program = definition::command(&flags);
    put_command_first(&mut words);

    // These commands have the syntax of the programs that they replace, which clap does not know.
    let mut configuration = Configuration::default();
    match words.get(1).map(String::as_str) {
        Some("apiserver") => {
            let normalized = flags::normalize(&flags, &words[2..])?;
            words.truncate(2);
            words.extend(normalized);
        }
        Some("storage") => {
            configuration = Configuration::read(&words[2..], std::env::vars_os())?;
            if configuration.words == ["--version"] {
                let text = format!("etcd Version: {ETCD_VERSION}\npintle {}\n", version::own());
                return Ok(CliCommand::Print(text));
            }
            words.truncate(2);
            words.append(&mut configuration.words);
        }
        Some("ctl") => {
            let ctl = program.find_subcommand("ctl").expect("the program has this command");
            let normalized = ctl::normalize(ctl, &words[2..])?;
            words.truncate(2);
            words.extend(normalized);
        }
        _ => {}
    }

    pintle_tools::unquoted_time::check(&words)?;
    match program.try_get_matches_from_mut(&words) {
        Ok(matches) => of_matches(&matches, &flags, configuration),
        Err(error) if is_no_error(error.kind()) => Ok(CliCommand::Print(error.render().to_string())),
        Err(error) if error.kind() == ErrorKind::UnknownArgument => {
            Err(unknown_argument(error, &program, &words))
        }
        Err(error) => match configuration.variable(&error) {
            Some(variable) => {
                Err(Failure::Usage(format!("{}\nnote: the value was set by {variable}", usage(&error))))
            }
            None => Err(usage(&error)),
        },
    }
}

/// kubectl takes the flags that choose a cluster also before its command, and aliases put them there.
fn put_command_first(words: &mut [String]) {
    let mut position = 1;
    while let Some(word) = words.get(position) {
        match word.split_once('=') {
            Some((flag, _)) if CLUSTER_FLAGS.contains(&flag) => position += 1,
            None if CLUSTER_FLAGS.contains(&word.as_str()) => position += 2,
            _ => return words[1..=position].rotate_right(1),
        }
    }
}

/// The command that clap has recognized. `configuration` is that of `pintle storage`.
fn of_matches(
    matches: &ArgMatches,
    flags: &FlagTable,
    configuration: Configuration,
) -> Result<CliCommand, Failure> {
    Ok(match matches.subcommand() {
        Some(("dev", matches)) => CliCommand::Dev(args(without_start_flags(matches)?)?),
        Some(("init", matches)) => CliCommand::Init(Box::new(args(matches)?)),
        Some(("install", matches)) => CliCommand::Install(args(matches)?),
        Some(("kubeconfig", matches)) => CliCommand::Kubeconfig(args(matches)?),
        Some(("restore", matches)) => CliCommand::Restore(args(matches)?),
        Some(("envtest", matches)) => CliCommand::Envtest(args(matches)?),
        Some(("apiserver", matches)) => apiserver(FlagValues::read(flags, matches)?)?,
        Some(("preflight", matches)) => CliCommand::Preflight(args(matches)?),
        Some(("storage", matches)) => {
            let mut args: StorageArgs = args(matches)?;
            args.log_lines = configuration.log_lines;
            args.log_lines.extend(Environment::of_process().log_lines(Server::Member));
            CliCommand::Storage(Box::new(args))
        }
        Some(("ctl", matches)) => CliCommand::Ctl(Box::new(args(matches)?)),
        Some(("trace", matches)) => CliCommand::Trace(args(matches)?),
        Some(("encryption", matches)) => CliCommand::Encryption(args(matches)?),
        Some(("top", matches)) => CliCommand::Top(args(matches)?),
        Some(("history", matches)) => CliCommand::History(args(matches)?),
        Some(("undelete", matches)) => CliCommand::Undelete(args(matches)?),
        Some(("revert", matches)) => CliCommand::Revert(args(matches)?),
        Some(("completion", matches)) => {
            CliCommand::Print(completion::script(&args(matches)?, definition::command(flags)))
        }
        _ => CliCommand::Print(format!("pintle {}\n", version::with_commit())),
    })
}

fn args<A: FromArgMatches>(matches: &ArgMatches) -> Result<A, Failure> {
    A::from_arg_matches(matches).map_err(|error| usage(&error))
}

/// `pintle apiserver --version` prints the same as kube-apiserver.
fn apiserver(mut values: FlagValues) -> Result<CliCommand, Failure> {
    values.version_variable = std::env::var(KubernetesVersion::VARIABLE).ok().filter(|text| !text.is_empty());
    // A test suite can't pass the flag if it must also run on kube-apiserver, which would reject it.
    values.read_bool_variable("controllers", "PINTLE_CONTROLLERS")?;

    Ok(match values.text("version") {
        "" | "false" | "0" | "f" | "F" | "FALSE" | "False" => CliCommand::Apiserver(values),
        _ => {
            let mut errors = OptionErrors::default();
            let effective = kubernetes_version::read(&values, &mut errors);
            if !errors.0.is_empty() {
                return Err(errors.into());
            }
            CliCommand::Print(format!("Kubernetes {}\n", effective.emulation.release()))
        }
    })
}

/// clap returns help and version texts as errors.
fn is_no_error(kind: ErrorKind) -> bool {
    use ErrorKind::{DisplayHelp, DisplayHelpOnMissingArgumentOrSubcommand, DisplayVersion};
    matches!(kind, DisplayHelp | DisplayVersion | DisplayHelpOnMissingArgumentOrSubcommand)
}

/// clap takes `-sort` for the short flag `-s`, and suggests nothing. Users of Go programs often type a single dash.
fn unknown_argument(mut error: clap::Error, program: &Command, words: &[String]) -> Failure {
    if error.get(ContextKind::SuggestedArg).is_none()
        && let Some(ContextValue::String(unknown)) = error.get(ContextKind::InvalidArg)
        && unknown.starts_with('-')
        && let Some(word) = words.iter().find(|word| word.starts_with(unknown))
    {
        let command =
            words.iter().fold(program, |command, word| command.find_subcommand(word).unwrap_or(command));
        let known = command.get_arguments().filter_map(Arg::get_long);
        if let Some(name) = suggestion::nearest(flags::flag_name(word), known) {
            error.insert(ContextKind::SuggestedArg, ContextValue::String(format!("--{name}")));
        }
    }
    usage(&error)
}

fn usage(error: &clap::Error) -> Failure {
    let text = error.render().to_string();
    Failure::Usage(text.strip_prefix("error: ").unwrap_or(&text).trim_end().to_owned())
}

#[cfg(test)]
mod tests;
