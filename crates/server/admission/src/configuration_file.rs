//! The file of `--admission-control-config-file`, which has the settings of single plugins or names their
//! files.
//!
//! Upstream: admission.ReadAdmissionConfiguration

use super::PLUGINS;
use crate::dynamic::ManifestError;
use crate::plugins::{SelectorError, TolerationsError};
use pintle_config::{AdmissionConfig, ConfigurationKind, Gate, check_single_document, warn_ignored};
use pintle_meta::value::to_json;
use pintle_meta::{FieldError, KubernetesVersion, Map, Str, Value};
use pintle_schema::yaml::{self, Parsed, YamlError};
use pintle_transport::KubeconfigError;
use pintle_watchcache::Caches;
use std::io;
use std::path::{Path, PathBuf};

const KINDS: [ConfigurationKind; 2] = [
    ConfigurationKind { group: "apiserver.config.k8s.io", versions: &["v1"], kind: "AdmissionConfiguration" },
    ConfigurationKind { group: "apiserver.k8s.io", versions: &["v1alpha1"], kind: "AdmissionConfiguration" },
];

/// Plugin whose settings may be the whole file.
struct Unversioned {
    plugin: &'static str,
    /// Top-level key of its settings.
    key: &'static str,
}

const UNVERSIONED: [Unversioned; 2] = [
    Unversioned { plugin: "ImagePolicyWebhook", key: "imagePolicy" },
    Unversioned { plugin: "PodNodeSelector", key: "podNodeSelectorPluginConfig" },
];
/// The other plugins that have settings.
const VERSIONED: [&str; 8] = [
    "EventRateLimit",
    "MutatingAdmissionPolicy",
    "MutatingAdmissionWebhook",
    "PodSecurity",
    "PodTolerationRestriction",
    "ResourceQuota",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionWebhook",
];

/// The flags of admission, and the entries of the file.
#[derive(Debug)]
pub(super) struct ConfigurationFile<'a> {
    flags: &'a AdmissionConfig,
    /// Decides which plugins are enabled by default.
    version: KubernetesVersion,
    caches: Caches,
    entries: Vec<Value>,
}

/// Settings of one plugin.
#[derive(Debug)]
pub(super) struct PluginSettings<'a> {
    pub(super) flags: &'a AdmissionConfig,
    /// Caches of the server, for a plugin that has one.
    pub(super) caches: Caches,
    /// Its configuration in YAML or JSON, if the file has one.
    pub(super) text: Option<Vec<u8>>,
    /// File that has the configuration.
    pub(super) path: PathBuf,
}

