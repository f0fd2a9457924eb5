//! clap command of `pintle apiserver`, with the flag groups of kube-apiserver.
//!
//! `--help` describes the implemented flags, and names those that are accepted without effect.

use super::support::{Support, support};
use super::table::{Flag, FlagTable};
use clap::{Arg, ArgAction, Command};

const EXAMPLES: &str = "\
Examples:
  Objects in a local directory, with your own certificates:
    pintle apiserver --embedded-storage=/var/lib/pintle \\
      --tls-cert-file=server.crt --tls-private-key-file=server.key \\
      --client-ca-file=ca.crt --authorization-mode=RBAC

  One of several API servers on etcd or `pintle storage`:
    pintle apiserver --etcd-servers=https://a:2379,https://b:2379 \\
      --etcd-cafile=etcd-ca.crt --etcd-certfile=client.crt \\
      --etcd-keyfile=client.key --authorization-mode=Node,RBAC ...

  A development server with generated certificates:
    pintle dev

All flags of kube-apiserver are accepted. The log warns about those without effect.";

/// The command `pintle apiserver`.
pub(crate) fn command(flags: &FlagTable) -> Command {
    Command::new("apiserver")
        .about("Serve the Kubernetes API; takes kube-apiserver's flags")
        .override_usage("pintle apiserver [flags]")
        .after_help(EXAMPLES)
        .after_long_help(format!("{}\n{EXAMPLES}", without_effect(flags)))
        .disable_version_flag(true)
        .next_line_help(true)
        .args(flags.iter().map(argument))
}

fn argument(flag: &Flag) -> Arg {
    let argument = Arg::new(flag.name)
        .long(flag.name)
        .value_name(placeholder(flag))
        .help_heading(format!("{} flags", flag.group))
        .action(ArgAction::Append);
    let argument = match support(flag.name) {
        Support::Implemented(help) => argument.help(format!("{help}{}", default(flag))),
        _ => argument.hide(true),
    };
    let argument = if flag.name == "v" { argument.short('v') } else { argument };

    match flag.kind.alone() {
        Some(value) => argument.num_args(0..=1).require_equals(true).default_missing_value(value),
        None => argument.num_args(1),
    }
}

/// The flags of kube-apiserver have no type for paths, but their names tell.
fn placeholder(flag: &Flag) -> &'static str {
    match flag.kind.placeholder() {
        "text" if flag.name.ends_with("file") => "file",
        "text" if flag.name.ends_with("-dir") => "directory",
        of_type => of_type,
    }
}

fn default(flag: &Flag) -> String {
    if flag.default.is_empty() {
        return String::new();
    }
    format!(" [default: {}]", flag.default)
}

/// List of the flags without effect, by group.
fn without_effect(flags: &FlagTable) -> String {
    let mut text = "Accepted without effect; the log says why:\n".to_owned();
    let mut group = "";
    let has_no_effect = |flag: &&Flag| !flag.hidden && matches!(support(flag.name), Support::NoEffect(_));

    for flag in flags.iter().filter(has_no_effect) {
        if flag.group == group {
            text.push_str(", ");
        } else {
            group = flag.group;
            text.push_str(&format!("\n  {group} flags:\n    "));
        }
        text.push_str("--");
        text.push_str(flag.name);
    }
    text.push('\n');
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_long_help_names_flags_without_effect() {
        let mut command = command(&FlagTable::load());
        command.build();
        let short = command.render_help().to_string();
        let long = command.render_long_help().to_string();
        assert!(short.contains("Secure serving flags:") && short.contains("--secure-port <number>"));
        assert!(short.contains("[default: 6443]"));
        assert!(!short.contains("--debug-socket-path") && long.contains("--debug-socket-path"));
        assert!(long.contains("Auditing flags:\n"));
        assert!(!long.contains("--kubelet-read-only-port"));
    }
}
