//! The file of `--authorization-config`, which is read again when it changes.

use super::{ConfigurationError, ConfiguredAuthorizer, read};
use crate::authorization::{Authorizer, AuthorizerFactory};
use pintle_config::{AuthorizationMode, check_single_document};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Invalid AuthorizationConfiguration, or a file that can't be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("authorization config {path}: {reason}", path = path.display())]
pub struct AuthorizationFileError {
    path: PathBuf,
    reason: String,
}

impl AuthorizationFileError {
    fn new(path: &Path, reason: impl Display) -> AuthorizationFileError {
        AuthorizationFileError { path: path.to_owned(), reason: reason.to_string() }
    }
}

/// File with an AuthorizationConfiguration.
#[derive(Debug)]
pub struct AuthorizationFile {
    path: PathBuf,
    /// Text that was read last, valid or not.
    text: Vec<u8>,
    /// Configuration that is used.
    configured: Vec<ConfiguredAuthorizer>,
    /// Types that the file must keep: those that it had when the server started, except Webhook.
    required: Vec<AuthorizationMode>,
}

impl AuthorizationFile {
    /// Reads the file, which must be valid.
    ///
    /// # Errors
    /// [`AuthorizationFileError`].
    pub fn load(path: &Path) -> Result<AuthorizationFile, AuthorizationFileError> {
        let text = std::fs::read(path).map_err(|error| AuthorizationFileError::new(path, error))?;
        let configured =
            read_file(path, &text, &[]).map_err(|error| AuthorizationFileError::new(path, error))?;

        let modes = configured.iter().map(ConfiguredAuthorizer::mode);
        let required = modes.filter(|mode| *mode != AuthorizationMode::Webhook).collect();
        Ok(AuthorizationFile { path: path.to_owned(), text, configured, required })
    }

    /// The last configuration that was valid.
    pub fn configured(&self) -> &[ConfiguredAuthorizer] {
        &self.configured
    }

    /// Reads the file again. New authorizers if the configuration has changed. Each invalid text is one
    /// error.
    ///
    /// Upstream: authorizer.reloadableAuthorizerResolver.checkFile
    ///
    /// # Errors
    /// [`AuthorizationFileError`]. The old configuration stays.
    pub fn reload(
        &mut self,
        factory: &AuthorizerFactory,
    ) -> Result<Option<Vec<Arc<dyn Authorizer>>>, AuthorizationFileError> {
        let text = std::fs::read(&self.path).map_err(|error| self.error(error))?;
        if text == self.text {
            return Ok(None);
        }
        self.text = text;

        let configured =
            read_file(&self.path, &self.text, &self.required).map_err(|error| self.error(error))?;
        if configured == self.configured {
            return Ok(None);
        }

        let authorizers = factory.authorizers(&configured).map_err(|error| self.error(error))?;
        self.configured = configured;
        Ok(Some(authorizers))
    }

    fn error(&self, reason: impl Display) -> AuthorizationFileError {
        AuthorizationFileError::new(&self.path, reason)
    }
}

fn read_file(
    path: &Path,
    text: &[u8],
    required: &[AuthorizationMode],
) -> Result<Vec<ConfiguredAuthorizer>, ConfigurationError> {
    check_single_document(path, text).map_err(ConfigurationError::TrailingSettings)?;
    read(text, required)
}
