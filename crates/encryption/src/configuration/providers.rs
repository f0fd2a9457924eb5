//! The lists of providers in the file, with their keys. No error shows a secret.

use super::none_listed;
use crate::cipher::Cipher;
use crate::key_name::KeyName;
use aws_lc_rs::digest::{SHA256, digest};
use percent_encoding::percent_decode_str;
use pintle_meta::url::Url;
use pintle_meta::{FieldError, Value, base64, time};
use std::time::Duration;
use zeroize::Zeroizing;

/// In the order in which kube-apiserver looks for them in an entry.
const PROVIDERS: [&str; 5] = ["kms", "aesgcm", "aescbc", "secretbox", "identity"];

const KMS_TIMEOUT: &str = "3s";

/// Provider with at most one key.
pub(crate) enum ProviderSettings {
    Identity,
    Key(KeySettings),
    Kms(KmsSettings),
}

/// Key of `aescbc`, `aesgcm` or `secretbox`.
pub(crate) struct KeySettings {
    pub(crate) name: KeyName,
    pub(crate) cipher: Cipher,
    /// Hash of the secret, by which a reload recognizes the key.
    pub(crate) fingerprint: Vec<u8>,
}

/// Settings of a KMS v2 provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KmsSettings {
    pub(crate) name: String,
    /// Path of the Unix socket, or `@` and the name of an abstract one.
    pub(crate) socket: String,
    pub(crate) timeout: Duration,
}

/// Reads the providers of the entry at `path`. `kms_names` has the KMS providers of earlier entries.
pub(super) fn read_providers(
    entry: &Value,
    path: &str,
    kms_names: &mut Vec<String>,
    errors: &mut Vec<FieldError>,
) -> Vec<ProviderSettings> {
    let listed = entry.items_at(&["providers"]);
    if listed.is_empty() {
        errors.push(none_listed(&format!("{path}.providers")));
    }

    let mut providers = Vec::new();
    for (index, provider) in listed.iter().enumerate() {
        let path = format!("{path}.providers[{index}]");
        let Some(kind) = kind_of(provider, &path, errors) else { continue };

        let path = format!("{path}.{kind}");
        match kind {
            "identity" => providers.push(ProviderSettings::Identity),
            "kms" => providers.push(ProviderSettings::Kms(kms(&provider[kind], &path, kms_names, errors))),
            _ => providers.extend(keys(kind, &provider[kind], &path, errors)),
        }
    }
    providers
}

/// Upstream: validation.validateSingleProvider
fn kind_of(provider: &Value, path: &str, errors: &mut Vec<FieldError>) -> Option<&'static str> {
    let kinds: Vec<&'static str> = PROVIDERS.into_iter().filter(|kind| !provider[*kind].is_null()).collect();
    let problem = match kinds[..] {
        [only] => return Some(only),
        [] => {
            "provider does not contain any of the expected providers: KMS, AESGCM, AESCBC, Secretbox, Identity"
        }
        _ => {
            "more than one provider specified in a single element, should split into different list elements"
        }
    };

    let shown: Value = kinds.iter().copied().map(Value::from).collect();
    errors.push(FieldError::invalid(path, &shown, problem));
    kinds.first().copied()
}

/// Upstream: validation.validateKeys
fn keys(kind: &str, provider: &Value, path: &str, errors: &mut Vec<FieldError>) -> Vec<ProviderSettings> {
    let listed = provider.items_at(&["keys"]);
    if listed.is_empty() {
        errors.push(FieldError::required(format!("{path}.keys"), "at least one keys is required"));
    }

    let mut providers = Vec::new();
    for (index, entry) in listed.iter().enumerate() {
        let path = format!("{path}.keys[{index}]");
        let name = entry.text_at(&["name"]);
        if name.is_empty() {
            errors.push(FieldError::required(format!("{path}.name"), "name is a mandatory field for a key"));
        }

        match key(KeyName::new(kind, name), entry.text_at(&["secret"]), &format!("{path}.secret")) {
            Ok(key) => providers.push(ProviderSettings::Key(key)),
            Err(error) => errors.push(error),
        }
    }
    providers
}

