//! Documents of a manifest file. Unlike in other files, one that has only comments is an error, as in
//! kube-apiserver: a file that is cut off after its header must not remove its manifests.

use super::objects::InvalidManifest;
use pintle_meta::Value;
use pintle_meta::value::{check_depth, parse};
use pintle_schema::yaml;

const SEPARATOR: &[u8] = b"---";

/// Parses all documents that are not blank.
///
/// Upstream: manifest.splitYAMLDocuments
pub(super) fn read_documents(text: &[u8]) -> Result<Vec<Value>, InvalidManifest> {
    let documents = split(text)?.into_iter().map(<[u8]>::trim_ascii);
    documents.filter(|document| !document.is_empty()).map(parse_strictly).collect()
}

/// Splits at lines of `---`. One that ends no document is the first line of the next.
///
/// Upstream: yaml.YAMLReader
fn split(text: &[u8]) -> Result<Vec<&[u8]>, InvalidManifest> {
    let mut documents = Vec::new();
    let mut document_start = 0;
    let mut line_start = 0;

    for (at, line) in text.split_inclusive(|byte| *byte == b'\n').enumerate() {
        let line_end = line_start + line.len();
        if let Some(rest) = line.strip_prefix(SEPARATOR) {
            if !matches!(rest.trim_ascii(), [] | [b'#', ..]) {
                return Err(InvalidManifest::Separator { line: at + 1 });
            }
            if document_start < line_start {
                documents.push(&text[document_start..line_start]);
                document_start = line_end;
            }
        }
        line_start = line_end;
    }

    documents.push(&text[document_start..]);
    Ok(documents)
}

/// Parses JSON if the document starts with a brace, and else YAML.
fn parse_strictly(document: &[u8]) -> Result<Value, InvalidManifest> {
    // Only this parser reports duplicate keys, so JSON passes it too.
    let as_yaml = yaml::parse(document);
    if let Ok(parsed) = &as_yaml
        && !parsed.duplicates.is_empty()
    {
        return Err(InvalidManifest::Strict(parsed.duplicates.clone()));
    }

    if document.starts_with(b"{") {
        check_depth(document)?;
        return Ok(parse(document)?);
    }
    match as_yaml?.value {
        Value::Null => Err(InvalidManifest::NoObject),
        value => Ok(value),
    }
}
