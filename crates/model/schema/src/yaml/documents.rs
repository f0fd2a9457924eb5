//! Files, which unlike request bodies may have several documents.

use super::grammar::Grammar;
use super::{Parsed, YamlError, build, text, tree};
use crate::decode::sorted;
use crate::patch::strict::{Shape, strict_errors};
use pintle_meta::value::{check_depth, parse};

/// Documents of a file that are not empty.
#[derive(Debug, Default)]
pub struct Documents {
    /// Those before the first error, in their order.
    pub valid: Vec<Document>,
    /// The first error, after which nothing is read.
    pub error: Option<YamlError>,
}

/// One document of a file.
#[derive(Debug)]
pub struct Document {
    /// Line where it starts, counted from 1.
    pub line: usize,
    /// Its content.
    pub parsed: Parsed,
}

/// The one document that a configuration file should have.
#[derive(Debug)]
pub struct FirstDocument {
    /// The first document that is not empty; null if there is none.
    pub parsed: Parsed,
    /// Says which lines are ignored, if there is more than comments after the document. It quotes nothing of the file.
    pub warning: Option<String>,
}

/// Parses all documents. Whatever follows the end of one starts the next, even without `---`: a second JSON object,
/// or a key with less indentation than the first.
pub fn documents(bytes: &[u8]) -> Documents {
    let text = text::read(bytes);
    let mut grammar = Grammar::new(&text);
    let mut valid = Vec::new();

    let mut read_all = || -> Result<(), YamlError> {
        while let Some(line) = grammar.next_document()? {
            let parsed = build::build(&tree::compose(&mut grammar)?)?;
            if !parsed.value.is_null() {
                valid.push(Document { line: line + 1, parsed });
            }
        }
        Ok(())
    };
    let error = read_all().err();

    if error.is_some()
        && let Some(parsed) = json_object(bytes)
    {
        return Documents { valid: vec![Document { line: 1, parsed }], error: None };
    }
    Documents { valid, error }
}

/// Parses a file with one JSON object. Not all JSON is YAML 1.1, which lacks `\/` and escaped surrogate pairs.
fn json_object(bytes: &[u8]) -> Option<Parsed> {
    // The parser would replace invalid bytes, which would change a setting silently.
    let text = std::str::from_utf8(bytes).ok()?;
    if !text.trim_ascii_start().starts_with('{') {
        return None;
    }

    check_depth(bytes).ok()?;
    let value = parse(bytes).ok()?;
    let duplicates = strict_errors(bytes, Shape::Members);
    Some(Parsed { value: sorted(&value).unwrap_or(value), overwritten: duplicates.clone(), duplicates })
}

/// Parses the first document that is not empty.
///
/// # Errors
/// [`YamlError`] for that document. Later errors are part of the warning.
pub fn first_document(bytes: &[u8]) -> Result<FirstDocument, YamlError> {
    let Documents { valid, error } = documents(bytes);
    let mut valid = valid.into_iter();
    let parsed = match (valid.next(), &error) {
        (Some(first), _) => first.parsed,
        (None, Some(error)) => return Err(error.clone()),
        (None, None) => Parsed::default(),
    };

    let warning = match (valid.next(), error) {
        (Some(second), _) => {
            Some(format!("only the first document is read; ignoring all from line {}", second.line))
        }
        (None, Some(_)) => {
            Some("only the first document is read; ignoring the invalid text after it".to_owned())
        }
        (None, None) => None,
    };
    Ok(FirstDocument { parsed, warning })
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::Value;

    #[test]
    fn json_that_is_no_yaml_is_read() {
        let first = first_document(br#" {"a": "\ud83d\ude00\/", "b": 1, "b": 2}"#).unwrap();
        assert_eq!(first.parsed.value.text_at(&["a"]), "\u{1f600}/");
        assert_eq!(first.parsed.duplicates, [r#"duplicate field "b""#]);
        assert_eq!(first.warning, None);

        assert!(first_document(br#"a: "\ud83d\ude00""#).is_err());
    }

    #[test]
    fn empty_documents_are_skipped_with_all_line_ends_and_encodings() {
        let text = "\u{feff}---\n# licence\n---\n...\n---\na: 1\n...\n---\n# end\n";
        let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.into(), text.replace('\n', "\r").into(), text.replace('\n', "\r\n").into(), wide] {
            let first = first_document(&bytes).unwrap();
            assert_eq!((&first.parsed.value["a"], first.warning), (&Value::Int(1), None));
        }

        assert!(first_document(b"").unwrap().parsed.value.is_null());
        assert!(first_document(b"---\n---\na: [").is_err());
    }

    #[test]
    fn whatever_follows_the_first_document_is_named() {
        for (text, ignored) in [
            ("a: 1\n---\nb: secret", "all from line 2"),
            ("a: 1\n...\nb: secret", "all from line 3"),
            ("  a: 1\n\nb: secret", "all from line 3"),
            ("{\"a\": 1}\n{\"b\": 2}", "all from line 2"),
            ("{\"a\": 1} secret", "all from line 1"),
            ("{\"a\": 1}}", "the invalid text after it"),
            ("a: 1\n---\nb: *secret", "the invalid text after it"),
        ] {
            let first = first_document(text.as_bytes()).unwrap();
            assert_eq!(first.parsed.value["a"], Value::Int(1), "{text}");
            assert_eq!(first.warning, Some(format!("only the first document is read; ignoring {ignored}")));
        }
    }
}
