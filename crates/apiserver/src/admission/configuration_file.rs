//! The file of `--admission-control-config-file`, which has the settings of single plugins or names their files.
//!
//! Upstream: admission.ReadAdmissionConfiguration

use super::PLUGINS;
use crate::config::{AdmissionConfig, ConfigurationKind};
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_schema::yaml;
use std::path::Path;

const KINDS: [ConfigurationKind; 2] = [
    ConfigurationKind { group: "apiserver.config.k8s.io", versions: &["v1"], kind: "AdmissionConfiguration" },
    ConfigurationKind { group: "apiserver.k8s.io", versions: &["v1alpha1"], kind: "AdmissionConfiguration" },
];
/// Plugins whose settings may be the whole file, each with the key of its settings.
const UNVERSIONED: [(&str, &str); 2] =
    [("ImagePolicyWebhook", "imagePolicy"), ("PodNodeSelector", "podNodeSelectorPluginConfig")];

/// Admission settings that can't be used.
#[derive(Debug, thiserror::Error)]
pub enum AdmissionConfigError {
    /// The file is missing or invalid.
    #[error("--admission-control-config-file: {0}")]
    File(String),
    /// The settings of a plugin are missing or invalid.
    #[error("couldn't init admission plugin {plugin:?}: {reason}")]
    Plugin {
        /// Name of the plugin.
        plugin: &'static str,
        /// What is wrong.
        reason: String,
    },
}

/// The flags of admission, and the entries of the file.
#[derive(Debug)]
pub(super) struct ConfigurationFile<'a> {
    flags: &'a AdmissionConfig,
    entries: Vec<Value>,
}

/// Settings of one plugin.
#[derive(Debug)]
pub(super) struct PluginSettings<'a> {
    pub(super) flags: &'a AdmissionConfig,
    /// Its configuration in YAML or JSON, if the file has one.
    pub(super) text: Option<Vec<u8>>,
}

impl<'a> ConfigurationFile<'a> {
    pub(super) fn read(flags: &'a AdmissionConfig) -> Result<ConfigurationFile<'a>, AdmissionConfigError> {
        let entries = flags.file.as_deref().map(entries).transpose().map_err(AdmissionConfigError::File)?;
        Ok(ConfigurationFile { flags, entries: entries.unwrap_or_default() })
    }

    /// Whether a plugin is enabled. Checks without a name always are.
    pub(super) fn is_enabled(&self, plugin: &str) -> bool {
        let has = |names: &[String]| names.iter().any(|name| name == plugin);
        let is_default =
            PLUGINS.iter().find(|entry| entry.name == plugin).is_none_or(|entry| entry.is_default);
        has(&self.flags.enabled) || (is_default && !has(&self.flags.disabled))
    }

    /// Calls `start` with the settings of a plugin, if it is enabled.
    pub(super) fn start<T>(
        &self,
        plugin: &'static str,
        start: impl FnOnce(&PluginSettings<'_>) -> Result<T, String>,
    ) -> Result<Option<T>, AdmissionConfigError> {
        let started = || start(&PluginSettings { flags: self.flags, text: self.text_of(plugin)? });
        self.is_enabled(plugin)
            .then(started)
            .transpose()
            .map_err(|reason| AdmissionConfigError::Plugin { plugin, reason })
    }

    fn text_of(&self, plugin: &str) -> Result<Option<Vec<u8>>, String> {
        let Some(entry) = self.entries.iter().find(|entry| entry.text_at(&["name"]) == plugin) else {
            return Ok(None);
        };
        match (&entry["configuration"], entry.text_at(&["path"])) {
            (Value::Null, "") => Ok(None),
            (Value::Null, path) => {
                let folder = self.flags.file.as_deref().and_then(Path::parent).unwrap_or(Path::new(""));
                read(&folder.join(path)).map(Some)
            }
            (embedded, _) => Ok(Some(to_json(embedded))),
        }
    }
}

impl PluginSettings<'_> {
    /// The configuration, which must have one of `kinds`; null if there is none. `type_name` is its type in the catalog.
    pub(super) fn decode(&self, kinds: &[ConfigurationKind], type_name: &str) -> Result<Value, String> {
        self.text.as_deref().map_or(Ok(Value::Null), |text| decode(kinds, type_name, text))
    }

    /// The member `key` of a configuration that has no kind; null if there is none.
    pub(super) fn unversioned(&self, key: &str) -> Result<Value, String> {
        let parsed = self.text.as_deref().map(yaml::parse).transpose().map_err(|error| error.to_string())?;
        Ok(parsed.map(|parsed| parsed.value[key].clone()).unwrap_or_default())
    }
}

fn entries(path: &Path) -> Result<Vec<Value>, String> {
    let text = read(path)?;
    let document = yaml::parse(&text).map_err(|error| error.to_string())?.value;
    if UNVERSIONED.iter().any(|(_, key)| document.get(key).is_some()) {
        let entry = |(name, _): (&str, &str)| {
            Value::from([("name", name.into()), ("configuration", document.clone())])
        };
        return Ok(UNVERSIONED.map(entry).into());
    }
    let entries = decode(&KINDS, KINDS[0].kind, &text)?.items_at(&["plugins"]).to_vec();
    for name in entries.iter().map(|entry| entry.text_at(&["name"])) {
        if !PLUGINS.iter().any(|entry| entry.name == name) {
            tracing::warn!(
                plugin = name,
                "admission configuration names an unknown plugin; ignoring its settings"
            );
        }
    }
    Ok(entries)
}

/// Decodes a document as the one of `kinds` that has its API version, or else as the first.
fn decode(kinds: &[ConfigurationKind], type_name: &str, text: &[u8]) -> Result<Value, String> {
    let document = yaml::parse(text).map_err(|error| error.to_string())?.value;
    let (group, version) = document.text_at(&["apiVersion"]).split_once('/').unwrap_or_default();
    kinds
        .iter()
        .find(|kind| kind.group == group && kind.versions.contains(&version))
        .unwrap_or(&kinds[0])
        .decode_as(text, type_name)
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}
