//! The packaged programs, facts that all packages contain, and what `cargo xtask release` checks of them.

use super::crates::{self, Crates};
use super::file_tree::FileTree;
use super::licenses::{self, Toolchain};
use super::system::{self, SystemPackage};
use super::{Args, build, profile};
use crate::failure::Failure;
use crate::file::read;
use crate::program::{self, printed};
use crate::{Outcome, version};
use std::collections::BTreeSet;
use std::env::{self, VarError};
use std::path::{Path, PathBuf, absolute};
use std::process::Command;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Programs besides the server, and the packages of the workspace that have them.
const TOOLS: [(&str, &str); 2] = [("pintle-chaos", "pintle-chaos"), ("pintle-load", "pintle-benches")];

const LICENSES_HELP: &str = "help: build them on Debian or Ubuntu, with Rust from rustup";

/// One of the packaged programs.
pub(super) struct Program {
    /// Its name when it is installed.
    pub(super) name: &'static str,
    /// Its package in the workspace.
    pub(super) package: &'static str,
    pub(super) path: PathBuf,
    pub(super) content: Vec<u8>,
}

/// The programs and their origin.
pub(super) struct Release {
    /// The server, and the tools.
    pub(super) programs: Vec<Program>,
    /// Version of the workspace.
    pub(super) version: &'static str,
    /// Processor architecture, with the name that Go and Debian use.
    pub(super) architecture: &'static str,
    /// Time of all files in seconds since 1970.
    pub(super) time: u64,
    /// `NAME <ADDRESS>` of whoever builds the packages.
    pub(super) maintainer: String,
    /// What the programs are built from.
    pub(super) crates: Crates,
    pub(super) toolchain: Toolchain,
    /// Shared libraries of the programs.
    pub(super) libraries: BTreeSet<PathBuf>,
    /// Where the libraries and the certificates of the image come from.
    pub(super) system_packages: Vec<SystemPackage>,
    /// False if this machine can't provide some. A private cluster can do without them; a release can't.
    has_all_licenses: bool,
    /// Licence files by name.
    licenses: Vec<(&'static str, Vec<u8>)>,
}

impl Release {
    /// Reads or builds the programs, and finds what they contain.
    ///
    /// # Errors
    /// If the build fails, a file can't be read, the time is invalid, or a licence is unknown.
    pub(super) fn load(args: &Args) -> Result<Release, Failure> {
        // First, so that a mistake is reported before the long build.
        let maintainer = maintainer_from_environment()?;
        let time = time()?;
        let toolchain = Toolchain::find()?;
        let has_all_licenses = toolchain.has_licenses() && system::has_dpkg();
        if !has_all_licenses {
            eprintln!("warning: the packages will lack licences, so don't distribute them\n{LICENSES_HELP}");
        }

        let programs = programs(args)?;

        let packages: Vec<_> = programs.iter().map(|program| program.package).collect();
        let crates = crates::of(&packages, &build::rustc_print("host-tuple")?)?;
        let licenses = licenses::files(&crates, &toolchain)?;

        let mut shared = BTreeSet::new();
        for program in &programs {
            shared.extend(system::libraries(&program.path)?);
        }
        let system_packages = system::packages(&shared)?;

        Ok(Release {
            programs,
            version: version::CURRENT,
            architecture: match env::consts::ARCH {
                "x86_64" => "amd64",
                "aarch64" => "arm64",
                other => other,
            },
            time,
            maintainer,
            crates,
            toolchain,
            libraries: shared,
            system_packages,
            has_all_licenses,
            licenses,
        })
    }

    /// The program `pintle`.
    pub(super) fn server(&self) -> &Program {
        &self.programs[0]
    }

    /// Adds the licences of the programs. `directory` is empty, or ends with a slash.
    pub(super) fn add_licenses(&self, tree: &mut FileTree, directory: &str) {
        for (name, content) in &self.licenses {
            tree.file(&format!("{directory}{name}"), 0o644, content.clone());
        }
    }

    /// The time of all files; `None` if it is out of range.
    pub(super) fn date_time(&self) -> Option<OffsetDateTime> {
        OffsetDateTime::from_unix_timestamp(i64::try_from(self.time).ok()?).ok()
    }