impl<'a> ConfigurationFile<'a> {
    pub(super) fn read(
        flags: &'a AdmissionConfig,
        version: KubernetesVersion,
        caches: Caches,
    ) -> Result<ConfigurationFile<'a>, AdmissionConfigError> {
        let mut file = ConfigurationFile { flags, version, caches, entries: Vec::new() };
        if let Some(path) = &flags.file {
            file.entries = file.read_entries(path).map_err(AdmissionConfigError::of_file)?;
            for warning in file.ignored_entries() {
                warn_ignored(path, &warning);
            }
        }
        Ok(file)
    }

    /// Whether a plugin is enabled.
    pub(super) fn is_enabled(&self, plugin: &str) -> bool {
        let has = |names: &[String]| names.iter().any(|name| name == plugin);
        let is_default = PLUGINS.iter().any(|entry| entry.name == plugin && entry.is_default(self.version));
        has(&self.flags.enabled) || (is_default && !has(&self.flags.disabled))
    }

    /// Calls `start` with the settings of a plugin, if it is enabled.
    pub(super) fn start<T>(
        &self,
        plugin: &'static str,
        start: impl FnOnce(&PluginSettings<'_>) -> Result<T, SettingsError>,
    ) -> Result<Option<T>, AdmissionConfigError> {
        if !self.is_enabled(plugin) {
            return Ok(None);
        }

        let started = self.settings_of(plugin).and_then(|settings| start(&settings));
        let started = started.map_err(|error| AdmissionConfigError::of_plugin(plugin, error))?;
        Ok(Some(started))
    }

    fn settings_of(&self, plugin: &str) -> Result<PluginSettings<'a>, SettingsError> {
        let mut settings = PluginSettings {
            flags: self.flags,
            caches: self.caches.clone(),
            text: None,
            path: self.flags.file.clone().unwrap_or_default(),
        };
        let Some(entry) = self.entries.iter().find(|entry| entry.text_at(&["name"]) == plugin) else {
            return Ok(settings);
        };

        match (&entry["configuration"], entry.text_at(&["path"])) {
            (Value::Null, "") => {}
            (Value::Null, path) => {
                settings.path = settings.path.parent().unwrap_or(Path::new("")).join(path);
                settings.text = Some(read(&settings.path)?);
            }
            (embedded, _) => settings.text = Some(to_json(embedded)),
        }
        Ok(settings)
    }

    fn read_entries(&self, path: &Path) -> Result<Vec<Value>, SettingsError> {
        let text = read(path)?;
        let document = yaml::first_document(&text)?.parsed.value;

        let has_entries = document.text_at(&["kind"]) == KINDS[0].kind && !document["plugins"].is_null();
        if has_entries || UNVERSIONED.iter().all(|reader| document.get(reader.key).is_none()) {
            check_single_document(path, &text).map_err(SettingsError::Decode)?;
            let configuration = kind_of(&KINDS, &text).decode(&text).map_err(SettingsError::Decode)?;
            return Ok(configuration.items_at(&["plugins"]).to_vec());
        }

        // Each of these plugins reads the whole file.
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let mut entries = Vec::new();
        for Unversioned { plugin, key } in UNVERSIONED {
            if self.is_enabled(plugin) || document.get(key).is_some() {
                entries.push(Value::from([("name", plugin.into()), ("path", name.as_ref().into())]));
            }
        }
        Ok(entries)
    }

    /// One text for each entry of which something has no effect, as in kube-apiserver.
    fn ignored_entries(&self) -> Vec<String> {
        let mut ignored = Vec::new();
        for (at, entry) in self.entries.iter().enumerate() {
            let name = entry.text_at(&["name"]);
            let has_path = !entry.text_at(&["path"]).is_empty();
            let has_configuration = !entry["configuration"].is_null();
            let takes_settings =
                VERSIONED.contains(&name) || UNVERSIONED.iter().any(|reader| reader.plugin == name);

            let why = if !PLUGINS.iter().any(|plugin| plugin.name == name) {
                "the plugin is unknown"
            } else if !self.is_enabled(name) {
                "the plugin is not enabled; see --enable-admission-plugins"
            } else if self.entries[..at].iter().any(|earlier| earlier.text_at(&["name"]) == name) {
                "only the first entry of a plugin is read"
            } else if !takes_settings && (has_path || has_configuration) {
                "the plugin has no settings"
            } else if has_path && has_configuration {
                "path is not read, because the entry has a configuration"
            } else {
                continue;
            };
            ignored.push(format!("settings of the admission plugin {name:?}: {why}"));
        }
        ignored
    }
}

impl PluginSettings<'_> {
    /// The configuration, which must have one of `kinds`; null if there is none. `type_name` is its type in
    /// the catalog.
    pub(super) fn decode(
        &self,
        kinds: &[ConfigurationKind],
        type_name: &str,
    ) -> Result<Value, SettingsError> {
        let Some(text) = &self.text else { return Ok(Value::Null) };
        check_single_document(&self.path, text).map_err(SettingsError::Decode)?;
        kind_of(kinds, text).decode_as(text, type_name).map_err(SettingsError::Decode)
    }

    /// Like [`decode`](Self::decode), for a plugin whose unknown and duplicate fields kube-apiserver ignores.
    pub(super) fn decode_leniently(
        &self,
        kind: ConfigurationKind,
        type_name: &str,
    ) -> Result<Value, SettingsError> {
        let Some(text) = &self.text else { return Ok(Value::Null) };
        check_single_document(&self.path, text).map_err(SettingsError::Decode)?;
        let decoded = kind.decode_leniently(text, type_name).map_err(SettingsError::Decode)?;

        for error in &decoded.strict {
            self.warn(&format!("{type_name}: {error}"));
        }
        Ok(decoded.value)
    }

    /// The members of the object `key` in the first document of a configuration that has no kind.
    pub(super) fn unversioned(&self, key: &str) -> Result<Map, SettingsError> {
        let text = self.text.as_deref().unwrap_or_default();
        let first = yaml::first_document(text)?;
        if let Some(warning) = &first.warning {
            self.warn(&format!("{key}: {warning}"));
        }

        let mut members = Map::new();
        self.merge_unversioned(key, &first.parsed, &mut members);
        Ok(members)
    }

    /// Like [`unversioned`](Self::unversioned), for all documents. Later members replace earlier ones.
    pub(super) fn unversioned_of_all_documents(&self, key: &str) -> Result<Map, SettingsError> {
        let documents = yaml::documents(self.text.as_deref().unwrap_or_default());
        match documents.error {
            Some(error) if documents.valid.is_empty() => return Err(error.into()),
            Some(_) => self.warn(&format!("{key}: invalid text after document {}", documents.valid.len())),
            None => {}
        }

        let mut members = Map::new();
        for document in &documents.valid {
            self.merge_unversioned(key, &document.parsed, &mut members);
        }
        Ok(members)
    }

    /// Adds the members of the object `key`, whose name may have any case, as for Go's decoder. Warns of all
    /// else.
    fn merge_unversioned(&self, key: &str, document: &Parsed, members: &mut Map) {
        for duplicate in &document.duplicates {
            self.warn(duplicate);
        }

        let Some(fields) = document.value.as_map() else {
            if !document.value.is_null() {
                self.warn(&format!("a document that is no object with the field {key}"));
            }
            return;
        };

        let is_shared_file = self.flags.file.as_ref() == Some(&self.path);
        for (name, value) in fields.iter() {
            if !name.eq_ignore_ascii_case(key) {
                let is_for_other_plugin =
                    is_shared_file && UNVERSIONED.iter().any(|reader| name.as_str() == reader.key);
                if !is_for_other_plugin {
                    self.warn(&format!("unknown field {name:?} beside {key}"));
                }
                continue;
            }

            if !matches!(value, Value::Map(_) | Value::Null) {
                self.warn(&format!("{key} is not an object"));
            }
            for (name, value) in value.as_map().into_iter().flat_map(Map::iter) {
                let previous = members.insert(name.clone(), value.clone());
                if previous.is_some() {
                    self.warn(&format!("{key}.{name} is set again; the last value counts"));
                }
            }
        }
    }

    /// Logs that a part of the configuration has no effect.
    pub(super) fn warn(&self, what: &str) {
        warn_ignored(&self.path, what);
    }
}

