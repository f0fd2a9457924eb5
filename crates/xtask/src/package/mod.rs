//! `cargo xtask package` and `cargo xtask image`: what users install.
//!
//! ```text
//! programs, deploy/, docs/, helm/ -> FileTree --> archive    pintle-0.2.0-linux-amd64.tar.gz
//!                                             |-> debian     pintle_0.2.0_amd64.deb
//! programs, their libraries -----------------/ '-> image     OCI image layout, as a directory or as a .tar
//! ```
//! The same programs, sources, time and maintainer give the same bytes on every machine.

mod archive;
mod build;
mod compress;
mod debian;
mod file_tree;
mod image;
mod libraries;
mod maintainer;
pub(crate) mod profile;
mod release;

use crate::Outcome;
use crate::failure::Failure;
use release::Release;
use std::fs;
use std::path::{Path, PathBuf};

/// Flags of `cargo xtask image` and `cargo xtask package`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Server program to package; a release build of this work tree if not set
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Optimize the server for this profile of `cargo xtask profile`
    #[arg(long, value_name = "FILE", conflicts_with = "binary")]
    profile_data: Option<PathBuf>,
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
    let layout = image::layout(&release, &args.image_name)?;
    let directory = args.output.join("image");
    if directory.exists() {
        fs::remove_dir_all(&directory).map_err(|error| Failure::file(&directory, error))?;
    }
    layout.write_to(&directory)?;
    println!("{}: image {}:{}", directory.display(), args.image_name, release.version);
    Ok(())
}

/// Writes the release archive, the Debian package, the image as an archive, and their checksums.
///
/// # Errors
/// If the build fails, or a file can't be read or written.
pub(crate) fn all(args: &Args) -> Outcome {
    let release = Release::load(args)?;
    let image = image::layout(&release, &args.image_name)?.tar("", release.time);
    let Release { version, architecture, .. } = &release;
    let files = [
        (format!("pintle-{version}-linux-{architecture}.tar.gz"), archive::archive(&release)?),
        (format!("pintle_{version}_{architecture}.deb"), debian::package(&release)?),
        (format!("pintle-{version}-image-{architecture}.tar"), image),
    ];
    let mut checksums = String::new();
    for (name, content) in &files {
        write(&args.output.join(name), content)?;
        checksums.push_str(&format!("{}  {name}\n", compress::sha256(content)));
    }
    write(&args.output.join("SHA256SUMS"), checksums.as_bytes())?;
    println!("{}:\n{checksums}", args.output.display());
    Ok(())
}

fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    fs::read(path).map_err(|error| Failure::file(path, error))
}

/// Writes a file, and creates its directory if necessary.
fn write(path: &Path, content: &[u8]) -> Outcome {
    let directory = path.parent().unwrap_or(Path::new("."));
    fs::create_dir_all(directory).map_err(|error| Failure::file(directory, error))?;
    fs::write(path, content).map_err(|error| Failure::file(path, error))
}
