//! The packaged programs, and facts that all packages contain.

use super::{Args, build, maintainer, read};
use crate::failure::Failure;
use crate::program;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Programs besides the server.
const TOOLS: [&str; 2] = ["pintle-chaos", "pintle-load"];

/// One of the packaged programs.
pub(super) struct Program {
    /// Its name when it is installed.
    pub(super) name: &'static str,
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
}

impl Release {
    /// Reads the programs, or builds them.
    ///
    /// # Errors
    /// If the build fails, a file can't be read, or the time is invalid.
    pub(super) fn load(args: &Args) -> Result<Release, Failure> {
        // First, so that a mistake is reported before the long build.
        let maintainer = maintainer::from_environment()?;
        let time = time()?;

        let server = match (&args.binary, &args.profile_data) {
            (Some(binary), _) => binary.clone(),
            (None, Some(profile)) => build::optimized_server(profile)?,
            (None, None) => build::server()?,
        };
        let tools = match (&args.tools, &args.binary) {
            (Some(directory), _) => Some(directory.clone()),
            (None, None) => Some(build::tools(&TOOLS)?),
            (None, Some(_)) => None,
        };

        let mut programs = vec![Program::read("pintle", &server)?];
        for name in TOOLS {
            let beside_server = server.with_file_name(name);
            match &tools {
                Some(directory) => programs.push(Program::read(name, &directory.join(name))?),
                None if beside_server.exists() => programs.push(Program::read(name, &beside_server)?),
                None => {
                    eprintln!("warning: {name} is left out, because it is not beside --binary; set --tools")
                }
            }
        }

        Ok(Release {
            programs,
            version: env!("CARGO_PKG_VERSION"),
            architecture: match std::env::consts::ARCH {
                "x86_64" => "amd64",
                "aarch64" => "arm64",
                other => other,
            },
            time,
            maintainer,
        })
    }

    /// The program `pintle`.
    pub(super) fn server(&self) -> &Program {
        &self.programs[0]
    }
}

impl Program {
    fn read(name: &'static str, path: &Path) -> Result<Program, Failure> {
        Ok(Program { name, path: path.to_owned(), content: read(path)? })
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
    text.parse().map_err(|_| {
        Failure::Found(
            "this is no git repository: set SOURCE_DATE_EPOCH to the time of the release in seconds since 1970"
                .to_owned(),
        )
    })
}
