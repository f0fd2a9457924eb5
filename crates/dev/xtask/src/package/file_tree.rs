//! Files of a package in memory: sorted, with fixed times and owners. They are packed with tar and gzip.

use crate::Outcome;
use crate::file::write;
use flate2::{Compression, GzBuilder};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use tar::{Builder, EntryType, Header};

/// Files, links and directories by their path, without a slash at the beginning.
#[derive(Default)]
pub(super) struct FileTree(BTreeMap<String, Entry>);

struct Entry {
    content: Content,
    mode: u32,
    /// Numeric user and group.
    owner: u64,
}

enum Content {
    File(Vec<u8>),
    /// Target of a symbolic link.
    Link(String),
    Directory,
}

impl FileTree {
    /// Adds a file that belongs to root, and the directories above it.
    pub(super) fn file(&mut self, path: &str, mode: u32, content: impl Into<Vec<u8>>) {
        self.add(path, Entry { content: Content::File(content.into()), mode, owner: 0 });
    }

    /// Adds a symbolic link.
    pub(super) fn link(&mut self, path: &str, target: &str) {
        self.add(path, Entry { content: Content::Link(target.to_owned()), mode: 0o777, owner: 0 });
    }

    /// Adds a directory with this owner.
    pub(super) fn directory(&mut self, path: &str, mode: u32, owner: u64) {
        self.add(path, Entry { content: Content::Directory, mode, owner });
    }

    fn add(&mut self, path: &str, entry: Entry) {
        for (end, _) in path.match_indices('/') {
            let directory = Entry { content: Content::Directory, mode: 0o755, owner: 0 };
            self.0.entry(path[..end].to_owned()).or_insert(directory);
        }
        self.0.insert(path.to_owned(), entry);
    }

    /// Paths of all files.
    pub(super) fn files(&self) -> impl Iterator<Item = &str> {
        let files = self.0.iter().filter(|(_, entry)| matches!(entry.content, Content::File(_)));
        files.map(|(path, _)| path.as_str())
    }

    /// Size of all files in bytes.
    pub(super) fn size(&self) -> usize {
        let size =
            |entry: &Entry| if let Content::File(content) = &entry.content { content.len() } else { 0 };
        self.0.values().map(size).sum()
    }

    /// Packs everything into a tar archive. `prefix` precedes each path.
    pub(super) fn tar(&self, prefix: &str, time: u64) -> Vec<u8> {
        let mut archive = Builder::new(Vec::with_capacity(self.size() + (1 << 20)));
        for (path, Entry { content, mode, owner }) in &self.0 {
            let (kind, end, data): (_, _, &[u8]) = match content {
                Content::File(data) => (EntryType::Regular, "", data),
                Content::Link(_) => (EntryType::Symlink, "", &[]),
                Content::Directory => (EntryType::Directory, "/", &[]),
            };

            let mut header = Header::new_gnu();
            header.set_entry_type(kind);
            header.set_mode(*mode);
            header.set_uid(*owner);
            header.set_gid(*owner);
            header.set_mtime(time);
            header.set_size(data.len() as u64);

            // Not `set_path`, which removes the `./` of Debian packages.
            copy(&format!("{prefix}{path}{end}"), &mut header.as_old_mut().name);
            if let Content::Link(target) = content {
                copy(target, &mut header.as_old_mut().linkname);
            }
            header.set_cksum();
            archive.append(&header, data).expect("writing to memory does not fail");
        }
        archive.into_inner().expect("writing to memory does not fail")
    }

    /// Writes all files below a directory.
    ///
    /// # Errors
    /// If a file can't be written.
    pub(super) fn write_to(&self, directory: &Path) -> Outcome {
        for (path, entry) in &self.0 {
            if let Content::File(content) = &entry.content {
                write(&directory.join(path), content)?;
            }
        }
        Ok(())
    }
}

/// Copies a path to a field of a header.
fn copy(path: &str, field: &mut [u8; 100]) {
    assert!(path.len() <= field.len(), "{path} is too long for a package");
    field[..path.len()].copy_from_slice(path.as_bytes());
}

/// Size in bytes above which the best compression takes too long: for the program it saves 1 %.
const LARGE: usize = 1 << 20;

/// Compresses with gzip. The result contains neither a time nor a file name.
pub(super) fn gzip(content: &[u8]) -> Vec<u8> {
    let level = if content.len() > LARGE { Compression::default() } else { Compression::best() };
    let mut encoder = GzBuilder::new().write(Vec::new(), level);
    let written = encoder.write_all(content).and_then(|()| encoder.finish());
    written.expect("writing to memory does not fail")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archives_do_not_depend_on_the_order_of_additions() {
        let mut tree = FileTree::default();
        tree.file("usr/bin/a", 0o755, "a");
        tree.link("usr/bin/b", "a");
        tree.directory("var/lib/a", 0o700, 7);

        let mut other = FileTree::default();
        other.directory("var/lib/a", 0o700, 7);
        other.link("usr/bin/b", "a");
        other.file("usr/bin/a", 0o755, "a");
        assert_eq!(tree.tar("./", 9), other.tar("./", 9));

        let archive = tree.tar("./", 9);
        let mut archive = tar::Archive::new(archive.as_slice());
        let entries: Vec<_> = archive.entries().unwrap().map(Result::unwrap).collect();
        let listing = entries.iter().map(|entry| {
            let header = entry.header();
            let path = String::from_utf8(entry.path_bytes().into_owned()).unwrap();
            let [uid, mtime] = [header.uid(), header.mtime()].map(Result::unwrap);
            format!("{path} {:o} {uid} {mtime}", header.mode().unwrap())
        });

        let expected = [
            "./usr/ 755 0 9",
            "./usr/bin/ 755 0 9",
            "./usr/bin/a 755 0 9",
            "./usr/bin/b 777 0 9",
            "./var/ 755 0 9",
            "./var/lib/ 755 0 9",
            "./var/lib/a/ 700 7 9",
        ];
        assert_eq!(listing.collect::<Vec<_>>(), expected);
    }
}
