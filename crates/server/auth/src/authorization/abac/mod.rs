//! `--authorization-mode=ABAC`: attribute-based access control with the policies of a file. The file is read once, at
//! start. It has one JSON object per line. Empty lines and lines that begin with `#` are ignored.
//!
//! Upstream: abac.PolicyList

mod policy;

use super::{Attributes, Authorizer, Evaluation, UserRules};
use futures_util::future::BoxFuture;
use pintle_config::{after_json_object, warn_ignored};
use pintle_identity::User;
use pintle_meta::Value;
use pintle_schema::unknown_fields;
use pintle_schema::{decode, yaml};
use policy::{FieldTypeError, Policy};
use std::path::{Path, PathBuf};

/// Authorizer with the policies of a file.
#[derive(Debug)]
pub struct Abac(Vec<Policy>);

impl Abac {
    /// Loads a policy file.
    ///
    /// # Errors
    /// [`PolicyFileError`] for the first invalid line. No policy of the file applies then.
    pub fn load(path: &Path) -> Result<Abac, PolicyFileError> {
        load_policies(path).map(Abac)
    }
}

impl Authorizer for Abac {
    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        let is_allowed = self.0.iter().any(|policy| policy.allows(attributes));
        let evaluation =
            if is_allowed { Evaluation::allow("") } else { Evaluation::no_opinion("No policy matched.") };
        Box::pin(std::future::ready(evaluation))
    }

    fn rules<'a>(&'a self, user: &'a User, namespace: &'a str) -> BoxFuture<'a, UserRules> {
        let rules = self.0.iter().flat_map(|policy| policy.rules(user, namespace)).collect();
        Box::pin(std::future::ready(UserRules { rules, ..UserRules::default() }))
    }
}

/// Maximum length of a line, in bytes.
///
/// Upstream: bufio.MaxScanTokenSize
const LINE_MAX: usize = 64 * 1024;

const V0: &str = "abac.authorization.kubernetes.io/v0";
const V1BETA1: &str = "abac.authorization.kubernetes.io/v1beta1";
const V0_FIELDS: [&str; 7] = ["apiVersion", "kind", "user", "group", "readonly", "resource", "namespace"];
const V1BETA1_FIELDS: [&str; 3] = ["apiVersion", "kind", "spec"];
const SPEC_FIELDS: [&str; 7] =
    ["user", "group", "readonly", "apiGroup", "resource", "namespace", "nonResourcePath"];

/// Error in a policy file.
#[derive(Debug, thiserror::Error)]
pub enum PolicyFileError {
    /// The file can't be read.
    #[error("error reading policy file {}: {error}", path.display())]
    Unreadable {
        /// Value of `--authorization-policy-file`.
        path: PathBuf,
        /// Error of the operating system.
        error: std::io::Error,
    },
    /// A line is invalid.
    #[error("error reading policy file {}, line {line}: {problem}", path.display())]
    Line {
        /// Value of `--authorization-policy-file`.
        path: PathBuf,
        /// Number of the line; the first one is 1.
        line: usize,
        /// What is wrong with it.
        problem: String,
    },
}

/// First line of a file that is no valid policy.
#[derive(Debug)]
struct InvalidLine {
    number: usize,
    problem: Problem,
}

