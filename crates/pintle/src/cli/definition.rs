//! The commands of the program, from which clap parses arguments, and help texts, completions and the flag
//! reference are made.

use super::completion::{self, CompletionArgs};
use super::short_help;
use crate::dev::{self, DevArgs};
use crate::envtest::{self, EnvtestArgs};
use crate::flags::{self, FlagTable};
use crate::preflight::{self, PreflightArgs};
use crate::storage::{self, StorageArgs};
use crate::version;
use clap::{Args, Command};
use console::Term;
use pintle_tools::ctl::{self, CtlArgs};
use pintle_tools::encryption::{self, EncryptionArgs};
use pintle_tools::history::{self, HistoryArgs};
use pintle_tools::init::{self, InitArgs};
use pintle_tools::install::{self, InstallArgs};
use pintle_tools::kubeconfig::{self, KubeconfigArgs};
use pintle_tools::restore::{self, RestoreArgs};
use pintle_tools::revert::{self, RevertArgs};
use pintle_tools::top::{self, TopArgs};
use pintle_tools::trace::{self, TraceArgs};
use pintle_tools::undelete::{self, UndeleteArgs};

/// Columns that every example fits into. Help is never wrapped at fewer, because a command with a line break in
/// it can't be copied; the line that a narrower terminal folds can.
pub(super) const HELP_WIDTH_MIN: usize = 80;
/// Columns of help that does not go to a terminal.
const HELP_WIDTH_DEFAULT: usize = 100;

const EXAMPLES: &str = "\
Examples:
  pintle dev
  pintle dev --nodes 3 --apiservers 2
  pintle init 10.0.0.1 10.0.0.2 10.0.0.3
  pintle apiserver --embedded-storage=/var/lib/pintle \\
      --client-ca-file=ca.crt --authorization-mode=RBAC
  pintle storage --data-dir /var/lib/pintle
  pintle ctl endpoint health
  pintle top

`pintle COMMAND --help` has more.";

/// The command `pintle`.
pub(super) fn command(flags: &FlagTable) -> Command {
    Command::new("pintle")
        .about("A Kubernetes API server")
        .version(version::own())
        .after_help(EXAMPLES)
        .term_width(help_width())
        .subcommand_required(true)
        .arg_required_else_help(true)
        .subcommands(subcommands(flags))
}

fn subcommands(flags: &FlagTable) -> [Command; 18] {
    [
        subcommand::<DevArgs>("dev")
            .about("Run a development server with generated certificates and kubeconfig")
            .after_help(dev::EXAMPLES),
        subcommand::<EnvtestArgs>("envtest")
            .about("Create a directory for KUBEBUILDER_ASSETS, with which envtest runs Pintle, and print its path")
            .after_help(envtest::EXAMPLES),
        subcommand::<InitArgs>("init")
            .about("Create or renew the certificates and settings of a control plane, with one bundle for each machine")
            .after_help(init::EXAMPLES),
        subcommand::<InstallArgs>("install")
            .about("Set up this machine from its bundle, for kubeadm or with services of systemd")
            .after_help(install::EXAMPLES),
        subcommand::<KubeconfigArgs>("kubeconfig")
            .about("Write a short-lived kubeconfig for a person, with the CA of `pintle init`")
            .after_help(kubeconfig::EXAMPLES),
        subcommand::<RestoreArgs>("restore")
            .about("Replace the data of an installed machine with a snapshot, or with a time of its history")
            .after_help(restore::EXAMPLES),
        short_help::with_only(short_help::APISERVER, flags::command(flags)),
        subcommand::<PreflightArgs>("preflight")
            .about(
                "List what differs after a move to Pintle, or as another Kubernetes version; changes nothing",
            )
            .after_help(preflight::EXAMPLES),
        short_help::with_only(short_help::STORAGE, storage_command()),
        subcommand::<CtlArgs>("ctl")
            .args_override_self(true)
            .about(
                "Administer a storage cluster, its keys and its files, with commands of etcdctl and etcdutl",
            )
            .after_help(ctl::EXAMPLES),
        subcommand::<TraceArgs>("trace")
            .about("Show what the API server does with a request, stage by stage")
            .after_help(trace::EXAMPLES),
        subcommand::<EncryptionArgs>("encryption")
            .about("Count stored values by their encryption key, or rewrite them with the current one")
            .after_help(encryption::EXAMPLES),
        subcommand::<TopArgs>("top")
            .about("Show which clients load the API servers, and which objects fill their storage")
            .after_help(top::EXAMPLES),
        subcommand::<HistoryArgs>("history")
            .about("Show who has changed what and when, in one object, a namespace or the whole cluster")
            .after_help(history::EXAMPLES),
        subcommand::<UndeleteArgs>("undelete")
            .about("Bring back a deleted namespace, CRD or other object; prints a plan first")
            .after_help(undelete::EXAMPLES),
        subcommand::<RevertArgs>("revert")
            .about("Undo the edits and deletions of an object, a namespace or a user; prints a plan first")
            .after_help(revert::EXAMPLES),
        subcommand::<CompletionArgs>("completion")
            .about("Print a script that completes commands and flags in bash, zsh or fish")
            .alias("completions")
            .after_help(completion::EXAMPLES),
        Command::new("version").about("Print the version"),
    ]
}

fn storage_command() -> Command {
    subcommand::<StorageArgs>("storage")
        .about("Run a member of a storage cluster that serves the etcd API; takes etcd's flags")
        .after_help(storage::EXAMPLES)
        .after_long_help(format!("{}\n{}", storage::config::without_effect(), storage::EXAMPLES))
}

/// Its description is the doc comment of the type until `about` replaces it.
fn subcommand<A: Args>(name: &'static str) -> Command {
    A::augment_args(Command::new(name))
}

fn help_width() -> usize {
    let of_terminal = Term::stdout().size_checked().map(|(_rows, columns)| usize::from(columns));
    let of_environment = || std::env::var("COLUMNS").ok()?.parse().ok();

    of_terminal.or_else(of_environment).unwrap_or(HELP_WIDTH_DEFAULT).max(HELP_WIDTH_MIN)
}
