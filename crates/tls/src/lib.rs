//! TLS for servers and clients, with certificate verification like Go's `crypto/x509`, reloaded files, and Go's error
//! texts.
//!
//! ```text
//! certificate  certificate_file        certificates of peers and of files
//! verify  names                        verification of chains
//! pem  reload                          PEM text, and values that are reloaded when their files change
//! key_pair  sni                        certificates with private keys, and those for single names
//! server  server_config  protocol      servers
//! client_verifier  allowed_clients     verification of their clients
//! client_trust  revoked  revocable     their CAs, revocation lists, and the end of revoked connections
//! client  first_bytes  error_text      clients
//! ```
//!
//! The crate does not know HTTP or users. `pintle-x509` parses PEM, certificates and keys.

mod allowed_clients;
mod certificate;
mod certificate_file;
mod client;
mod client_trust;
mod client_verifier;
mod error_text;
mod first_bytes;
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
mod server_config;
mod small_rsa;
mod sni;
mod verify;

pub use allowed_clients::AllowedClients;
pub use certificate::{Certificate, Purpose};
pub use client::{ClientFiles, ClientTls, DefaultTrust, Stream};
pub use client_verifier::ClientAuth;
pub use error_text::{TrustError, tls_error_text};
pub use first_bytes::FirstBytes;
pub use invalid_certificate::InvalidCertificate;
pub use pem::Pem;
pub use pintle_x509::Subject;
pub use protocol::{TlsProtocol, TlsVersions};
pub use revocable::{Revocable, TrackedClient};
pub use revoked::{CRL_METRIC_LABELS, describe_crl_metrics};
pub use server::{ServerFiles, ServerTls};
pub use sni::NamedCertificate;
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