#[derive(Debug, thiserror::Error)]
enum Problem {
    #[error("the line is longer than {LINE_MAX} bytes")]
    TooLong,
    #[error("{0}")]
    Syntax(String),
    #[error("a policy must be a JSON object")]
    NotObject,
    #[error("more fields follow the end of the JSON object")]
    TrailingFields,
    #[error("no kind \"{kind}\" is registered for version \"{version}\"")]
    UnknownKind { kind: String, version: String },
    #[error(transparent)]
    Field(#[from] FieldTypeError),
}

/// Upstream: abac.NewFromFile
fn load_policies(path: &Path) -> Result<Vec<Policy>, PolicyFileError> {
    let read = pintle_input::file::read_text_or_bytes(path);
    let text = read.map_err(|error| PolicyFileError::Unreadable { path: path.to_owned(), error })?;

    let mut warnings = Vec::new();
    let policies = read_lines(&text, &mut warnings).map_err(|invalid| PolicyFileError::Line {
        path: path.to_owned(),
        line: invalid.number,
        problem: invalid.problem.to_string(),
    })?;

    for warning in warnings {
        warn_ignored(path, &warning);
    }
    Ok(policies)
}

fn read_lines(text: &[u8], warnings: &mut Vec<String>) -> Result<Vec<Policy>, InvalidLine> {
    let mut policies = Vec::new();
    for (number, line) in (1..).zip(lines(text)) {
        if line.is_empty() || line.starts_with(b"#") {
            if line.contains(&b'\r') {
                warnings.push(format!("line {number}: text after CR is part of the comment"));
            }
            continue;
        }

        let mut ignored = Vec::new();
        let policy = read_line(line, &mut ignored).map_err(|problem| InvalidLine { number, problem })?;
        policies.push(policy);
        warnings.extend(ignored.iter().map(|what| format!("line {number}: {what}")));
    }
    Ok(policies)
}

/// The trimmed lines, which end with LF, CR LF or CR.
fn lines(text: &[u8]) -> Vec<&[u8]> {
    let has_only_cr = !text.trim_ascii().contains(&b'\n');

    let mut lines = Vec::new();
    for line in text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii) {
        if is_one_line(line, has_only_cr) {
            lines.push(line);
        } else {
            lines.extend(line.split(|byte| *byte == b'\r').map(<[u8]>::trim_ascii));
        }
    }
    lines
}

/// Whether the text between two LF has no CR that ends a line.
fn is_one_line(text: &[u8], file_has_only_cr: bool) -> bool {
    if !text.contains(&b'\r') {
        return true;
    }

    // In a file that works with kube-apiserver, no part of a comment may begin to allow something.
    if text.starts_with(b"#") {
        return !file_has_only_cr;
    }

    // Within one policy, CR is white space.
    yaml::first_document(text).is_ok_and(|first| first.warning.is_none())
}

/// Reads the policy of a line. Adds the parts that have no effect to `ignored`.
fn read_line(line: &[u8], ignored: &mut Vec<String>) -> Result<Policy, Problem> {
    if line.len() > LINE_MAX {
        return Err(Problem::TooLong);
    }

    let first = yaml::first_document(line).map_err(|error| Problem::Syntax(error.to_string()))?;
    let document = first.parsed.value;
    if document.as_map().is_none() {
        return Err(Problem::NotObject);
    }

    ignored.extend(first.parsed.duplicates);
    if first.warning.is_some() {
        // Without a further policy, less is allowed. Without further fields, such as `readonly`, more.
        let mut before_next_policy = after_json_object(line).iter().take_while(|byte| **byte != b'{');
        if before_next_policy.any(|byte| *byte == b':') {
            return Err(Problem::TrailingFields);
        }
        ignored.push("text after the first policy of the line".to_owned());
    }

    read_policy(&document, ignored)
}

