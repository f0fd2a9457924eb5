//! Finds and unpacks the programs of earlier releases, which are named by their commits.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Environment variable that names a directory with `RELEASE/pintle` or `RELEASE/pintle.xz`.
pub const RELEASES: &str = "PINTLE_RELEASES";

/// Commit of release 0.5.0. It is the only one beside which members run.
pub const PREVIOUS_RELEASE: &str = "30f378b";
/// Its version, which is the tag of its image.
pub const PREVIOUS_VERSION: &str = "0.5.0";

/// The file of a release in such a directory.
pub fn find(releases: &Path, release: &str) -> Option<PathBuf> {
    let candidates = ["pintle", "pintle.xz"].map(|name| releases.join(release).join(name));
    candidates.into_iter().find(|file| file.is_file())
}

/// Whether [`unpack`] needs the program `xz` for this file.
pub fn is_compressed(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "xz")
}

/// Makes an executable `program` of the file of a release.
///
/// # Errors
/// If the file can't be copied or decompressed.
pub fn unpack(file: &Path, program: &Path) -> io::Result<()> {
    // Another process writes the program. If this one did, the children of other tests could inherit it while it is
    // open, and it would not start.
    let script = if is_compressed(file) { r#"xz --decompress <"$0" >"$1""# } else { r#"cp "$0" "$1""# };
    let status =
        Command::new("sh").args(["-c", script]).args([file, program]).stdin(Stdio::null()).status()?;
    if !status.success() {
        return Err(io::Error::other(format!("unpacking failed: {status}")));
    }

    fs::set_permissions(program, Permissions::from_mode(0o755))
}
