//! Summaries say which files have a key, or any key of a directory, so that a reader skips the others.
//!
//! A summary describes 16 children. On level 1 these are segments, or the parts of a snapshot. On each higher level
//! they are summaries of the level below, so a summary of level 4 covers 65,536 segments. A search for a quiet
//! namespace in a week of segments therefore reads a few dozen summaries.
//!
//! ```text
//! summary     zstd of: unknown children u16 | 16 x (revision u64 | time i64) | directory | ...
//! directory   [name] | children u16 | [ key hash u32 | children u16 | ... ]
//! ```
//! The directory of `/registry/secrets/shop/db` is `/registry/secrets/shop/`. A summary is only a shortcut: if it is
//! missing or damaged, the reader looks at all its children.

use crate::format::{Record, compress_bytes, decompress, key_hash, put_section, take_section};
use crate::manifest::Position;
use crate::time::Timestamp;
use bytes::{Buf, BufMut, Bytes};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::RangeInclusive;

/// Number of children of a summary. It is part of the format.
pub(crate) const FAN_OUT: u64 = 16;
/// The highest level. It is part of the format.
pub(crate) const LEVELS: u32 = 4;
/// Most keys that are listed for one directory. A search for a key in a larger one only uses the directory.
const KEYS_MAX: usize = 100_000;
/// Most directories in a summary. A child that would add more counts as unknown.
const DIRECTORIES_MAX: usize = 500_000;
/// Size of a key hash with its children, in bytes.
const ENTRY_BYTES: usize = 6;

/// The keys that a reader wants.
#[derive(Clone, Copy)]
pub enum Selection<'a> {
    /// All keys.
    All,
    /// Exactly these keys.
    Keys(&'a BTreeSet<Bytes>),
    /// The keys of each directory that the function accepts, and these single keys. A directory ends with a slash.
    Directories(&'a (dyn Fn(&[u8]) -> bool + Sync), &'a BTreeSet<Bytes>),
}

impl Selection<'_> {
    /// Whether the key is wanted.
    pub fn contains(&self, key: &[u8]) -> bool {
        match self {
            Selection::All => true,
            Selection::Keys(keys) => keys.contains(key),
            Selection::Directories(is_wanted, keys) => is_wanted(directory_of(key)) || keys.contains(key),
        }
    }
}

impl std::fmt::Debug for Selection<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Selection")
    }
}

fn directory_of(key: &[u8]) -> &[u8] {
    let length = key.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1);
    &key[..length]
}

/// A node of the tree of summaries. On level 0 it is the segment with this number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Node {
    pub(crate) level: u32,
    pub(crate) number: u64,
}

impl Node {
    /// The node of a level that covers a segment.
    pub(crate) fn covering(level: u32, sequence: u64) -> Node {
        Node { level, number: sequence / FAN_OUT.pow(level) }
    }

    /// Numbers of the segments that it covers.
    pub(crate) fn sequences(self) -> RangeInclusive<u64> {
        let size = FAN_OUT.pow(self.level);
        let first = self.number.saturating_mul(size);
        first..=first.saturating_add(size - 1)
    }

    pub(crate) fn children(self) -> impl DoubleEndedIterator<Item = Node> {
        let first = self.number * FAN_OUT;
        (first..first + FAN_OUT).map(move |number| Node { level: self.level - 1, number })
    }
}

/// A set of the children of one summary. A child is named by its own number, such as that of a segment.
#[derive(Clone, Copy, Default)]
pub(crate) struct Children(u16);

impl Children {
    pub(crate) const ALL: Children = Children(u16::MAX);

    fn insert(&mut self, child: u64) {
        self.0 |= 1 << (child % FAN_OUT);
    }

    pub(crate) fn contains(self, child: u64) -> bool {
        self.0 & (1 << (child % FAN_OUT)) != 0
    }
}

/// Revision and time with which a child ends. The revision is 0 if it is unknown.
type End = (u64, Timestamp);

/// A summary that was read from a file.
pub(crate) struct Summary {
    /// Children that could not be read, and so may have any key.
    unknown: Children,
    ends: [End; FAN_OUT as usize],
    directories: BTreeMap<Bytes, Directory>,
    /// Size in memory, in bytes.
    pub(crate) size: usize,
}

struct Directory {
    children: Children,
    /// Entries in the order of their hashes. It is empty if the keys are not listed.
    keys: Bytes,
}

impl Directory {
    fn entries(&self) -> &[[u8; ENTRY_BYTES]] {
        self.keys.as_chunks().0
    }

    fn children_with(&self, key: &[u8]) -> Children {
        if self.keys.is_empty() {
            return self.children;
        }
        let found = self.entries().binary_search_by_key(&key_hash(key), entry_hash);
        found.map_or(Children(0), |index| entry_children(&self.entries()[index]))
    }
}

fn entry_hash(entry: &[u8; ENTRY_BYTES]) -> u32 {
    u32::from_le_bytes([entry[0], entry[1], entry[2], entry[3]])
}

fn entry_children(entry: &[u8; ENTRY_BYTES]) -> Children {
    Children(u16::from_le_bytes([entry[4], entry[5]]))
}

