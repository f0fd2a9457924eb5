//! Parts of configuration files that have no effect. None is dropped silently: it is an error, or a warning
//! in the log. Warnings name lines and fields, never values, which may be secrets.

use pintle_schema::yaml;
use serde::de::IgnoredAny;
use std::path::Path;

/// Logs that a part of the file at `path` has no effect.
pub fn warn_ignored(path: &Path, what: &str) {
    tracing::warn!(file = %path.display(), "part of a configuration file has no effect: {what}");
}

/// Warns of all that follows the first document of a file, which kube-apiserver ignores, too. Syntax errors
/// in that document are left to its decoder.
///
/// # Errors
/// If settings follow a JSON object. kube-apiserver rejects that, and they may be restrictions.
pub fn check_single_document(path: &Path, text: &[u8]) -> Result<(), String> {
    let Ok(first) = yaml::first_document(text) else { return Ok(()) };
    let Some(warning) = first.warning else { return Ok(()) };

    if after_json_object(text).contains(&b':') {
        return Err("more settings follow the end of the JSON object".to_owned());
    }

    warn_ignored(path, &warning);
    Ok(())
}

/// What follows the JSON object that `text` begins with; nothing if it begins with none.
pub fn after_json_object(text: &[u8]) -> &[u8] {
    if !text.trim_ascii_start().starts_with(b"{") {
        return &[];
    }

    let mut values = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    match values.next() {
        Some(Ok(_)) => &text[values.byte_offset()..],
        Some(Err(_)) | None => &[],
    }
}
