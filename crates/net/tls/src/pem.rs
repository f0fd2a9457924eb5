//! PEM text of certificates and keys, from a file or from a configuration that contains it.

use crate::TlsError;
use std::fmt;
use std::path::{Path, PathBuf};

/// PEM text of certificates or of a private key.
#[derive(Clone, PartialEq, Eq)]
pub enum Pem {
    /// File, which is read again when it changes.
    File(PathBuf),
    /// Text that a configuration contains.
    Text {
        /// Name of the field with the text, for errors.
        field: PathBuf,
        /// The text.
        text: Vec<u8>,
    },
    /// `caBundle` of an API object. Unlike the others, it is read exactly as client-go reads it.
    CaBundle(Vec<u8>),
}

impl Pem {
    /// Text of the field `field` of a configuration.
    pub fn text(field: &str, text: Vec<u8>) -> Pem {
        Pem::Text { field: PathBuf::from(field), text }
    }

    /// Path of the file, or name of the field.
    pub(crate) fn path(&self) -> &Path {
        match self {
            Pem::File(path) | Pem::Text { field: path, .. } => path,
            Pem::CaBundle(_) => Path::new("caBundle"),
        }
    }

    /// The text.
    ///
    /// # Errors
    /// If the file is unreadable.
    pub fn read(&self) -> Result<Vec<u8>, TlsError> {
        match self {
            // The error of reading would print the key.
            Pem::File(path) if is_pem_text(path) => {
                let reason = "a certificate or key is given where the path of its file is expected";
                Err(TlsError::Config(reason.to_owned()))
            }
            Pem::File(path) => {
                pintle_input::file::read_text_or_bytes(path).map_err(|error| TlsError::file(path, &error))
            }
            Pem::Text { text, .. } | Pem::CaBundle(text) => Ok(text.clone()),
        }
    }
}

/// Whether a path has the start of a PEM block, also in base64.
fn is_pem_text(path: &Path) -> bool {
    let path = path.to_string_lossy();
    path.contains("-----BEGIN ") || path.contains("LS0tLS1CRUdJTi")
}

impl From<PathBuf> for Pem {
    fn from(path: PathBuf) -> Pem {
        Pem::File(path)
    }
}

/// Prints where the text comes from, because it may be a private key.
impl fmt::Debug for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.path())
    }
}
