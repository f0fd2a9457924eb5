//! YAML parser and emitter that behave like sigs.k8s.io/yaml with go-yaml v2 (YAML 1.1).
//!
//! `bytes -> text -> scan (tokens) -> grammar (events) -> tree (nodes, anchors) -> build (Value)`
//!
//! The result and the errors must be exactly those of kube-apiserver, so there is no library for this. No stage
//! recurses; depth, aliases and expanded text are limited. Of a request body, only the first document is read.

mod budget;
mod build;
mod documents;
mod emit;
mod error;
mod flow_json;
mod go_syntax;
mod grammar;
mod number;
mod resolve;
mod scan;
mod target;
mod text;
mod timestamp;
mod tree;

pub use documents::{Document, Documents, FirstDocument, documents, first_document};
pub use emit::emit;
pub use error::YamlError;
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
}

/// Parses the first document of `bytes`. An empty body is null. Of duplicate keys the last one counts.
///
/// # Errors
/// [`YamlError`] in kube-apiserver's words.
pub fn parse(bytes: &[u8]) -> Result<Parsed, YamlError> {
    match flow_json::read(bytes) {
        Some(value) => Ok(Parsed { value, duplicates: Vec::new() }),
        None => parse_in_stages(bytes),
    }
}

fn parse_in_stages(bytes: &[u8]) -> Result<Parsed, YamlError> {
    let text = text::read(bytes);
    let tree = tree::compose(&mut grammar::Grammar::new(&text))?;
    build::build(&tree)
}

#[cfg(test)]
mod tests;
