//! JSON Web Tokens with ES256 (RFC 7515 and 7518), independent of the server's implementation.

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::encoding::AsDer;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair, UnparsedPublicKey,
};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use pintle_meta::Value;
use pintle_meta::value::{parse, to_json};
use serde_json::json;

/// First byte of an uncompressed point, before its coordinates.
const UNCOMPRESSED: u8 = 4;

/// Private key on the curve P-256.
pub(crate) struct SigningKey {
    pair: EcdsaKeyPair,
    pub(crate) pem: String,
}

impl SigningKey {
    pub(crate) fn generate() -> SigningKey {
        let key = rcgen::KeyPair::generate().unwrap();
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &key.serialize_der()).unwrap();
        SigningKey { pair, pem: key.serialize_pem() }
    }

    /// Key ID, as Kubernetes derives it from the public key.
    pub(crate) fn id(&self) -> String {
        encode(digest(&SHA256, &self.public_der()).as_ref())
    }

    /// Public key, as a SubjectPublicKeyInfo.
    pub(crate) fn public_der(&self) -> Vec<u8> {
        self.pair.public_key().as_der().unwrap().as_ref().to_vec()
    }

    /// Public key, as a JSON Web Key.
    pub(crate) fn jwk(&self) -> Value {
        let (x, y) = self.pair.public_key().as_ref()[1..].split_at(32);
        Value::from([
            ("use", "sig".into()),
            ("kty", "EC".into()),
            ("kid", self.id().into()),
            ("crv", "P-256".into()),
            ("alg", "ES256".into()),
            ("x", encode(x).into()),
            ("y", encode(y).into()),
        ])
    }

    /// Token with these claims.
    pub(crate) fn sign(&self, claims: &Value) -> String {
        let header = json!({"alg": "ES256", "kid": self.id()}).to_string();
        let message = message(&header, claims);
        format!("{message}.{}", self.signature(&message))
    }

    /// Last part of the token that begins with `message`.
    pub(crate) fn signature(&self, message: &str) -> String {
        encode(self.pair.sign(&SystemRandom::new(), message.as_bytes()).unwrap().as_ref())
    }
}

/// Token with this header, claims and signature.
pub(crate) fn forged(header: &str, claims: &Value, signature: &[u8]) -> String {
    format!("{}.{}", message(header, claims), encode(signature))
}

pub(crate) fn unverified_claims(token: &str) -> Value {
    part(token, 1)
}

/// Claims of a token; panics unless the one of the JSON Web Keys `keys` that it names has signed it.
pub(crate) fn verified_claims(token: &str, keys: &[Value]) -> Value {
    let header = part(token, 0);
    assert_eq!(header.text_at(&["alg"]), "ES256");
    let key = keys.iter().find(|key| key.text_at(&["kid"]) == header.text_at(&["kid"])).unwrap();
    assert_eq!([key.text_at(&["kty"]), key.text_at(&["crv"])], ["EC", "P-256"]);

    let point = [vec![UNCOMPRESSED], decode(key.text_at(&["x"])), decode(key.text_at(&["y"]))].concat();
    let (message, signature) = token.rsplit_once('.').unwrap();
    let public_key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, point);
    public_key.verify(message.as_bytes(), &decode(signature)).unwrap();
    unverified_claims(token)
}

/// Current time, in the unit of claims.
pub(crate) fn now() -> i64 {
    i64::try_from(std::time::UNIX_EPOCH.elapsed().unwrap().as_secs()).unwrap()
}

/// Signed part of a token.
fn message(header: &str, claims: &Value) -> String {
    format!("{}.{}", encode(header.as_bytes()), encode(&to_json(claims)))
}

fn part(token: &str, index: usize) -> Value {
    parse(&decode(token.split('.').nth(index).unwrap())).unwrap()
}

pub(crate) fn encode(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

fn decode(text: &str) -> Vec<u8> {
    URL_SAFE_NO_PAD.decode(text).unwrap()
}
