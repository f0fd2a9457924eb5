//! Packages of this machine, from which the image takes shared libraries and certificates.

use super::file_tree::FileTree;
use super::read_lossy;
use crate::Outcome;
use crate::failure::Failure;
use crate::file::read;
use crate::program::{self, printed};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Debian's copyright files refer to this directory for the long licences.
pub(super) const COMMON_LICENSES: &str = "/usr/share/common-licenses";

const INTRODUCTION: &str = "\
The shared libraries and certificates of this image come from the following packages. The licences of each are
in /usr/share/doc/PACKAGE/copyright. Its distribution publishes the source code.

";

/// An installed package of Debian, or of a distribution that is based on it.
pub(super) struct SystemPackage {
    /// `ID` in os-release(5).
    pub(super) distribution: String,
    pub(super) name: String,
    pub(super) version: String,
    pub(super) architecture: String,
    /// Name of the source package.
    pub(super) source: String,
    pub(super) source_version: String,
}

pub(super) fn has_dpkg() -> bool {
    program::exists("dpkg-query", "--version")
}

/// The packages of these libraries, and that of the CA bundle. Without dpkg, none is known.
///
/// # Errors
/// If a library belongs to no package, so that its licence is unknown.
pub(super) fn packages(libraries: &BTreeSet<PathBuf>) -> Result<Vec<SystemPackage>, Failure> {
    if !has_dpkg() {
        return Ok(Vec::new());
    }

    let mut names = BTreeSet::from(["ca-certificates".to_owned()]);
    for library in libraries {
        names.insert(owner(library)?);
    }

    let distribution = distribution()?;
    names.iter().map(|name| SystemPackage::query(name, &distribution)).collect()
}

/// Adds the copyright file of each package and the licences that it refers to, at their usual paths.
///
/// # Errors
/// If a file can't be read.
pub(super) fn add_licenses(root: &mut FileTree, packages: &[SystemPackage]) -> Outcome {
    // An empty list would claim that the image has no such files.
    if packages.is_empty() {
        return Ok(());
    }

    for SystemPackage { name, .. } in packages {
        let path = format!("/usr/share/doc/{name}/copyright");
        let copyright = read_lossy(Path::new(&path))?;

        for license in common_licenses(&copyright) {
            root.file(&license[1..], 0o644, read(Path::new(license))?);
        }
        root.file(&path[1..], 0o644, copyright);
    }

    // The licence of glibc demands that its source code can be found.
    let sources: String = packages.iter().map(SystemPackage::origin).collect();
    root.file("usr/share/doc/pintle/THIRD-PARTY-SYSTEM.txt", 0o644, format!("{INTRODUCTION}{sources}"));
    Ok(())
}

impl SystemPackage {
    fn origin(&self) -> String {
        let SystemPackage { distribution, name, version, source, source_version, .. } = self;
        format!("{name} {version} of {distribution}: apt-get source {source}={source_version}\n")
    }

    fn query(name: &str, distribution: &str) -> Result<SystemPackage, Failure> {
        let format = "--showformat=${Package} ${Version} ${Architecture} ${source:Package} ${source:Version}";
        let line = printed(Command::new("dpkg-query").args(["--show", format, name]))?;

        let fields: Vec<_> = line.split(' ').map(str::to_owned).collect();
        let Ok([name, version, architecture, source, source_version]) = <[String; 5]>::try_from(fields)
        else {
            return Err(Failure::Found(format!("dpkg-query printed an unknown line for {name}: {line}")));
        };
        let distribution = distribution.to_owned();
        Ok(SystemPackage { distribution, name, version, architecture, source, source_version })
    }
}

/// Name of the package that has installed a file.
fn owner(file: &Path) -> Result<String, Failure> {
    // `/lib` is a link to `/usr/lib`, and dpkg knows a file under only one of its paths.
    let resolved = file.canonicalize().map_err(|error| Failure::file(file, error))?;
    let without_usr = Path::new("/").join(resolved.strip_prefix("/usr").unwrap_or(&resolved));

    for path in [file, &resolved, &without_usr] {
        let output = program::output(Command::new("dpkg-query").arg("--search").arg(path))?;
        let found = String::from_utf8_lossy(&output.stdout);

        // Other lines describe diversions.
        let mut names = found.lines().filter_map(|line| Some(line.split_once(": ")?.0));
        if let Some(name) = names.find(|name| !name.contains(' ')) {
            return Ok(name.to_owned());
        }
    }

    let reason = "belongs to no package, so its licence is unknown\nhelp: link the system's library";
    Err(Failure::file(file, reason))
}

fn distribution() -> Result<String, Failure> {
    let path = Path::new("/etc/os-release");
    let text = read_lossy(path)?;

    let id = text.lines().find_map(|line| line.strip_prefix("ID="));
    Ok(id.ok_or_else(|| Failure::file(path, "has no ID"))?.trim_matches('"').to_owned())
}

/// Paths below [`COMMON_LICENSES`] in a text.
fn common_licenses(text: &str) -> BTreeSet<&str> {
    let is_in_path = |character: char| character.is_ascii_alphanumeric() || "/.-".contains(character);
    let words = text.split(|character| !is_in_path(character)).map(|word| word.trim_end_matches('.'));

    words.filter(|word| Path::new(word).parent() == Some(Path::new(COMMON_LICENSES))).collect()
}

/// Paths of the libraries and of the dynamic linker, as `ldd` prints them; none if the program is static.
///
/// # Errors
/// If `ldd` can't be started, or a library is missing.
pub(super) fn libraries(program: &Path) -> Result<Vec<PathBuf>, Failure> {
    let printed = program::output(Command::new("ldd").arg(program))?;
    parse_ldd(&String::from_utf8_lossy(&printed.stdout))
}

/// Parses lines such as `libc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x00007f00)`.
fn parse_ldd(printed: &str) -> Result<Vec<PathBuf>, Failure> {
    let mut paths = Vec::new();
    for line in printed.lines() {
        if line.contains("not found") {
            let reason = format!("the program needs a library that is missing: {}", line.trim());
            return Err(Failure::Found(reason));
        }
        if let Some(path) = line.split_whitespace().find(|word| word.starts_with('/')) {
            paths.push(PathBuf::from(path));
        }
    }
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn licences_are_found_in_sentences() {
        let text = "See `/usr/share/common-licenses/LGPL-2.1', and\n/usr/share/common-licenses/GPL. \
                    Others are in /usr/share/common-licenses/.";
        let expected = ["/usr/share/common-licenses/GPL", "/usr/share/common-licenses/LGPL-2.1"];
        assert_eq!(common_licenses(text), BTreeSet::from(expected));
    }

    #[test]
    fn output_of_ldd_is_parsed() {
        let printed = "\tlinux-vdso.so.1 (0x00007ffe)\n\tlibc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x00007f00)\n\
                       \t/lib64/ld-linux-x86-64.so.2 (0x00007f01)\n";
        let expected = ["/lib/x86_64-linux-gnu/libc.so.6", "/lib64/ld-linux-x86-64.so.2"].map(PathBuf::from);
        assert_eq!(parse_ldd(printed).unwrap(), expected);

        assert!(parse_ldd("\tstatically linked\n").unwrap().is_empty());
        let missing = parse_ldd("\tlibz.so.1 => not found\n").unwrap_err().to_string();
        assert!(missing.ends_with("libz.so.1 => not found"), "{missing}");
    }
}
