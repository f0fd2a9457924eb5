//! PEM, certificates, certificate requests, revocation lists and keys, read as Go's standard library reads
//! them, with its errors.
//!
//! Go programs act on the bytes that Pintle has judged: a signer issues a certificate for the subject that Go
//! finds in a request. So this is the only reader of these formats. It does no I/O, knows no clock and
//! verifies no chains. Its errors never quote a private key.

mod algorithm;
mod alt_names;
mod asn1;
mod bundle;
mod certificate;
mod constraints;
mod der;
mod error;
mod extensions;
pub mod pem;
mod private_key;
mod public_key;
mod request;
mod revocation_file;
mod revocation_list;
mod signature;
mod signing;
mod small_rsa;
mod subject;
mod timestamp;

pub use algorithm::{Algorithm, Hash};
pub use alt_names::{AltNames, is_domain};
pub use bundle::{CertificateFile, NoCertificate, root_certificates};
pub use certificate::Certificate;
pub use constraints::{NameConstraints, Network, Subtrees};
pub use error::Error;
pub use extensions::{BasicConstraints, Extensions};
pub use private_key::{KeyEncoding, PrivateKey};
pub use public_key::{Curve, PublicKey};
pub use request::CertificateRequest;
pub use revocation_file::RevocationFile;
pub use revocation_list::{RevocationEntry, RevocationList};
pub use signature::SignatureError;
pub use small_rsa::SmallRsaKey;
pub use subject::Subject;