fn key(name: KeyName, secret: &str, path: &str) -> Result<KeySettings, FieldError> {
    let invalid = |detail: String| FieldError::invalid(path, &Value::from("REDACTED"), detail);
    if secret.is_empty() {
        return Err(FieldError::required(path, "secret is a mandatory field for a key"));
    }
    let Ok(secret) = base64::decode(secret.as_bytes()).map(Zeroizing::new) else {
        return Err(invalid("secrets must be base64 encoded".to_owned()));
    };

    let (cipher, lengths) = match name.provider.as_str() {
        "aescbc" => (Cipher::cbc(&secret), "[16 24 32]"),
        "aesgcm" => (Cipher::gcm(&secret), "[16 24 32]"),
        _ => (Cipher::secretbox(&secret), "[32]"),
    };
    let Ok(cipher) = cipher else {
        let length = secret.len();
        return Err(invalid(format!(
            "secret is not of the expected length, got {length}, expected one of {lengths}"
        )));
    };
    Ok(KeySettings { name, cipher, fingerprint: digest(&SHA256, &secret).as_ref().to_vec() })
}

/// Upstream: validation.validateKMSConfiguration
fn kms(kms: &Value, path: &str, names: &mut Vec<String>, errors: &mut Vec<FieldError>) -> KmsSettings {
    let invalid =
        |field: &str, detail: &str| FieldError::invalid(format!("{path}.{field}"), &kms[field], detail);
    let name = kms.text_at(&["name"]).to_owned();
    let version = kms.text_at(&["apiVersion"]);
    let is_v1 = matches!(version, "" | "v1");

    if name.is_empty() {
        errors.push(FieldError::required(format!("{path}.name"), "name is a mandatory field for a provider"));
    }
    if !is_v1 && name.contains(':') {
        errors.push(invalid("name", &format!("invalid KMS provider name {name}, must not contain ':'")));
    }
    if !is_v1 && names.contains(&name) {
        errors.push(invalid("name", &format!("duplicate KMS provider name {name}, names must be unique")));
    }
    names.push(name.clone());

    let timeout = positive_duration(kms["timeout"].as_str().unwrap_or(KMS_TIMEOUT));
    if timeout.is_none() {
        errors.push(invalid("timeout", "timeout should be a positive value"));
    }
    let socket = socket(kms.text_at(&["endpoint"]));
    if let Err(problem) = &socket {
        errors.push(invalid("endpoint", problem));
    }
    if !is_v1 && !kms["cachesize"].is_null() {
        errors.push(invalid("cachesize", "cachesize is not supported in v2"));
    }

    if is_v1 {
        let detail = "KMS v1, which is the default, is deprecated and not supported. With kube-apiserver, add a \
                      provider with `apiVersion: v2` before this one, rewrite all objects, and remove this one";
        errors.push(FieldError::forbidden(format!("{path}.apiVersion"), detail));
    } else if version != "v2" {
        let detail = format!("unsupported apiVersion {version} for KMS provider, only v2 is supported");
        errors.push(invalid("apiVersion", &detail));
    }
    KmsSettings { name, socket: socket.unwrap_or_default(), timeout: timeout.unwrap_or_default() }
}

fn positive_duration(text: &str) -> Option<Duration> {
    let nanos = u64::try_from(time::Duration::parse(text).ok()?.nanos()).ok()?;
    (nanos > 0).then(|| Duration::from_nanos(nanos))
}

/// Upstream: validation.validateKMSEndpoint, util.ParseEndpoint
fn socket(endpoint: &str) -> Result<String, String> {
    if endpoint.is_empty() {
        return Err("endpoint is a mandatory field for a kms".to_owned());
    }
    let url =
        Url::parse(endpoint).map_err(|error| format!("invalid endpoint for kms provider, error: {error}"))?;
    if url.scheme != "unix" {
        return Err(format!("unsupported scheme {:?} for KMS provider, only unix is supported", url.scheme));
    }

    let path = percent_decode_str(&url.path).decode_utf8_lossy();
    Ok(match path.strip_prefix("/@") {
        Some(name) => format!("@{name}"),
        None => path.into_owned(),
    })
}
