//! Limits of what a plugin returns and of what is stored.
//!
//! Upstream: kmsv2.ValidateEncryptedObject

use super::KmsError;
use super::messages::{AES_GCM_KEY, DekSource, SEED};
use pintle_meta::names::fully_qualified_domain_name;

const KEY_ID_MAX: usize = 1024;
const CIPHERTEXT_MAX: usize = 1024;
/// Bytes of the names and values of all annotations.
const ANNOTATIONS_MAX: usize = 32 * 1024;

pub(super) fn check_key_id(key_id: &str) -> Result<(), KmsError> {
    check_length("keyID", key_id.len(), KEY_ID_MAX)
}

pub(super) fn check_source(source: &DekSource) -> Result<(), KmsError> {
    if ![AES_GCM_KEY, SEED].contains(&source.source_type) {
        return Err(KmsError::Invalid(format!("unknown encryptedDEKSourceType: {}", source.source_type)));
    }
    check_length("encrypted DEK source", source.ciphertext.len(), CIPHERTEXT_MAX)?;
    check_key_id(&source.key_id)?;

    let size: usize = source.annotations.iter().map(|(name, value)| name.len() + value.len()).sum();
    if size > ANNOTATIONS_MAX {
        let text =
            format!("total size of annotations is {size}, which exceeds the max size of {ANNOTATIONS_MAX}");
        return Err(KmsError::Invalid(text));
    }
    let mut errors =
        source.annotations.keys().flat_map(|name| fully_qualified_domain_name("annotations", name));
    match errors.next() {
        Some(error) => Err(KmsError::Invalid(error.to_string())),
        None => Ok(()),
    }
}

fn check_length(what: &str, length: usize, max: usize) -> Result<(), KmsError> {
    if length == 0 {
        return Err(KmsError::Invalid(format!("{what} is empty")));
    }
    if length > max {
        return Err(KmsError::Invalid(format!(
            "{what} is {length} bytes, which exceeds the max size of {max}"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sources_beyond_the_limits_are_rejected() {
        let valid = || DekSource {
            key_id: "k".repeat(1024),
            ciphertext: vec![1; 1024],
            annotations: [("a.example.com".to_owned(), vec![0; 32 * 1024 - 13])].into(),
            source_type: SEED,
        };
        let annotated = |name: &str, size| DekSource {
            annotations: [(name.to_owned(), vec![0; size])].into(),
            ..valid()
        };
        assert!(check_source(&valid()).is_ok());

        for (source, part) in [
            (DekSource { source_type: 2, ..valid() }, "unknown encryptedDEKSourceType: 2"),
            (DekSource { key_id: String::new(), ..valid() }, "keyID is empty"),
            (DekSource { key_id: "k".repeat(1025), ..valid() }, "keyID is 1025 bytes"),
            (DekSource { ciphertext: Vec::new(), ..valid() }, "encrypted DEK source is empty"),
            (DekSource { ciphertext: vec![1; 1025], ..valid() }, "encrypted DEK source is 1025 bytes"),
            (annotated("a.example.com", 32 * 1024 - 12), "total size of annotations is 32769"),
            (annotated("version", 1), r#"annotations: Invalid value: "version""#),
        ] {
            let error = check_source(&source).unwrap_err().to_string();
            assert!(error.contains(part), "{error}");
        }
    }
}
