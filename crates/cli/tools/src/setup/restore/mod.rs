//! `pintle restore`: replaces the data of a machine that `pintle install` has set up.
//!
//! ```text
//! snapshot or history > checks (cluster, keys) > new data beside the old > stop, swap, start > wait for the others
//! ```
//!
//! The machines need no common step. The restored members have new IDs, so they and the old ones reject each other, and
//! the old cluster has lost its majority when the new one gets it. The API servers follow the majority by themselves.

mod checks;
mod data;
mod servers;

use super::changes::{create_directory, lock, say};
use super::host::listed;
use super::install::{Places, check_root, installed};
use super::layout::ARCHIVE_KEY;
use crate::ctl::{ScratchDir, save_moment};
use clap::Args;
use pintle_archive::{Keys, Timestamp};
use pintle_command::failure::{Failure, failed};
use pintle_command::{clock, go_syntax, runtime};
use servers::Servers;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle restore backup.db --dry-run
  pintle restore --to-time '10m ago'
  pintle restore --to-time '3d ago' --from /var/lib/pintle/archive

Run it as root on one machine. It prints the command for the other machines, and
waits for them. All later writes are lost, but the old data stays on the disk.";

/// Where a moment of history is saved for the other machines.
const SAVED: &str = "/var/lib/pintle/restore";

/// Arguments of `pintle restore`.
#[derive(Debug, Args)]
pub struct RestoreArgs {
    /// Snapshot of this cluster, from `pintle ctl snapshot save` or etcdctl
    #[arg(value_name = "SNAPSHOT", required_unless_present_any = ["to_time", "from"], conflicts_with_all = ["to_time", "from"])]
    snapshot: Option<PathBuf>,
    /// Time to restore: 2026-12-28T03:00:00Z, the local '2026-12-28 03:00', the most recent 03:00, or '10m ago'
    #[arg(long, value_name = "TIME", value_parser = Timestamp::parse)]
    to_time: Option<Timestamp>,
    /// Directory or s3:// URL of the backups, in place of this member's history; without --to-time, their last moment
    #[arg(long, value_name = "URL")]
    from: Option<String>,
    /// The restore that another machine has begun, or that was interrupted, as that run has printed it
    #[arg(long, value_name = "NUMBER", requires = "snapshot", conflicts_with_all = ["to_time", "from"])]
    id: Option<u64>,
    /// Check the snapshot and its keys, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// How long to wait for a majority of the machines
    #[arg(long, value_name = "DURATION", default_value = "30m", value_parser = go_syntax::duration)]
    timeout: Duration,
}

/// Restores this machine, and prints the next step.
///
/// # Errors
/// If the snapshot is damaged, is of another cluster or needs a missing key, in which case nothing has changed.
pub fn run(args: &RestoreArgs) -> Result<(), Failure> {
    runtime::block_on_multi_thread(restore(args))
}

async fn restore(args: &RestoreArgs) -> Result<(), Failure> {
    check_root()?;
    let _lock = lock(Path::new("/etc"))?;
    let root = Path::new("/");
    let Some(record) = installed(root)? else {
        let help = "first run `pintle install BUNDLE --no-start`. For other installations, see docs/operations/backup.md";
        return Err(Failure::with_help("`pintle install` has not set up this machine", help));
    };
    let places = Places { root, installation: &record.installation };
    let servers = Servers::of(&record, places)?;
    let id = args.id.unwrap_or_else(|| clock::now().unix_timestamp().unsigned_abs());

    let (mut snapshot, _scratch) = match &args.snapshot {
        Some(path) => (path.clone(), None),
        None => {
            create_directory(Path::new(SAVED), 0o755)
                .map_err(|error| Failure::file(Path::new(SAVED), &error, "check the disk"))?;
            let scratch = ScratchDir::make(Path::new(SAVED))?;
            (save_history(args, places, &servers.data, scratch.path()).await?, Some(scratch))
        }
    };
    let revision = checks::check(&snapshot, &record, places).await?;
    say(format!("The snapshot has revision {revision} of this cluster, and this machine has all its keys."))?;
    if args.dry_run {
        return say(format!(
            "would stop the member, move its data aside in {}, and start it with the snapshot",
            servers.data.display()
        ));
    }

    if args.snapshot.is_none() {
        let kept = Path::new(SAVED).join(format!("revision-{revision}.db"));
        let moved = fs::set_permissions(&snapshot, Permissions::from_mode(0o600))
            .and_then(|()| fs::rename(&snapshot, &kept));
        moved.map_err(|error| Failure::file(&kept, &error, "check the disk"))?;
        snapshot = kept;
    }
    let path = snapshot.display().to_string();
    let command = format!("pintle restore {} --id {id}", shlex::try_quote(&path).map_err(failed)?);
    say(format!("If this run is interrupted, continue it with:\n  {command}"))?;

    if !data::is_restored(&servers.data, id)? {
        data::stage(&snapshot, &servers.data, &record, id)?;
        servers.stop_member(args.timeout).await?;
        let old = data::swap(&servers.data, id)?;
        say(format!(
            "The old data is in {}. It has all Secrets, so delete it when you no longer need it.",
            old.display()
        ))?;
    }
    servers.start_member()?;

    if args.id.is_none() && record.machines.len() > 1 {
        say(format!("Now copy {path} to {}, and run that command there too.", listed(record.others())))?;
    }
    servers.wait_for_majority(args.timeout, &command).await?;
    servers.start_clients(id)
}

/// Writes the chosen moment into `directory` as a snapshot. Each machine has its own history, so all must use this file.
async fn save_history(
    args: &RestoreArgs,
    places: Places<'_>,
    data: &Path,
    directory: &Path,
) -> Result<PathBuf, Failure> {
    let history = data.join("history").display().to_string();
    let url = args.from.as_ref().unwrap_or(&history);
    // The history of a member has its key in itself, also after a restore has moved it aside.
    let own_key = Path::new(url).join("key");
    let key_file = if args.from.is_none() || own_key.is_file() { own_key } else { places.of(ARCHIVE_KEY) };

    let path = directory.join("snapshot.db");
    let saved = async { save_moment(url, Keys::read(&key_file).map_err(failed)?, args.to_time, &path).await };
    let moment = saved.await.map_err(|failure| match args.from {
        Some(_) => failure,
        None => failed(format!("{failure}\nnote: this is the history of the member; --from names the backups, which reach further")),
    })?;

    say(format!("State of {moment}"))?;
    if let Some(since) = moment.uncertain_since {
        say(format!("It may lack changes after {since}."))?;
    }
    Ok(path)
}
