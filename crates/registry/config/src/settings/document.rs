//! Configuration files in the format of Kubernetes objects. For most kinds, unknown and duplicate fields are
//! errors.
//!
//! A part of a file that has no effect is never dropped silently: it is an error, or a warning in the log. Warnings
//! name lines and fields, never values, which may be secrets.

use pintle_meta::{GroupVersion, Value};
use pintle_schema::decode::{self, Decoded};
use pintle_schema::yaml;
use serde::de::IgnoredAny;
use std::path::Path;

/// Kind of a configuration file.
#[derive(Clone, Copy, Debug)]
pub struct ConfigurationKind {
    /// API group: `apiserver.config.k8s.io`.
    pub group: &'static str,
    /// Accepted versions, which have the same fields.
    pub versions: &'static [&'static str],
    /// Kind, which is defined in the catalog.
    pub kind: &'static str,
}

impl ConfigurationKind {
    /// Decodes a file in YAML or JSON to canonical form: its first document that is not empty.
    ///
    /// Upstream: runtime.Decode with a strict codec
    ///
    /// # Errors
    /// The text of kube-apiserver.
    pub fn decode(&self, text: &[u8]) -> Result<Value, String> {
        self.decode_as(text, self.kind)
    }

    /// Like [`decode`](Self::decode), for a kind whose type has another name in the catalog.
    ///
    /// # Errors
    /// The text of kube-apiserver.
    pub fn decode_as(&self, text: &[u8], type_name: &str) -> Result<Value, String> {
        let Decoded { value, strict } = self.decode_leniently(text, type_name)?;
        if !strict.is_empty() {
            return Err(format!("strict decoding error: {}", strict.join(", ")));
        }
        Ok(value)
    }

    /// Like [`decode_as`](Self::decode_as), but returns the errors about unknown and duplicate fields beside
    /// the document.
    pub fn decode_leniently(&self, text: &[u8], type_name: &str) -> Result<Decoded, String> {
        let parsed = yaml::first_document(text).map_err(|error| error.to_string())?.parsed;

        let found = decode::type_meta_of(&parsed.value).map_err(|error| error.to_string())?;
        if found.kind.is_empty() {
            return Err("Object 'Kind' is missing".to_owned());
        }
        if found.api_version.is_empty() {
            return Err("Object 'apiVersion' is missing".to_owned());
        }

        let kind = &found.kind;
        let version = &found.api_version;
        let ty = match pintle_catalog::configuration(type_name) {
            Some(ty) if *kind == self.kind && self.accepts_version(version) => ty,
            _ => return Err(format!("no kind {kind:?} is registered for version {version:?}")),
        };

        let mut decoded = decode::value(parsed.value, ty).map_err(|error| error.to_string())?;
        if !parsed.duplicates.is_empty() {
            let duplicates = parsed.duplicates.join("\n  ");
            decoded.strict.insert(0, format!("yaml: unmarshal errors:\n  {duplicates}"));
        }
        Ok(decoded)
    }

    fn accepts_version(&self, api_version: &str) -> bool {
        let Ok(found) = GroupVersion::parse(api_version) else { return false };
        found.group == self.group && self.versions.contains(&found.version.as_str())
    }
}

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

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(text: &str) -> Result<Value, String> {
        let kind = ConfigurationKind {
            group: "apiserver.config.k8s.io",
            versions: &["v1", "v1beta1"],
            kind: "AuthorizationConfiguration",
        };
        kind.decode(text.as_bytes())
    }

    #[test]
    fn files_are_decoded_strictly() {
        let head = "apiVersion: apiserver.config.k8s.io/v1beta1\nkind: AuthorizationConfiguration\n";
        let decoded = decode(&format!("{head}authorizers: [{{type: RBAC, name: rbac}}]")).unwrap();
        assert_eq!(decoded.get("authorizers").unwrap().as_list().unwrap()[0].text_at(&["name"]), "rbac");

        for (rest, error) in [
            (
                "authorizers: [{typo: RBAC}]\nother: 1",
                "strict decoding error: unknown field \"authorizers[0].typo\", unknown field \"other\"",
            ),
            (
                "authorizers: []\nauthorizers: []",
                "strict decoding error: yaml: unmarshal errors:\n  line 4: key \"authorizers\" already set in map",
            ),
            (
                "authorizers: [{type: 1}]",
                "json: cannot unmarshal number into Go struct field AuthorizerConfiguration.authorizers.type of type string",
            ),
        ] {
            assert_eq!(decode(&format!("{head}{rest}")).unwrap_err(), error);
        }
    }

    #[test]
    fn kind_and_version_are_required() {
        for (text, error) in [
            ("kind: A", "Object 'apiVersion' is missing"),
            ("apiVersion: v1", "Object 'Kind' is missing"),
            (
                "apiVersion: apiserver.config.k8s.io/v2\nkind: AuthorizationConfiguration",
                "no kind \"AuthorizationConfiguration\" is registered for version \"apiserver.config.k8s.io/v2\"",
            ),
            ("apiVersion: v1\nkind: Pod", "no kind \"Pod\" is registered for version \"v1\""),
        ] {
            assert_eq!(decode(text).unwrap_err(), error);
        }
    }
}
