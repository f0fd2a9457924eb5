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
//!
//! No library accepts the same tokens as go-jose and go-oidc. jsonwebtoken 12, jwt-simple 0.15 and biscuit 0.8 lack
//! ES512. Like josekit 0.10, they also reject RSA keys below 2,048 bits. jsonwebtoken, the closest one, rejects an ID
//! token with `"exp":"12.5"` or with `iss` twice, and accepts a list as `iss`, or an `iat` in the future. The tests have
//! these cases.

mod claims;
mod members;
mod public_key;
mod signing_key;
#[cfg(test)]
mod tests;
mod token;

pub use claims::Claims;
pub(crate) use claims::{InvalidClaim, TimeError, go_seconds, is_after, is_before, time};
pub(crate) use members::Json;
pub use public_key::PublicKey;
pub(crate) use public_key::keys_from_pem;
pub(crate) use signing_key::SigningKey;
pub use token::Jwt;

use base64::alphabet::URL_SAFE;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use base64::engine::{DecodePaddingMode, Engine};
use pintle_meta::Value;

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

/// Signature algorithm of a token (RFC 7518, section 3). There are none with shared secrets, and no `none`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Algorithm {
    /// RSASSA-PKCS1-v1_5 with SHA-256.
    Rs256,
    /// RSASSA-PKCS1-v1_5 with SHA-384.
    Rs384,
    /// RSASSA-PKCS1-v1_5 with SHA-512.
    Rs512,
    /// RSASSA-PSS with SHA-256.
    Ps256,
    /// RSASSA-PSS with SHA-384.
    Ps384,
    /// RSASSA-PSS with SHA-512.
    Ps512,
    /// ECDSA on P-256 with SHA-256.
    Es256,
    /// ECDSA on P-384 with SHA-384.
    Es384,
    /// ECDSA on P-521 with SHA-512.
    Es512,
}

impl Algorithm {
    /// For issuers whose keys alone decide the algorithm.
    pub const ALL: [Algorithm; 9] = [
        Algorithm::Rs256,
        Algorithm::Rs384,
        Algorithm::Rs512,
        Algorithm::Ps256,
        Algorithm::Ps384,
        Algorithm::Ps512,
        Algorithm::Es256,
        Algorithm::Es384,
        Algorithm::Es512,
    ];

    /// Value of `alg` in headers and keys.
    pub fn name(self) -> &'static str {
        match self {
            Algorithm::Rs256 => "RS256",
            Algorithm::Rs384 => "RS384",
            Algorithm::Rs512 => "RS512",
            Algorithm::Ps256 => "PS256",
            Algorithm::Ps384 => "PS384",
            Algorithm::Ps512 => "PS512",
            Algorithm::Es256 => "ES256",
            Algorithm::Es384 => "ES384",
            Algorithm::Es512 => "ES512",
        }
    }

    /// Algorithm with this name. Names are case-sensitive.
    pub fn parse(name: &str) -> Option<Algorithm> {
        Algorithm::ALL.into_iter().find(|algorithm| algorithm.name() == name)
    }
}

/// Maximum number of keys in a JSON Web Key Set. Further ones are ignored.
const KEYS_MAX: usize = 1000;

/// Public keys that verify the tokens of an issuer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeySet(Vec<PublicKey>);

/// Token without a valid signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    /// No key has the ID that the token names. The issuer may have new keys.
    #[error("invalid signature, no keys found")]
    NoKey,
    /// No key with this ID verifies the signature.
    #[error("go-jose/go-jose: error in cryptographic primitive")]
    Invalid,
}

impl KeySet {
    /// Set that tries the keys in this order.
    pub fn new(keys: Vec<PublicKey>) -> KeySet {
        KeySet(keys)
    }

    /// Keys of a JSON Web Key Set (RFC 7517, section 5). Keys that can't verify signatures are ignored.
    /// `None` if the document has no list of keys.
    pub fn from_jwks(document: &Value) -> Option<KeySet> {
        let keys = document.get("keys")?.as_list()?;
        Some(KeySet(keys.iter().take(KEYS_MAX).filter_map(PublicKey::from_jwk).collect()))
    }

    /// JSON Web Key Set with these keys.
    pub fn to_jwks(&self) -> Value {
        Value::from([("keys", self.0.iter().map(PublicKey::to_jwk).collect())])
    }

    /// The keys, in the order in which they are tried.
    pub fn keys(&self) -> &[PublicKey] {
        &self.0
    }

    /// Whether a key has this ID.
    pub fn has(&self, id: &str) -> bool {
        self.0.iter().any(|key| key.id() == id)
    }

    /// Claims of a token that one of the keys signed with one of `algorithms`. A token that names a key can
    /// only be signed by that one.
    ///
    /// # Errors
    /// If none of the keys has signed the token with an allowed algorithm.
    pub fn verify<'a>(
        &self,
        jwt: &'a Jwt<'_>,
        algorithms: &[Algorithm],
    ) -> Result<&'a Value, SignatureError> {
        let id = jwt.key_id();
        let mut keys = self.0.iter().filter(|key| id.is_empty() || key.id() == id).peekable();
        if keys.peek().is_none() {
            return Err(SignatureError::NoKey);
        }

        let Some(algorithm) = jwt.algorithm() else { return Err(SignatureError::Invalid) };
        if !algorithms.contains(&algorithm) || jwt.requires_extensions() {
            return Err(SignatureError::Invalid);
        }

        if keys.any(|key| key.verifies(algorithm, jwt.signed.as_bytes(), &jwt.signature)) {
            Ok(&jwt.claims)
        } else {
            Err(SignatureError::Invalid)
        }
    }
}
