//! Secret.

use pintle_meta::value::{check_depth, parse, syntax_error};
use pintle_meta::{Value, base64, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};
use pintle_x509::pem::{self, blocks};
use pintle_x509::{Certificate, PrivateKey, PublicKey};
use std::mem::discriminant;

/// Bytes of all values together.
const SIZE_MAX: usize = 1024 * 1024;

/// Name of the service account that a token belongs to.
const SERVICE_ACCOUNT: &str = "kubernetes.io/service-account.name";

/// core Secret.
#[derive(Debug)]
pub(super) struct Secret;

impl Validation for Secret {
    /// Upstream: core.ValidateSecret
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);

        let data = object.get("data");
        let mut total_size = 0;
        for (key, value) in data.entries() {
            errors.extend(value.with_value(&key.into()).each_invalid(names::config_map_key(key)));
            total_size += base64::decoded_len(value.text());
        }
        if total_size > SIZE_MAX {
            errors.push(data.too_long(SIZE_MAX));
        }

        validate_required_keys(object, &data, errors);
    }

    /// Upstream: core.ValidateSecretUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        validate_immutable_field(&object.get("type"), &old.get("type"), errors);

        if old.get("immutable").flag() {
            let detail = "field is immutable when `immutable` is set";
            if !object.get("immutable").flag() {
                errors.push(object.get("immutable").forbidden(detail));
            }
            if object.get("data").value() != old.get("data").value() {
                errors.push(object.get("data").forbidden(detail));
            }
        }

        self.validate(object, ctx, errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, _old: Option<&FieldValue<'_>>) -> Vec<String> {
        if object.get("type").text() != "kubernetes.io/tls" {
            return Vec::new();
        }

        let data = object.get("data");
        let [certificate, key] = ["tls.crt", "tls.key"]
            .map(|key| base64::decode(data.key(key).text().as_bytes()).unwrap_or_default());
        key_pair_mismatch(&certificate, &key).into_iter().collect()
    }
}

/// Keys that each type requires.
fn validate_required_keys(object: &FieldValue<'_>, data: &FieldValue<'_>, errors: &mut ErrorList) {
    match object.get("type").text() {
        "kubernetes.io/service-account-token" => {
            let annotations = object.get("metadata.annotations");
            if annotations.key(SERVICE_ACCOUNT).is_empty() {
                errors.push(annotations.key(SERVICE_ACCOUNT).required(""));
            }
        }
        "kubernetes.io/dockercfg" => validate_docker_config(&data.key(".dockercfg"), errors),
        "kubernetes.io/dockerconfigjson" => validate_docker_config(&data.key(".dockerconfigjson"), errors),
        "kubernetes.io/basic-auth" => {
            // One of them is enough.
            let keys = ["username", "password"];
            if keys.iter().all(|key| !has_key(data, key)) {
                keys.iter().for_each(|key| errors.push(data.key(key).required("")));
            }
        }
        "kubernetes.io/ssh-auth" if data.key("ssh-privatekey").is_empty() => {
            errors.push(data.key("ssh-privatekey").required(""));
        }
        "kubernetes.io/tls" => {
            let missing = ["tls.crt", "tls.key"].into_iter().filter(|key| !has_key(data, key));
            missing.for_each(|key| errors.push(data.key(key).required("")));
        }
        _ => {}
    }
}

/// Whether the key exists, even with an empty value.
fn has_key(data: &FieldValue<'_>, key: &str) -> bool {
    data.value().get(key).is_some()
}

/// JSON object with registry credentials.
fn validate_docker_config(document: &FieldValue<'_>, errors: &mut ErrorList) {
    if document.value().is_null() {
        errors.push(document.required(""));
        return;
    }

    let bytes = base64::decode(document.text().as_bytes()).unwrap_or_default();
    if let Some(detail) = json_object_error(&bytes) {
        errors.push(document.with_value(&"<secret contents redacted>".into()).invalid(detail));
    }
}

/// Go's error for text that is not a JSON object.
fn json_object_error(bytes: &[u8]) -> Option<String> {
    match check_depth(bytes).and_then(|()| parse(bytes)) {
        Ok(Value::Map(_) | Value::Null) => None,
        Ok(other) => {
            let kind = other.json_kind();
            Some(format!("json: cannot unmarshal {kind} into Go value of type map[string]interface {{}}"))
        }
        Err(_) => syntax_error(bytes),
    }
}

/// Error of a certificate and its private key in PEM if they do not match, in the words of Go's crypto/tls.
fn key_pair_mismatch(certificate: &[u8], key: &[u8]) -> Option<String> {
    check_key_pair(certificate, key).err()
}

fn check_key_pair(certificate: &[u8], key: &[u8]) -> Result<(), String> {
    let certificate = first_certificate(certificate)?;
    let key = private_key(key)?;
    let expected = Certificate::parse(&certificate).map_err(|error| error.to_string())?.key;
    let actual = PrivateKey::parse(&key).ok_or("tls: failed to parse private key")?.public;

    if expected == PublicKey::Unsupported {
        return Err("tls: unknown public key algorithm".to_owned());
    }
    if discriminant(&expected) != discriminant(&actual) {
        return Err("tls: private key type does not match public key type".to_owned());
    }
    if expected != actual {
        return Err("tls: private key does not match public key".to_owned());
    }
    Ok(())
}

fn first_certificate(text: &[u8]) -> Result<Vec<u8>, String> {
    let mut skipped = Vec::new();
    for block in blocks(text) {
        if block.label == pem::CERTIFICATE {
            return Ok(block.bytes);
        }
        skipped.push(block.label);
    }

    Err(match skipped.as_slice() {
        [] => "tls: failed to find any PEM data in certificate input".to_owned(),
        [only] if only.ends_with("PRIVATE KEY") => {
            "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may have been switched".to_owned()
        }
        all => format!(
            "tls: failed to find \"CERTIFICATE\" PEM block in certificate input after skipping PEM blocks of the following types: [{}]",
            all.join(" ")
        ),
    })
}

