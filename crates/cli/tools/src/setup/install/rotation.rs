//! The second half of a change of the keys for Secrets. A server writes with a new key only when all servers can read it.

use super::others::{self, encryption_hash};
use super::plan::Plan;
use crate::setup::changes::{Changes, Readers, say};
use crate::setup::host::{Host, listed};
use crate::setup::layout::ENCRYPTION;
use pintle_command::failure::Failure;
use pintle_command::terminal::spinner;
use pintle_telemetry::ConfigReloads;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn finish(plan: &Plan<'_>, time_limit: Duration) -> Result<(), Failure> {
    let Some(staged) = &plan.staged_keys else { return Ok(()) };
    let bundle = plan.bundle;
    let wanted = &bundle.files[ENCRYPTION];
    if bundle.machines.len() > 1 {
        say(
            "This machine can read the new key for Secrets. Install the other bundles now, while this command waits.",
        )?;
    }
    wait_until_loaded(plan, &bundle.machines, &[staged, wanted], time_limit).await?;

    let mut changes = Changes::default();
    changes.set(plan.places.of(ENCRYPTION), wanted, Readers::Servers)?;
    changes.apply(0o755, None)?;
    wait_until_loaded(plan, std::slice::from_ref(&bundle.host), &[wanted], time_limit).await?;

    say("This machine writes with the new key. When all machines do, encrypt the stored Secrets with it:\n  \
         pintle encryption rewrite --kubeconfig cluster/admin.conf")
}

/// Waits until each of the API servers has loaded one of the files.
async fn wait_until_loaded(
    plan: &Plan<'_>,
    hosts: &[Host],
    files: &[&String],
    time_limit: Duration,
) -> Result<(), Failure> {
    let spinner = spinner("waiting");
    let hashes = Vec::from_iter(files.iter().map(|text| ConfigReloads::hash(text.as_bytes())));
    let deadline = Instant::now() + time_limit;
    let mut behind = Vec::from_iter(hosts);
    loop {
        let pages = others::apiserver_metrics(plan.bundle, behind.iter().copied()).await?;
        let has_loaded = |host: &Host| {
            pages
                .get(host)
                .and_then(|page| encryption_hash(page))
                .is_some_and(|hash| hashes.iter().any(|own| own == hash))
        };
        behind.retain(|host| !has_loaded(host));
        if behind.is_empty() {
            return Ok(());
        }

        if Instant::now() >= deadline {
            return Err(Failure::with_help(
                format!(
                    "the API servers on {} have not loaded the new {ENCRYPTION} after {time_limit:?}",
                    listed(behind)
                ),
                "all servers can still read all Secrets. Install the newest bundles there, or read their logs, and repeat this command. \
                 A machine that is lost must first go, with `pintle init --remove`",
            ));
        }
        spinner.set_message(format!("waiting for {}", listed(behind.iter().copied())));
        sleep(POLL_INTERVAL).await;
    }
}