fn read_policy(document: &Value, ignored: &mut Vec<String>) -> Result<Policy, Problem> {
    let types = decode::type_meta_of(document).map_err(|error| Problem::Syntax(error.to_string()))?;

    match (types.api_version.as_str(), types.kind.as_str()) {
        (V1BETA1, "Policy") => {
            let spec = &document["spec"];
            if spec.as_map().is_none() {
                ignored.push("a policy without an object in spec".to_owned());
            }
            ignored.extend(unknown_fields(document, "", &V1BETA1_FIELDS));
            ignored.extend(unknown_fields(spec, "spec.", &SPEC_FIELDS));
            Ok(Policy::v1beta1(spec)?)
        }
        (V0, "Policy") | ("", "" | "Policy") => {
            for field in unknown_fields(document, "", &V0_FIELDS) {
                ignored.push(format!("{field} of version v0, where a missing field matches everything"));
            }
            Ok(Policy::v0(document)?)
        }
        (version, kind) => Err(Problem::UnknownKind { kind: kind.to_owned(), version: version.to_owned() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn lines_of_both_versions_are_read() {
        let v1beta1 = json!({"apiVersion": V1BETA1, "kind": "Policy", "spec": {"user": "a"}});
        let unversioned = json!({"user": "b"});
        let v0 = json!({"apiVersion": V0, "kind": "Policy", "user": "c"});
        let text = format!("# comment\n\n{v1beta1}\r\n  {unversioned}\n{v0}");
        let policies = read_lines(text.as_bytes(), &mut Vec::new()).unwrap();

        let users: Vec<&str> = policies.iter().map(|policy| policy.user.as_str()).collect();
        assert_eq!(users, ["a", "b", "c"]);
        assert_eq!(policies[0].resource.as_str(), "");
        assert_eq!(policies[1].resource.as_str(), "*");
    }

    #[test]
    fn all_line_ends_and_a_byte_order_mark_are_read() {
        for text in [
            "{\"user\":\"a\"}\r{\"user\":\"b\"}\r",
            "# comment\r{\"user\":\"a\"}\r\r{\"user\":\"b\"}",
            "# comment\r\n{\"user\":\"a\"}\r\n{\"user\":\r\"b\"}\n",
        ] {
            let mut warnings = Vec::new();
            let policies = read_lines(text.as_bytes(), &mut warnings).unwrap();

            let users: Vec<&str> = policies.iter().map(|policy| policy.user.as_str()).collect();
            assert_eq!(users, ["a", "b"], "{text:?}");
            assert_eq!(warnings, [""; 0], "{text:?}");
        }
    }

    #[test]
    fn ignored_parts_of_a_line_are_named() {
        let v1beta1 = |spec: serde_json::Value| {
            json!({"apiVersion": V1BETA1, "kind": "Policy", "spec": spec}).to_string()
        };

        for (line, warning) in [
            (v1beta1(json!({"user": "a", "readOnly": true})), r#"unknown field "spec.readOnly""#),
            (v1beta1(json!("a")), "a policy without an object in spec"),
            (r#"{"spec":{"user":"a"}}"#.to_owned(), r#"unknown field "spec" of version v0"#),
            (r#"{"user":"a","user":"b"}"#.to_owned(), r#"key "user" already set"#),
            (r#"{"user":"a"},{"user":"b"}"#.to_owned(), "text after the first policy"),
            ("# old:\r{}\n{\"user\":\"a\"}".to_owned(), "text after CR is part of the comment"),
        ] {
            let mut warnings = Vec::new();
            assert_eq!(read_lines(line.as_bytes(), &mut warnings).unwrap().len(), 1);
            assert!(warnings.len() == 1 && warnings[0].contains(warning), "{line}: {warnings:?}");
        }
    }

    /// As version v0, the line would allow everything to everybody.
    #[test]
    fn version_and_kind_are_found_in_any_case() {
        let line = json!({"APIVersion": V1BETA1, "Kind": "Policy", "spec": {"user": "a"}}).to_string();
        let policy = read_line(line.as_bytes(), &mut Vec::new()).unwrap();
        assert_eq!(policy, Policy { user: "a".into(), ..Policy::default() });
    }

    #[test]
    fn first_invalid_line_is_reported() {
        for (line, problem) in [
            ("{\"user\":1}".to_owned(), "user must be a string"),
            ("{\"readonly\":\"true\"}".to_owned(), "readonly must be true or false"),
            (r#"{"user":"a"},"readonly":true}"#.to_owned(), "more fields follow the end of the JSON object"),
            ("[]".to_owned(), "a policy must be a JSON object"),
            (
                "{\"kind\":\"Role\",\"apiVersion\":\"v1\"}".to_owned(),
                "no kind \"Role\" is registered for version \"v1\"",
            ),
            (
                json!({"apiVersion": V1BETA1}).to_string(),
                "no kind \"\" is registered for version \"abac.authorization.kubernetes.io/v1beta1\"",
            ),
            (json!({"user": "a".repeat(LINE_MAX)}).to_string(), "the line is longer than 65536 bytes"),
        ] {
            let invalid = read_lines(format!("{{}}\n{line}\n").as_bytes(), &mut Vec::new()).unwrap_err();
            assert_eq!(invalid.number, 2, "{problem}");
            assert_eq!(invalid.problem.to_string(), problem);
        }

        assert_eq!(read_lines(b"{", &mut Vec::new()).unwrap_err().number, 1);
    }
}
