//! `accept-loss`: the offline procedure for a cluster whose majority has no whole data directories.

use super::args::AcceptLossArgs;
use super::check::{describe_entry, in_scratch};
use super::print::{Format, Table, outln};
use super::progress;
use super::scratch_dir::PartFile;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::backup::{self, Accepted, BackupError, Remains, Summary};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Restores an only member in its place or, with `--save`, saves the newest of the directories as a backup.
pub(super) fn run(args: &AcceptLossArgs) -> Result<(), Failure> {
    let scratch = args.scratch.as_deref();
    match (&args.directories, &args.save) {
        (_, Some(file)) if file.symlink_metadata().is_ok() => Err(Failure::with_help(
            format!("{} exists already", file.display()),
            "choose a new file for --save",
        )),
        (directories, Some(file)) => {
            let _part = PartFile::of(file)?;
            in_scratch(scratch, |scratch| save_newest(directories, file, scratch))?
        }
        (directories, None) if directories.len() == 1 => {
            in_scratch(scratch, |scratch| restore_in_place(&directories[0], scratch))
        }
        (_, None) => Err(Failure::with_help(
            "only the directory of a cluster's only member can be restored in its place",
            "add --save FILE to save the newest directory as a backup",
        )),
    }
}

fn restore_in_place(directory: &Path, scratch: &Path) -> Result<(), BackupError> {
    let mut print = |summary: &Summary| print_table(std::slice::from_ref(summary));
    let Accepted { restored, kept } =
        backup::accept_loss(directory, scratch, &mut print, &mut progress::of_stages())?;

    outln!(
        "Restored {} keys as of revision {}. Any later writes are lost.",
        restored.records,
        restored.backed_up
    );
    outln!("The old files are in these directories; delete them once you miss nothing:");
    for directory in kept {
        outln!("  {}", directory.display());
    }
    outln!("Start the member, or the program that embeds it. --initial-cluster must name no other member.");
    Ok(())
}

/// The inner error is one of the choice of directories.
fn save_newest(
    directories: &[PathBuf],
    file: &Path,
    scratch: &Path,
) -> Result<Result<(), Failure>, BackupError> {
    let mut summaries = Vec::new();
    let mut newest: Option<Remains> = None;
    for directory in directories {
        let remains = Remains::read(directory, scratch, &mut progress::of_stages())?;
        summaries.push(remains.summary.clone());
        if newest.as_ref().is_none_or(|newest| remains.summary.last > newest.summary.last) {
            newest = Some(remains);
        }
    }
    print_table(&summaries);

    let identities = summaries.iter().filter_map(|summary| summary.identity.as_ref());
    if identities.map(|identity| identity.cluster).collect::<BTreeSet<u64>>().len() > 1 {
        let problem =
            "the directories belong to different clusters, so none is the newest; nothing was saved";
        return Ok(Err(Failure::with_help(problem, "name only the directories of one cluster")));
    }

    let Some(newest) = newest else { return Ok(Err(failed("name at least one directory"))) };
    newest.save(file)?;
    print_next_steps(&newest.summary, summaries.len(), file);
    Ok(Ok(()))
}

fn print_table(summaries: &[Summary]) {
    let mut table = Table::new(&["directory", "cluster", "whole", "last intact entry", "revision", "keys"]);
    for Summary { path, identity, flaw, last, revision, keys, .. } in summaries {
        table.row(vec![
            path.display().to_string(),
            identity
                .as_ref()
                .map_or_else(|| "unknown".to_owned(), |identity| format!("{:x}", identity.cluster)),
            if flaw.is_none() { "yes" } else { "no" }.to_owned(),
            describe_entry(*last),
            revision.to_string(),
            keys.to_string(),
        ]);
    }
    table.print(Format::Table);

    for summary in summaries {
        if let Some(flaw) = &summary.flaw {
            outln!("{} is not whole: {flaw}", summary.path.display());
        }
    }
}

fn print_next_steps(saved: &Summary, compared: usize, file: &Path) {
    outln!("Saved {} at {}. No data directory was changed.", saved.path.display(), file.display());
    if compared < saved.members.len() {
        outln!(
            "The cluster has {} members. Use the backup of the one whose last intact entry has the highest term, and then index.",
            saved.members.len()
        );
    }

    let urls = saved
        .members
        .values()
        .flat_map(|member| member.peer_urls.iter().map(|url| format!("{}={url}", member.name)));
    outln!("\nKeep all members stopped, and restore each of them from this backup:");
    outln!("  pintle ctl snapshot restore {} --data-dir NEW_DIR \\", file.display());
    outln!("      --name NAME --initial-advertise-peer-urls PEER_URL \\");
    outln!("      --initial-cluster {}", urls.collect::<Vec<_>>().join(","));
}
