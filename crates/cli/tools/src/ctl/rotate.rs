//! `snapshot rotate`: backups on a schedule, without a shell.
//!
//! Nobody watches such a run, so it never lets a stale or incomplete backup, or one with a lower revision, push out a
//! good one.

use super::cluster::Cluster;
use super::print::outln;
use super::snapshot;
use pintle_command::clock;
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::make_directory;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::path::{Path, PathBuf};
use time::OffsetDateTime;

/// Name of a backup up to its revision, with `0` for any digit. Names sort by time.
const PREFIX_PATTERN: &str = "backup-00000000T000000Z-";
/// Takes a backup out of the rotation.
const AHEAD_PREFIX: &str = "ahead-";
const HELP: &str = "choose a writable directory with enough free space";

/// Flags of `snapshot rotate`.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct SnapshotRotateArgs {
    /// Directory of the backups of one cluster; created if missing
    #[arg(value_name = "DIR", value_parser = pintle_command::output_path::parse)]
    directory: PathBuf,
    /// Number of backups to keep, including the new one
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..))]
    keep: u16,
}

/// Saves a backup under the current time and revision, deletes the oldest ones, and prints those that remain.
pub(super) async fn run(cluster: &Cluster, args: &SnapshotRotateArgs) -> Result<(), Failure> {
    let directory = &args.directory;
    make_directory(directory, HELP)?;
    let _lock = lock(directory)?;

    // A killed run leaves its file behind, and no later one has the same name.
    let names = file_names(directory)?;
    for part in names.iter().filter(|name| name.strip_suffix(".part").and_then(revision_of).is_some()) {
        delete(&directory.join(part))?;
    }

    // A member that is cut off from the majority would send the same old data for ever.
    let (connection, revision) = cluster.connect_current().await.map_err(|errors| {
        failed(format!(
            "no member serves a linearizable read; no backup was saved or deleted\n{errors}\n\
             help: check --endpoints; without a majority, `pintle ctl snapshot save` saves what one member has"
        ))
    })?;
    let new = backup_name(clock::now(), revision);
    snapshot::save_from(connection, &directory.join(&new)).await?;

    // The new backup stays also if the clock has gone back.
    let earlier = names.iter().filter(|name| revision_of(name).is_some() && **name != new);
    // The revision of a cluster never decreases. If it was lost and began again without data, only these are left.
    let (ahead, mut rotated): (Vec<_>, Vec<_>) = earlier.partition(|name| revision_of(name) > Some(revision));
    for name in ahead {
        take_out_of_rotation(directory, name, revision)?;
    }

    // The time in a name may be from a wrong clock, so it only orders backups of the same revision.
    rotated.sort_by_key(|name| revision_of(name));
    let excess = rotated.len().saturating_sub(usize::from(args.keep) - 1);
    let (expired, kept) = rotated.split_at(excess);
    for name in expired {
        delete(&directory.join(name))?;
    }

    outln!("Backups in {}:", directory.display());
    let names = file_names(directory)?;
    let ahead = names.iter().filter(|name| name.strip_prefix(AHEAD_PREFIX).and_then(revision_of).is_some());
    for name in ahead.chain(kept.iter().copied()) {
        outln!("  {name}");
    }
    outln!("  {new}");
    Ok(())
}

/// Renames a backup, because the revision of the cluster may catch up with it.
fn take_out_of_rotation(directory: &Path, name: &str, revision: i64) -> Result<(), Failure> {
    let path = directory.join(name);
    let new_name = format!("{AHEAD_PREFIX}{name}");
    fs::rename(&path, directory.join(&new_name)).map_err(|error| Failure::file(&path, &error, HELP))?;

    errln!(
        "warning: {name} has a higher revision than the cluster ({revision}); it is now {new_name}, and is never \
         deleted\nhelp: if the cluster has lost its data, restore it; otherwise delete it"
    );
    Ok(())
}

/// Excludes other runs, until the file is closed.
fn lock(directory: &Path) -> Result<File, Failure> {
    let path = directory.join(".lock");
    let file = OpenOptions::new().create(true).truncate(false).write(true).open(&path);
    let file = file.map_err(|error| Failure::file(&path, &error, HELP))?;

    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(failed(format!(
            "another backup is being saved in {}\nhelp: wait until it has ended",
            directory.display()
        ))),
        Err(TryLockError::Error(error)) => {
            Err(Failure::file(&path, &error, "choose a directory on a file system with locks"))
        }
    }
}

/// Sorted names in a directory. Those that are not UTF-8 are no backups, and are left out.
fn file_names(directory: &Path) -> Result<Vec<String>, Failure> {
    let unreadable = |error| Failure::file(directory, &error, HELP);
    let mut names = Vec::new();
    for entry in fs::read_dir(directory).map_err(unreadable)? {
        if let Ok(name) = entry.map_err(unreadable)?.file_name().into_string() {
            names.push(name);
        }
    }

    names.sort();
    Ok(names)
}

fn delete(path: &Path) -> Result<(), Failure> {
    fs::remove_file(path).map_err(|error| Failure::file(path, &error, "delete it, or move it elsewhere"))?;
    outln!("Deleted {}", path.display());
    Ok(())
}

fn backup_name(time: OffsetDateTime, revision: i64) -> String {
    let (year, month, day) = time.to_calendar_date();
    let (hour, minute, second) = time.to_hms();
    format!("backup-{year:04}{:02}{day:02}T{hour:02}{minute:02}{second:02}Z-{revision}.db", u8::from(month))
}

/// Revision in the name of a backup; none for any other name.
fn revision_of(name: &str) -> Option<i64> {
    let (prefix, revision) = name.strip_suffix(".db")?.split_at_checked(PREFIX_PATTERN.len())?;
    let matches = |(byte, pattern): (u8, u8)| byte == pattern || (pattern == b'0' && byte.is_ascii_digit());
    if !prefix.bytes().zip(PREFIX_PATTERN.bytes()).all(matches) {
        return None;
    }
    revision.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_generated_names_are_backups() {
        let name = backup_name(OffsetDateTime::from_unix_timestamp(1_767_323_045).unwrap(), 81_520);
        assert_eq!(name, "backup-20260102T030405Z-81520.db");
        assert_eq!(revision_of(&name), Some(81_520));

        for other in [
            "backup.db",
            "backup-20260102T030405Z-81520.db.gz",
            "backup-20260102T030405Z-81520-good.db",
            "backup-before-upgradeXX-2.db",
            ".lock",
        ] {
            assert_eq!(revision_of(other), None, "{other}");
        }
    }
}
