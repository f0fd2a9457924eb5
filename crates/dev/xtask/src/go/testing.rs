//! A tiny checkout for tests, with one made-up API group.

use super::Checkout;
use std::fs;
use std::path::Path;
use tempfile::TempDir;

/// Files, each after a line `-- PATH --`.
const FILES: &str = include_str!("testdata/checkout.txt");

/// Copy of the files in a temporary directory.
pub(crate) struct Tree(TempDir);

impl Tree {
    pub(crate) fn new() -> Tree {
        let tree = Tree(TempDir::new().unwrap());
        for file in FILES.split("\n-- ").skip(1) {
            let (path, text) = file.split_once(" --\n").unwrap();
            tree.write(path, &format!("{text}\n"));
        }
        tree
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn checkout(&self) -> Checkout {
        Checkout::open(self.path()).unwrap()
    }

    pub(crate) fn write(&self, path: &str, text: &str) {
        let path = self.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Replaces the only `old` in a file, and returns its line.
    pub(crate) fn edit(&self, path: &str, old: &str, new: &str) -> usize {
        let text = fs::read_to_string(self.path().join(path)).unwrap();
        assert_eq!(text.matches(old).count(), 1, "{old} in {path}");

        self.write(path, &text.replace(old, new));
        text[..text.find(old).unwrap()].matches('\n').count() + 1
    }
}
