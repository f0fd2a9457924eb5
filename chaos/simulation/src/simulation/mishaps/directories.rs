//! The shell commands of an operator, on simulated directories.

use crate::damage::records;
use pintle_fakedisk::Disk;
use pintle_raftstore::disk::Volume;
use pintle_raftstore::files::{Files, MemoryFiles};
use pintle_raftstore::node::recovery::CONSENT_FILE;
use std::collections::BTreeMap;

const INFALLIBLE: &str = "no write fails during a mishap";
/// A file that tells the directories apart. Members ignore it.
const LABEL: &str = "label";

/// What `rm` hits.
#[derive(Clone, Copy, Debug)]
pub(super) enum Deletion {
    Everything,
    /// The log, the snapshots and the state database.
    Subdirectories,
    Log,
    /// The oldest segment and the oldest value file, as a cleanup of old files finds them.
    OldFiles,
}

pub(super) const DELETIONS: [Deletion; 5] =
    [Deletion::Everything, Deletion::Everything, Deletion::Subdirectories, Deletion::Log, Deletion::OldFiles];

/// Deletes files. They stay readable where they are open.
pub(super) fn delete(disk: &Disk, deletion: Deletion) {
    match deletion {
        Deletion::Everything => {
            delete_first(&disk.root, usize::MAX);
            delete(disk, Deletion::Subdirectories);
        }
        Deletion::Subdirectories => {
            delete_first(&disk.log, usize::MAX);
            delete_state(disk);
        }
        Deletion::Log => delete_first(&disk.log, usize::MAX),
        Deletion::OldFiles => {
            delete_first(&disk.log, 1);
            if let Some(state) = disk.volume.newest() {
                delete_first(&state.value_files(), 1);
            }
        }
    }
}

/// Deletes the state, and cuts the log after the records with which a sole member has founded its cluster.
pub(super) fn keep_first_entries(disk: &Disk) {
    delete_state(disk);
    let segments = names(&disk.log);
    for later in &segments[1..] {
        disk.log.delete(later);
    }
    disk.log.damage(&segments[0], |bytes| {
        let end = records(bytes).iter().take(5).next_back().map_or(0, |record| record.end);
        bytes.truncate(end);
    });
}

/// Does what `rsync --delete` does.
pub(super) fn copy_over(from: &Disk, to: &Disk) {
    delete(to, Deletion::Everything);
    for (files, target) in contents(from).into_iter().zip([&to.root, &to.log, &to.snapshots]) {
        for (name, bytes) in files {
            write(target, &name, &bytes);
        }
    }
}

/// All files outside of the state database.
pub(super) fn contents(disk: &Disk) -> [BTreeMap<String, Vec<u8>>; 3] {
    [&disk.root, &disk.log, &disk.snapshots].map(|files| {
        let names = names(files).into_iter().filter(|name| name != LABEL);
        names.map(|name| (name.clone(), files.bytes(&name))).collect()
    })
}

/// Returns the label of a directory. A directory that has none gets the label `new`.
pub(super) fn label(disk: &Disk, new: &str) -> Vec<u8> {
    if disk.root.open(LABEL).is_err() {
        write(&disk.root, LABEL, new.as_bytes());
    }
    disk.root.bytes(LABEL)
}

/// Tells the member that its directory is lost.
pub(super) fn consent(disk: &Disk) {
    write(&disk.root, CONSENT_FILE, b"");
}

/// Changes a bit in the first record of the newest segment.
pub(super) fn damage_log(disk: &Disk) {
    if let Some(newest) = names(&disk.log).last() {
        disk.log.flip(newest, 20);
    }
}

fn delete_state(disk: &Disk) {
    delete_first(&disk.snapshots, usize::MAX);
    while let Some(state) = disk.volume.newest() {
        delete_first(&state.value_files(), usize::MAX);
        disk.volume.remove_newest().expect(INFALLIBLE);
    }
}

fn delete_first(files: &MemoryFiles, count: usize) {
    for name in names(files).iter().take(count) {
        files.delete(name);
    }
}

fn write(files: &MemoryFiles, name: &str, bytes: &[u8]) {
    let file = files.create(name, 0).expect(INFALLIBLE);
    file.write_at(bytes, 0).and_then(|()| file.sync()).and_then(|()| files.sync()).expect(INFALLIBLE);
}

/// The names of the files that a member may still read.
fn names(files: &MemoryFiles) -> Vec<String> {
    let mut names = files.list().expect("a directory in memory can be listed");
    names.retain(|name| !name.ends_with(".damaged"));
    names
}
