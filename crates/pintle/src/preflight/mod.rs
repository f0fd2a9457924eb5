//! `pintle preflight`: lists what would differ if Pintle replaced a kube-apiserver and its etcd. It changes nothing.
//!
//! ```text
//! manifest (commands) --> flags --> dry_run (files) --> values <-- source (etcd, or a snapshot)  --> report
//!                     \-> etcd_flags
//! ```
//! The server's own code judges each flag, file and value; nothing is parsed a second time here.

mod dry_run;
mod etcd_auth;
mod etcd_flags;
mod flags;
mod left_behind;
mod logged;
mod manifest;
mod progress;
mod report;
mod skew;
mod source;
mod values;

use clap::{Args, ValueEnum};
use manifest::{Component, ContainerCommand};
use pintle_command::failure::Failure;
use pintle_command::terminal::print;
use pintle_meta::value::STACK_SIZE;
use report::{Area, Report};
use std::path::PathBuf;

/// After the help text.
pub(crate) const EXAMPLES: &str = "\
Run it on a control plane node, as a user who can read the files of the API server.
It exits with 0 only if the move is safe.

Examples:
  pintle preflight /etc/kubernetes/manifests/kube-apiserver.yaml \\
      /etc/kubernetes/manifests/etcd.yaml
  pintle preflight /etc/kubernetes/manifests/kube-apiserver.yaml \\
      --snapshot etcd.db
  pintle preflight --kubernetes-version 1.36 -- kube-apiserver \\
      --etcd-servers=https://10.0.0.1:2379 --etcd-cafile=ca.crt ...";

/// Arguments of `pintle preflight`.
#[derive(Debug, Args)]
pub(crate) struct PreflightArgs {
    /// Static Pod manifests of kube-apiserver and, to check its flags too, of etcd
    #[arg(value_name = "MANIFEST", required_unless_present = "command")]
    manifests: Vec<PathBuf>,
    /// Snapshot to read instead of the running etcd; repeat it for each cluster of --etcd-servers-overrides, in their
    /// order
    #[arg(long = "snapshot", value_name = "FILE")]
    snapshots: Vec<PathBuf>,
    /// Version of kube-apiserver, such as 1.36, if the tag of its image does not tell it
    #[arg(long = "kubernetes-version", value_name = "VERSION", value_parser = skew::parse_flag)]
    minor_version: Option<u32>,
    /// Exit with 0 if there are warnings, but no errors
    #[arg(long)]
    allow_warnings: bool,
    /// Output format
    #[arg(long, short, value_name = "FORMAT", value_enum, default_value_t = Format::Text)]
    output: Format,
    /// Command line of kube-apiserver, instead of its manifest
    #[arg(last = true, value_name = "FLAG")]
    command: Vec<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Format {
    /// For people, with the first keys of each finding
    Text,
    /// With all keys
    Json,
}

/// Runs all checks, and prints the report.
///
/// # Errors
/// If a manifest can't be read, or the move is not safe.
pub(crate) fn run(args: &PreflightArgs) -> Result<(), Failure> {
    let commands = commands(args)?;
    let report = on_large_stack(|| check(&commands, args))?;

    print(&match args.output {
        Format::Text => report.text(args.allow_warnings),
        Format::Json => report.json(args.allow_warnings) + "\n",
    })?;
    report.verdict(args.allow_warnings)
}

/// Commands in the arguments, of which exactly one is that of an API server.
fn commands(args: &PreflightArgs) -> Result<Vec<ContainerCommand>, Failure> {
    let mut commands = Vec::new();
    for path in &args.manifests {
        commands.extend(manifest::read(path)?);
    }
    if !args.command.is_empty() {
        commands.push(ContainerCommand::of_command_line(&args.command));
    }

    let apiservers = commands.iter().filter(|command| command.component == Component::Apiserver).count();
    if apiservers != 1 {
        return Err(Failure::Usage(format!(
            "expected one command of kube-apiserver, but found {apiservers}\n\
             help: pass either its manifest, or its flags after `--`"
        )));
    }
    Ok(commands)
}

fn check(commands: &[ContainerCommand], args: &PreflightArgs) -> Result<Report, Failure> {
    let covers_etcd = commands.iter().any(|command| command.component == Component::Etcd);
    let mut report = Report { covers_etcd, ..Report::default() };
    for command in commands {
        command.check_container(&mut report);
        match command.component {
            Component::Apiserver => check_apiserver(command, args, &mut report)?,
            Component::Etcd => etcd_flags::check(command, &mut report),
        }
    }

    if !covers_etcd {
        report.note(Area::Flags, "the flags of etcd were not checked", "pass its static Pod manifest too");
    }
    Ok(report)
}

fn check_apiserver(
    command: &ContainerCommand,
    args: &PreflightArgs,
    report: &mut Report,
) -> Result<(), Failure> {
    let minor_version = args.minor_version.or_else(|| skew::of_image(&command.image));
    skew::check_apiserver(minor_version, report);

    let Some(options) = flags::check(&command.arguments, report) else {
        report.not_checked("files and stored values");
        return Ok(());
    };
    let storage = options.storage.clone();

    let Some(config) = dry_run::check(options, report)? else {
        report.not_checked("stored values");
        return Ok(());
    };
    values::check(&config, &storage, &args.snapshots, report)
}

/// Runs `work` with the stack that the threads of a server have for deeply nested objects.
fn on_large_stack<T: Send>(work: impl FnOnce() -> Result<T, Failure> + Send) -> Result<T, Failure> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(STACK_SIZE).spawn_scoped(scope, work);
        let thread = thread.map_err(Failure::no_threads)?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}
