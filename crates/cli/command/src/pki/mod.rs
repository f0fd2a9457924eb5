//! Keys and certificates on disk: generated if missing, reused while valid, renewed before they expire.
//!
//! ```text
//! Authority (ca.crt, ca.key) --issues, unless still valid--> CertificateSpec --> name.crt, name.key
//! ```
//! All generated keys are ECDSA P-256, accessible to their owner only, and never logged.

mod authority;
mod certificate_spec;
mod file;
mod inspect;
mod revoke;

pub use authority::{
    Authority, CertificateAndKey, CertificateFiles, RENEW_WITHIN, Renewal, Signer, key_pair, new_key,
    public_key,
};
pub use certificate_spec::CertificateSpec;
pub use file::{check_replaceable, create_private, make_directory, write_as, write_atomically};
pub use inspect::{CertificateInfo, certificates, is_signed_by};
pub use revoke::{CertificateSource, Revocation, RevocationSummary, Revoked, revoke, with_revoked};

use crate::clock;
use crate::failure::Failure;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};

/// Self-signed serving certificate: `apiserver.crt` and `apiserver.key` in `directory`, the names of
/// kube-apiserver. Existing files are used unchanged, as they may have been provided by the user.
///
/// # Errors
/// If the files can't be written.
pub fn self_signed(directory: &Path, addresses: Vec<IpAddr>) -> Result<(PathBuf, PathBuf), Failure> {
    let files = self_signed_files(directory);
    if has_self_signed(directory) {
        return Ok(files);
    }

    let help = "choose another directory with --cert-dir, or set --tls-cert-file and --tls-private-key-file";
    make_directory(directory, help)?;

    let spec = CertificateSpec::server([addresses, vec![IpAddr::V4(Ipv4Addr::LOCALHOST)]].concat());
    let generated = authority::self_signed_certificate(&spec, clock::now())?;
    file::write_pair(&files.0, &files.1, &generated)?;
    Ok(files)
}

/// Whether [`self_signed`] finds its files, and so writes none.
pub fn has_self_signed(directory: &Path) -> bool {
    let (certificate, key) = self_signed_files(directory);
    certificate.is_file() && key.is_file()
}

fn self_signed_files(directory: &Path) -> (PathBuf, PathBuf) {
    (directory.join("apiserver.crt"), directory.join("apiserver.key"))
}

impl From<rcgen::Error> for Failure {
    fn from(error: rcgen::Error) -> Failure {
        Failure::Other(format!("can't make certificates: {error}"))
    }
}

#[cfg(test)]
mod tests;
