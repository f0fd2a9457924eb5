//! The steps that both installations share: the program, the files, and the archiver, which always runs under systemd.

use super::machine::{self, ARCHIVER, PROGRAM, systemctl};
use super::plan::Plan;
use crate::setup::changes::say;
use crate::setup::settings::history_notice;
use pintle_command::failure::Failure;
use std::path::Path;

pub(super) fn print_dry_run(plan: &Plan<'_>) -> Result<(), Failure> {
    if !Path::new(PROGRAM).exists() {
        say(format!("would create {PROGRAM}"))?;
    }
    plan.changes.report(true)?;
    if plan.staged_keys.is_some() {
        say("would wait until all API servers can read the new key for Secrets, and then write with it")?;
    }
    Ok(())
}

pub(super) fn write_files(plan: &Plan<'_>) -> Result<(), Failure> {
    if !Path::new(PROGRAM).exists() {
        machine::copy_program()?;
    }
    plan.changes.apply(0o755, Some(machine::create_user()?))?;
    plan.changes.report(false)?;
    if plan.installed.is_none() {
        say(history_notice(&plan.bundle.installation))?;
    }
    Ok(())
}

/// Also stops an archiver that an earlier bundle has started.
pub(super) fn start_archiver(plan: &Plan<'_>) -> Result<(), Failure> {
    if !plan.bundle.has_backups() {
        if plan.installed.as_ref().is_some_and(|installed| installed.has_backups()) {
            systemctl(&["disable", "--now", ARCHIVER])?;
            say("Backups are off. The existing archive stays, and no longer expires.")?;
        }
        return Ok(());
    }

    systemctl(&["daemon-reload"])?;
    if plan.restarts_archiver() {
        systemctl(&["try-restart", ARCHIVER])?;
    }
    systemctl(&["enable", "--now", ARCHIVER])
}
