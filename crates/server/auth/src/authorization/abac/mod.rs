//! `--authorization-mode=ABAC`: attribute-based access control with the policies of a file. The file is read once, at
//! start. It has one JSON object per line. Empty lines and lines that begin with `#` are ignored. kube-apiserver
//! also ignores unknown fields, so that `readOnly` allows writes. Here, any part without an effect is an error.
//!
//! Upstream: abac.PolicyList

mod policy;

use super::{Attributes, Authorizer, Evaluation, UserRules};
use futures_util::future::BoxFuture;
use pintle_config::check_single_document;
use pintle_identity::User;
use pintle_meta::Value;
use pintle_meta::field::aggregate;
use pintle_schema::unknown_fields;
use pintle_schema::{decode, yaml};
use policy::{InvalidPolicy, Policy};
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
    #[error("text follows the end of the JSON object; write one policy on each line")]
    TrailingText,
    #[error("a carriage return does not end a comment; use LF or CRLF line ends")]
    TextInComment,
    #[error("{}; remove all but one", aggregate(.0))]
    Duplicates(Vec<String>),
    #[error("{}; the fields are {}", aggregate(.unknown), .known.join(", "))]
    UnknownFields { unknown: Vec<String>, known: &'static [&'static str] },
    #[error("no kind \"{kind}\" is registered for version \"{version}\"")]
    UnknownKind { kind: String, version: String },
    #[error(transparent)]
    Policy(#[from] InvalidPolicy),
}

/// Upstream: abac.NewFromFile
fn load_policies(path: &Path) -> Result<Vec<Policy>, PolicyFileError> {
    let read = pintle_input::file::read_text_or_bytes(path);
    let text = read.map_err(|error| PolicyFileError::Unreadable { path: path.to_owned(), error })?;

    read_lines(&text).map_err(|invalid| PolicyFileError::Line {
        path: path.to_owned(),
        line: invalid.number,
        problem: invalid.problem.to_string(),
    })
}

fn read_lines(text: &[u8]) -> Result<Vec<Policy>, InvalidLine> {
    let mut policies = Vec::new();
    for (number, line) in (1..).zip(lines(text)) {
        policies.extend(read_line(line).map_err(|problem| InvalidLine { number, problem })?);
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

/// Reads the policy of a line; `None` for an empty line or a comment.
fn read_line(line: &[u8]) -> Result<Option<Policy>, Problem> {
    if line.is_empty() || line.starts_with(b"#") {
        return if line.contains(&b'\r') { Err(Problem::TextInComment) } else { Ok(None) };
    }
    if line.len() > LINE_MAX {
        return Err(Problem::TooLong);
    }

    let parsed = yaml::first_document(line).map_err(|error| Problem::Syntax(error.to_string()))?.parsed;
    if parsed.value.as_map().is_none() {
        return Err(Problem::NotObject);
    }
    if check_single_document(line).is_err() {
        return Err(Problem::TrailingText);
    }
    if !parsed.duplicates.is_empty() {
        return Err(Problem::Duplicates(parsed.duplicates));
    }

    read_policy(&parsed.value).map(Some)
}

fn read_policy(document: &Value) -> Result<Policy, Problem> {
    let types = decode::type_meta_of(document).map_err(|error| Problem::Syntax(error.to_string()))?;

    match (types.api_version.as_str(), types.kind.as_str()) {
        (V1BETA1, "Policy") => {
            check_fields(document, "", &V1BETA1_FIELDS)?;
            check_fields(&document["spec"], "spec.", &SPEC_FIELDS)?;
            Ok(Policy::v1beta1(&document["spec"])?)
        }
        (V0, "Policy") | ("", "" | "Policy") => {
            check_fields(document, "", &V0_FIELDS)?;
            Ok(Policy::v0(document)?)
        }
        (version, kind) => Err(Problem::UnknownKind { kind: kind.to_owned(), version: version.to_owned() }),
    }
}

fn check_fields(object: &Value, prefix: &str, known: &'static [&'static str]) -> Result<(), Problem> {
    let unknown = unknown_fields(object, prefix, known);
    if unknown.is_empty() { Ok(()) } else { Err(Problem::UnknownFields { unknown, known }) }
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
        let policies = read_lines(text.as_bytes()).unwrap();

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
            let policies = read_lines(text.as_bytes()).unwrap();

            let users: Vec<&str> = policies.iter().map(|policy| policy.user.as_str()).collect();
            assert_eq!(users, ["a", "b"], "{text:?}");
        }
    }

    #[test]
    fn line_with_a_part_that_would_have_no_effect_is_refused() {
        let v1beta1 = |spec: serde_json::Value| {
            json!({"apiVersion": V1BETA1, "kind": "Policy", "spec": spec}).to_string()
        };

        for (line, problem) in [
            (
                v1beta1(json!({"user": "a", "readOnly": true})),
                r#"unknown field "spec.readOnly"; the fields are"#,
            ),
            (v1beta1(json!("a")), "is for nobody"),
            (v1beta1(json!({"resource": "pods"})), "is for nobody"),
            (v1beta1(json!({"user": "*", "group": "dev"})), "is for all authenticated users"),
            (v1beta1(json!({"user": "a", "resource": "secret"})), r#"write the resource "secrets""#),
            (r#"{"user":"a","group":"*"}"#.to_owned(), "is for all authenticated users"),
            // As version v0, these two would allow everything to everybody.
            (r#"{"spec":{"user":"a"}}"#.to_owned(), r#"unknown field "spec""#),
            (r#"{"User":"a"}"#.to_owned(), r#"unknown field "User""#),
            (r#"{"user":"a","user":"b"}"#.to_owned(), r#"key "user" already set"#),
            (r#"{"user":"a"},{"user":"b"}"#.to_owned(), "one policy on each line"),
            ("# old:\r{}\n{\"user\":\"a\"}".to_owned(), "does not end a comment"),
        ] {
            let found = read_lines(line.as_bytes()).unwrap_err().problem.to_string();
            assert!(found.contains(problem), "{line}: {found}");
        }

        // Authorizers are also asked about resources that no URL has.
        for line in [r#"{"user":"a"},"#, r#"{"user":"a"} # Alice"#, r#"{"user":"a","resource":"users"}"#] {
            assert_eq!(read_lines(line.as_bytes()).unwrap().len(), 1, "{line}");
        }
    }

    #[test]
    fn first_invalid_line_is_reported() {
        for (line, problem) in [
            ("{\"user\":1}".to_owned(), "user must be a string"),
            ("{\"readonly\":\"true\"}".to_owned(), "readonly must be true or false"),
            (
                r#"{"user":"a"},"readonly":true}"#.to_owned(),
                "text follows the end of the JSON object; write one policy on each line",
            ),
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
            let invalid = read_lines(format!("{{}}\n{line}\n").as_bytes()).unwrap_err();
            assert_eq!(invalid.number, 2, "{problem}");
            assert_eq!(invalid.problem.to_string(), problem);
        }

        assert_eq!(read_lines(b"{").unwrap_err().number, 1);
    }
}
