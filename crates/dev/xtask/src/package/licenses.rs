//! The licence files that each package has: those of the crates, and those of Rust's standard library.
//!
//! cargo-about 0.9 leaves out the standard library, and the `NOTICE` files that the Apache License requires us to pass
//! on.

use super::build::rustc_print;
use super::crates::{Crate, Crates};
use super::read_lossy;
use super::system::COMMON_LICENSES;
use crate::failure::Failure;
use crate::file::read;
use crate::program::printed;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// How the names of licence files and of their directories start, in upper case.
const NAMES: [&str; 6] = ["COPYING", "COPYRIGHT", "LICENCE", "LICENSE", "NOTICE", "UNLICENSE"];

const INTRODUCTION: &str = "\
Pintle's programs are built from the following crates, unchanged, and from Rust's standard library, whose
notices are in THIRD-PARTY-RUST.html. The source code of each crate, including those under the Mozilla Public
License, is published under its name and version in cargo's default registry.

After the list come the licence files of the crates, and of the C code and the data within them.

";

/// Names and contents of the files. Without the licences of the toolchain, there are only Pintle's own.
///
/// # Errors
/// If a file can't be read, or no text is found for the licence of a crate.
pub(super) fn files(crates: &Crates, toolchain: &Toolchain) -> Result<Vec<(&'static str, Vec<u8>)>, Failure> {
    let mut files = vec![("LICENSE", read(Path::new("LICENSE"))?), ("NOTICE", read(Path::new("NOTICE"))?)];

    if toolchain.has_licenses() {
        files.push(("THIRD-PARTY-CRATES.txt", of_crates(crates, toolchain)?.into_bytes()));
        files.push(("THIRD-PARTY-RUST.html", read(&toolchain.notices)?));
    }
    Ok(files)
}

fn of_crates(crates: &Crates, toolchain: &Toolchain) -> Result<String, Failure> {
    let mut document = INTRODUCTION.to_owned();
    // Most crates have the same few texts.
    let mut origins_by_text = BTreeMap::<String, Vec<String>>::new();

    for published in crates.values().filter(|found| found.checksum.is_some()) {
        let Crate { name, version, license, repository, .. } = published;
        document += format!("{name} {version}: {license} {repository}").trim_end();
        document += "\n";

        for (origin, path) in texts(published, toolchain)? {
            let text = read_lossy(&path)?.replace('\r', "");
            origins_by_text.entry(text).or_default().push(format!("{name} {version}: {origin}\n"));
        }
    }

    // The notices of the standard library only name this licence.
    let unicode = read_lossy(&toolchain.licenses.join("Unicode-3.0.txt"))?;
    origins_by_text.entry(unicode).or_default().push("Rust's standard library: Unicode-3.0\n".to_owned());

    let mut sections: Vec<_> =
        origins_by_text.iter().map(|(text, origins)| (origins.concat(), text)).collect();
    sections.sort();

    let rule = "=".repeat(80);
    for (origins, text) in sections {
        document += &format!("\n{rule}\n{origins}{rule}\n\n{}\n", text.trim_end());
    }
    Ok(document)
}

/// The licence files of a crate, each with a description.
fn texts(published: &Crate, toolchain: &Toolchain) -> Result<Vec<(String, PathBuf)>, Failure> {
    let files = find(&published.directory, Path::new(""))?;
    let has_its_own = files.iter().any(|file| file.iter().next().is_some_and(is_license));

    let mut texts: Vec<_> =
        files.iter().map(|file| (file.display().to_string(), published.directory.join(file))).collect();
    if !has_its_own {
        texts.extend(standard_texts(published, toolchain)?);
    }
    Ok(texts)
}

/// Licence files in a directory of a crate and below it, relative to `top`.
fn find(top: &Path, directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let path = top.join(directory);
    let failed = |error| Failure::file(&path, error);

    let mut files = Vec::new();
    for entry in fs::read_dir(&path).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let relative = directory.join(entry.file_name());

        if entry.file_type().map_err(failed)?.is_dir() {
            files.extend(find(top, &relative)?);
        } else if relative.iter().any(is_license) {
            files.push(relative);
        }
    }
    files.sort();
    Ok(files)
}

fn is_license(name: &std::ffi::OsStr) -> bool {
    let name = name.to_string_lossy().to_uppercase();
    NAMES.iter().any(|start| name.starts_with(start)) && !name.ends_with(".RS")
}

/// For a crate that was published without its licence file.
fn standard_texts(published: &Crate, toolchain: &Toolchain) -> Result<Vec<(String, PathBuf)>, Failure> {
    let Crate { name, license, authors, .. } = published;
    let authors = if authors.is_empty() { "not named".to_owned() } else { authors.join(", ") };

    let words = license.split([' ', '(', ')', '+']);
    let ids = words.filter(|word| !["", "AND", "OR", "WITH"].contains(word));

    let mut texts = Vec::new();
    for id in ids {
        let candidates = [toolchain.licenses.join(format!("{id}.txt")), Path::new(COMMON_LICENSES).join(id)];
        let Some(path) = candidates.into_iter().find(|path| path.exists()) else {
            let reason = format!("the crate {name} has no licence file, and this machine no text of {id}");
            return Err(Failure::Found(reason));
        };
        texts.push((format!("standard text of {id}; authors: {authors}"), path));
    }
    Ok(texts)
}

/// SPDX expression of the standard library's own files. Its notices also cover the crates that it contains.
pub(super) const RUST_LICENSE: &str = "(Apache-2.0 OR MIT) AND Unicode-3.0";

/// The toolchain that builds the programs.
pub(super) struct Toolchain {
    pub(super) version: String,
    /// Copyright notices of the standard library, in HTML.
    notices: PathBuf,
    /// Directory with the standard texts of licences, as `SPDX_ID.txt`.
    licenses: PathBuf,
}

impl Toolchain {
    /// # Errors
    /// If rustc fails.
    pub(super) fn find() -> Result<Toolchain, Failure> {
        let documents = Path::new(&rustc_print("sysroot")?).join("share/doc/rust");
        let notices = documents.join("COPYRIGHT-library.html");

        let version = printed(Command::new("rustc").arg("--version"))?;
        let version = version.split(' ').nth(1).unwrap_or(&version).to_owned();
        Ok(Toolchain { version, notices, licenses: documents.join("licenses") })
    }

    /// Whether it has its notices and the standard texts. Some distributions install Rust without them.
    pub(super) fn has_licenses(&self) -> bool {
        self.notices.exists()
    }
}
