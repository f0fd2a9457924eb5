//! All certificates that this process has loaded, except the root certificates of the operating system. Every server and
//! client loads through `Reloaded`, which registers here, so a new use of TLS can't be forgotten.

use crate::Pem;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use pintle_x509::CertificateFile;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

/// The gauge for each [`LoadedCertificate`].
pub const EXPIRY_METRIC: &str = "pintle_certificate_expiration_timestamp_seconds";

/// API objects can have any number of CAs, with names of any length.
const CERTIFICATES_MAX: usize = 1000;
const NAME_LENGTH_MAX: usize = 128;

static SOURCES: Mutex<Vec<Weak<dyn CertificateSource>>> = Mutex::new(Vec::new());

/// Files that are loaded together.
pub(crate) trait CertificateSource: Send + Sync {
    fn certificates(&self) -> Vec<LoadedCertificate>;
    fn refresh(self: Arc<Self>) -> BoxFuture<'static, ()>;
}

/// A certificate or CA that is in use. Those that expire first are sorted first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LoadedCertificate {
    /// Unix time in seconds at which it expires.
    pub not_after: i64,
    /// Path of its file, or the name of the field that has it, such as `caBundle`.
    pub file: String,
    /// Common name of its subject.
    pub subject: String,
    /// Serial number, in hexadecimal.
    pub serial: String,
}

impl LoadedCertificate {
    /// The certificates in the text of a source. The file of a key has none.
    pub(crate) fn all_in(source: &Pem, text: &[u8]) -> Vec<LoadedCertificate> {
        let Ok(file) = CertificateFile::bundle(text) else { return Vec::new() };
        let describe = |certificate: &pintle_x509::Certificate| {
            let serial = certificate.serial_number.iter().take(NAME_LENGTH_MAX);
            LoadedCertificate {
                not_after: certificate.not_after,
                file: source.path().display().to_string(),
                subject: certificate.subject.common_name.chars().take(NAME_LENGTH_MAX).collect(),
                serial: Vec::from_iter(serial.map(|byte| format!("{byte:02X}"))).concat(),
            }
        };
        file.certificates.iter().map(describe).collect()
    }
}

pub(crate) fn register(source: Weak<dyn CertificateSource>) {
    let mut sources = SOURCES.lock();
    sources.retain(|other| other.strong_count() > 0);
    sources.push(source);
}

fn sources() -> Vec<Arc<dyn CertificateSource>> {
    SOURCES.lock().iter().filter_map(Weak::upgrade).collect()
}

/// The certificates that expire first, in that order. It reads no file.
pub fn loaded_certificates() -> Vec<LoadedCertificate> {
    let all: BTreeSet<_> = sources().iter().flat_map(|source| source.certificates()).collect();
    all.into_iter().take(CERTIFICATES_MAX).collect()
}

/// Loads the files that have changed. Otherwise only a new connection does that, and a client may keep one for a year.
pub async fn reload_all() {
    for source in sources() {
        source.refresh().await;
    }
}
