//! YAML parser and emitter that behave like sigs.k8s.io/yaml with go-yaml v2 (YAML 1.1).
//!
//! `bytes -> text -> scan (tokens) -> grammar (events) -> tree (nodes, anchors) -> build (Value)`
//!
//! The result and the errors must be exactly those of kube-apiserver, so there is no library for this. No stage
//! recurses; depth, aliases and expanded text are limited. Of a request body, only the first document is read.
//!
//! saphyr-parser and granit-parser implement YAML 1.2, which accepts other documents. libyaml-safer has the right error
//! texts, but panics on some inputs, needs seconds for 3 MiB of brackets, and lacks the changes of go-yaml.

mod build;
mod documents;
mod emit;
mod flow_json;
mod go_syntax;
mod grammar;
mod number;
mod resolve;
mod scan;
mod text;
mod tree;

#[cfg(test)]
mod tests;

pub use documents::{Document, Documents, FirstDocument, documents, first_document};
pub use emit::emit;
pub(crate) use number::format_float_shortest;

use pintle_meta::Value;

/// Content of a document.
#[derive(Debug, Default)]
pub struct Parsed {
    /// Value of the document. Maps are sorted by key, because kube-apiserver converts YAML to JSON first.
    pub value: Value,
    /// Errors of strict decoding, such as `line 4: key "a" already set in map`, in the order of the document; at most
    /// 1,000.
    pub duplicates: Vec<String>,
    /// The duplicates that make an earlier value useless. Those that replace the value of a merge key (`<<`) don't.
    pub overwritten: Vec<String>,
}

/// Parses the first document of `bytes`. An empty body is null. Of duplicate keys the last one counts.
///
/// # Errors
/// [`YamlError`] in kube-apiserver's words.
pub fn parse(bytes: &[u8]) -> Result<Parsed, YamlError> {
    match flow_json::read(bytes) {
        Some(value) => Ok(Parsed { value, ..Parsed::default() }),
        None => parse_in_stages(bytes),
    }
}

fn parse_in_stages(bytes: &[u8]) -> Result<Parsed, YamlError> {
    let text = text::read(bytes);
    let tree = tree::compose(&mut grammar::Grammar::new(&text))?;
    build::build(&tree)
}

/// Error of parsing YAML, with the text and line number that go-yaml reports in kube-apiserver.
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
        format!(
            "invalid YAML ({}); save the file as UTF-8, and put values with special characters in quotes",
            problem.trim_end()
        )
    }

    /// Error without a line number.
    fn new(problem: impl std::fmt::Display) -> YamlError {
        YamlError(format!("yaml: {problem}"))
    }

    /// Error of the conversion from YAML to JSON, which does not come from go-yaml and lacks its prefix.
    fn json(text: String) -> YamlError {
        YamlError(text)
    }

    /// Error of the scanner at `line`, counted from 0. go-yaml omits the number of the first line.
    fn scanner(line: usize, problem: impl std::fmt::Display) -> YamlError {
        if line == 0 {
            YamlError::new(problem)
        } else {
            YamlError(format!("yaml: line {}: {problem}", line + 1))
        }
    }

    /// Error of the grammar. go-yaml reports the line before the one it means.
    fn grammar(line: usize, problem: &str) -> YamlError {
        if line == 0 { YamlError::new(problem) } else { YamlError(format!("yaml: line {line}: {problem}")) }
    }

    /// Error of a document that is nested too deeply.
    fn too_deep() -> YamlError {
        YamlError::new(format_args!("exceeded max depth of {}", pintle_meta::value::DEPTH_MAX))
    }
}
