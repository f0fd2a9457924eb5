//! `pintle install`: places the files of a bundle, starts the services, and waits for them.

mod machine;
mod others;
mod plan;
mod readiness;

pub(super) use plan::Plan;

use super::bundle::Bundle;
use super::changes::{lock, say};
use super::cluster::Membership;
use super::host::{API_PORT, PEER_PORT, listed};
use super::settings::HISTORY_NOTICE;
use clap::Args;
use machine::{APISERVER, PROGRAM, STORAGE, systemctl};
use pintle_command::failure::Failure;
use pintle_command::terminal::spinner;
use pintle_command::{clock, errln, go_syntax, runtime};
use readiness::Readiness;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::runtime::Builder;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle install cluster/bundles/10.0.0.1.bundle --dry-run
  pintle install cluster/bundles/10.0.0.1.bundle

It can be repeated, and keeps your edits in /etc/pintle. It restarts the API
server only if the bundle changes its flags. It succeeds if this machine is
ready, or if a new cluster only waits for its other machines.";

/// Arguments of `pintle install`.
#[derive(Debug, Args)]
pub struct InstallArgs {
    /// The file that `pintle init` has written for this machine
    bundle: PathBuf,
    /// Print what would change, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Only place the files, so that you can edit them or restore a backup first
    #[arg(long)]
    no_start: bool,
    /// How long to wait until the services are ready
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = go_syntax::duration)]
    timeout: Duration,
}

/// Sets up this machine, and prints the next step.
///
/// # Errors
/// If the bundle does not fit this machine, in which case nothing has changed; or if a service does not become ready.
pub fn run(args: &InstallArgs) -> Result<(), Failure> {
    runtime::block_on(&mut Builder::new_current_thread(), install(args))
}

async fn install(args: &InstallArgs) -> Result<(), Failure> {
    let help = "copy this machine's file from `bundles` in the directory of `pintle init`";
    let missing = || Failure::with_help(format!("{} does not exist", args.bundle.display()), help);
    let mut bundle = Bundle::read(&args.bundle, help)?.ok_or_else(missing)?;

    machine::check_is(&bundle.host).await?;
    if !rustix::process::geteuid().is_root() {
        return Err(Failure::with_help(
            "only root can read and write the files of the services",
            "run it with sudo",
        ));
    }

    let _lock = lock(Path::new("/etc"))?;
    let root = Path::new("/");
    let starts_empty = !args.no_start && !machine::has_data()?;
    let has_joined =
        plan::installed(root)?.is_some_and(|installed| installed.membership == Membership::Existing);
    if has_joined || (starts_empty && others::have_cluster(&bundle).await?) {
        bundle.join_only();
    }

    let plan = Plan::make(&bundle, root, clock::now().unix_timestamp())?;
    if plan.installed.is_none() {
        machine::check_program()?;
    }
    if !args.no_start {
        check_start(&bundle, &plan).await?;
    }
    if let Some(installed) = plan.installed.as_ref().filter(|installed| installed.machines != bundle.machines)
    {
        say(format!(
            "The bundle has the machines {} in place of {}.",
            listed(&bundle.machines),
            listed(&installed.machines)
        ))?;
    }
    if starts_empty && bundle.membership == Membership::Initial {
        say("No machine of this bundle has shown any data, so they begin a new, empty cluster.")?;
    }
    if args.dry_run {
        return print_dry_run(args, &plan);
    }

    if !Path::new(PROGRAM).exists() {
        machine::copy_program()?;
    }
    plan.changes.apply(0o755, Some(machine::create_user()?))?;
    plan.changes.report(false)?;
    if plan.installed.is_none() {
        say(HISTORY_NOTICE)?;
    }

    if args.no_start {
        plan.record.apply(0o755, None)?;
        if plan.changes_apiserver_flags() {
            say(format!("If {APISERVER} runs, restart it for its new flags."))?;
        }
        return say("To start the services, repeat this command without --no-start.");
    }
    start_services(&plan)?;
    print_next_step(&bundle, readiness::wait(&bundle, args.timeout).await?).await
}

async fn check_start(bundle: &Bundle, plan: &Plan<'_>) -> Result<(), Failure> {
    let help = "this command needs a running systemd; with --no-start, it only places the files";
    let state =
        machine::property(APISERVER, "ActiveState").map_err(|failure| Failure::with_help(failure, help))?;
    if plan.installed.is_none() {
        machine::check_unused()?;
    }

    if state != "active" {
        others::check_encryption(bundle).await?;
    }
    Ok(())
}

fn print_dry_run(args: &InstallArgs, plan: &Plan<'_>) -> Result<(), Failure> {
    if !Path::new(PROGRAM).exists() {
        say(format!("would create {PROGRAM}"))?;
    }
    plan.changes.report(true)?;
    if args.no_start {
        return Ok(());
    }

    if plan.changes_apiserver_flags() {
        say(format!("would restart {APISERVER}"))?;
    }
    say(format!("would enable {STORAGE} and {APISERVER}, and start them unless they run"))
}

fn start_services(plan: &Plan<'_>) -> Result<(), Failure> {
    systemctl(&["daemon-reload"])?;
    if plan.changes_apiserver_flags() {
        say(format!("Restarting {APISERVER} for its new flags."))?;
        let _spinner = spinner("waiting for its clients to leave");
        systemctl(&["try-restart", APISERVER])?;
    }
    plan.record.apply(0o755, None)?;

    let _spinner = spinner("starting the services");
    systemctl(&["enable", "--now", STORAGE, APISERVER])
}

async fn print_next_step(bundle: &Bundle, readiness: Readiness) -> Result<(), Failure> {
    if let Readiness::WaitsFor(absent) = readiness {
        say(format!(
            "The services run, and wait for {}.{}",
            listed(absent.iter().map(|other| &other.host)),
            others::reasons(&absent)
        ))?;
        return say(format!(
            "Next, run `pintle install` there. If you have, open their port {PEER_PORT} to this machine."
        ));
    }

    let absent = others::absent(bundle).await?;
    if !absent.is_empty() {
        errln!("warning: this machine can't connect to all members:{}", others::reasons(&absent));
    }
    say(format!("The member is ready, and the API server serves {}.", bundle.host.url(API_PORT)))?;
    say("Once all bundles are installed, use kubectl with `admin.conf` from the directory of `pintle init`.")
}
