//! Builds of the packaged programs, with the cargo profile `dist`. Each function returns the path of what it has built.

use crate::Outcome;
use crate::failure::Failure;
use crate::file::read;
use crate::program::{self, cargo};
use std::path::{Path, PathBuf, absolute};
use std::process::Command;

/// Cargo profile of packages, and the name of its directory in `target`. It takes much longer to build than `release`.
const CARGO_PROFILE: &str = "dist";

/// Directory of the builds for and with a recorded profile. Elsewhere they would replace the plain build.
const BUILD_DIRECTORY: &str = "target/profile-guided";

/// Makes the linker put the functions that never ran in the profile apart from the others. The kernel maps code in
/// pieces of 64 KiB, so unused functions between the used ones would take resident memory too.
const GROUP_CODE_BY_USE: &str = "-Clink-arg=-Wl,-z,keep-text-section-prefix";

/// Builds the server without a recorded profile.
///
/// # Errors
/// If the build fails.
pub(crate) fn server() -> Result<PathBuf, Failure> {
    program::run(&mut cargo_build(&["pintle"]))?;
    Ok(output_directory()?.join("pintle"))
}

/// Builds tools without the server, so that they add no features to its dependencies. Returns their directory.
///
/// # Errors
/// If the build fails.
pub(super) fn tools(names: &[&str]) -> Result<PathBuf, Failure> {
    let mut build = cargo_build(&["pintle-chaos", "pintle-benches"]);
    program::run(build.args(names.iter().flat_map(|name| ["--bin", name])))?;

    output_directory()
}

fn cargo_build(packages: &[&str]) -> Command {
    let mut build = cargo(&["build", "--profile", CARGO_PROFILE, "--locked"]);
    build.args(packages.iter().flat_map(|name| ["--package", name]));
    // `.cargo/config.toml` turns this second source of entropy off, to make the tests faster. Packages keep it.
    build.env("AWS_LC_SYS_NO_JITTER_ENTROPY", "0");
    build
}

fn output_directory() -> Result<PathBuf, Failure> {
    // This program is in `target/debug`, or in the directory of another profile.
    program::built(&format!("../{CARGO_PROFILE}"))
}

/// Builds a server that counts its branches, and writes the counts when it exits.
///
/// # Errors
/// If the build fails.
pub(super) fn instrumented_server() -> Result<PathBuf, Failure> {
    server_with_flags(&["-Cprofile-generate"])
}

/// Builds a server that is optimized for a recorded profile.
///
/// # Errors
/// If the file is no profile, or the build fails.
pub(super) fn optimized_server(profile: &Path) -> Result<PathBuf, Failure> {
    // rustc only warns about a file that it can't use.
    let content = read(profile)?;
    if !content.starts_with(b"\xfflprofi\x81") {
        return Err(Failure::file(profile, "not a profile\nhelp: `cargo xtask profile` records one"));
    }

    // cargo compiles each crate in another directory.
    let profile = absolute(profile).map_err(|error| Failure::file(profile, error))?;
    server_with_flags(&[&format!("-Cprofile-use={}", profile.display()), GROUP_CODE_BY_USE])
}

fn server_with_flags(rustc_flags: &[&str]) -> Result<PathBuf, Failure> {
    let host = rustc_print("host-tuple")?;
    check_environment(&host)?;

    let mut build = cargo_build(&["pintle"]);
    // With an explicit target, build scripts and macros don't get the flags.
    build.args(["--target", &host, "--target-dir", BUILD_DIRECTORY]);
    build.args(["--config", &format!("build.rustflags={rustc_flags:?}")]);
    program::run(&mut build)?;

    let server = Path::new(BUILD_DIRECTORY).join(host).join(CARGO_PROFILE).join("pintle");
    absolute(&server).map_err(|error| Failure::file(&server, error))
}

/// These variables would replace the flags of [`server_with_flags`] without a warning.
fn check_environment(host: &str) -> Outcome {
    let of_target = format!("CARGO_TARGET_{}_RUSTFLAGS", host.to_uppercase().replace('-', "_"));
    for variable in ["RUSTFLAGS", "CARGO_ENCODED_RUSTFLAGS", &of_target] {
        if std::env::var_os(variable).is_some() {
            return Err(Failure::Found(format!(
                "{variable} would turn off the profile\nhelp: unset it; CARGO_BUILD_RUSTFLAGS adds flags"
            )));
        }
    }
    Ok(())
}

/// Output of `rustc --print WHAT`.
///
/// # Errors
/// If rustc fails.
pub(super) fn rustc_print(what: &str) -> Result<String, Failure> {
    program::printed(Command::new("rustc").args(["--print", what]))
}
