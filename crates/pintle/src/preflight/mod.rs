//! `pintle preflight`: lists what would differ if Pintle replaced a kube-apiserver and its etcd, or if it became
//! another Kubernetes version. It changes nothing.
//!
//! ```text
//! running (API servers) --> skew (versions), requests
//! manifest (commands) --> flags --> dry_run (files) --> values <-- source (etcd, or a snapshot)  --> report
//!                     \-> etcd_flags
//! ```
//! The server's own code judges each flag, file and value; nothing is parsed a second time here.

mod dry_run;
mod etcd_flags;
mod flags;
mod left_behind;
mod logged;
mod manifest;
mod progress;
mod refusals;
mod report;
mod requests;
mod running;
mod skew;
mod source;
mod values;

use crate::options::Options;
use clap::{Args, ValueEnum};
use flags::Flags;
use manifest::{Component, ContainerCommand};
use pintle_apiserver::VersionChange;
use pintle_command::failure::Failure;
use pintle_command::terminal::print;
use pintle_meta::KubernetesVersion;
use pintle_meta::value::STACK_SIZE;
use pintle_sources::Sources;
use report::{Area, Report};
use running::RunningServer;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::PathBuf;

/// After the help text.
pub(crate) const EXAMPLES: &str = "\
Run it on a control plane node, as a user who can read the files of the API server.
It exits with 0 only if the move, or the change of version, is safe.

Examples:
  pintle preflight /etc/kubernetes/manifests/kube-apiserver.yaml \\
      /etc/kubernetes/manifests/etcd.yaml
  pintle preflight /etc/kubernetes/manifests/kube-apiserver.yaml \\
      --snapshot etcd.db
  pintle preflight --kubernetes-version 1.36 -- kube-apiserver \\
      --etcd-servers=https://10.0.0.1:2379 --etcd-cafile=ca.crt ...
  pintle preflight -- pintle storage --name=a --data-dir=/srv/a ...
  pintle preflight /etc/kubernetes/manifests/kube-apiserver.yaml \\
      --to-version 1.36 --kubeconfig /etc/kubernetes/admin.conf";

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
    /// Version that the cluster has or emulates, such as 1.36, if the tag of kube-apiserver's image does not tell it
    #[arg(long, value_name = "VERSION", value_parser = skew::parse_flag)]
    kubernetes_version: Option<KubernetesVersion>,
    /// kubeadm's patch for kube-apiserver, whose image selects the Kubernetes version of Pintle
    #[arg(long, value_name = "FILE", conflicts_with = "to_version")]
    patch: Option<PathBuf>,
    /// Check the change of a running Pintle to this Kubernetes version, instead of a move
    #[arg(long, value_name = "VERSION", value_parser = KubernetesVersion::parse_served_release)]
    to_version: Option<KubernetesVersion>,
    /// Kubeconfig with which the running API servers are asked for their versions and requests
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// URLs of all API servers, in place of the endpoints of the Service kubernetes
    #[arg(long, value_name = "URLS", value_delimiter = ',', requires = "kubeconfig")]
    apiservers: Vec<String>,
    /// Exit with 0 if there are warnings, but no errors
    #[arg(long)]
    allow_warnings: bool,
    /// Output format
    #[arg(long, short, value_name = "FORMAT", value_enum, default_value_t = Format::Text)]
    output: Format,
    /// Command line of kube-apiserver, etcd, `pintle apiserver` or `pintle storage`, instead of its manifest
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
/// If a manifest or the patch can't be read, or the move or change is not safe.
pub(crate) fn run(args: &PreflightArgs) -> Result<(), Failure> {
    let commands = commands(args)?;
    let report = on_large_stack(|| check(&commands, args))?;

    print(&match args.output {
        Format::Text => report.text(args.allow_warnings),
        Format::Json => report.json(args.allow_warnings) + "\n",
    })?;
    report.verdict(args.allow_warnings)
}

/// The errors with which an API server would refuse to start with these flags, for `pintle init`.
///
/// # Errors
/// If no thread can be started.
pub(crate) fn errors_of_start(flags: &[String]) -> Result<Vec<String>, Failure> {
    let report = on_large_stack(|| {
        let mut report = Report::default();
        if let Some(options) = Flags::read(flags, &mut report).check(&mut report) {
            dry_run::check(options, &mut report)?;
        }
        Ok(report)
    })?;

    let errors = report.findings.into_iter().filter(|finding| finding.severity == report::Severity::Error);
    Ok(errors.map(|finding| finding.message).collect())
}

/// Commands in the arguments, of which at most one is that of an API server.
fn commands(args: &PreflightArgs) -> Result<Vec<ContainerCommand>, Failure> {
    let mut commands = Vec::new();
    for path in &args.manifests {
        commands.extend(manifest::read(path)?);
    }
    if !args.command.is_empty() {
        let mut command = ContainerCommand::of_command_line(&args.command);
        let as_text =
            |(name, value): (OsString, OsString)| name.into_string().ok().zip(value.into_string().ok());
        command.environment = std::env::vars_os().filter_map(as_text).collect();
        commands.push(command);
    }

    let apiservers = commands.iter().filter(|command| command.component == Component::Apiserver).count();
    if apiservers > 1 || (apiservers == 0 && args.to_version.is_some()) {
        return Err(Failure::Usage(format!(
            "expected one command of kube-apiserver, but found {apiservers}\n\
             help: pass either its manifest, or its flags after `--`"
        )));
    }
    Ok(commands)
}

