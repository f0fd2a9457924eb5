//! Certificate authorities in the image. They verify public servers, such as OpenID Connect issuers.

use super::read;
use crate::failure::Failure;
use std::fs;
use std::path::{Path, PathBuf};

/// Path of the bundle on this machine, and in the image.
pub(super) const BUNDLE: &str = "/etc/ssl/certs/ca-certificates.crt";
/// Certificates of the package ca-certificates.
const MOZILLA: &str = "/usr/share/ca-certificates/mozilla";

/// Whom the image trusts.
#[derive(Clone, Copy)]
pub(super) enum Authorities {
    /// Those that this machine trusts, including private ones.
    OfMachine,
    /// Only Mozilla's list, for an image that others run.
    Public,
}

impl Authorities {
    /// The certificates, in PEM.
    ///
    /// # Errors
    /// If they can't be read.
    pub(super) fn bundle(self) -> Result<Vec<u8>, Failure> {
        match self {
            Authorities::OfMachine => read(Path::new(BUNDLE)),
            Authorities::Public => public(),
        }
    }
}

fn public() -> Result<Vec<u8>, Failure> {
    let failed = |error| Failure::file(Path::new(MOZILLA), error);
    let entries = fs::read_dir(MOZILLA).map_err(failed)?.map(|entry| entry.map(|entry| entry.path()));
    let mut files: Vec<PathBuf> = entries.collect::<Result<_, _>>().map_err(failed)?;
    files.sort();

    let mut bundle = Vec::new();
    for file in files {
        bundle.extend(read(&file)?.trim_ascii_end());
        bundle.push(b'\n');
    }
    Ok(bundle)
}
