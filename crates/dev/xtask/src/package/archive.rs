//! Release archive for systems without a package: programs, deployment files, the Helm chart and documentation.

use super::file_tree::{FileTree, gzip};
use super::image::ALIASES;
use super::release::Release;
use crate::failure::Failure;
use crate::file::{entries, read};
use std::path::Path;

/// Builds the archive. Everything is in one directory.
///
/// # Errors
/// If a file can't be read.
pub(super) fn archive(release: &Release) -> Result<Vec<u8>, Failure> {
    let mut tree = FileTree::default();
    for program in &release.programs {
        tree.file(&format!("bin/{}", program.name), 0o755, program.content.clone());
    }
    for alias in ALIASES {
        tree.link(&format!("bin/{alias}"), "pintle");
    }
    for file in ["CHANGELOG.md", "README.md", "SECURITY.md", "benches/README.md"] {
        tree.file(file, 0o644, read(Path::new(file))?);
    }

    release.add_licenses(&mut tree, "");
    for directory in ["deploy", "docs", "helm"] {
        add_directory(&mut tree, Path::new(directory))?;
    }

    let prefix = format!("pintle-{}-linux-{}/", release.version, release.architecture);
    Ok(gzip(&tree.tar(&prefix, release.time)))
}

/// Adds all files below a directory, except certificates that somebody has created there. A symbolic link
/// becomes a copy, so that the chart also works without the other directories.
fn add_directory(tree: &mut FileTree, directory: &Path) -> Result<(), Failure> {
    for path in entries(directory)? {
        if path.ends_with("pki") || path.ends_with("admin.conf") {
            continue;
        }
        if path.is_dir() {
            add_directory(tree, &path)?;
        } else {
            let mode = if path.extension().is_some_and(|end| end == "sh") { 0o755 } else { 0o644 };
            tree.file(&path.to_string_lossy(), mode, read(&path)?);
        }
    }
    Ok(())
}
