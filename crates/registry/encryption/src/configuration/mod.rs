//! The file of `--encryption-provider-config`: an EncryptionConfiguration. It has lists of resources, which may have
//! wildcards, and for each a list of providers with their keys. No error shows a secret.
//!
//! Upstream: encryptionconfig.loadConfig

#[cfg(test)]
mod tests;

use crate::cipher::Cipher;
use crate::key_name::KeyName;
use crate::keyring::{WILDCARD, all_of, parse};
use crate::measure::sha256;
use aws_lc_rs::digest::{SHA256, digest};
use percent_encoding::percent_decode_str;
use pintle_config::{ConfigurationKind, UnknownResource, check_resource_name, check_single_document};
use pintle_meta::field::aggregate;
use pintle_meta::url::Url;
use pintle_meta::{FieldError, GroupResource, Value, base64, time};
use pintle_schema::yaml;
use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use zeroize::Zeroizing;

const KIND: ConfigurationKind = ConfigurationKind {
    group: "apiserver.config.k8s.io",
    versions: &["v1"],
    kind: "EncryptionConfiguration",
};
/// The kind that early manuals had. Talos still writes it.
const LEGACY_KIND: ConfigurationKind =
    ConfigurationKind { group: "", versions: &["v1"], kind: "EncryptionConfig" };

/// The file is missing or invalid.
#[derive(Debug, thiserror::Error)]
#[error("--encryption-provider-config: {path}: {reason}")]
pub struct ConfigError {
    path: PathBuf,
    reason: String,
}

/// Content of the file at one time.
pub struct ConfigFile {
    path: PathBuf,
    text: Zeroizing<Vec<u8>>,
    hash: String,
}

/// Entry of `resources`.
pub(crate) struct Rule {
    /// They may be wildcards.
    pub(crate) resources: Vec<GroupResource>,
    /// One for each key, in the order of the file.
    pub(crate) providers: Vec<ProviderSettings>,
}

impl ConfigFile {
    /// Reads the file, without decoding it.
    ///
    /// # Errors
    /// If it can't be read.
    pub async fn read(path: &Path) -> Result<ConfigFile, ConfigError> {
        match tokio::fs::read(path).await {
            Ok(text) => Ok(ConfigFile::new(path, text)),
            Err(error) => Err(ConfigError { path: path.to_owned(), reason: error.to_string() }),
        }
    }

    fn new(path: &Path, text: Vec<u8>) -> ConfigFile {
        ConfigFile { path: path.to_owned(), hash: sha256(&text), text: Zeroizing::new(text) }
    }

    /// `sha256:` and the hash of the content.
    pub fn hash(&self) -> &str {
        &self.hash
    }

    pub(crate) fn rules(&self) -> Result<Vec<Rule>, ConfigError> {
        let document = self.decode().map_err(|reason| self.error(redact(&reason)))?;
        read_rules(&document).map_err(|reason| self.error(reason))
    }

    fn error(&self, reason: String) -> ConfigError {
        ConfigError { path: self.path.clone(), reason }
    }

    fn decode(&self) -> Result<Value, String> {
        if self.text.is_empty() {
            return Err("the file is empty".to_owned());
        }
        check_single_document(&self.text)?;

        let first = yaml::first_document(&self.text).map_err(|error| error.to_string())?;
        let kind = if first.parsed.value.text_at(&["kind"]) == LEGACY_KIND.kind { LEGACY_KIND } else { KIND };
        kind.decode_as(&self.text, KIND.kind)
    }
}

/// Upstream: validation.ValidateEncryptionConfiguration
fn read_rules(document: &Value) -> Result<Vec<Rule>, String> {
    let entries = document.items_at(&["resources"]);
    let mut errors = Vec::new();
    if entries.is_empty() {
        errors.push(none_listed("resources"));
    }

    let mut kms_names = Vec::new();
    let mut rules = Vec::new();
    for (index, entry) in entries.iter().enumerate() {
        let path = format!("resources[{index}]");
        rules.push(Rule {
            resources: read_resources(entry, &path, &mut errors),
            providers: read_providers(entry, &path, &mut kms_names, &mut errors),
        });
    }
    if !errors.is_empty() {
        return Err(aggregate(errors));
    }

    check_masking(rules.iter().flat_map(|rule| &rule.resources))?;
    Ok(rules)
}

fn none_listed(path: &str) -> FieldError {
    FieldError::required(path, format!("at least one {path} is required"))
}

