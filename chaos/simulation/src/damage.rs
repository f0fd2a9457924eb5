//! Damages the files of a member in the ways in which real disks fail.

use crate::random::Random;
use pintle_fakedisk::Disk;
use pintle_raftstore::disk::{MemoryDisk, Volume};
use pintle_raftstore::files::{Files, MemoryFiles};
use pintle_raftstore::log::WITNESS_FILE;
use pintle_raftstore::node::{MEMBER_COPY, MEMBER_FILE};

/// The kind of file that is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// The last record of the log.
    LogEnd,
    /// Any part of any segment.
    Log,
    /// The witness of the log.
    Witness,
    /// A snapshot.
    Snapshot,
    /// The keys and small values of the state database, which are in sled outside a simulation.
    StateIndex,
    /// A value file of the state database.
    ValueFile,
    /// `member.json` or its copy.
    MemberFile,
}

/// What happens to the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Damage {
    /// One bit changes.
    ChangedBit,
    /// A block of 512 or 4096 bytes reads as zeros.
    ZeroedBlock,
    /// The disk has acknowledged a recent write, but has not made it.
    LostWrite,
    /// The disk has made a recent write at another place of the file.
    MisplacedWrite,
    /// The file ends early.
    CutFile,
    /// The file is gone.
    MissingFile,
    /// A sector returns an I/O error until it is written again.
    ReadError,
}

impl Target {
    /// All kinds of files.
    pub const ALL: [Target; 7] = [
        Target::LogEnd,
        Target::Log,
        Target::Witness,
        Target::Snapshot,
        Target::StateIndex,
        Target::ValueFile,
        Target::MemberFile,
    ];
}

impl Damage {
    /// All kinds of damage.
    pub const ALL: [Damage; 7] = [
        Damage::ChangedBit,
        Damage::ZeroedBlock,
        Damage::LostWrite,
        Damage::MisplacedWrite,
        Damage::CutFile,
        Damage::MissingFile,
        Damage::ReadError,
    ];
}

/// Damages a file of the disk. Returns a description, or `None` if there is no such file.
pub(crate) fn damage(disk: &Disk, target: Target, damage: Damage, random: &mut Random) -> Option<String> {
    let listed = |files: &MemoryFiles, prefix: &str, suffix: &str| {
        let mut names = files.list().unwrap_or_default();
        names.retain(|name| name.starts_with(prefix) && name.ends_with(suffix));
        (files.clone(), names)
    };

    let (files, names) = match target {
        Target::StateIndex => return damage_index(disk, &disk.volume.newest()?, damage, random),
        Target::LogEnd | Target::Log => listed(&disk.log, "", ".log"),
        Target::Witness => listed(&disk.root, WITNESS_FILE, ""),
        Target::Snapshot => listed(&disk.snapshots, "", ".snapshot"),
        Target::ValueFile => listed(&disk.volume.newest()?.value_files(), "", ""),
        Target::MemberFile => listed(&disk.root, random.choose(&[MEMBER_FILE, MEMBER_COPY]), ""),
    };

    let name = if target == Target::LogEnd { names.last() } else { random.pick(&names) }?;
    let bytes = files.bytes(name);
    let offset = match target {
        _ if bytes.is_empty() => return None,
        Target::LogEnd => {
            let last = records(&bytes).pop()?;
            last.start + random.index(last.len())
        }
        // Most of a segment may be unused.
        Target::Log if !random.one_in(8) => random.index(records(&bytes).last()?.end),
        _ => random.index(bytes.len()),
    };

    // The last write to a segment is that of its end marker.
    let write_age = if target == Target::LogEnd { 1 } else { random.index(8) };
    match damage {
        Damage::ChangedBit => files.damage(name, |bytes| bytes[offset] ^= 1 << random.below(8)),
        Damage::ZeroedBlock => {
            let size = random.choose(&[512, 4096]);
            let start = offset / size * size;
            files.damage(name, |bytes| bytes.iter_mut().skip(start).take(size).for_each(|byte| *byte = 0));
        }
        Damage::LostWrite => {
            files.lose_write(name, write_age)?;
        }
        Damage::MisplacedWrite => {
            let written = files.lose_write(name, write_age)?;
            let start = random.index(bytes.len());
            files.damage(name, |bytes| {
                bytes.iter_mut().skip(start).zip(written).for_each(|(old, new)| *old = new)
            });
        }
        Damage::CutFile => files.damage(name, |bytes| bytes.truncate(offset)),
        Damage::MissingFile => files.delete(name),
        Damage::ReadError => files.make_unreadable(name, offset),
    }
    Some(format!("{damage:?} in {name} at {offset}"))
}

/// Does to the keys and values what the damage of sled's file would.
fn damage_index(disk: &Disk, index: &MemoryDisk, damage: Damage, random: &mut Random) -> Option<String> {
    let mut keys = Vec::new();
    index.damage(|map| keys.extend(map.keys().cloned()));
    let key = random.pick(&keys)?.clone();
    let other_key = random.pick(&keys)?.clone();

    match damage {
        Damage::MissingFile => disk.volume.remove_newest().ok()?,
        Damage::ReadError => index.make_unreadable(key.clone()),
        Damage::LostWrite => index.damage(|map| map.retain(|other, _| *other != key)),
        Damage::CutFile => index.damage(|map| map.retain(|other, _| *other < key)),
        Damage::MisplacedWrite => index.damage(|map| {
            let misplaced = map[&other_key].clone();
            map.insert(key.clone(), misplaced);
        }),
        Damage::ChangedBit | Damage::ZeroedBlock => index.damage(|map| {
            let Some(value) = map.get_mut(&key) else { return };
            let offset = random.index(value.len());
            if damage == Damage::ChangedBit {
                value[offset] ^= 1 << random.below(8);
            } else {
                value[offset..].fill(0);
            }
        }),
    }
    Some(format!("{damage:?} in the state at {key:x?}"))
}

/// The positions of the records of a segment, each of which begins with its length and its checksum.
pub(crate) fn records(segment: &[u8]) -> Vec<std::ops::Range<usize>> {
    let mut records = Vec::new();
    let mut start = 0;
    while let Some(length) = segment[start..].first_chunk().map(|bytes| u32::from_le_bytes(*bytes) as usize)
        && length > 0
        && start + 8 + length <= segment.len()
    {
        records.push(start..start + 8 + length);
        start += 8 + length;
    }
    records
}
