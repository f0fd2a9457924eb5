//! Programs of earlier releases, if they lie beside the repository.

use crate::directory::Directory;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// Decompresses its first argument into the second one.
const DECOMPRESS: &str = "import lzma, shutil, sys
with lzma.open(sys.argv[1]) as packed, open(sys.argv[2], 'wb') as program: shutil.copyfileobj(packed, program)";

/// Unpacks the program of a release into `directory`. `None`, with a notice, if it is not there; the test is
/// skipped then.
pub fn released(release: &str, directory: &Directory) -> Option<PathBuf> {
    let packed = crate::shared(&format!("released/{release}/pintle.xz"))?;
    let program = directory.path().join(format!("pintle-{release}"));
    let mut python = Command::new("python3");
    let unpacked = python.args(["-c", DECOMPRESS]).arg(packed).arg(&program).stdin(Stdio::null()).status();
    assert!(unpacked.unwrap().success());
    let mode = <std::fs::Permissions as std::os::unix::fs::PermissionsExt>::from_mode(0o755);
    std::fs::set_permissions(&program, mode).unwrap();
    Some(program)
}
