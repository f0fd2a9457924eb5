//! The file of `--authentication-config`, which is read again when it changes.

use super::{AuthenticationConfigError, AuthenticationConfiguration};
use crate::authentication::JwtAuthenticators;
use pintle_config::check_single_document;
use std::fmt::Display;
use std::path::{Path, PathBuf};

/// Invalid AuthenticationConfiguration, a file that can't be read, or an issuer that does not respond.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("failed to load authentication configuration from file {path:?}: {reason}")]
pub struct AuthenticationFileError {
    path: PathBuf,
    reason: String,
}

impl AuthenticationFileError {
    fn new(path: &Path, reason: impl Display) -> AuthenticationFileError {
        AuthenticationFileError { path: path.to_owned(), reason: reason.to_string() }
    }
}

/// File with an AuthenticationConfiguration.
#[derive(Debug)]
pub struct AuthenticationFile {
    path: PathBuf,
    /// Issuers of service account tokens.
    disallowed_issuers: Vec<String>,
    /// Contents that are in use or were rejected. They are not read again.
    text: Vec<u8>,
    configuration: AuthenticationConfiguration,
}

impl AuthenticationFile {
    /// Reads the file, which must be valid.
    ///
    /// # Errors
    /// [`AuthenticationFileError`].
    pub fn load(
        path: &Path,
        disallowed_issuers: &[String],
    ) -> Result<AuthenticationFile, AuthenticationFileError> {
        let text = std::fs::read(path).map_err(|error| AuthenticationFileError::new(path, error))?;
        let configuration = read(path, &text, disallowed_issuers)
            .map_err(|error| AuthenticationFileError::new(path, error))?;

        let disallowed_issuers = disallowed_issuers.to_vec();
        Ok(AuthenticationFile { path: path.to_owned(), disallowed_issuers, text, configuration })
    }

    /// The last configuration that was valid.
    pub fn configuration(&self) -> &AuthenticationConfiguration {
        &self.configuration
    }

    /// Reads the file again. If it has changed, replaces the issuers of `authenticators` when all new ones
    /// respond. Returns whether it did. An invalid text is one error. Issuers that do not respond are tried
    /// again by the next call.
    ///
    /// Upstream: options.BuiltInAuthenticationOptions.ApplyTo
    ///
    /// # Errors
    /// [`AuthenticationFileError`]. The old configuration stays.
    pub async fn reload(
        &mut self,
        authenticators: &JwtAuthenticators,
    ) -> Result<bool, AuthenticationFileError> {
        let text = tokio::fs::read(&self.path).await.map_err(|error| self.error(error))?;
        if text == self.text {
            return Ok(false);
        }

        let configuration = match self.read_changed(&text) {
            Ok(configuration) => configuration,
            Err(error) => {
                self.text = text;
                return Err(self.error(error));
            }
        };

        if configuration != self.configuration {
            authenticators.replace(configuration.issuers.clone()).await.map_err(|error| self.error(error))?;
        }

        self.text = text;
        self.configuration = configuration;
        Ok(true)
    }

    fn read_changed(&self, text: &[u8]) -> Result<AuthenticationConfiguration, AuthenticationConfigError> {
        let configuration = read(&self.path, text, &self.disallowed_issuers)?;
        if configuration.anonymous != self.configuration.anonymous {
            return Err(AuthenticationConfigError::AnonymousChanged);
        }

        Ok(configuration)
    }

    fn error(&self, reason: impl Display) -> AuthenticationFileError {
        AuthenticationFileError::new(&self.path, reason)
    }
}

fn read(
    path: &Path,
    text: &[u8],
    disallowed_issuers: &[String],
) -> Result<AuthenticationConfiguration, AuthenticationConfigError> {
    check_single_document(path, text).map_err(AuthenticationConfigError::Decode)?;
    AuthenticationConfiguration::read(text, disallowed_issuers)
}
