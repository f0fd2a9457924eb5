//! The packaged programs, and facts that all packages contain.

use super::contents::crates::{self, Crates};
use super::contents::licenses;
use super::contents::system::{self, SystemPackage};
use super::contents::toolchain::Toolchain;
use super::file_tree::FileTree;
use super::libraries::libraries;
use super::{Args, build, maintainer};
use crate::failure::Failure;
use crate::file::read;
use crate::{program, version};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Programs besides the server, and the packages of the workspace that have them.
pub(super) const TOOLS: [(&str, &str); 2] =
    [("pintle-chaos", "pintle-chaos"), ("pintle-load", "pintle-benches")];

pub(super) const LICENSES_HELP: &str = "help: build them on Debian or Ubuntu, with Rust from rustup";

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
    pub(super) has_all_licenses: bool,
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
        let maintainer = maintainer::from_environment()?;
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
            shared.extend(libraries(&program.path)?);
        }
        let system_packages = system::packages(&shared)?;

        Ok(Release {
            programs,
            version: version::CURRENT,
            architecture: match std::env::consts::ARCH {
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
    let text = match std::env::var("SOURCE_DATE_EPOCH") {
        Ok(text) => text,
        Err(_) => {
            let commit = program::output(Command::new("git").args(["log", "-1", "--format=%ct"]))?;
            String::from_utf8_lossy(&commit.stdout).trim().to_owned()
        }
    };

    let help = "set SOURCE_DATE_EPOCH to the time of the release in seconds since 1970";
    text.parse().map_err(|_| Failure::Found(format!("this is no git repository: {help}")))
}
