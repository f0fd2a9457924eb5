//! JSON Web Tokens (RFC 7519) with asymmetric signatures (RFC 7515), as service accounts and OpenID Connect
//! providers use them.
//!
//! ```text
//! Jwt::parse(token)               header and claims, not verified
//!     .unverified_claims()        only to select an authenticator, for example by issuer
//! KeySet::from_jwks(document)     keys of an issuer, from its JSON Web Key Set
//! KeySet::new(keys_from_pem(..))  keys from PEM files
//!     .verify(&jwt, algorithms)   claims of a token that one of the keys signed
//! Claims::read(claims)            registered claims
//! SigningKey::from_pem(..)        .sign(claims)
//! ```
//!
//! The type of a key decides with which algorithms it verifies, and the caller which of them it accepts. The
//! header of a token only selects one of these, so that a token without a signature or with a public key as
//! its secret is invalid.

mod algorithm;
mod claims;
mod key_set;
mod members;
mod pem;
mod public_key;
mod signing_key;
#[cfg(test)]
mod tests;
mod token;

pub use algorithm::Algorithm;
pub use claims::Claims;
pub(crate) use claims::{InvalidClaim, TimeError, go_seconds, is_after, is_before, time};
pub use key_set::KeySet;
pub(crate) use members::Json;
pub(crate) use pem::keys_from_pem;
pub use public_key::PublicKey;
pub(crate) use signing_key::SigningKey;
pub use token::Jwt;

use base64::alphabet::URL_SAFE;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use base64::engine::{DecodePaddingMode, Engine};

/// Base64url without padding. As in Go, unused bits of the last character are ignored.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new()
        .with_encode_padding(false)
        .with_decode_padding_mode(DecodePaddingMode::RequireNone)
        .with_decode_allow_trailing_bits(true),
);

pub(super) fn encode(bytes: &[u8]) -> String {
    BASE64.encode(bytes)
}

pub(super) fn decode(text: &str) -> Option<Vec<u8>> {
    BASE64.decode(text).ok()
}
