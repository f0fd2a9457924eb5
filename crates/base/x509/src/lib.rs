//! PEM, certificates, certificate requests, revocation lists and keys, read as Go's standard library reads
//! them, with its errors.
//!
//! Go programs act on the bytes that Pintle has judged: a signer issues a certificate for the subject that Go
//! finds in a request. So this is the only reader of these formats. It does no I/O, knows no clock and
//! verifies no chains. Its errors never quote a private key.

mod alt_names;
mod asn1;
mod bundle;
mod certificate;
mod der;
mod error;
mod extensions;
pub mod pem;
mod private_key;
mod public_key;
mod request;
mod revocation_list;
mod signature;
mod small_rsa;
mod subject;
mod timestamp;

pub use alt_names::{AltNames, is_domain};
pub use bundle::{CertificateFile, NoCertificate, NotWhole, root_certificates};
pub use certificate::Certificate;
pub use error::Error;
pub use extensions::{BasicConstraints, Extensions, NameConstraints, Network, Subtrees};
pub use private_key::{KeyEncoding, PrivateKey};
pub use public_key::{Curve, PublicKey};
pub use request::CertificateRequest;
pub use revocation_list::{RevocationEntry, RevocationFile, RevocationList};
pub use signature::{Algorithm, Hash, SignatureError};
pub use small_rsa::SmallRsaKey;
pub use subject::Subject;
