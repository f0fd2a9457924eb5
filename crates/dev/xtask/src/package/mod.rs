//! `cargo xtask package`, `release` and `image`: what users install.
//!
//! ```text
//! programs, deploy/, docs/, helm/ ---> FileTree --> archive    pintle-VERSION-linux-amd64.tar.gz
//! crates, Rust -> licenses ------------/ |      |-> debian     pintle_VERSION_amd64.deb
//! system: libraries, certificates -------/      '-> image      OCI image layout, as a directory or as a .tar
//! crates, Rust, system ---------------------------> bill       bill of materials in CycloneDX
//! ```
//! The same programs, sources, toolchain, system packages, time and maintainer give the same bytes.

mod archive;
mod bill;
pub(crate) mod build;
mod crates;
mod debian;
mod file_tree;
mod image;
mod licenses;
pub(crate) mod profile;
mod release;
mod system;

use crate::Outcome;
use crate::failure::Failure;
use crate::file::{read, sha256, write};
use image::Authorities;
use release::Release;
use std::fs;
use std::path::{Path, PathBuf};

/// Flags of `cargo xtask image`, `package` and `release`.
#[derive(Clone, clap::Args)]
pub(crate) struct Args {
    /// Server program to package; a build of this work tree with the cargo profile `dist` if not set
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Optimize the server for this profile of `cargo xtask profile`
    #[arg(long, value_name = "FILE", conflicts_with = "binary")]
    profile_data: Option<PathBuf>,
    /// Record a profile under load first, and optimize the server for it; the default of `release`
    #[arg(long, conflicts_with_all = ["binary", "profile_data"])]
    profile_guided: bool,
    /// LLVM's tool for profiles, in the version that `rustc -vV` names; by default rustup's
    #[arg(long, value_name = "FILE", conflicts_with_all = ["binary", "profile_data"])]
    llvm_profdata: Option<PathBuf>,
    /// Directory with pintle-chaos and pintle-load; that of the server program if not set
    #[arg(long, value_name = "DIR")]
    tools: Option<PathBuf>,
    /// Directory of the results
    #[arg(long, value_name = "DIR", default_value = "target/package")]
    output: PathBuf,
    /// Name of the container image, without a tag
    #[arg(long, value_name = "NAME", default_value = "pintle")]
    image_name: String,
}

/// Writes the OCI image layout to the directory `image` of the output directory.
///
/// # Errors
/// If the build fails, or a file can't be read or written.
pub(crate) fn image(args: &Args) -> Outcome {
    let release = Release::load(args)?;
    let layout = image::layout(&release, &args.image_name, Authorities::OfMachine)?;

    let directory = args.output.join("image");
    if directory.exists() {
        fs::remove_dir_all(&directory).map_err(|error| Failure::file(&directory, error))?;
    }
    layout.write_to(&directory)?;
    println!("{}: image {}:{}", directory.display(), args.image_name, release.version);
    Ok(())
}

/// Writes the release archive, the Debian package, the image as an archive, their bill of materials and checksums.
///
/// # Errors
/// If the build fails, or a file can't be read or written.
pub(crate) fn all(args: &Args) -> Outcome {
    write_packages(&Release::load(args)?, args, Authorities::OfMachine)
}

/// Like [`all`], for packages that will be published.
///
/// # Errors
/// Also if the packages would not come from one commit, or would not tell which.
pub(crate) fn release(args: &Args) -> Outcome {
    // First, so that a mistake is reported before the long build.
    let commit = release::check_sources()?;

    let release = Release::load(&Args { profile_guided: true, ..args.clone() })?;
    release::check_programs(&release, &commit)?;
    write_packages(&release, args, Authorities::Public)?;

    println!("next: git tag --annotate {} {commit}", release::tag());
    Ok(())
}

fn write_packages(release: &Release, args: &Args, authorities: Authorities) -> Outcome {
    let image = image::layout(release, &args.image_name, authorities)?.tar("", release.time);
    let Release { version, architecture, .. } = release;
    let files = [
        (format!("pintle-{version}-linux-{architecture}.tar.gz"), archive::archive(release)?),
        (format!("pintle_{version}_{architecture}.deb"), debian::package(release)?),
        (format!("pintle-{version}-image-{architecture}.tar"), image),
        (format!("pintle-{version}-linux-{architecture}.cdx.json"), bill::bill(release)),
    ];

    let mut checksums = String::new();
    for (name, content) in &files {
        write(&args.output.join(name), content)?;
        checksums.push_str(&format!("{}  {name}\n", sha256(content)));
    }
    write(&args.output.join("SHA256SUMS"), &checksums)?;
    println!("{}:\n{checksums}", args.output.display());
    Ok(())
}

/// Some licence files are not UTF-8.
fn read_lossy(path: &Path) -> Result<String, Failure> {
    Ok(String::from_utf8_lossy(&read(path)?).into_owned())
}
