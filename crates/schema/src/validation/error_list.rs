//! List of field errors of limited size: errors show values, so a request of a few megabytes could otherwise get a
//! response of many gigabytes.

use pintle_meta::{FieldError, KubernetesVersion};
use std::ops::Deref;

/// Bytes of all errors together, and of all warnings.
const SIZE_MAX: usize = 8 * 1024 * 1024;

/// Errors in the order in which clients get them, and warnings about values that an update may keep. What is beyond the
/// maximal size is dropped, but never the first error: an empty list means that the object is valid.
#[derive(Clone, Debug)]
pub struct ErrorList {
    all: Vec<FieldError>,
    warnings: Vec<String>,
    size: usize,
    warnings_size: usize,
    is_full: bool,
    version: KubernetesVersion,
}

impl Default for ErrorList {
    fn default() -> ErrorList {
        ErrorList::in_version(KubernetesVersion::DEFAULT)
    }
}

impl ErrorList {
    /// Empty list for the default Kubernetes version.
    pub fn new() -> ErrorList {
        ErrorList::default()
    }

    /// Empty list for the response of a server of this version.
    pub fn in_version(version: KubernetesVersion) -> ErrorList {
        ErrorList {
            all: Vec::new(),
            warnings: Vec::new(),
            size: 0,
            warnings_size: 0,
            is_full: false,
            version,
        }
    }

    /// Version in whose words the errors of metadata and conditions are added. It never decides what is valid.
    pub fn version(&self) -> KubernetesVersion {
        self.version
    }

    /// Adds an error if it fits.
    pub fn push(&mut self, error: FieldError) {
        let size = error_size(&error);
        if self.all.is_empty() || self.size + size <= SIZE_MAX {
            self.size += size;
            self.all.push(error);
        } else {
            self.is_full = true;
        }
    }

    /// Whether an error has been dropped. Validation can stop then. It must, if its errors repeat long paths
    /// or values.
    pub fn is_full(&self) -> bool {
        self.is_full
    }

    /// Adds a warning, which does not make the object invalid.
    pub fn warn(&mut self, text: String) {
        let size = size_of::<String>() + text.len();
        if self.warnings_size + size <= SIZE_MAX {
            self.warnings_size += size;
            self.warnings.push(text);
        }
    }

    /// All warnings.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Removes all errors but the first `len`.
    pub fn truncate(&mut self, len: usize) {
        if len < self.all.len() {
            self.size -= self.all.drain(len..).map(|error| error_size(&error)).sum::<usize>();
            self.is_full = false;
        }
    }

    /// All errors.
    pub fn into_vec(self) -> Vec<FieldError> {
        self.all
    }
}

/// Bytes of an error.
pub(crate) fn error_size(error: &FieldError) -> usize {
    size_of::<FieldError>()
        + error.path.len()
        + error.detail.len()
        + error.shown.as_ref().map_or(0, String::len)
}

/// Takes no more errors from the iterator when the list is full.
impl Extend<FieldError> for ErrorList {
    fn extend<I: IntoIterator<Item = FieldError>>(&mut self, errors: I) {
        for error in errors {
            self.push(error);
            if self.is_full {
                return;
            }
        }
    }
}

impl Deref for ErrorList {
    type Target = [FieldError];

    fn deref(&self) -> &[FieldError] {
        &self.all
    }
}

impl IntoIterator for ErrorList {
    type Item = FieldError;
    type IntoIter = std::vec::IntoIter<FieldError>;

    fn into_iter(self) -> Self::IntoIter {
        self.all.into_iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::Value;

    #[test]
    fn drops_errors_beyond_maximal_size() {
        let long = Value::from("x".repeat(1024 * 1024));
        let mut errors = ErrorList::new();

        errors.extend((0..16).map(|_| FieldError::invalid("a", &long, "")));
        assert_eq!(errors.len(), 7);

        errors.push(FieldError::required("b", ""));
        assert_eq!(errors.len(), 8, "short errors still fit");
    }

    #[test]
    fn invalid_object_always_has_an_error() {
        let mut errors = ErrorList::new();
        errors.push(FieldError::required("a", "x".repeat(SIZE_MAX)));
        assert_eq!(errors.len(), 1, "an error that is larger than the list");

        errors.truncate(0);
        errors.warn("x".repeat(SIZE_MAX - size_of::<String>()));
        errors.push(FieldError::required("a", ""));
        errors.push(FieldError::required("b", ""));
        assert_eq!(errors.len(), 2, "removed errors and warnings take no room from errors");
    }
}
