//! Certificate authorities in the image. They verify public servers, such as OpenID Connect issuers.

use crate::failure::Failure;
use crate::file::{entries, read};
use std::path::Path;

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
    let mut bundle = Vec::new();
    for file in entries(Path::new(MOZILLA))? {
        bundle.extend(read(&file)?.trim_ascii_end());
        bundle.push(b'\n');
    }
    Ok(bundle)
}
