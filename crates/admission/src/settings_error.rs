//! Errors in the file of `--admission-control-config-file`, and in the settings of single plugins.

use crate::dynamic::ManifestError;
use crate::plugins::{SelectorError, TolerationsError};
use pintle_config::Gate;
use pintle_meta::{FieldError, Str};
use pintle_schema::yaml::YamlError;
use pintle_transport::KubeconfigError;
use std::io;
use std::path::PathBuf;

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
