//! Command-line parsing. It has no side effects.

use crate::child;
use crate::ctl::{self, CtlArgs};
use crate::dev::DevArgs;
use crate::encryption::EncryptionArgs;
use crate::failure::Failure;
use crate::flags::{self, FlagTable, FlagValues};
use crate::preflight::PreflightArgs;
use crate::storage::StorageArgs;
use crate::storage::config::{Configuration, without_effect};
use crate::top::TopArgs;
use crate::version;
use clap::error::ErrorKind;
use clap::{Args, Command, FromArgMatches};
use pintle_raftstore::node::ETCD_VERSION;
use std::ffi::OsString;
use std::path::Path;

/// Parsed command line.
#[derive(Debug)]
pub(crate) enum CliCommand {
    /// Print a text, such as a version.
    Print(String),
    /// `pintle dev`.
    Dev(DevArgs),
    /// `pintle apiserver`, or `kube-apiserver`.
    Apiserver(FlagValues),
    /// `pintle preflight`.
    Preflight(PreflightArgs),
    /// `pintle storage`.
    Storage(Box<StorageArgs>),
    /// `pintle trace`.
    Trace(crate::trace::TraceArgs),
    /// `pintle ctl`.
    Ctl(Box<CtlArgs>),
    /// `pintle encryption`.
    Encryption(EncryptionArgs),
    /// `pintle top`.
    Top(TopArgs),
    /// A command in a child process of `pintle dev`.
    Child(Box<CliCommand>),
}

const EXAMPLES: &str = "\
Examples:
  pintle dev
  pintle dev --nodes 3 --apiservers 2
  pintle apiserver --embedded-storage=/var/lib/pintle --client-ca-file=ca.crt --authorization-mode=RBAC
  pintle storage --data-dir /var/lib/pintle
  pintle ctl endpoint health
  pintle top

`pintle COMMAND --help` has more.";

/// Names under which the program behaves like a single command, and these commands: kubeadm's manifests and many scripts
/// start the programs of Kubernetes and etcd.
const ALIASES: [(&str, &str); 3] = [("kube-apiserver", "apiserver"), ("etcd", "storage"), ("etcdctl", "ctl")];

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
    if words.get(1).is_some_and(|command| command == "apiserver") {
        let plain = flags::normalize(&flags, &words[2..])?;
        words.truncate(2);
        words.extend(plain);
    }
    let mut configuration = Configuration::default();
    if words.get(1).is_some_and(|command| command == "storage") {
        configuration = Configuration::read(&words[2..], std::env::vars_os())?;
        words.truncate(2);
        if configuration.words == ["--version"] {
            return Ok(CliCommand::Print(format!(
                "etcd Version: {ETCD_VERSION}\npintle {}\n",
                version::own()
            )));
        }
        words.append(&mut configuration.words);
    }
    let command = command(&flags);
    if let Some(ctl) =
        command.find_subcommand("ctl").filter(|_| words.get(1).is_some_and(|word| word == "ctl"))
    {
        words = ctl::without_values(ctl, &words);
    }
    match command.try_get_matches_from(words) {
        Ok(matches) => match matches.subcommand() {
            Some(("dev", matches)) => {
                Ok(CliCommand::Dev(DevArgs::from_arg_matches(matches).map_err(|error| usage(&error))?))
            }
            Some(("preflight", matches)) => Ok(CliCommand::Preflight(
                PreflightArgs::from_arg_matches(matches).map_err(|error| usage(&error))?,
            )),
            Some(("storage", matches)) => {
                let mut args = StorageArgs::from_arg_matches(matches).map_err(|error| usage(&error))?;
                args.log_lines = configuration.log_lines;
                Ok(CliCommand::Storage(Box::new(args)))
            }
            Some(("trace", matches)) => Ok(CliCommand::Trace(
                crate::trace::TraceArgs::from_arg_matches(matches).map_err(|error| usage(&error))?,
            )),
            Some(("ctl", matches)) => Ok(CliCommand::Ctl(Box::new(
                CtlArgs::from_arg_matches(matches).map_err(|error| usage(&error))?,
            ))),
            Some(("encryption", matches)) => Ok(CliCommand::Encryption(
                EncryptionArgs::from_arg_matches(matches).map_err(|error| usage(&error))?,
            )),
            Some(("top", matches)) => {
                Ok(CliCommand::Top(TopArgs::from_arg_matches(matches).map_err(|error| usage(&error))?))
            }
            Some(("apiserver", matches)) => apiserver(FlagValues::read(&flags, matches)?),
            _ => Ok(CliCommand::Print(format!("pintle {}\n", version::own()))),
        },
        Err(error) if is_no_error(error.kind()) => Ok(CliCommand::Print(error.render().to_string())),
        Err(error) => Err(match (configuration.variable(&error), usage(&error)) {
            (Some(variable), Failure::Usage(text)) => {
                Failure::Usage(format!("{text}\nnote: the value was set by {variable}"))
            }
            (_, failure) => failure,
        }),
    }
}

