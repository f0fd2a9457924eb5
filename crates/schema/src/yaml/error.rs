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

    /// Error without a line number.
    pub(super) fn new(problem: impl std::fmt::Display) -> YamlError {
        YamlError(format!("yaml: {problem}"))
    }

    /// Error of the conversion from YAML to JSON, which does not come from go-yaml and lacks its prefix.
    pub(super) fn json(text: String) -> YamlError {
        YamlError(text)
    }

    /// Error of the scanner at `line`, counted from 0. go-yaml omits the number of the first line.
    pub(super) fn scanner(line: usize, problem: impl std::fmt::Display) -> YamlError {
        if line == 0 {
            YamlError::new(problem)
        } else {
            YamlError(format!("yaml: line {}: {problem}", line + 1))
        }
    }

    /// Error of the grammar. go-yaml reports the line before the one it means.
    pub(super) fn grammar(line: usize, problem: &str) -> YamlError {
        if line == 0 { YamlError::new(problem) } else { YamlError(format!("yaml: line {line}: {problem}")) }
    }

    /// Error of a document that is nested too deeply.
    pub(super) fn too_deep() -> YamlError {
        YamlError::new(format_args!("exceeded max depth of {}", pintle_meta::value::DEPTH_MAX))
    }
}
