//! The file of `--authorization-config`, which is read again when it changes.

use super::{ConfiguredAuthorizer, read};
use crate::authorization::{Authorizer, AuthorizerFactory};
use pintle_config::{AuthorizationMode, check_single_document};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Invalid AuthorizationConfiguration, or a file that can't be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("authorization config {path}: {reason}", path = path.display())]
pub struct AuthorizationFileError {
    path: PathBuf,
    reason: String,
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
        let failed = |reason| AuthorizationFileError { path: path.to_owned(), reason };
        let text = std::fs::read(path).map_err(|error| failed(error.to_string()))?;
        check_single_document(path, &text).map_err(failed)?;
        let configured = read(&text, &[]).map_err(failed)?;
        let built_in = configured.iter().map(ConfiguredAuthorizer::mode);
        let required = built_in.filter(|mode| *mode != AuthorizationMode::Webhook).collect();
        Ok(AuthorizationFile { path: path.to_owned(), text, configured, required })
    }

    /// The configuration that is used.
    pub fn configured(&self) -> &[ConfiguredAuthorizer] {
        &self.configured
    }

    /// Reads the file again. New authorizers if the configuration has changed. Each invalid text is one error.
    ///
    /// Upstream: authorizer.reloadableAuthorizerResolver.checkFile
    ///
    /// # Errors
    /// [`AuthorizationFileError`]. The old configuration stays.
    pub fn reload(
        &mut self,
        factory: &AuthorizerFactory,
    ) -> Result<Option<Vec<Arc<dyn Authorizer>>>, AuthorizationFileError> {
        let failed = |path: &Path, reason| AuthorizationFileError { path: path.to_owned(), reason };
        let text = std::fs::read(&self.path).map_err(|error| failed(&self.path, error.to_string()))?;
        if text == self.text {
            return Ok(None);
        }
        let configured = check_single_document(&self.path, &text).and_then(|()| read(&text, &self.required));
        self.text = text;
        let configured = configured.map_err(|reason| failed(&self.path, reason))?;
        if configured == self.configured {
            return Ok(None);
        }
        let authorizers = factory.authorizers(&configured);
        let authorizers = authorizers.map_err(|error| failed(&self.path, error.to_string()))?;
        self.configured = configured;
        Ok(Some(authorizers))
    }
}
