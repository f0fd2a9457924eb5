//! The file of `--admission-control-config-file`, which has the settings of single plugins or names their
//! files. A setting that would have no effect is an error, unless the flags disable its plugin by name.
//!
//! Upstream: admission.ReadAdmissionConfiguration

use super::PLUGINS;
use crate::dynamic::ManifestError;
use crate::plugins::{SelectorError, TolerationsError};
use pintle_config::{AdmissionConfig, ConfigurationKind, Gate, check_single_document};
use pintle_meta::field::aggregate;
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

/// Fields that have no settings. Files may have them although their plugin reads no Kubernetes object.
const OBJECT_FIELDS: [&str; 3] = ["apiVersion", "kind", "metadata"];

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
            file.check_entries().map_err(AdmissionConfigError::of_file)?;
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
            check_single_document(&text).map_err(SettingsError::Decode)?;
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

    /// Fails for the first entry of which kube-apiserver would ignore something.
    fn check_entries(&self) -> Result<(), SettingsError> {
        for (at, entry) in self.entries.iter().enumerate() {
            let name = entry.text_at(&["name"]);
            let has_path = !entry.text_at(&["path"]).is_empty();
            let configuration = &entry["configuration"];
            let takes_settings =
                VERSIONED.contains(&name) || UNVERSIONED.iter().any(|reader| reader.plugin == name);

            let problem = if !PLUGINS.iter().any(|plugin| plugin.name == name) {
                EntryProblem::Unknown
            } else if !self.is_enabled(name) {
                if self.flags.disabled.iter().any(|disabled| disabled == name) {
                    tracing::warn!(
                        plugin = name,
                        "admission plugin is disabled; its settings have no effect"
                    );
                    continue;
                }
                EntryProblem::NotEnabled
            } else if self.entries[..at].iter().any(|earlier| earlier.text_at(&["name"]) == name) {
                EntryProblem::Repeated
            } else if !takes_settings && (has_path || !configuration.is_empty()) {
                EntryProblem::NoSettings
            } else if has_path && !configuration.is_null() {
                EntryProblem::PathAndConfiguration
            } else {
                continue;
            };
            return Err(SettingsError::Entry { plugin: name.to_owned(), problem });
        }
        Ok(())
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
        check_single_document(text).map_err(SettingsError::Decode)?;
        kind_of(kinds, text).decode_as(text, type_name).map_err(SettingsError::Decode)
    }

    /// Like [`decode`](Self::decode), for a plugin whose unknown fields kube-apiserver ignores. Files that work there
    /// may have `metadata`.
    pub(super) fn decode_with_metadata(
        &self,
        kind: ConfigurationKind,
        type_name: &str,
    ) -> Result<Value, SettingsError> {
        let Some(text) = &self.text else { return Ok(Value::Null) };
        check_single_document(text).map_err(SettingsError::Decode)?;
        let mut decoded = kind.decode_leniently(text, type_name).map_err(SettingsError::Decode)?;

        decoded.strict.retain(|error| error != r#"unknown field "metadata""#);
        if decoded.strict.is_empty() {
            Ok(decoded.value)
        } else {
            Err(SettingsError::NoEffect(decoded.strict))
        }
    }

    /// The members of the object `key` in the only document of a configuration that has no kind.
    pub(super) fn unversioned(&self, key: &str) -> Result<Map, SettingsError> {
        check_single_document(self.text.as_deref().unwrap_or_default()).map_err(SettingsError::Decode)?;
        self.unversioned_of_all_documents(key)
    }

    /// Like [`unversioned`](Self::unversioned), for any number of documents.
    pub(super) fn unversioned_of_all_documents(&self, key: &str) -> Result<Map, SettingsError> {
        let text = self.text.as_deref().unwrap_or_default();
        let documents = yaml::documents(text);
        if let Some(error) = documents.error
            && (documents.valid.is_empty() || check_single_document(text).is_err())
        {
            return Err(error.into());
        }

        let mut members = Map::new();
        for document in &documents.valid {
            self.merge_unversioned(key, &document.parsed, &mut members)?;
        }
        Ok(members)
    }

    /// Adds the members of the object `key`, whose name may have any case, as for Go's decoder.
    fn merge_unversioned(
        &self,
        key: &str,
        document: &Parsed,
        members: &mut Map,
    ) -> Result<(), SettingsError> {
        if !document.overwritten.is_empty() {
            return Err(SettingsError::NoEffect(document.overwritten.clone()));
        }
        let Some(fields) = document.value.as_map() else {
            return Err(SettingsError::no_effect(format!("a document is no object with the field {key}")));
        };

        let is_shared_file = self.flags.file.as_ref() == Some(&self.path);
        for (name, value) in fields.iter() {
            if !name.eq_ignore_ascii_case(key) {
                let is_for_other_plugin =
                    is_shared_file && UNVERSIONED.iter().any(|reader| name.as_str() == reader.key);
                if is_for_other_plugin || OBJECT_FIELDS.contains(&name.as_str()) {
                    continue;
                }
                return Err(SettingsError::no_effect(format!("unknown field {name:?} beside {key}")));
            }

            if !matches!(value, Value::Map(_) | Value::Null) {
                return Err(SettingsError::no_effect(format!("{key} is not an object")));
            }
            for (name, value) in value.as_map().into_iter().flat_map(Map::iter) {
                if members.insert(name.clone(), value.clone()).is_some() {
                    return Err(SettingsError::no_effect(format!("{key}.{name} is set twice")));
                }
            }
        }
        Ok(())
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
    /// Parts that kube-apiserver would ignore, without their values.
    #[error("{}; that would have no effect, so correct or remove it", aggregate(.0))]
    NoEffect(Vec<String>),
    #[error("settings of the admission plugin {plugin:?}: {problem}")]
    Entry { plugin: String, problem: EntryProblem },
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

impl SettingsError {
    pub(crate) fn no_effect(part: String) -> SettingsError {
        SettingsError::NoEffect(vec![part])
    }
}

/// Why an entry of `plugins` would have no effect.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(crate) enum EntryProblem {
    #[error("the plugin is unknown; correct its name, or remove the entry")]
    Unknown,
    #[error(
        "the plugin is not enabled; name it in --enable-admission-plugins, or in --disable-admission-plugins"
    )]
    NotEnabled,
    #[error("the plugin has an earlier entry; merge the two")]
    Repeated,
    #[error("the plugin has no settings; remove the entry")]
    NoSettings,
    #[error("the entry has both a path and a configuration; remove one of them")]
    PathAndConfiguration,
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plugins::{EventRateLimit, ImagePolicyWebhook, PodNodeSelector, PodTolerationRestriction};
    use crate::testing::started;

    fn check_entries(plugins: &str) -> Result<(), String> {
        let flags =
            AdmissionConfig { disabled: vec!["ResourceQuota".to_owned()], ..AdmissionConfig::default() };
        let entries = yaml::parse(plugins.as_bytes()).unwrap().value.items_at(&[]).to_vec();
        let version = KubernetesVersion::DEFAULT;
        let file = ConfigurationFile { flags: &flags, version, caches: Caches::default(), entries };
        file.check_entries().map_err(|error| error.to_string())
    }

    #[test]
    fn entries_that_would_have_no_effect_are_refused() {
        for (plugins, problem) in [
            ("[{name: PodSecurty, path: a}]", EntryProblem::Unknown),
            ("[{name: ImagePolicyWebhook, path: a}]", EntryProblem::NotEnabled),
            ("[{name: PodSecurity}, {name: PodSecurity, path: a}]", EntryProblem::Repeated),
            ("[{name: LimitRanger, path: a}]", EntryProblem::NoSettings),
            ("[{name: PodSecurity, path: a, configuration: {}}]", EntryProblem::PathAndConfiguration),
        ] {
            let error = check_entries(plugins).unwrap_err();
            assert!(error.ends_with(&problem.to_string()), "{plugins}: {error}");
        }

        let harmless = "[{name: ResourceQuota, path: a}, {name: LimitRanger, configuration: {}}]";
        assert_eq!(check_entries(harmless), Ok(()));
    }

    #[test]
    fn settings_that_would_have_no_effect_are_refused() {
        let head = |group: &str| {
            format!("apiVersion: {group}.admission.k8s.io/v1alpha1\nkind: Configuration\nmetadata: {{}}")
        };
        let limits = |text: &str| {
            started(&format!("{}\n{text}", head("eventratelimit")), EventRateLimit::new).map(drop)
        };
        let tolerations = |text: &str| {
            started(&format!("{}\n{text}", head("podtolerationrestriction")), PodTolerationRestriction::new)
                .map(drop)
        };
        let selectors = |text: &str| started(text, PodNodeSelector::new).map(drop);
        let images = |text: &str| started(text, ImagePolicyWebhook::new).map(drop);

        limits("limits: [{type: Server, qps: 1, burst: 1}]").unwrap();
        selectors("kind: Configuration\npodNodeSelectorPluginConfig: {a: zone=a}").unwrap();

        for (outcome, part) in [
            (limits("limits: [{type: User, qps: 1, burst: 1, cachesize: 9}]"), "\"limits[0].cachesize\""),
            (tolerations("allowlist: []"), "unknown field \"allowlist\""),
            (tolerations("whitelist: [{operator: Exists, Key: a}]"), "whitelist: unknown field \"Key\""),
            (selectors("podNodeSelectorPluginConfig: {clusterDefault: zone=a}"), "clusterDefault is neither"),
            (selectors("podNodeSelectorPluginConfig:\nshop: zone=a"), "unknown field \"shop\" beside"),
            (selectors("podNodeSelectorPluginConfig: {a: zone=a, a: zone=b}"), "already set"),
            (selectors("podNodeSelectorPluginConfig: {}\n---\na: ["), "yaml"),
            (images("imagePolicy: {defaultAlow: false}"), "unknown field \"imagePolicy.defaultAlow\""),
            (images("imagePolicy: {defaultAllow: true, DefaultAllow: false}"), "two spellings"),
            (images("imagePolicy: {}\n---\nimagePolicy: {}"), "a second document"),
        ] {
            let error = outcome.unwrap_err().to_string();
            assert!(error.contains(part), "{part}: {error}");
        }
    }
}