fn private_key(text: &[u8]) -> Result<Vec<u8>, String> {
    let mut skipped = Vec::new();
    for block in blocks(text) {
        if block.label == "PRIVATE KEY" || block.label.ends_with(" PRIVATE KEY") {
            return Ok(block.bytes);
        }
        skipped.push(block.label);
    }

    Err(match skipped.as_slice() {
        [] => "tls: failed to find any PEM data in key input".to_owned(),
        [only] if only == "CERTIFICATE" => {
            "tls: found a certificate rather than a key in the PEM for the private key".to_owned()
        }
        all => format!(
            "tls: failed to find PEM block with type ending in \"PRIVATE KEY\" in key input after skipping PEM blocks of the following types: [{}]",
            all.join(" ")
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::key_pair_mismatch;
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::{json_text, quoted};
    use rcgen::{
        CertificateParams, KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_ED25519,
        PKCS_RSA_SHA256,
    };

    const KIND: &str = "v1/Secret";

    #[test]
    fn types_require_their_keys() {
        check_create(KIND, r#"{"type":"own","data":{"a":"AA=="}}"#, &[]);
        check_create(KIND, r#"{"type":"kubernetes.io/basic-auth","stringData":{"password":""}}"#, &[]);
        check_create(KIND, r#"{"type":"kubernetes.io/dockercfg","stringData":{".dockercfg":"{}"}}"#, &[]);

        for (ty, data, wanted) in [
            (
                "service-account-token",
                "{}",
                &["metadata.annotations[kubernetes.io/service-account.name]: Required value"][..],
            ),
            ("dockercfg", "{}", &["data[.dockercfg]: Required value"]),
            (
                "dockerconfigjson",
                r#"{".dockerconfigjson":"["}"#,
                &[
                    "data[.dockerconfigjson]: Invalid value: \"<secret contents redacted>\": unexpected end of JSON input",
                ],
            ),
            (
                "dockerconfigjson",
                r#"{".dockerconfigjson":"[]"}"#,
                &[
                    "data[.dockerconfigjson]: Invalid value: \"<secret contents redacted>\": json: cannot unmarshal array into Go value of type map[string]interface {}",
                ],
            ),
            ("basic-auth", "{}", &["data[username]: Required value", "data[password]: Required value"]),
            ("ssh-auth", r#"{"ssh-privatekey":""}"#, &["data[ssh-privatekey]: Required value"]),
            ("tls", r#"{"tls.crt":""}"#, &["data[tls.key]: Required value"]),
        ] {
            check_create(
                KIND,
                &json_text!({"type": quoted!("kubernetes.io/{ty}"), "stringData": data}),
                wanted,
            );
        }
    }

    #[test]
    fn immutable_secret_rejects_changes() {
        let immutable = r#"{"immutable":true,"data":{"a":"AA=="}}"#;
        check_update(KIND, "", immutable, immutable, &[]);

        check_update(
            KIND,
            "",
            immutable,
            r#"{"type":"x"}"#,
            &[
                "type: Invalid value: \"x\": field is immutable",
                "immutable: Forbidden: field is immutable when `immutable` is set",
                "data: Forbidden: field is immutable when `immutable` is set",
            ],
        );

        check_update(
            KIND,
            "",
            r#"{"immutable":true}"#,
            r#"{"immutable":true,"data":{}}"#,
            &["data: Forbidden: field is immutable when `immutable` is set"],
        );
    }

    #[test]
    fn accepts_matching_keys() {
        let algorithms = [&PKCS_ECDSA_P256_SHA256, &PKCS_ECDSA_P384_SHA384, &PKCS_ED25519, &PKCS_RSA_SHA256];
        let pairs = algorithms.map(|algorithm| {
            let key = KeyPair::generate_for(algorithm).expect("a key can be made");
            let certificate = CertificateParams::default().self_signed(&key).expect("a key signs for itself");
            (certificate.pem(), key.serialize_pem())
        });

        for (index, (certificate, _)) in pairs.iter().enumerate() {
            for (other, (_, key)) in pairs.iter().enumerate() {
                let message = key_pair_mismatch(certificate.as_bytes(), key.as_bytes());
                let wanted = match (index, other) {
                    (index, other) if index == other => None,
                    (0 | 1, 0 | 1) => Some("tls: private key does not match public key"),
                    _ => Some("tls: private key type does not match public key type"),
                };
                assert_eq!(message.as_deref(), wanted, "{index} {other}");
            }
        }
    }

    #[test]
    fn reports_mismatch_in_words_of_go() {
        let block = |label: &str| format!("-----BEGIN {label}-----\nAAAA\n-----END {label}-----\n");
        for (certificate, key, message) in [
            ("", "", "tls: failed to find any PEM data in certificate input"),
            (
                &*block("PRIVATE KEY"),
                "",
                "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may have been switched",
            ),
            (&*block("CERTIFICATE"), "", "tls: failed to find any PEM data in key input"),
            (
                &*block("CERTIFICATE"),
                &*block("CERTIFICATE"),
                "tls: found a certificate rather than a key in the PEM for the private key",
            ),
            (&*block("CERTIFICATE"), &*block("EC PRIVATE KEY"), "x509: malformed certificate"),
        ] {
            assert_eq!(key_pair_mismatch(certificate.as_bytes(), key.as_bytes()).as_deref(), Some(message));
        }
    }
}
