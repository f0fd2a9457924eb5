//! Parts of a token in compact serialization.

use super::{Algorithm, Json, PublicKey, decode};
use pintle_meta::{Value, base64};

/// Maximum length of a token in bytes: that of all request headers in kube-apiserver.
const LENGTH_MAX: usize = 1 << 20;

/// Token whose signature is not verified.
#[derive(Debug)]
pub struct Jwt<'a> {
    /// Header and payload as they are signed.
    pub(super) signed: &'a str,
    pub(super) signature: Vec<u8>,
    header: Value,
    pub(super) claims: Value,
    payload: Json,
}

impl Jwt<'_> {
    /// Parts of a token; `None` if it is no JSON Web Token.
    pub fn parse(token: &str) -> Option<Jwt<'_>> {
        if token.len() > LENGTH_MAX {
            return None;
        }

        let (signed, signature) = token.rsplit_once('.')?;
        let (header, payload) = signed.split_once('.')?;
        if payload.contains('.') {
            return None;
        }

        let header = decode_object(header)?;
        if !is_valid_header(&header) {
            return None;
        }

        let payload = decode_object(payload)?;
        let signature = decode(signature)?;
        Some(Jwt { signed, signature, header: header.to_value(), claims: payload.to_value(), payload })
    }

    /// Issuer that selects an authenticator, read as encoding/json does. `None` if it is no string.
    pub(crate) fn unverified_issuer(&self) -> Option<&str> {
        self.payload.text_field("iss")
    }

    /// Claims with their duplicates.
    pub(crate) fn unverified_payload(&self) -> &Json {
        &self.payload
    }

    /// Claims. Anybody can write them: no decision may follow from them except which authenticator is asked.
    pub fn unverified_claims(&self) -> &Value {
        &self.claims
    }

    /// ID of the key that signed the token, or "".
    pub fn key_id(&self) -> &str {
        self.header.text_at(&["kid"])
    }

    /// Algorithm that the header names; `None` for `none`, HMAC and unknown ones.
    pub fn algorithm(&self) -> Option<Algorithm> {
        Algorithm::parse(self.header.text_at(&["alg"]))
    }

    /// Whether the header requires extensions (RFC 7515, section 4.1.11), or says that the payload is signed
    /// without encoding (RFC 7797). None are supported.
    pub(super) fn requires_extensions(&self) -> bool {
        !self.header["crit"].is_null() || self.header["b64"].as_bool() == Some(false)
    }
}

fn decode_object(part: &str) -> Option<Json> {
    let json = Json::parse(&decode(part)?)?;
    if matches!(json, Json::Object(_)) { Some(json) } else { None }
}

/// Whether go-jose can parse the header. Keys in it are never used.
///
/// Upstream: jose.rawHeader.sanitized
fn is_valid_header(header: &Json) -> bool {
    let is_valid = |name: &str, value: &Json| match name {
        _ if value.is_null() => true,
        "alg" | "kid" | "nonce" => value.as_text().is_some(),
        "jwk" => value.get("d").is_none() && PublicKey::from_jwk(&value.to_value()).is_some(),
        "x5c" => matches!(value, Json::List(chain) if chain.iter().all(is_certificate)),
        _ => true,
    };

    !header.contains_duplicates() && header.members().iter().all(|(name, value)| is_valid(name, value))
}

fn is_certificate(encoded: &Json) -> bool {
    let der = encoded.as_text().and_then(|text| base64::decode(text.as_bytes()).ok());
    der.is_some_and(|der| pintle_x509::Certificate::parse(&der).is_ok())
}

#[cfg(test)]
mod tests {
    use super::super::encode;
    use super::*;

    #[test]
    fn headers_that_go_jose_rejects_are_rejected() {
        let token = |members: &str| {
            let header = r#"{"alg":"ES256",MEMBERS}"#.replace("MEMBERS", members);
            format!("{}.{}.c2ln", encode(header.as_bytes()), encode(b"{}"))
        };

        for members in [
            r#""alg":"ES256""#,
            r#""other":[{"a":1,"a":1}]"#,
            r#""kid":1"#,
            r#""nonce":{}"#,
            r#""jwk":{"kty":"oct","k":"AA"}"#,
            r#""x5c":"AA==""#,
            r#""x5c":["AA=="]"#,
        ] {
            assert!(Jwt::parse(&token(members)).is_none(), "{members}");
        }

        assert!(Jwt::parse(&token(r#""kid":null,"jwk":null,"x5c":[],"ALG":1"#)).is_some());
        assert!(Jwt::parse(&token(r#""b64":false"#)).unwrap().requires_extensions());
    }

    #[test]
    fn what_go_tolerates_is_a_token() {
        let header = encode(br#"{"alg":"ES256","typ":1}"#);
        let claims = encode(b"{\"sub\":\"\xff\"}");
        // An encoder writes this signature as "AA".
        let token = format!("{header}.{claims}.AB");

        let jwt = Jwt::parse(&token).unwrap();
        assert_eq!(jwt.unverified_claims().text_at(&["sub"]), "\u{fffd}");
        assert_eq!(jwt.signature, [0]);
    }

    #[test]
    fn only_three_parts_with_two_json_objects_are_a_token() {
        let part = |text: &str| encode(text.as_bytes());
        let header = part(r#"{"alg":"ES256","kid":"k"}"#);
        let claims = part(r#"{"iss":"a"}"#);
        let token = format!("{header}.{claims}.c2ln");

        let jwt = Jwt::parse(&token).unwrap();
        assert_eq!(jwt.key_id(), "k");
        assert_eq!(jwt.algorithm(), Some(Algorithm::Es256));
        assert_eq!(jwt.unverified_claims().text_at(&["iss"]), "a");

        for invalid in [
            String::new(),
            "a".to_owned(),
            "..".to_owned(),
            format!("{header}.{claims}"),
            format!("{header}.{claims}.c2ln.c2ln"),
            format!("{header}.{claims}.c2ln="),
            format!("{header}.{claims}.AA=="),
            serde_json::json!({"protected": header, "payload": claims, "signature": "c2ln"}).to_string(),
            format!("{header}.{}.c2ln", part("[]")),
            format!("{}.{claims}.c2ln", part("1")),
            format!("{header}.{claims}.{}", "A".repeat(LENGTH_MAX)),
        ] {
            assert!(Jwt::parse(&invalid).is_none(), "{}", &invalid[..invalid.len().min(80)]);
        }
    }
}
