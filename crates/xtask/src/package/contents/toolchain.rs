//! Rust's standard library, which is linked into each program.

use crate::failure::Failure;
use crate::package::build::rustc_print;
use crate::program::printed;
use std::path::{Path, PathBuf};
use std::process::Command;

/// SPDX expression of the library's own files. Its notices also cover the crates that it contains.
pub(super) const LICENSE: &str = "(Apache-2.0 OR MIT) AND Unicode-3.0";

/// The toolchain that builds the programs.
pub(in crate::package) struct Toolchain {
    pub(super) version: String,
    /// Copyright notices of the standard library, in HTML.
    pub(super) notices: PathBuf,
    /// Directory with the standard texts of licences, as `SPDX_ID.txt`.
    pub(super) licenses: PathBuf,
}

impl Toolchain {
    /// # Errors
    /// If rustc fails.
    pub(in crate::package) fn find() -> Result<Toolchain, Failure> {
        let documents = Path::new(&rustc_print("sysroot")?).join("share/doc/rust");
        let notices = documents.join("COPYRIGHT-library.html");

        let version = printed(Command::new("rustc").arg("--version"))?;
        let version = version.split(' ').nth(1).unwrap_or(&version).to_owned();
        Ok(Toolchain { version, notices, licenses: documents.join("licenses") })
    }

    /// Whether it has its notices and the standard texts. Some distributions install Rust without them.
    pub(in crate::package) fn has_licenses(&self) -> bool {
        self.notices.exists()
    }
}
