//! `pintle init`: the CAs of a cluster, its administrator's kubeconfig, and one bundle for each machine.

mod args;
mod plan;
mod subjects;

pub use args::InitArgs;
pub(super) use plan::Plan;

use super::changes::{lock, say};
use super::host::{CLIENT_PORT, Host, PEER_PORT};
use super::layout::{STORAGE_ADMIN, STORAGE_CA};
use crate::ctl::MemberChange;
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::make_directory;
use pintle_command::{clock, errln, runtime, terminal};
use pintle_meta::base64;
use pintle_meta::time::Time;
use pintle_tls::{ClientFiles, Pem};
use tokio::runtime::Builder;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle init 10.0.0.1 10.0.0.2 10.0.0.3
  pintle init --renew
  pintle init --remove 10.0.0.3 --add 10.0.0.4

Afterwards, run `pintle install BUNDLE` on each machine. Only --add and --remove
connect to the cluster. No run replaces a CA or a key for data.";

/// Writes what the directory lacks, and prints the next step.
///
/// # Errors
/// If the flags don't fit the directory, or the cluster rejects a change of members. No file has changed then.
pub fn run(args: &InitArgs) -> Result<(), Failure> {
    // Bad input must not even create the directory.
    let plan = Plan::make(args, clock::now())?;
    if args.dry_run {
        change_members(args, &plan)?;
        return plan.changes.report(true);
    }

    make_directory(&args.directory, "name another one with --directory")?;
    let _lock = lock(&args.directory)?;
    // Another run may have ended meanwhile.
    let plan = Plan::make(args, clock::now())?;

    change_members(args, &plan)?;
    plan.changes.apply(0o700, None)?;
    plan.changes.report(false)?;

    let former = plan.former.iter().flat_map(|former| &former.machines);
    let gone = former.filter(|host| !plan.cluster.machines.contains(host));
    for path in gone.map(|host| plan.bundle_path(host)).filter(|path| path.exists()) {
        std::fs::remove_file(&path)
            .map_err(|error| Failure::file(&path, &error, "delete this outdated bundle"))?;
    }
    print_next_step(args, &plan)
}

/// This happens here and not in `pintle install`, because a bundle may be installed when its wish is long outdated.
fn change_members(args: &InitArgs, plan: &Plan<'_>) -> Result<(), Failure> {
    if args.add.is_none() && args.remove.is_none() {
        return Ok(());
    }

    let pem = |name: String| Some(Pem::text(&name, plan.files[&name].clone().into_bytes()));
    let staying = plan.cluster.machines.iter().filter(|host| args.add.as_ref() != Some(host));
    let change = MemberChange {
        staying: staying.clone().map(|host| host.url(PEER_PORT)).collect(),
        endpoints: staying.map(|host| host.url(CLIENT_PORT)).collect(),
        tls: ClientFiles {
            ca: pem(STORAGE_CA.certificate()),
            certificate: pem(STORAGE_ADMIN.certificate()),
            key: pem(STORAGE_ADMIN.key()),
        },
        removed: args.remove.as_ref().map(|host| host.url(PEER_PORT)),
        added: args.add.as_ref().map(|host| host.url(PEER_PORT)),
    };
    runtime::block_on(&mut Builder::new_current_thread(), change.run(args.dry_run)).map_err(|failure| {
        if failure.is_permanent() {
            return failure;
        }

        // Its own advice is about the flags of `pintle ctl`.
        let failure = failure.to_string();
        let problem = failure.split("\nhelp: ").next().unwrap_or_default();
        Failure::with_help(
            format!("the change of members is not complete, and no file was written: {problem}"),
            "repeat this command when the other machines are installed and running, and their port 2379 is open to this one. \
             Remove a dead machine before you add one. If a majority is lost, see docs/install/systemd.md",
        )
    })?;

    let [removed, added] = if args.dry_run { ["would remove", "would add"] } else { ["Removed", "Added"] };
    for (verb, host) in [(removed, &args.remove), (added, &args.add)] {
        if let Some(host) = host {
            say(format!("{verb} the member of {host}."))?;
        }
    }
    Ok(())
}

fn print_next_step(args: &InitArgs, plan: &Plan<'_>) -> Result<(), Failure> {
    let count = plan.cluster.machines.len();
    if count.is_multiple_of(2) {
        errln!("warning: {count} machines survive no more failures than {}; use an odd number", count - 1);
    }
    if plan.former.is_none() {
        say(format!(
            "Keep a copy of `{}` in a safe place. It has the CAs, and the key for Secrets.",
            args.directory.display()
        ))?;
        say(super::settings::HISTORY_NOTICE)?;
    }
    say(format!("The first certificate expires on {}.", Time::from_unix(plan.first_expiry)))?;
    if args.set_machines {
        say("The members were not changed. For a restore, install with --no-start first.")?;
    }
    if let Some(host) = &args.remove {
        say(format!(
            "If {host} still runs, run `systemctl disable --now pintle-apiserver pintle-storage` there."
        ))?;
    }

    // The new machine is first, so that the cluster is whole before the other API servers restart.
    let mut hosts: Vec<&Host> = plan.cluster.machines.iter().collect();
    hosts.sort_by_key(|host| args.add.as_ref() != Some(host));
    let row = |host: &Host| vec![format!("  {host}"), plan.bundle_path(host).display().to_string()];
    say(
        "\nCopy each bundle to its machine, and run `pintle install BUNDLE` there as root, one machine after the other:",
    )?;
    say(terminal::columns(&Vec::from_iter(hosts.into_iter().map(row))).join("\n"))?;
    say(format!("\nThen try: kubectl --kubeconfig {} get namespaces", plan.path(plan::KUBECONFIG).display()))
}

/// 32 random bytes in base64.
fn random_text() -> Result<String, Failure> {
    let mut bytes = [0; 32];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| failed("the system has no random numbers"))?;
    Ok(base64::encode(&bytes))
}