/// `pintle apiserver --version` prints the same as kube-apiserver.
fn apiserver(values: FlagValues) -> Result<CliCommand, Failure> {
    match values.text("version") {
        "" | "false" | "0" | "f" | "F" | "FALSE" | "False" => Ok(CliCommand::Apiserver(values)),
        _ => Ok(CliCommand::Print(format!("Kubernetes {}\n", version::KUBERNETES_VERSION))),
    }
}

/// clap returns help and version texts as errors.
fn is_no_error(kind: ErrorKind) -> bool {
    use ErrorKind::{DisplayHelp, DisplayHelpOnMissingArgumentOrSubcommand, DisplayVersion};
    matches!(kind, DisplayHelp | DisplayVersion | DisplayHelpOnMissingArgumentOrSubcommand)
}

fn usage(error: &clap::Error) -> Failure {
    let text = error.render().to_string();
    Failure::Usage(text.strip_prefix("error: ").unwrap_or(&text).trim_end().to_owned())
}

fn command(flags: &FlagTable) -> Command {
    // `augment_args` would otherwise replace the description by the doc comment of the type.
    let dev = DevArgs::augment_args(Command::new("dev"))
        .about("Run a development server with generated certificates and kubeconfig")
        .after_help(crate::dev::EXAMPLES);
    let preflight = PreflightArgs::augment_args(Command::new("preflight"))
        .about("List what would differ if Pintle replaced a kube-apiserver and its etcd; changes nothing")
        .after_help(crate::preflight::EXAMPLES);
    let storage = StorageArgs::augment_args(Command::new("storage"))
        .about("Run a member of a storage cluster that serves the etcd API; takes etcd's flags")
        .after_help(crate::storage::EXAMPLES)
        .after_long_help(format!("{}\n{}", without_effect(), crate::storage::EXAMPLES));
    let trace = crate::trace::TraceArgs::augment_args(Command::new("trace"))
        .about("Show what the API server does with a request, stage by stage; stores nothing")
        .after_help(crate::trace::EXAMPLES);
    let ctl = CtlArgs::augment_args(Command::new("ctl"))
        .about("Administer a storage cluster, its keys and its files, with commands of etcdctl and etcdutl")
        .after_help(crate::ctl::EXAMPLES);
    let encryption = EncryptionArgs::augment_args(Command::new("encryption"))
        .about("Count stored values by their encryption key, or rewrite them with the current one")
        .after_help(crate::encryption::EXAMPLES);
    let top = TopArgs::augment_args(Command::new("top"))
        .about("Show which clients load the API servers, and which objects fill their storage")
        .after_help(crate::top::EXAMPLES);
    Command::new("pintle")
        .about("A Kubernetes API server")
        .version(version::own())
        .after_help(EXAMPLES)
        .subcommand_required(true)
        .arg_required_else_help(true)
        .disable_help_subcommand(true)
        .subcommand(dev)
        .subcommand(flags::command(flags))
        .subcommand(preflight)
        .subcommand(storage)
        .subcommand(ctl)
        .subcommand(trace)
        .subcommand(encryption)
        .subcommand(top)
        .subcommand(Command::new("version").about("Print the version"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<CliCommand, String> {
        read(line.split(' ').map(OsString::from)).map_err(|failure| failure.to_string())
    }

    fn output(line: &str) -> String {
        match parse(line) {
            Ok(CliCommand::Print(text)) => text,
            other => panic!("{line}: {other:?}"),
        }
    }

    #[test]
    fn command_line_definition_is_valid() {
        command(&FlagTable::load()).debug_assert();
    }

    #[test]
    fn version_texts() {
        let own = format!("pintle {}\n", version::own());
        assert_eq!(output("pintle version"), own);
        assert_eq!(output("pintle --version"), own);
        assert_eq!(output("pintle apiserver --version"), "Kubernetes v1.36.2\n");
        assert_eq!(output("/opt/bin/kube-apiserver --version=raw"), "Kubernetes v1.36.2\n");
    }

    #[test]
    fn help_lists_commands_and_flags() {
        let help = output("pintle --help");
        assert!(help.contains("dev") && help.contains("apiserver") && help.contains("ctl"), "{help}");
        assert!(help.contains("development server"), "{help}");
        assert_eq!(output("pintle"), help);
        assert!(output("pintle apiserver -h").contains("Secure serving flags:"));
        assert!(output("pintle dev --help").contains("--data-dir"));
    }

    #[test]
    fn kube_apiserver_is_an_alias_of_the_command() {
        let Ok(CliCommand::Apiserver(values)) = parse("kube-apiserver --secure_port 7443 --etcd-prefix=")
        else {
            panic!("not read as the API server's flags");
        };
        assert_eq!((values.int("secure-port"), values.text("etcd-prefix")), (7443, ""));
    }

    #[test]
    fn etcd_and_etcdctl_are_aliases_of_the_storage_commands() {
        assert!(matches!(
            parse("/usr/local/bin/etcd --name=a --snapshot-count=10000"),
            Ok(CliCommand::Storage(_))
        ));
        assert!(output("etcd --version").starts_with("etcd Version: 3.6."));
        let line =
            "etcdctl --cacert=ca.crt --cert=a.crt --key=a.key --endpoints=https://127.0.0.1:2379 member list";
        assert!(matches!(parse(line), Ok(CliCommand::Ctl(_))));
    }

    #[test]
    fn boolean_flags_of_etcdctl_can_have_a_value() {
        let args = |line: &str| match parse(line) {
            Ok(CliCommand::Ctl(args)) => format!("{args:?}"),
            other => panic!("{line}: {other:?}"),
        };
        assert_eq!(
            args("etcdctl get a --prefix=true --keys-only=false --hex=1"),
            args("etcdctl get a --prefix --hex")
        );
        // An argument, and the value of another flag.
        assert!(args("etcdctl put a -- --prefix=true").contains("--prefix=true"));
        assert!(args("etcdctl snapshot restore a --data-dir=b --name=true").contains("\"true\""));
        assert!(parse("etcdctl get a --prefix=maybe").unwrap_err().contains("--prefix"));
    }

    #[test]
    fn usage_errors_have_a_hint() {
        assert_eq!(
            parse("pintle apiserver --no-such=1").unwrap_err(),
            "unknown flag: --no-such\nhelp: `pintle apiserver --help` lists the flags"
        );
        assert!(parse("pintle serve").unwrap_err().contains("unrecognized subcommand 'serve'"));
        assert!(parse("pintle dev --port=x").unwrap_err().contains("invalid value 'x' for '--port <PORT>'"));
    }
}
