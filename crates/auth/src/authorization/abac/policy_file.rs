//! Policy file: one JSON object per line. Empty lines and lines that begin with `#` are ignored.

use super::Policy;
use pintle_config::{after_json_object, unknown_fields, warn_ignored};
use pintle_schema::{decode, yaml};
use std::path::{Path, PathBuf};

/// Maximum length of a line, in bytes. Upstream: bufio.MaxScanTokenSize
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
        /// Path of the file.
        path: PathBuf,
        /// Why.
        error: std::io::Error,
    },
    /// A line is invalid.
    #[error("error reading policy file {}, line {line}: {problem}", path.display())]
    Line {
        /// Path of the file.
        path: PathBuf,
        /// Number of the line; the first one is 1.
        line: usize,
        /// What is wrong with it.
        problem: String,
    },
}

/// Upstream: abac.NewFromFile
pub(super) fn load(path: &Path) -> Result<Vec<Policy>, PolicyFileError> {
    let read = std::fs::read(path);
    let text = read.map_err(|error| PolicyFileError::Unreadable { path: path.to_owned(), error })?;

    let mut warnings = Vec::new();
    let policies = read_lines(&text, &mut warnings).map_err(|(line, problem)| PolicyFileError::Line {
        path: path.to_owned(),
        line,
        problem,
    })?;
    for warning in warnings {
        warn_ignored(path, &warning);
    }
    Ok(policies)
}

fn read_lines(text: &[u8], warnings: &mut Vec<String>) -> Result<Vec<Policy>, (usize, String)> {
    let mut policies = Vec::new();
    for (number, line) in (1..).zip(lines(text)) {
        if line.is_empty() || line.starts_with(b"#") {
            if line.contains(&b'\r') {
                warnings.push(format!("line {number}: text after CR is part of the comment"));
            }
            continue;
        }
        let (policy, ignored) = read(line).map_err(|problem| (number, problem))?;
        policies.push(policy);
        warnings.extend(ignored.iter().map(|what| format!("line {number}: {what}")));
    }
    Ok(policies)
}

/// The trimmed lines, which end with LF, CR LF or CR.
fn lines(text: &[u8]) -> Vec<&[u8]> {
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
    let has_only_cr = !text.trim_ascii().contains(&b'\n');

    let mut lines = Vec::new();
    for line in text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii) {
        let is_one_line = if !line.contains(&b'\r') {
            true
        } else if line.starts_with(b"#") {
            // In a file that works with kube-apiserver, no part of a comment may begin to allow something.
            !has_only_cr
        } else {
            // Within one policy, CR is white space.
            yaml::first_document(line).is_ok_and(|first| first.warning.is_none())
        };
        if is_one_line {
            lines.push(line);
        } else {
            lines.extend(line.split(|byte| *byte == b'\r').map(<[u8]>::trim_ascii));
        }
    }
    lines
}

/// The policy of a line, and what it ignores of the line.
fn read(line: &[u8]) -> Result<(Policy, Vec<String>), String> {
    if line.len() > LINE_MAX {
        return Err(format!("the line is longer than {LINE_MAX} bytes"));
    }
    let first = yaml::first_document(line).map_err(|error| error.to_string())?;
    let document = first.parsed.value;
    if document.as_map().is_none() {
        return Err("a policy must be a JSON object".to_owned());
    }

    let mut ignored = first.parsed.duplicates;
    if first.warning.is_some() {
        // Without a further policy, less is allowed. Without further fields, such as `readonly`, more.
        let rest = after_json_object(line);
        if rest.iter().take_while(|byte| **byte != b'{').any(|byte| *byte == b':') {
            return Err("more fields follow the end of the JSON object".to_owned());
        }
        ignored.push("text after the first policy of the line".to_owned());
    }

    let types = decode::type_meta_of(&document).map_err(|error| error.to_string())?;
    let policy = match (types.api_version.as_str(), types.kind.as_str()) {
        (V1BETA1, "Policy") => {
            let spec = &document["spec"];
            if spec.as_map().is_none() {
                ignored.push("a policy without an object in spec".to_owned());
            }
            ignored.extend(unknown_fields(&document, "", &V1BETA1_FIELDS));
            ignored.extend(unknown_fields(spec, "spec.", &SPEC_FIELDS));
            Policy::v1beta1(spec)?
        }
        (V0, "Policy") | ("", "" | "Policy") => {
            let unknown = unknown_fields(&document, "", &V0_FIELDS).into_iter();
            ignored.extend(
                unknown
                    .map(|field| format!("{field} of version v0, where a missing field matches everything")),
            );
            Policy::v0(&document)?
        }
        (version, kind) => return Err(format!("no kind \"{kind}\" is registered for version \"{version}\"")),
    };
    Ok((policy, ignored))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_both_versions_are_read() {
        let text = format!(
            "# comment\n\n{{\"apiVersion\":\"{V1BETA1}\",\"kind\":\"Policy\",\"spec\":{{\"user\":\"a\"}}}}\r\n  {{\"user\":\"b\"}}\n\
             {{\"apiVersion\":\"{V0}\",\"kind\":\"Policy\",\"user\":\"c\"}}"
        );
        let policies = read_lines(text.as_bytes(), &mut Vec::new()).unwrap();
        let users: Vec<&str> = policies.iter().map(|policy| policy.user.as_str()).collect();
        assert_eq!(users, ["a", "b", "c"]);
        assert_eq!((policies[0].resource.as_str(), policies[1].resource.as_str()), ("", "*"));
    }

    #[test]
    fn all_line_ends_and_a_byte_order_mark_are_read() {
        for text in [
            "{\"user\":\"a\"}\r{\"user\":\"b\"}\r",
            "\u{feff}# comment\r{\"user\":\"a\"}\r\r{\"user\":\"b\"}",
            "# comment\r\n{\"user\":\"a\"}\r\n{\"user\":\r\"b\"}\n",
        ] {
            let mut warnings = Vec::new();
            let policies = read_lines(text.as_bytes(), &mut warnings).unwrap();
            let users: Vec<&str> = policies.iter().map(|policy| policy.user.as_str()).collect();
            assert_eq!((users, warnings), (vec!["a", "b"], Vec::new()), "{text:?}");
        }
    }

    #[test]
    fn ignored_parts_of_a_line_are_named() {
        let head = format!(r#""apiVersion":"{V1BETA1}","kind":"Policy""#);
        for (line, warning) in [
            (
                format!(r#"{{{head},"spec":{{"user":"a","readOnly":true}}}}"#),
                r#"unknown field "spec.readOnly""#,
            ),
            (format!(r#"{{{head},"spec":"a"}}"#), "a policy without an object in spec"),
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
        let line = format!(r#"{{"APIVersion":"{V1BETA1}","Kind":"Policy","spec":{{"user":"a"}}}}"#);
        assert_eq!(read(line.as_bytes()).unwrap().0, Policy { user: "a".into(), ..Policy::default() });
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
                format!("{{\"apiVersion\":\"{V1BETA1}\"}}"),
                "no kind \"\" is registered for version \"abac.authorization.kubernetes.io/v1beta1\"",
            ),
            (format!("{{\"user\":\"{}\"}}", "a".repeat(LINE_MAX)), "the line is longer than 65536 bytes"),
        ] {
            let read = read_lines(format!("{{}}\n{line}\n").as_bytes(), &mut Vec::new());
            assert_eq!(read, Err((2, problem.to_owned())), "{problem}");
        }
        assert!(matches!(read_lines(b"{", &mut Vec::new()), Err((1, _))));
    }
}
