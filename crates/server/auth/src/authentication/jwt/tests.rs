//! Tokens and keys of all algorithms, and tokens that must be invalid.

use super::{SignatureError, *};
use aws_lc_rs::encoding::{AsDer, EcPrivateKeyRfc5915Der};
use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::KeySize;
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair, RSA_PKCS1_SHA384, RSA_PKCS1_SHA512,
    RSA_PSS_SHA256, RSA_PSS_SHA384, RSA_PSS_SHA512, RsaEncoding, RsaKeyPair,
};
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_testkit::pki::Subject;

/// Public key, and the SHA-256 digest that `openssl dgst` computes of it in DER.
struct KnownKey {
    pem: &'static str,
    id: &'static str,
}

const RSA: KnownKey = KnownKey {
    pem: "-----BEGIN PUBLIC KEY-----\n\
MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAnW/cJj/VinIrq/ULXBGQ\n\
UpEVwc74mWoSfzwyF8+31GgBuBWB7z7pGPAXlZl1PEcrAubcCO7ydSME1Q3IE6Tm\n\
lOL8kRuPhUk1jPbQow6gzzFw7h7Wmz2yA9U6trZ15ixgagpK7m3iT7XRgA7gMY1b\n\
fEG+g7UGk4LGJ0iORqzyXo8BTAkIHQw2c/OZFO/mQmcH8wOwPy9Ka86m3ctau3cm\n\
rVnp2u8KrPrMawwbQYNgd0UcANoWEgUh4KGVRZx7MZorB1Nqo1TxpGYBaBbPSt/3\n\
bNZOBiNTBc1KHGCvx1o0NyTN/nMzXhy3r+TlCSzM09pLRXCp+Ij+u4mbTA+qgVgu\n\
IwIDAQAB\n\
-----END PUBLIC KEY-----\n",
    id: "oox7rRgGcbuXgh0TEQL7vYIDSgOlgqEzecZkUbkbnF4",
};
const EC: KnownKey = KnownKey {
    pem: "-----BEGIN PUBLIC KEY-----\n\
MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEHgiKQhLs655gfhrEByGKv7ZOp5bu\n\
FZ2GK2Xdv8FJjNvauYBnis2Xy9o8DlaRn6NRZuTRkvjMV6+BGHdXSrip8A==\n\
-----END PUBLIC KEY-----\n",
    id: "EcxTer6vPDHh0VxziurjDRWLXuVzJ8QQdJR9P6EXtBM",
};

fn known_keys() -> Vec<PublicKey> {
    keys_from_pem(format!("{}{}", RSA.pem, EC.pem).as_bytes())
}

fn pem(algorithm: &'static rcgen::SignatureAlgorithm) -> String {
    rcgen::KeyPair::generate_for(algorithm).unwrap().serialize_pem()
}

fn claims() -> Value {
    Value::from([("iss", "a".into())])
}

fn verify(keys: &KeySet, token: &str) -> Result<Value, SignatureError> {
    keys.verify(&Jwt::parse(token).expect("a token"), &Algorithm::ALL).cloned()
}

#[test]
fn key_ids_are_those_of_kubernetes() {
    let keys = known_keys();

    assert_eq!(keys.iter().map(PublicKey::id).collect::<Vec<_>>(), [RSA.id, EC.id]);
    assert_eq!(
        keys.iter().map(PublicKey::algorithm).collect::<Vec<_>>(),
        [Algorithm::Rs256, Algorithm::Es256]
    );
}