fn check(commands: &[ContainerCommand], args: &PreflightArgs) -> Result<Report, Failure> {
    let covers_etcd = commands.iter().any(|command| command.component == Component::Etcd);
    let is_change = args.to_version.is_some();
    let mut report = Report { covers_etcd, is_change, ..Report::default() };
    for command in commands {
        command.check_container(&mut report);
        match command.component {
            Component::Apiserver => check_apiserver(command, args, &mut report)?,
            Component::Etcd => etcd_flags::check(command, &mut report),
        }
    }

    if commands.iter().all(|command| command.component == Component::Etcd) {
        let message = "only the flags of storage were checked, as for storage without users";
        report.note(Area::Values, message, "pass the manifest or the command of an API server too");
    }
    if !covers_etcd && !is_change {
        report.note(Area::Flags, "the flags of etcd were not checked", "pass its static Pod manifest too");
    }
    Ok(report)
}

fn check_apiserver(
    command: &ContainerCommand,
    args: &PreflightArgs,
    report: &mut Report,
) -> Result<(), Failure> {
    let mut flags = Flags::read(&command.arguments, report);
    flags.version_variable = command.version_variable(skew::selected_by(&command.image));
    let declared = args.kubernetes_version.or_else(|| version_of_manifest(command, &flags));

    let mut running = Vec::new();
    if let Some(kubeconfig) = &args.kubeconfig {
        running = running::read(kubeconfig, &args.apiservers, report)?;
    } else if report.is_change {
        report.error(Area::Requests, "the requested APIs were not checked", "pass --kubeconfig");
    }
    let found: BTreeSet<KubernetesVersion> =
        running.iter().map(|server| server.version).chain(declared).collect();

    if let Some(patch) = &args.patch {
        flags.version_variable = command.version_variable(Some(manifest::read_patch(patch)?));
    }
    let old_version = args.to_version.and_then(|target| skew::check_change(&found, target, report));
    let version = args.to_version.or_else(|| skew::of_move(&found)).unwrap_or_else(|| flags.version());
    report.version = Some(version);

    check_as(version, old_version, &flags, &running, &args.snapshots, report)?;
    if !report.is_change {
        skew::check_move(&found, flags.version_on(report.recorded_version), report);
    }
    Ok(())
}

/// Checks the flags, files and stored values as a server of `version` would read them.
fn check_as(
    version: KubernetesVersion,
    old_version: Option<KubernetesVersion>,
    flags: &Flags,
    running: &[RunningServer],
    snapshots: &[PathBuf],
    report: &mut Report,
) -> Result<(), Failure> {
    let Some(options) = flags.with_version(version).check(report) else {
        report.not_checked("files and stored values");
        return Ok(());
    };
    let change =
        old_version.and_then(|old| check_requests(&flags.with_version(old), &options, running, report));
    let storage = options.storage.clone();

    let Some(config) = dry_run::check(options, report)? else {
        report.not_checked("stored values");
        return Ok(());
    };
    values::check(&config, change, &storage, snapshots, report)
}

/// Version of the server that the manifest starts today, if the tag of its image tells it.
fn version_of_manifest(command: &ContainerCommand, flags: &Flags) -> Option<KubernetesVersion> {
    if skew::selected_by(&command.image).is_some() {
        return Some(flags.version());
    }

    // kube-apiserver only emulates earlier versions.
    let program = skew::of_image(&command.image)?;
    Some(flags.emulated_version().map_or(program, |emulated| emulated.min(program)))
}

/// Reports the requested APIs that only a server with the `old` flags has, and the permissions that only the new one
/// needs. Returns the change from the old server.
fn check_requests(
    old: &Flags,
    new: &Options,
    running: &[RunningServer],
    report: &mut Report,
) -> Option<VersionChange> {
    // Its warnings say nothing about the change.
    let Some(old) = old.check(&mut Report::default()) else {
        let message =
            "the flags are invalid in the cluster's version, so it was not compared with the new one";
        report.error(Area::Flags, message, "pass the flags with which the API server runs");
        return None;
    };

    let change = VersionChange::new(&new.runtime_config, old.feature_gates, new.feature_gates);
    let removed = change.removed_apis();
    for server in running {
        requests::check(server, &removed, Sources.since_epoch(), report);
    }
    for permission in change.added_permissions() {
        let help = "roles that name these subresources are checked; check other roles and other authorizers yourself";
        report.note(Area::Requests, format!("in the new version, {permission}"), help);
    }
    Some(change)
}

/// Runs `work` with the stack that the threads of a server have for deeply nested objects.
fn on_large_stack<T: Send>(work: impl FnOnce() -> Result<T, Failure> + Send) -> Result<T, Failure> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(STACK_SIZE).spawn_scoped(scope, work);
        let thread = thread.map_err(Failure::no_threads)?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}