    /// The time in RFC 3339.
    pub(super) fn date(&self) -> String {
        let date = self.date_time().and_then(|time| time.format(&Rfc3339).ok());
        date.unwrap_or_else(|| "1970-01-01T00:00:00Z".to_owned())
    }
}

/// Reads the programs, or builds them.
fn programs(args: &Args) -> Result<Vec<Program>, Failure> {
    let server = match (&args.binary, &args.profile_data) {
        (Some(binary), _) => binary.clone(),
        (None, Some(profile)) => build::optimized_server(profile)?,
        (None, None) if args.profile_guided => build::optimized_server(&profile::record_for_packages(args)?)?,
        (None, None) => build::server()?,
    };
    let tools = match (&args.tools, &args.binary) {
        (Some(directory), _) => Some(directory.clone()),
        (None, None) => Some(build::tools(&TOOLS.map(|(name, _)| name))?),
        (None, Some(_)) => None,
    };

    let mut programs = vec![Program::read("pintle", "pintle", &server)?];
    for (name, package) in TOOLS {
        let beside_server = server.with_file_name(name);
        match &tools {
            Some(directory) => programs.push(Program::read(name, package, &directory.join(name))?),
            None if beside_server.exists() => programs.push(Program::read(name, package, &beside_server)?),
            None => {
                eprintln!("warning: {name} is left out, because it is not beside --binary; set --tools")
            }
        }
    }
    Ok(programs)
}

impl Program {
    fn read(name: &'static str, package: &'static str, path: &Path) -> Result<Program, Failure> {
        Ok(Program { name, package, path: path.to_owned(), content: read(path)? })
    }
}

/// `SOURCE_DATE_EPOCH` (reproducible-builds.org), or the time of the last commit.
fn time() -> Result<u64, Failure> {
    let text = match env::var("SOURCE_DATE_EPOCH") {
        Ok(text) => text,
        Err(_) => {
            let commit = program::output(Command::new("git").args(["log", "-1", "--format=%ct"]))?;
            String::from_utf8_lossy(&commit.stdout).trim().to_owned()
        }
    };

    let help = "set SOURCE_DATE_EPOCH to the time of the release in seconds since 1970";
    text.parse().map_err(|_| Failure::Found(format!("this is no git repository: {help}")))
}

const UNKNOWN_NAME: &str = "Unknown packager";
/// Debian requires an address. Nobody can have one in `.invalid` (RFC 2606).
const UNKNOWN_ADDRESS: &str = "unknown@packager.invalid";

/// `NAME <ADDRESS>`, from `DEBFULLNAME` and `DEBEMAIL`, which Debian's own tools read too.
///
/// # Errors
/// If a value does not fit into that form.
fn maintainer_from_environment() -> Result<String, Failure> {
    maintainer(&variable("DEBFULLNAME")?, &variable("DEBEMAIL")?)
}

/// Empty if it is not set.
fn variable(name: &str) -> Result<String, Failure> {
    match env::var(name) {
        Ok(value) => Ok(value),
        Err(VarError::NotPresent) => Ok(String::new()),
        Err(VarError::NotUnicode(_)) => Err(Failure::Found(format!("{name} is not UTF-8"))),
    }
}

/// As for dch(1), `email` may be `NAME <ADDRESS>`, and `full_name` replaces that name.
fn maintainer(full_name: &str, email: &str) -> Result<String, Failure> {
    let bracketed = email.strip_suffix('>').and_then(|rest| rest.split_once('<'));
    let (name_in_email, address) = bracketed.unwrap_or(("", email));

    let names = [full_name.trim(), name_in_email.trim()];
    let name = names.into_iter().find(|name| !name.is_empty()).unwrap_or(UNKNOWN_NAME);
    let address = if address.is_empty() { UNKNOWN_ADDRESS } else { address };

    let is_reserved = |character: char| character.is_control() || matches!(character, '<' | '>');
    if name.contains(is_reserved) || address.contains(is_reserved) || !address.contains('@') {
        return Err(Failure::Found(format!(
            "{name:?} with the address {address:?} is no valid maintainer: check DEBFULLNAME and DEBEMAIL"
        )));
    }
    Ok(format!("{name} <{address}>"))
}

/// Checks the work tree, and returns its commit.
///
/// # Errors
/// If versions differ, the changelog or a commit is missing, or the version was released from another commit.
pub(super) fn check_sources() -> Result<String, Failure> {
    let commit = git(&["rev-parse", "HEAD"])?;
    version::check(Path::new(""))?;
    version::check_changelog()?;

    // The archive would also contain untracked files.
    let changes = git(&["status", "--porcelain", "--untracked-files=normal"])?;
    if !changes.is_empty() {
        let reason = format!("the work tree has changes:\n{changes}\nhelp: commit or remove them");
        return Err(Failure::Found(reason));
    }

    let tag = tag();
    if git(&["tag", "--list", &tag])? != git(&["tag", "--list", &tag, "--points-at", "HEAD"])? {
        return Err(Failure::Found(format!(
            "{tag} is the tag of another commit\nhelp: set a new version with `cargo xtask version VERSION`"
        )));
    }
    Ok(commit)
}

/// Checks that no program and no licence is missing, and that the server was built from this commit without changes.
///
/// # Errors
/// If not.
pub(super) fn check_programs(release: &Release, commit: &str) -> Outcome {
    if release.programs.len() <= TOOLS.len() {
        return Err(Failure::Found("a release needs all programs\nhelp: set --tools".to_owned()));
    }

    if !release.has_all_licenses {
        return Err(Failure::Found(format!("a release needs all licences\n{LICENSES_HELP}")));
    }

    let server = &release.server().path;
    let server = absolute(server).map_err(|error| Failure::file(server, error))?;
    let version = printed(Command::new(&server).arg("version"))?;
    if !version.ends_with(&format!(" commit {commit}")) {
        let reason = format!("is {version:?}, not a build of the commit {commit}\nhelp: build it again");
        return Err(Failure::file(&server, reason));
    }
    Ok(())
}

/// Git tag of this version.
pub(super) fn tag() -> String {
    format!("v{}", version::CURRENT)
}

fn git(words: &[&str]) -> Result<String, Failure> {
    printed(Command::new("git").args(words))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_read_as_by_dch() {
        for (full_name, email, expected) in [
            ("", "", "Unknown packager <unknown@packager.invalid>"),
            ("Team", "team@example.com", "Team <team@example.com>"),
            ("", "Team <team@example.com>", "Team <team@example.com>"),
            ("Other", "Team <team@example.com>", "Other <team@example.com>"),
        ] {
            assert_eq!(maintainer(full_name, email).unwrap(), expected);
        }
    }

    #[test]
    fn values_that_would_damage_the_control_file_are_rejected() {
        for (full_name, email) in [("Team\nEssential: yes", ""), ("Team", "team"), ("", "<team@example.com")]
        {
            let error = maintainer(full_name, email).unwrap_err().to_string();
            assert!(error.ends_with("check DEBFULLNAME and DEBEMAIL"), "{error}");
        }
    }
}
