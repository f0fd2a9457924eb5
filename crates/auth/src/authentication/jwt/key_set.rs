//! Keys of an issuer.

use super::{Algorithm, Jwt, PublicKey};
use pintle_meta::Value;

/// Maximum number of keys in a JSON Web Key Set. Further ones are ignored.
const KEYS_MAX: usize = 1000;

/// Public keys that verify the tokens of an issuer.
#[derive(Clone, Debug, Default)]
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
    /// [`SignatureError`].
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
