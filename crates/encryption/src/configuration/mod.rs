//! The file of `--encryption-provider-config`: an EncryptionConfiguration.
//!
//! Upstream: encryptionconfig.loadConfig

mod providers;
mod resource_lists;
#[cfg(test)]
mod tests;

pub(crate) use providers::{KeySettings, KmsSettings, ProviderSettings};

use crate::measure::sha256;
use pintle_config::{ConfigurationKind, check_single_document};
use pintle_meta::field::aggregate;
use pintle_meta::{FieldError, GroupResource, Value};
use pintle_schema::yaml;
use std::path::{Path, PathBuf};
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
        check_single_document(&self.path, &self.text)?;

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
            resources: resource_lists::read_resources(entry, &path, &mut errors),
            providers: providers::read_providers(entry, &path, &mut kms_names, &mut errors),
        });
    }
    if !errors.is_empty() {
        return Err(aggregate(errors));
    }

    resource_lists::check_masking(rules.iter().flat_map(|rule| &rule.resources))?;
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