/// The one of `kinds` that has the API version of the document, or else the first.
fn kind_of(kinds: &[ConfigurationKind], text: &[u8]) -> ConfigurationKind {
    // The decoder reports a syntax error.
    let document = yaml::first_document(text).map(|first| first.parsed.value).unwrap_or_default();
    let (group, version) = document.text_at(&["apiVersion"]).split_once('/').unwrap_or_default();

    let matching = kinds.iter().find(|kind| kind.group == group && kind.versions.contains(&version));
    *matching.unwrap_or(&kinds[0])
}

fn read(path: &Path) -> Result<Vec<u8>, SettingsError> {
    std::fs::read(path).map_err(|error| SettingsError::Read { path: path.to_owned(), error })
}

/// Admission settings that can't be used.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct AdmissionConfigError(Box<InvalidPart>);

#[derive(Debug, thiserror::Error)]
enum InvalidPart {
    #[error("--admission-control-config-file: {0}")]
    File(SettingsError),
    #[error("couldn't init admission plugin {plugin:?}: {error}")]
    Plugin { plugin: &'static str, error: SettingsError },
}

impl AdmissionConfigError {
    pub(crate) fn of_file(error: SettingsError) -> AdmissionConfigError {
        AdmissionConfigError(Box::new(InvalidPart::File(error)))
    }

    pub(crate) fn of_plugin(plugin: &'static str, error: SettingsError) -> AdmissionConfigError {
        AdmissionConfigError(Box::new(InvalidPart::Plugin { plugin, error }))
    }
}

/// What is wrong with the file, or with the settings of a plugin.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SettingsError {
    #[error("cannot read {}: {error}", path.display())]
    Read { path: PathBuf, error: io::Error },
    #[error(transparent)]
    Yaml(#[from] YamlError),
    /// The text is not one document of the expected kind.
    #[error("{0}")]
    Decode(String),
    /// For all invalid values that need no variant of their own.
    #[error("{0}")]
    Field(Box<FieldError>),
    #[error("{field}: Invalid value: {path:?}: {problem}")]
    Path { field: &'static str, path: String, problem: PathProblem },
    #[error("{field}: Forbidden: {field} requires the {} feature gate to be enabled", gate.name())]
    NeedsGate { field: &'static str, gate: Gate },
    #[error(transparent)]
    Kubeconfig(#[from] KubeconfigError),
    #[error(transparent)]
    Manifests(#[from] ManifestError),

    #[error("limits must not be empty; set them in the file of --admission-control-config-file")]
    NoEventLimits,
    #[error("imagePolicy.kubeConfigFile is missing; set it in the file of --admission-control-config-file")]
    NoImagePolicyKubeconfig,
    #[error("imagePolicy.{field} must be -1, or a number from 1 to {max}")]
    ImagePolicyNumber { field: &'static str, max: u64 },
    #[error("imagePolicy.defaultAllow must be true or false")]
    ImagePolicyDefault,
    #[error("podNodeSelectorPluginConfig.{key}: {error}")]
    NodeSelector { key: Str, error: SelectorError },
    #[error("{field}: {error}")]
    Tolerations { field: &'static str, error: TolerationsError },
}

impl From<FieldError> for SettingsError {
    fn from(error: FieldError) -> SettingsError {
        SettingsError::Field(Box::new(error))
    }
}

/// What is wrong with a path in the settings.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PathProblem {
    #[error("must be an absolute file path")]
    Relative,
    #[error("must be a directory")]
    NoDirectory,
    #[error("unable to read: {0}")]
    Unreadable(io::Error),
}
