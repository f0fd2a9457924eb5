//! Certificates of PEM files. Damaged blocks are skipped, as in Go, with a warning.

use crate::TlsError;
use crate::certificate::Certificate;
use pintle_x509::CertificateFile;
use std::path::Path;

/// CA bundle that verifies clients. A certificate that cannot be parsed is an error.
///
/// Upstream: cert.NewPoolFromBytes
pub(crate) fn client_authorities(path: &Path, text: &[u8]) -> Result<Vec<Certificate>, TlsError> {
    let file = CertificateFile::bundle(text).map_err(|error| TlsError::file(path, &error))?;
    match &file.invalid {
        Some(error) => Err(TlsError::file(path, error)),
        None => Ok(certificates(path, file)),
    }
}

/// CA bundle that verifies servers. A certificate that cannot be parsed is skipped.
///
/// Upstream: x509.CertPool.AppendCertsFromPEM
pub(crate) fn server_authorities(path: &Path, text: &[u8]) -> Result<Vec<Certificate>, TlsError> {
    let file = CertificateFile::bundle(text).map_err(|error| TlsError::file(path, &error))?;
    Ok(certificates(path, file))
}

/// A certificate and its intermediates; never empty.
pub(crate) fn chain(path: &Path, text: &[u8]) -> Result<Vec<Certificate>, TlsError> {
    let file = CertificateFile::chain(text).map_err(|error| TlsError::file(path, &error))?;
    Ok(certificates(path, file))
}

fn certificates(path: &Path, file: CertificateFile) -> Vec<Certificate> {
    if file.skipped > 0 {
        tracing::warn!(
            file = %path.display(),
            skipped = file.skipped,
            error = file.invalid.as_ref().map(tracing::field::display),
            "certificate file has PEM blocks that are damaged or have another label; skipping them"
        );
    }
    file.certificates.into_iter().map(Certificate::new).collect()
}