#[test]
fn signed_tokens_are_valid_for_their_key_only() {
    for (algorithm, pair) in [
        (Algorithm::Rs256, &rcgen::PKCS_RSA_SHA256),
        (Algorithm::Es256, &rcgen::PKCS_ECDSA_P256_SHA256),
        (Algorithm::Es384, &rcgen::PKCS_ECDSA_P384_SHA384),
        (Algorithm::Es512, &rcgen::PKCS_ECDSA_P521_SHA512),
    ] {
        let text = pem(pair);
        let other = pem(pair);
        let key = SigningKey::from_pem(text.as_bytes()).unwrap();
        let token = key.sign(&claims()).unwrap();
        let jwt = Jwt::parse(&token).unwrap();
        assert_eq!(jwt.algorithm(), Some(algorithm));
        assert_eq!(jwt.key_id(), key.public_key().id());

        let keys = KeySet::new(keys_from_pem(text.as_bytes()));
        assert_eq!(keys.verify(&jwt, &[algorithm]), Ok(&claims()));
        let others = Algorithm::ALL.into_iter().filter(|other| *other != algorithm).collect::<Vec<_>>();
        assert_eq!(keys.verify(&jwt, &others), Err(SignatureError::Invalid));

        // The same key after a round trip through a JSON Web Key Set.
        assert_eq!(verify(&KeySet::from_jwks(&keys.to_jwks()).unwrap(), &token), Ok(claims()));

        assert_eq!(verify(&KeySet::new(keys_from_pem(other.as_bytes())), &token), Err(SignatureError::NoKey));
        let (head, _) = token.rsplit_once('.').unwrap();
        assert_eq!(verify(&keys, &format!("{head}.")), Err(SignatureError::Invalid));
    }
}