/// Removes all that may be a key from an error of the decoder. After a typing error, such as a missing space
/// in `{secret:KEY}`, it is part of the name of an unknown field.
fn redact(error: &str) -> String {
    let is_base64 = |character: char| character.is_ascii_alphanumeric() || "+/=".contains(character);

    let mut redacted = String::new();
    for part in error.split_inclusive(|character| !is_base64(character)) {
        let word = part.trim_end_matches(|character| !is_base64(character));
        // Keys of 24 bytes have 32 characters. The others end with padding.
        let may_be_key = word.len() >= 32 || (word.len() >= 24 && word.ends_with('='));
        redacted.push_str(if may_be_key { "REDACTED" } else { word });
        redacted.push_str(&part[word.len()..]);
    }
    redacted
}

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
fn read_providers(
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

/// Reads the resources of the entry at `path`.
fn read_resources(entry: &Value, path: &str, errors: &mut Vec<FieldError>) -> Vec<GroupResource> {
    let path = format!("{path}.resources");
    let names: Vec<&str> = entry.texts_at(&["resources"]).collect();
    let resources: Vec<GroupResource> = names.iter().map(|name| parse(name)).collect();
    if names.is_empty() {
        errors.push(none_listed(&path));
    }

    for problem in overlaps(&resources) {
        errors.push(FieldError::invalid(path.as_str(), &entry["resources"], problem));
    }
    for (index, name) in names.into_iter().enumerate() {
        if let Some(problem) = name_problem(name).map(str::to_owned).or_else(|| unknown_name(name)) {
            errors.push(FieldError::invalid(format!("{path}[{index}]"), &Value::from(name), problem));
        }
    }
    resources
}

/// Upstream: validation.validateResourceOverlap
fn overlaps(resources: &[GroupResource]) -> Vec<&'static str> {
    let mut has_duplicate = false;
    let mut has_overlap = false;
    for (index, one) in resources.iter().enumerate() {
        for other in &resources[..index] {
            has_duplicate |= one == other;
            has_overlap |= masks(one, other) || masks(other, one);
        }
    }

    let mut problems = Vec::new();
    if has_duplicate {
        problems.push("the same resource cannot be specified multiple times");
    }
    if has_overlap {
        problems.push(
            "using overlapping resources such as 'secrets' and '*.' in the same resource list is not allowed \
             as they will be masked",
        );
    }
    problems
}

fn masks(rule: &GroupResource, other: &GroupResource) -> bool {
    rule.resource == WILDCARD && (rule.group == WILDCARD || rule.group == other.group)
}

/// Upstream: validation.validateResourceNames
fn name_problem(name: &str) -> Option<&'static str> {
    if name.to_lowercase() != name {
        return Some("resource name should not contain capital letters");
    }
    if name == WILDCARD {
        return Some(
            "use '*.' to encrypt all the resources from core API group or *.* to encrypt all resources",
        );
    }
    if ["apiserveripinfo", "serviceipallocations", "servicenodeportallocations"].contains(&name) {
        return Some("resources which do not have REST API/s cannot be encrypted");
    }

    let GroupResource { group, resource } = parse(name);
    match group.as_str() {
        "events.k8s.io" => Some(
            "'*.events.k8s.io' objects are stored using the 'events' API group in etcd. Use 'events' instead in \
             the config file",
        ),
        "extensions" => Some("'extensions' group has been removed and cannot be used for encryption"),
        WILDCARD if resource != WILDCARD => {
            Some("encrypting the same resource across groups is not supported")
        }
        _ => None,
    }
}

/// Why no resource can have this name. kube-apiserver accepts it, and stores in plain text what its author has meant.
fn unknown_name(name: &str) -> Option<String> {
    let GroupResource { group, resource } = parse(name);
    let problem = match check_resource_name(&group, &resource).err()? {
        UnknownResource::Misnamed(meant) => format!("matches no resource; write \"{meant}\""),
        other => other.to_string(),
    };
    Some(format!("{problem}. Its stored objects are in plain text, so keep `identity` as the last provider"))
}

/// Fails for the first resource that an earlier wildcard covers.
///
/// Upstream: encryptionconfig.getTransformerOverridesAndKMSPluginProbes
fn check_masking<'a>(resources: impl Iterator<Item = &'a GroupResource>) -> Result<(), String> {
    let mut earlier: HashSet<&GroupResource> = HashSet::new();
    for resource in resources {
        let wildcards = [all_of(&resource.group), all_of(WILDCARD)];
        if let Some(rule) = wildcards.iter().find(|wildcard| earlier.contains(*wildcard)) {
            return Err(format!(
                "resource {:?} is masked by earlier rule {:?}",
                shown(resource),
                shown(rule)
            ));
        }
        earlier.insert(resource);
    }
    Ok(())
}

/// The resource as the file names it.
fn shown(resource: &GroupResource) -> String {
    if *resource == all_of("") { "*.".to_owned() } else { resource.to_string() }
}
