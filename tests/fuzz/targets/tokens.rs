//! A JSON Web Token is valid only if it has the header and the claims of the one that the key signed. A JSON Web Key
//! Set is the same after it was encoded and decoded. The first byte selects the meaning of the rest: a token, changes
//! to the valid token, or a key set.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_auth::{Algorithm, Claims, Jwt, KeySet, PublicKey};
use pintle_meta::value::parse;

/// Token of a Pod, with the claims that an API server issues, and its key.
const TOKEN: &str = include_str!("../data/token.txt");
const KEY: &str = include_str!("../data/key.json");

fuzz_target!(|bytes: &[u8]| {
    let Some((mode, rest)) = bytes.split_first() else { return };
    match mode % 3 {
        0 => check_token(&String::from_utf8_lossy(rest)),
        1 => {
            // Two bytes of a position, and the byte to write there.
            let mut token = TOKEN.trim().as_bytes().to_vec();
            for change in rest.chunks_exact(3) {
                let at = usize::from(u16::from_be_bytes([change[0], change[1]])) % token.len();
                token[at] = change[2];
            }
            check_token(&String::from_utf8_lossy(&token));
        }
        _ => check_key_set(rest),
    }
});

fn check_token(token: &str) {
    let Some(jwt) = Jwt::parse(token) else { return };
    let _ = Claims::read(jwt.unverified_claims());

    let key = parse(KEY.as_bytes()).expect("the key is JSON");
    let keys = KeySet::new(vec![PublicKey::from_jwk(&key).expect("the key is valid")]);
    if keys.verify(&jwt, &Algorithm::ALL).is_ok() {
        let signed = |token: &str| token.rsplit_once('.').map(|(signed, _)| signed.to_owned());
        assert_eq!(signed(token), signed(TOKEN));
    }
}

fn check_key_set(bytes: &[u8]) {
    let Some(keys) = parse(bytes).ok().and_then(|document| KeySet::from_jwks(&document)) else { return };
    let again = KeySet::from_jwks(&keys.to_jwks()).expect("it has a list of keys");
    assert_eq!(again.keys(), keys.keys());
}
