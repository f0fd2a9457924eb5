//! Configuration files in the format of Kubernetes objects.
//!
//! Each word of a file on access, audit or encryption is honoured, or the file is refused. That includes unknown and
//! duplicate fields, and further documents. Errors name lines and fields, never values, which may be secrets.

use pintle_meta::{GroupVersion, Value};
use pintle_schema::decode::{self, Decoded};
use pintle_schema::yaml;
use serde::de::IgnoredAny;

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
        if !parsed.overwritten.is_empty() {
            let duplicates = parsed.overwritten.join("\n  ");
            decoded.strict.insert(0, format!("yaml: unmarshal errors:\n  {duplicates}"));
        }
        Ok(decoded)
    }

    fn accepts_version(&self, api_version: &str) -> bool {
        let Ok(found) = GroupVersion::parse(api_version) else { return false };
        found.group == self.group && self.versions.contains(&found.version.as_str())
    }
}

/// Checks that nothing follows the first document of a file. kube-apiserver would ignore it, although it may be a
/// restriction. Syntax errors in that document are left to its decoder.
///
/// # Errors
/// A text that quotes nothing of the file.
pub fn check_single_document(text: &[u8]) -> Result<(), String> {
    if matches!(after_json_object(text).trim_ascii(), b"," | b";") {
        return Ok(());
    }

    let documents = yaml::documents(text);
    match (&documents.valid[..], documents.error) {
        ([_, second, ..], _) => Err(format!(
            "a second document begins in line {}, and would have no effect; merge it into the first, or remove it",
            second.line
        )),
        ([_], Some(_)) => {
            Err("the invalid text after the first document would have no effect; correct or remove it"
                .to_owned())
        }
        _ => Ok(()),
    }
}

/// What follows the JSON object that `text` begins with; nothing if it begins with none.
fn after_json_object(text: &[u8]) -> &[u8] {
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
    fn only_comments_and_empty_documents_may_surround_the_document() {
        for text in
            ["---\n# Licence\n---\na: 1\n---\n# End\n", "{\"a\": 1},\n", "{\"a\": 1} # End", "a: [", ""]
        {
            assert_eq!(check_single_document(text.as_bytes()), Ok(()), "{text}");
        }

        for (text, place) in [
            ("a: 1\n---\npassword: hunter2", "in line 2"),
            ("{\"a\": 1}\n{\"password\": \"hunter2\"}", "in line 2"),
            ("{\"a\": 1}, \"password\": \"hunter2\"}", "after the first document"),
            ("a: 1\n---\npassword: *hunter2", "after the first document"),
        ] {
            let error = check_single_document(text.as_bytes()).unwrap_err();
            assert!(error.contains(place) && !error.contains("hunter2"), "{text}: {error}");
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
