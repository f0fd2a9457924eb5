//! The file of `--authentication-config`, which is read again when it changes.

use super::AuthenticationConfiguration;
use crate::authentication::JwtAuthenticators;
use pintle_config::check_single_document;
use std::path::{Path, PathBuf};

/// Invalid AuthenticationConfiguration, a file that can't be read, or an issuer that does not respond.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("failed to load authentication configuration from file {path:?}: {reason}")]
pub struct AuthenticationFileError {
    path: PathBuf,
    reason: String,
}

/// File with an AuthenticationConfiguration.
#[derive(Debug)]
pub struct AuthenticationFile {
    path: PathBuf,
    /// Issuers of service account tokens.
    disallowed_issuers: Vec<String>,
    /// Text that is used, or is invalid.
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
        let failed = |reason| AuthenticationFileError { path: path.to_owned(), reason };
        let text = std::fs::read(path).map_err(|error| failed(error.to_string()))?;
        check_single_document(path, &text).map_err(failed)?;
        let configuration = AuthenticationConfiguration::read(&text, disallowed_issuers).map_err(failed)?;

        let disallowed_issuers = disallowed_issuers.to_vec();
        Ok(AuthenticationFile { path: path.to_owned(), disallowed_issuers, text, configuration })
    }

    /// The configuration that is used.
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
        let failed = |path: &Path, reason| AuthenticationFileError { path: path.to_owned(), reason };
        let text =
            tokio::fs::read(&self.path).await.map_err(|error| failed(&self.path, error.to_string()))?;
        if text == self.text {
            return Ok(false);
        }
        let read = check_single_document(&self.path, &text).and_then(|()| {
            let found = AuthenticationConfiguration::read(&text, &self.disallowed_issuers)?;
            if found.anonymous == self.configuration.anonymous {
                Ok(found)
            } else {
                Err("anonymous: Forbidden: changed from initial configuration file".to_owned())
            }
        });
        let configuration = match read {
            Ok(configuration) => configuration,
            Err(reason) => {
                self.text = text;
                return Err(failed(&self.path, reason));
            }
        };
        if configuration != self.configuration {
            let replaced = authenticators.replace(configuration.issuers.clone()).await;
            replaced.map_err(|reason| failed(&self.path, reason))?;
        }
        (self.text, self.configuration) = (text, configuration);
        Ok(true)
    }
}