impl Summary {
    /// The children that may have a selected key.
    pub(crate) fn children_with(&self, selection: Selection<'_>) -> Children {
        let mut found = self.unknown;
        match selection {
            Selection::All => return Children::ALL,
            Selection::Keys(keys) => {
                for key in keys {
                    if let Some(directory) = self.directories.get(directory_of(key)) {
                        found.0 |= directory.children_with(key).0;
                    }
                }
            }
            Selection::Directories(is_wanted, keys) => {
                found = self.children_with(Selection::Keys(keys));
                for (name, directory) in &self.directories {
                    if is_wanted(name) {
                        found.0 |= directory.children.0;
                    }
                }
            }
        }
        found
    }

    /// The known ends of the children, in order. `node` is the node of this summary.
    pub(crate) fn ends(&self, node: Node) -> impl Iterator<Item = Position> {
        let position = |(child, (revision, time)): (Node, End)| Position {
            revision,
            time,
            sequence: *child.sequences().end(),
        };
        node.children().zip(self.ends).map(position).filter(|end| end.revision > 0)
    }

    pub(crate) fn decode(content: &[u8]) -> Option<Summary> {
        let mut plain = Bytes::from(decompress(content)?);
        let size = plain.len();
        let unknown = Children(plain.try_get_u16_le().ok()?);

        let mut ends = [End::default(); FAN_OUT as usize];
        for end in &mut ends {
            *end = (plain.try_get_u64_le().ok()?, Timestamp(plain.try_get_i64_le().ok()?));
        }

        let mut directories = BTreeMap::new();
        while !plain.is_empty() {
            let name = take_section(&mut plain)?;
            let children = Children(plain.try_get_u16_le().ok()?);
            directories.insert(name, Directory { children, keys: take_section(&mut plain)? });
        }
        Some(Summary { unknown, ends, directories, size })
    }
}

/// Collects the children of a new summary.
#[derive(Default)]
pub(crate) struct SummaryBuilder {
    unknown: Children,
    ends: [End; FAN_OUT as usize],
    directories: BTreeMap<Vec<u8>, DirectoryBuilder>,
}

#[derive(Default)]
struct DirectoryBuilder {
    children: Children,
    keys: BTreeMap<u32, Children>,
    is_unlisted: bool,
}

impl DirectoryBuilder {
    fn add_key(&mut self, child: u64, hash: u32) {
        if self.keys.len() >= KEYS_MAX {
            self.stop_listing();
        }
        if !self.is_unlisted {
            self.keys.entry(hash).or_default().insert(child);
        }
    }

    fn stop_listing(&mut self) {
        self.is_unlisted = true;
        self.keys.clear();
    }
}

impl SummaryBuilder {
    pub(crate) fn add_records(&mut self, child: u64, records: &[Record]) {
        for record in records {
            let Some(directory) = self.directory(child, directory_of(&record.key)) else { continue };

            // Keys with a storage lease are Events. Each has a new name, so they would fill most of a summary.
            if record.lease != 0 {
                directory.stop_listing();
            }
            directory.add_key(child, key_hash(&record.key));
        }
    }

    pub(crate) fn add_summary(&mut self, child: Node, summary: &Summary) {
        if summary.unknown.0 != 0 {
            self.add_unknown(child.number);
        }
        self.ends[(child.number % FAN_OUT) as usize] = summary.ends[FAN_OUT as usize - 1];

        for (name, listed) in &summary.directories {
            let Some(directory) = self.directory(child.number, name) else { continue };
            if listed.keys.is_empty() {
                directory.stop_listing();
            }
            for entry in listed.entries() {
                directory.add_key(child.number, entry_hash(entry));
            }
        }
    }

    pub(crate) fn add_unknown(&mut self, child: u64) {
        self.unknown.insert(child);
    }

    /// Records the end of a segment.
    pub(crate) fn set_end(&mut self, end: Position) {
        self.ends[(end.sequence % FAN_OUT) as usize] = (end.revision, end.time);
    }

    /// Records that a child has a directory. Returns `None` if there is no room for it.
    fn directory(&mut self, child: u64, name: &[u8]) -> Option<&mut DirectoryBuilder> {
        if !self.directories.contains_key(name) {
            if self.directories.len() >= DIRECTORIES_MAX {
                self.add_unknown(child);
                return None;
            }
            self.directories.insert(name.to_vec(), DirectoryBuilder::default());
        }

        let directory = self.directories.get_mut(name)?;
        directory.children.insert(child);
        Some(directory)
    }

    pub(crate) fn encode(&self) -> io::Result<Vec<u8>> {
        let mut plain = Vec::new();
        plain.put_u16_le(self.unknown.0);
        for (revision, time) in self.ends {
            plain.put_u64_le(revision);
            plain.put_i64_le(time.0);
        }

        for (name, directory) in &self.directories {
            let mut entries = Vec::with_capacity(directory.keys.len() * ENTRY_BYTES);
            for (hash, children) in &directory.keys {
                entries.put_u32_le(*hash);
                entries.put_u16_le(children.0);
            }

            put_section(&mut plain, name);
            plain.put_u16_le(directory.children.0);
            put_section(&mut plain, &entries);
        }
        compress_bytes(&plain)
    }
}
