//! Secret.

mod key_pair;

use pintle_meta::value::{check_depth, parse, syntax_error};
use pintle_meta::{Value, base64, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
    validate_object_meta_update,
};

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
        key_pair::key_pair_mismatch(&certificate, &key).into_iter().collect()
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

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};
    use pintle_testkit::{json_text, quoted};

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
}
