//! `cargo xtask version`: sets the version in `Cargo.toml`, and in the files that can't read it from there.

use crate::Outcome;
use crate::failure::Failure;
use crate::file::{entries, read, read_text, write};
use crate::program::{self, cargo};
use std::path::{Path, PathBuf};

/// Version of the workspace.
pub(crate) const CURRENT: &str = env!("CARGO_PKG_VERSION");

/// What precedes the version in the names of packages and images.
const NAMES: &[&str] = &["pintle_", "pintle-", "pintle:", "_pintle.", ".tar:"];

/// Files and directories, and the texts after which they have the version.
const PLACES: [(&str, &[&str]); 5] = [
    ("Cargo.toml", &["[workspace.package]\nversion = \""]),
    ("helm/pintle/Chart.yaml", &["\nversion: ", "\nappVersion: "]),
    ("README.md", NAMES),
    ("deploy", NAMES),
    ("docs", NAMES),
];

const CHANGELOG: &str = "CHANGELOG.md";
/// Start of a version's section in the changelog.
const HEADING: &str = "\n## ";

/// Flags of `cargo xtask version`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// New version, as MAJOR.MINOR.PATCH; without it, only check that all files have the same one
    version: Option<String>,
}

/// A file that lacks a version, and its text with that version.
struct Edit {
    path: PathBuf,
    text: String,
}

/// Sets or checks the version.
///
/// # Errors
/// If the version is invalid or older than the current one, or the check fails.
pub(crate) fn run(args: &Args) -> Outcome {
    let top = Path::new("");
    let Some(version) = &args.version else {
        check(top)?;
        println!("{CURRENT}");
        return Ok(());
    };
    check_new(version)?;

    for Edit { path, text } in edits(top, version)? {
        write(&path, text)?;
        println!("changed {}", path.display());
    }
    program::run(&mut cargo(&["update", "--quiet", "--workspace"]))?;

    println!("next: describe {version} in {CHANGELOG}, and commit");
    Ok(())
}

/// Checks that all files below `top` have the version of the workspace.
///
/// # Errors
/// Names the files that differ.
pub(crate) fn check(top: &Path) -> Outcome {
    let edits = edits(top, CURRENT)?;
    if edits.is_empty() {
        return Ok(());
    }

    let files: String = edits.iter().map(|edit| format!("    {}\n", edit.path.display())).collect();
    Err(Failure::Found(format!(
        "these files have another version than {CURRENT}:\n{files}help: run `cargo xtask version {CURRENT}`"
    )))
}

/// Checks that the changelog says something about the current version.
///
/// # Errors
/// If its section is empty.
pub(crate) fn check_changelog() -> Outcome {
    let changelog = read_text(Path::new(CHANGELOG))?;
    let newest = changelog.split(HEADING).nth(1).unwrap_or_default();
    if newest.trim() == CURRENT {
        return Err(Failure::Found(format!("the section {CURRENT} of {CHANGELOG} is empty")));
    }
    Ok(())
}

fn check_new(version: &str) -> Outcome {
    // Debian, Helm and kubeadm each have their own rules for suffixes.
    let Some(numbers) = numbers(version) else {
        let reason = format!("{version:?} is no version\nhelp: write three numbers: {CURRENT}");
        return Err(Failure::Found(reason));
    };
    if Some(numbers) < self::numbers(CURRENT) {
        return Err(Failure::Found(format!("{version} is older than the current version, {CURRENT}")));
    }
    Ok(())
}

/// Parses `MAJOR.MINOR.PATCH`.
fn numbers(version: &str) -> Option<[u32; 3]> {
    let number = |part: &str| part.parse().ok().filter(|number: &u32| number.to_string() == part);
    let numbers: Option<Vec<u32>> = version.split('.').map(number).collect();
    numbers?.try_into().ok()
}

fn edits(top: &Path, version: &str) -> Result<Vec<Edit>, Failure> {
    let mut edits = Vec::new();
    let mut edit = |path: PathBuf, change: &dyn Fn(&str) -> String| -> Outcome {
        // A picture.
        let Ok(old) = String::from_utf8(read(&path)?) else { return Ok(()) };

        let text = change(&old);
        if text != old {
            edits.push(Edit { path, text });
        }
        Ok(())
    };

    for (place, prefixes) in PLACES {
        for path in files(top.join(place))? {
            edit(path, &|text| with_version(text, prefixes, version))?;
        }
    }
    edit(top.join(CHANGELOG), &|text| with_section(text, version))?;
    Ok(edits)
}

