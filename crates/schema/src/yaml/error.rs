//! Errors of go-yaml and their line numbers.

/// Error of parsing YAML, with the text of kube-apiserver.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct YamlError(String);

impl YamlError {
    /// The text up to where it would quote the document, for files with secrets. Errors with a line number quote
    /// nothing.
    pub fn without_content(&self) -> String {
        if self.0.starts_with("yaml: line ") {
            return self.0.clone();
        }

        let problem = self.0.strip_prefix("yaml: ").unwrap_or(&self.0);
        let problem = problem.split([':', '\'', '"', '`']).next().unwrap_or_default();
        format!("invalid YAML ({}); put values with special characters in quotes", problem.trim_end())
    }

    /// A fault that has no place.
    pub(super) fn new(problem: impl std::fmt::Display) -> YamlError {
        YamlError(format!("yaml: {problem}"))
    }

    /// A fault of the step from YAML to JSON, which go-yaml has no part in.
    pub(super) fn json(text: String) -> YamlError {
        YamlError(text)
    }

    /// A fault found while scanning, at `line` counted from 0. The first line is never named.
    pub(super) fn scanner(line: usize, problem: impl std::fmt::Display) -> YamlError {
        if line == 0 {
            YamlError::new(problem)
        } else {
            YamlError(format!("yaml: line {}: {problem}", line + 1))
        }
    }

    /// A fault of the grammar. go-yaml names the line before the one it means.
    pub(super) fn grammar(line: usize, problem: &str) -> YamlError {
        if line == 0 { YamlError::new(problem) } else { YamlError(format!("yaml: line {line}: {problem}")) }
    }

    /// More than an honest document needs.
    pub(super) fn too_deep() -> YamlError {
        YamlError::new(format_args!("exceeded max depth of {}", pintle_meta::value::DEPTH_MAX))
    }
}
