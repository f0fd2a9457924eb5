//! The files that a change touches, and the tests that they can affect.

use super::{ALL_TESTS, areas, tiers};
use crate::failure::Failure;
use crate::program;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// What differs between the work tree and a commit.
pub(super) struct Changes {
    /// Paths from the top of the repository.
    files: Vec<String>,
    /// Name and directory of each package of the workspace.
    packages: Vec<(String, PathBuf)>,
}

impl Changes {
    /// # Errors
    /// If git does not know the commit, or nothing differs: a run without a test would look like a success.
    pub(super) fn since(commit: &str) -> Result<Changes, Failure> {
        // A file that has moved counts in both places.
        let mut files =
            git(&["diff", "-z", "--name-only", "--no-renames", "--end-of-options", commit, "--"])?;
        files.extend(git(&["ls-files", "-z", "--others", "--exclude-standard"])?);
        if files.is_empty() {
            return Err(Failure::Found(format!(
                "no file differs from {commit}\n\
                 help: `cargo verify --since HEAD~1` checks the last commit, and `cargo verify --all` everything"
            )));
        }

        println!("{} files differ from {commit}", files.len());
        Ok(Changes { files, packages: packages()? })
    }

    pub(super) fn files(&self) -> &[String] {
        &self.files
    }

    /// A filter of nextest: the tests of the changed packages and of those that depend on them, and the tests of
    /// the whole program in the areas of the files.
    pub(super) fn affected_tests(&self) -> String {
        let mut terms = BTreeSet::new();
        for file in &self.files {
            // Tests read documents and manifests, and cargo does not know which.
            let dependents =
                self.package_of(file).map_or(ALL_TESTS.to_owned(), |name| format!("rdeps(={name})"));
            terms.insert(format!("({dependents} - ({}))", tiers::TESTS_OF_THE_PROGRAM));
            terms.insert(format!("({})", areas::tests_of(file)));
        }
        Vec::from_iter(terms).join(" | ")
    }

    /// The innermost package whose directory has the file.
    fn package_of(&self, file: &str) -> Option<&str> {
        let around = self.packages.iter().filter(|(_, directory)| Path::new(file).starts_with(directory));
        around.max_by_key(|(_, directory)| directory.components().count()).map(|(name, _)| name.as_str())
    }
}

fn git(arguments: &[&str]) -> Result<Vec<String>, Failure> {
    let printed = program::printed(Command::new("git").args(arguments))?;
    Ok(printed.split_terminator('\0').map(str::to_owned).collect())
}

fn packages() -> Result<Vec<(String, PathBuf)>, Failure> {
    let metadata = program::cargo_metadata(&["--no-deps"])?;

    let top = metadata.text_at(&["workspace_root"]);
    let packages = metadata.items_at(&["packages"]).iter().map(|package| {
        let manifest = Path::new(package.text_at(&["manifest_path"]));
        let directory = manifest.strip_prefix(top).ok().and_then(Path::parent);
        (package.text_at(&["name"]).to_owned(), directory.expect("a member is in the workspace").to_owned())
    });
    Ok(packages.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn affected_by(file: &str) -> String {
        let packages = [("pintle-chaos", "chaos"), ("pintle-simulation", "chaos/simulation")];
        let packages = packages.map(|(name, directory)| (name.to_owned(), directory.into())).to_vec();
        Changes { files: vec![file.to_owned()], packages }.affected_tests()
    }

    #[test]
    fn file_belongs_to_the_innermost_package() {
        assert!(affected_by("chaos/src/run.rs").contains("rdeps(=pintle-chaos)"));

        let filter = affected_by("chaos/simulation/src/lib.rs");
        assert!(filter.contains("rdeps(=pintle-simulation)") && !filter.contains("pintle-chaos"), "{filter}");
    }

    #[test]
    fn file_outside_of_all_packages_can_affect_each() {
        assert!(affected_by("chaos.md").contains("(all() - "));
    }
}
