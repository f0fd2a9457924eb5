//! TLS for servers and clients, with certificate verification like Go's `crypto/x509`, reloaded files, and Go's error
//! texts.
//!
//! ```text
//! certificate  certificate_file        certificates of peers and of files
//! verify  names                        verification of chains
//! pem  reload                          PEM text, and values that are reloaded when their files change
//! expiry                               all certificates that the process has loaded
//! key_pair                             certificates with private keys
//! server  protocol                     servers, and their certificates for single names
//! client_verifier                      verification of their clients
//! client_trust  revoked  revocable     their CAs, revocation lists, and the end of revoked connections
//! client                               clients
//! ```
//!
//! The crate does not know HTTP or users. `pintle-x509` parses PEM, certificates and keys.

mod certificate;
mod certificate_file;
mod client;
mod client_trust;
mod client_verifier;
mod expiry;
mod failed_handshake;
mod handshake;
mod invalid_certificate;
mod key_pair;
mod names;
mod pem;
mod protocol;
mod reload;
mod revocable;
mod revoked;
mod server;
mod verify;

pub use certificate::{Certificate, Purpose};
pub use client::{ClientFiles, ClientTls, DefaultTrust, FirstBytes, Stream};
pub use client_verifier::{AllowedClients, ClientAuth};
pub use expiry::{EXPIRY_METRIC, LoadedCertificate, loaded_certificates, reload_all};
pub use failed_handshake::log_failed_handshake;
pub use invalid_certificate::{InvalidCertificate, TrustError, tls_error_text};
pub use pem::Pem;
pub use pintle_x509::Subject;
pub use protocol::{TlsProtocol, TlsVersions};
pub use revocable::{Revocable, TrackedClient};
pub use revoked::{CRL_METRIC_LABELS, describe_crl_metrics};
pub use server::{NamedCertificate, ServerFiles, ServerTls};
pub use verify::CaBundle;

use std::fmt::Display;
use std::path::{Path, PathBuf};

/// Invalid TLS configuration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be used.
    #[error("{path}: {reason}", path = path.display())]
    File {
        /// Path of the file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// The files or options do not match.
    #[error("{0}")]
    Config(String),
}

impl TlsError {
    fn file(path: &Path, reason: &dyn Display) -> TlsError {
        TlsError::File { path: path.to_owned(), reason: reason.to_string() }
    }
}