/// The file itself, or all files below the directory.
fn files(path: PathBuf) -> Result<Vec<PathBuf>, Failure> {
    if !path.is_dir() {
        return Ok(vec![path]);
    }

    let mut found = Vec::new();
    for entry in entries(&path)? {
        found.extend(files(entry)?);
    }
    Ok(found)
}

/// Replaces each version that follows one of the prefixes.
fn with_version(text: &str, prefixes: &[&str], version: &str) -> String {
    let mut text = text.to_owned();
    for prefix in prefixes {
        let mut parts = text.split(prefix);
        let start = parts.next().unwrap_or_default().to_owned();

        text = parts.fold(start, |done, part| match after_version(part) {
            Some(rest) => done + prefix + version + rest,
            None => done + prefix + part,
        });
    }
    text
}

/// What follows the version at the start of `text`.
fn after_version(text: &str) -> Option<&str> {
    let length = text.bytes().take_while(|byte| byte.is_ascii_digit() || *byte == b'.').count();
    let version = text[..length].trim_end_matches('.');
    numbers(version)?;

    let rest = &text[version.len()..];
    // The image for kubeadm's Pod `etcd` has a tag that starts with etcd's version.
    if rest.starts_with("-0_pintle.") { None } else { Some(rest) }
}

/// Starts the changelog with a section for the version, unless it does so already.
fn with_section(changelog: &str, version: &str) -> String {
    let (introduction, sections) = changelog.split_at(changelog.find(HEADING).unwrap_or(changelog.len()));

    let heading = format!("{HEADING}{version}\n");
    if sections.starts_with(&heading) {
        return changelog.to_owned();
    }
    format!("{introduction}{heading}{sections}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn top() -> &'static Path {
        Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).unwrap()
    }

    #[test]
    fn all_files_have_the_version_of_the_workspace() {
        if let Err(failure) = check(top()) {
            panic!("{failure}");
        }
    }

    #[test]
    fn new_version_reaches_the_manifests_and_the_chart() {
        let edits = edits(top(), "999.0.0").unwrap();
        for (file, count) in [
            ("CHANGELOG.md", 1),
            ("Cargo.toml", 1),
            ("deploy/compose/compose.yaml", 1),
            ("deploy/kubeadm/manifests/etcd.yaml", 1),
            ("deploy/kubeadm/patches/kube-apiserver0+strategic.yaml", 1),
            ("helm/pintle/Chart.yaml", 2),
        ] {
            let edit = edits.iter().find(|edit| edit.path == top().join(file)).expect(file);
            assert_eq!(edit.text.matches("999.0.0").count(), count, "{file}");
        }
    }

    #[test]
    fn only_versions_of_pintle_are_replaced() {
        for (text, expected) in [
            ("pintle_1.2.3_amd64.deb, pintle:1.2.3.", "pintle_4.5.6_amd64.deb, pintle:4.5.6."),
            ("pintle-1.2.3-image-amd64.tar:1.2.3", "pintle-4.5.6-image-amd64.tar:4.5.6"),
            ("pintle:3.6.5-0_pintle.1.2.3", "pintle:3.6.5-0_pintle.4.5.6"),
            ("pintle:v1.36.2_pintle.1.2.3", "pintle:v1.36.2_pintle.4.5.6"),
            ("pintle-10.0.0.1 pintle-storage-0 etcd:1.2.3", "pintle-10.0.0.1 pintle-storage-0 etcd:1.2.3"),
        ] {
            assert_eq!(with_version(text, NAMES, "4.5.6"), expected);
        }
    }

    #[test]
    fn changelog_gets_one_section() {
        let changelog = with_section("# Changelog\n\n## 1.0.0\n\nText.\n", "1.1.0");
        assert_eq!(changelog, "# Changelog\n\n## 1.1.0\n\n## 1.0.0\n\nText.\n");
        assert_eq!(with_section(&changelog, "1.1.0"), changelog);
    }

    #[test]
    fn invalid_and_older_versions_are_rejected() {
        for version in ["", "9.0", "v9.0.0", "9.0.0-rc.1", "9.00.0", "+9.0.0", "9.0.0.0", "0.1.0"] {
            assert!(check_new(version).is_err(), "{version}");
        }
        assert!(check_new(CURRENT).is_ok());
    }
}
