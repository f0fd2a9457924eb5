//! Settings of encryption at rest.

use std::path::PathBuf;

/// `--encryption-provider-config` and its options.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EncryptionConfig {
    /// EncryptionConfiguration file; without one, nothing is encrypted.
    pub file: Option<PathBuf>,
    /// Whether the file is read again when it changes. Only with a file.
    pub automatic_reload: bool,
}