#[test]
fn rsa_keys_verify_all_rsa_algorithms() {
    let pair = RsaKeyPair::generate(KeySize::Rsa2048).unwrap();
    let der = pair.public_key().as_der().unwrap();
    let keys = KeySet::new(vec![PublicKey::from_der(der.as_ref()).unwrap()]);
    let algorithms: [(Algorithm, &'static dyn RsaEncoding); 5] = [
        (Algorithm::Rs384, &RSA_PKCS1_SHA384),
        (Algorithm::Rs512, &RSA_PKCS1_SHA512),
        (Algorithm::Ps256, &RSA_PSS_SHA256),
        (Algorithm::Ps384, &RSA_PSS_SHA384),
        (Algorithm::Ps512, &RSA_PSS_SHA512),
    ];

    for (algorithm, encoding) in algorithms {
        let signed = unsigned(algorithm.name());
        let mut signature = vec![0; pair.public_modulus_len()];
        pair.sign(encoding, &SystemRandom::new(), signed.as_bytes(), &mut signature).unwrap();

        let token = format!("{signed}.{}", encode(&signature));
        assert_eq!(verify(&keys, &token), Ok(claims()), "{algorithm:?}");
    }
}

fn unsigned(algorithm: &str) -> String {
    let header = serde_json::json!({"alg": algorithm}).to_string();
    format!("{}.{}", encode(header.as_bytes()), encode(br#"{"iss":"a"}"#))
}

#[test]
fn header_can_not_choose_the_algorithm() {
    let keys = KeySet::new(known_keys());
    for algorithm in ["none", "None", "", "HS256", "RS256", "ES256", "ES384", "PS256"] {
        assert_eq!(verify(&keys, &format!("{}.", unsigned(algorithm))), Err(SignatureError::Invalid));
    }

    // A public key is no secret of an HMAC.
    let signed = unsigned("HS256");
    let secret = hmac::Key::new(hmac::HMAC_SHA256, RSA.pem.as_bytes());
    let tag = hmac::sign(&secret, signed.as_bytes());
    assert_eq!(verify(&keys, &format!("{signed}.{}", encode(tag.as_ref()))), Err(SignatureError::Invalid));

    // Neither is a key that the token brings along.
    let own = SigningKey::from_pem(pem(&rcgen::PKCS_ECDSA_P256_SHA256).as_bytes()).unwrap();
    let token = own.sign(&claims()).unwrap();
    assert_eq!(verify(&keys, &token), Err(SignatureError::NoKey));
}

#[test]
fn unusable_keys_of_a_key_set_are_ignored() {
    let document = parse(
        br#"{"keys":[{"kty":"oct","k":"c2VjcmV0"},{"kty":"OKP","crv":"Ed25519","x":"AA"},{"kty":"RSA","n":"!","e":"AQAB"},
        {"kty":"EC","crv":"P-256","x":"AA","y":"AA"},{"kty":"RSA","use":"enc","n":"AQAB","e":"AQAB"},7,
        {"kty":"RSA","kid":"good","n":"AAEAAQ","e":"AQAB"}]}"#,
    );

    let keys = KeySet::from_jwks(&document.unwrap()).unwrap();
    assert_eq!(keys.keys().iter().map(PublicKey::id).collect::<Vec<_>>(), ["good"]);
    assert!(KeySet::from_jwks(&Value::map()).is_none());
}

#[test]
fn json_web_keys_have_the_members_of_kube_apiserver() {
    let keys = KeySet::new(known_keys()).to_jwks();
    let members = |at: usize| {
        let key = keys.get("keys").and_then(Value::as_list).and_then(|keys| keys[at].as_map()).unwrap();
        key.keys().map(ToString::to_string).collect::<Vec<_>>()
    };

    assert_eq!(members(0), ["use", "kty", "kid", "alg", "n", "e"]);
    assert_eq!(members(1), ["use", "kty", "kid", "crv", "alg", "x", "y"]);
}

#[test]
fn pem_text_without_usable_keys_has_none() {
    for text in ["", "text", "-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n"] {
        assert!(keys_from_pem(text.as_bytes()).is_empty());
        assert!(SigningKey::from_pem(text.as_bytes()).is_none());
    }
    assert!(SigningKey::from_pem(RSA.pem.as_bytes()).is_none());

    let signed = Subject::hosts(&["a"]).self_signed();
    let keys = keys_from_pem(signed.certificate.as_bytes());
    assert_eq!(keys, keys_from_pem(signed.key.as_bytes()));
    assert_eq!(keys.len(), 1);
}

/// `openssl ecparam -genkey` writes the parameters before the key.
#[test]
fn ec_keys_of_openssl_are_read() {
    let pair = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
    let der: EcPrivateKeyRfc5915Der<'_> = pair.private_key().as_der().unwrap();
    let section = |name: &str, text: &str| format!("-----BEGIN {name}-----\n{text}\n-----END {name}-----\n");
    let key = pintle_meta::base64::encode(der.as_ref());
    let pem = section("EC PARAMETERS", "BggqhkjOPQMBBw==") + &section("EC PRIVATE KEY", &key);

    let keys = KeySet::new(keys_from_pem(pem.as_bytes()));
    let token = SigningKey::from_pem(pem.as_bytes()).unwrap().sign(&claims()).unwrap();
    assert_eq!(verify(&keys, &token), Ok(claims()));
}

#[test]
fn labels_of_keys_are_ignored_and_damaged_blocks_are_skipped() {
    let cut = "-----BEGIN PUBLIC KEY-----\nAA!A\n-----END PUBLIC KEY-----\n";
    let text = format!("{cut}{}", RSA.pem.replace("PUBLIC KEY", "RSA PUBLIC KEY"));
    assert_eq!(keys_from_pem(text.as_bytes()), keys_from_pem(RSA.pem.as_bytes()));

    let text = format!("{cut}{}", pem(&rcgen::PKCS_RSA_SHA256).replace("PRIVATE KEY", "RSA PRIVATE KEY"));
    let key = SigningKey::from_pem(text.as_bytes()).unwrap();
    assert_eq!(keys_from_pem(text.as_bytes()), [key.public_key().clone()]);
}

#[test]
fn rsa_key_of_1024_bits_signs() {
    let key = "MIICXAIBAAKBgQDBibKC36VJRJqbNnRLoQt0VSSxhzYaYu9LvfE36tcOi2oyaRYe\
        EScJ+eK99VLMkRcOnDnPnT07wIcFXzM8BCjTdJudzt5OOdDIabHvT+EP7WpZAX5e\
        Fz4c9vYJgPc9FpQUypHgxXfZgapoA/NOaTPOr2Y/5z6kt1NwjdQfyqiO4wIDAQAB\
        AoGAB7dqw6cRGwO+OlQIfP91ynSemuluMc0iB14SYQ1e97h9SndAJ4C9krtA3BwM\
        6hUa2z1FXM7DIz/A4mjyTQFJc1sgwkNWgoWYlL/a60R8i/wogHfA9dOtEbj6giG4\
        E7oJK9w3pxnIN6WkVkOxHkOtbpln36jypDHyV69IMVhiSwkCQQDjsQHqIQVK7A8E\
        09moqk0+bHrsw+tFv595e7VgDnuxqLi1zVfbiXrqRCLf5HrfTlKTtGRczS7nv4xy\
        LqPZYC5tAkEA2ZmlYyUmC3243IX++2PIAMAVggXUbwrxSbnmxRbbP2f9ZwN/25ia\
        LAYrRgQ/6lSOvRsSnk1LbfH638w4MAUgjwJAIDIgVi3zJKP6f7FBHtNt9ry6KQ6P\
        Dx7IexIeFIYXwYhdDgAKQ1XOVp/p2oThRwA5Nv+UDXdKAaUZQ/AKZStvhQJBALq+\
        tcVkuEXcW65GARJWC+s47jxsLGgwB+ux827psrez0zF5O12Glal6keDA/OlqMCXy\
        +gOJalas+RTf+sibXdkCQF8+FMf6Bb3t/2ODwsq2hBuC+BeQzVI45qOmTQb0ywna\
        YCy+UenF+doHco1UGxRrrBwoJGgqNt6nvwsR9903XUU=";

    let text = format!("-----BEGIN RSA PRIVATE KEY-----\n{key}\n-----END RSA PRIVATE KEY-----\n");
    let token = SigningKey::from_pem(text.as_bytes()).unwrap().sign(&claims()).unwrap();
    assert_eq!(verify(&KeySet::new(keys_from_pem(text.as_bytes())), &token), Ok(claims()));
}

/// Signed by `openssl dgst -sha256 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:max`.
#[test]
fn salt_of_pss_may_have_any_length() {
    let modulus = "sku12vsifGomwb-DcUeDCogKrRIq7lYFz5xKwIWKWoc8IbrAoizte0NcIA5ZxbAJyyQSuQ5ne0HOKk1LQlUPnC\
        wD-3BVFumzExdXh8v3Zt5iADiR0-mRqrUlSHQl0FFHaA-wtMBttKLOlc69Br2K5I3EkzTVhYlbu9v-IBDzRfOf\
        bOwZWYRlZeoMtyEBSlpBoMexU8n3Q8iXb14qLq0AD471rGVLggbwpAH9zFEHZdzUe5LRs6JYlwoEouWjyE53QL\
        sOzKeh45jyYm0DqLDxe5iTsIvruqkEOrgRpzdkUXRd2q7GiHIEy11LzMKG100CHbEjlJtgazbyOkxGUOJLdQ";
    let signature = "MuRucCcvVNkbCg5uehfJzdUV4ZaEKOberORIuU-J3n3CUK-hJ0uwJMWU3sV4mV9r6Dt9iv_zE6vfcg66DJl-qV\
        teWFiFVfjVOYF24sFlTRBjkr9KO3UGnsMXiIO0CX0ULTKihDTe2G2Nj7Z_qghuuU1JqRSdewNNsoPuT0hgN0YB\
        vL_RCEeKjuYivCyzFtAQEzhckO_u0HmSsF7FAxhYDeXAnUK-UorNkkfkFCdfxYE4ON0T-V9AKX3Cu7N1mSXYpK\
        8QJWGxva_8nju8p3pc9WVt3yq13IxO842OgKKcEsg8dTzj72GAZ8_6sUo0ItpO8DJxwdwccxTQEqRrAoWZ9g";

    let jwk = Value::from([("kty", "RSA".into()), ("n", modulus.into()), ("e", "AQAB".into())]);
    let key = PublicKey::from_jwk(&jwk).unwrap();
    let signature = super::decode(signature).unwrap();

    assert!(key.verifies(Algorithm::Ps256, b"message", &signature));
    assert!(!key.verifies(Algorithm::Ps256, b"another", &signature));
    assert!(!key.verifies(Algorithm::Rs256, b"message", &signature));
}
