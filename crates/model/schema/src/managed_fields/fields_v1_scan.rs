//! Finds out from the text of FieldsV1 whether an update leaves it as it is, which is much cheaper than parsing
//! and printing it. The scan knows only what [`to_document`](super::fields_v1::to_document) prints for usual
//! fields, and gives up on all else: another order, escapes in names, indexes, unusual numbers.

use super::change::{ChangedFields, is_atomic, type_at};
use super::set::Node;
use super::shape::{FieldType, Root, Shape};
use super::{FieldSet, PathElement};
use crate::types::Struct;
use pintle_meta::{Str, Value};
use smallvec::SmallVec;

/// A quote inside of the key of a member.
const ESCAPED_QUOTE: &str = r#"\""#;

/// Number of the written fields that are in `fields_v1`, a set of fields of the type `ty`.
///
/// `None` if the set has a removed field, and unless it is certain that parsing, reconciling and printing it
/// gives the same text.
pub(super) fn count_written(fields_v1: &Value, ty: &Struct, changed: &ChangedFields) -> Option<usize> {
    // Such text has a limited depth, no white space, and only the escapes that the printer needs.
    let json = fields_v1.as_map()?.as_json()?;
    let mut scanner = Scanner { rest: std::str::from_utf8(json).ok()?, written: 0 };

    scanner.expect("{")?;
    scanner.fields(Level {
        shape: Some(Root::of(ty).shape()),
        written: Some(&changed.written),
        removed: Some(&changed.removed),
    })?;
    Some(scanner.written)
}

/// Type of the value whose fields are scanned, and the changes below it.
#[derive(Clone, Copy)]
struct Level<'a> {
    shape: Option<Shape<'a>>,
    written: Option<&'a FieldSet>,
    removed: Option<&'a FieldSet>,
}

/// [`PathElement`] that borrows from the text. Both have the same order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Element<'a> {
    Field(&'a str),
    Key(KeyFields<'a>),
    Value(Scalar<'a>),
}

type KeyFields<'a> = SmallVec<[(&'a str, Scalar<'a>); 2]>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scalar<'a> {
    Number(u32),
    Text(&'a str),
}

struct Scanner<'a> {
    rest: &'a str,
    /// Written fields that were found.
    written: usize,
}

impl<'a> Scanner<'a> {
    /// Scans one or more fields in ascending order, and the end of their object.
    fn fields(&mut self, level: Level<'_>) -> Option<()> {
        let mut previous = None;
        loop {
            let element = self.element()?;
            if previous.as_ref().is_some_and(|previous| *previous >= element) {
                return None;
            }

            self.field(&element, level)?;
            if self.skip("}") {
                return Some(());
            }
            self.expect(",")?;
            previous = Some(element);
        }
    }

    /// Scans the object that follows the key of `element`.
    fn field(&mut self, element: &Element<'_>, level: Level<'_>) -> Option<()> {
        let written = level.written.and_then(|set| element.node_in(set));
        let removed = level.removed.and_then(|set| element.node_in(set));

        self.expect("{")?;
        let is_leaf = self.skip("}");
        let is_member = is_leaf || self.skip(r#"".":{},"#);
        if is_member && removed.is_some_and(|node| node.member) {
            return None;
        }
        if is_member && written.is_some_and(|node| node.member) {
            self.written += 1;
        }
        if is_leaf {
            return Some(());
        }

        let field_type = level.shape.and_then(|shape| type_at(shape, element.name()));
        if field_type.is_some_and(is_atomic) {
            return None;
        }
        self.fields(Level {
            shape: field_type.map(FieldType::shape),
            written: written.map(|node| &node.children),
            removed: removed.map(|node| &node.children),
        })
    }

    /// Reads the key of a member, and its colon.
    fn element(&mut self) -> Option<Element<'a>> {
        let element = if self.skip("\"f:") {
            Element::Field(self.plain_text())
        } else if self.skip("\"k:{") {
            Element::Key(self.key_fields()?)
        } else if self.skip("\"v:") {
            Element::Value(self.scalar()?)
        } else {
            return None;
        };

        self.expect("\":")?;
        Some(element)
    }

    /// Reads the key fields of a list item in ascending order, and the end of their object.
    fn key_fields(&mut self) -> Option<KeyFields<'a>> {
        let mut fields = KeyFields::new();
        loop {
            let name = self.quoted_text()?;
            if fields.last().is_some_and(|(previous, _)| *previous >= name) {
                return None;
            }

            self.expect(":")?;
            fields.push((name, self.scalar()?));
            if self.skip("}") {
                return Some(fields);
            }
            self.expect(",")?;
        }
    }

    fn scalar(&mut self) -> Option<Scalar<'a>> {
        let digits = self.take_while(|byte| byte.is_ascii_digit());
        if digits.is_empty() {
            return self.quoted_text().map(Scalar::Text);
        }

        let has_leading_zero = digits.len() > 1 && digits.starts_with('0');
        if has_leading_zero {
            return None;
        }
        digits.parse().ok().map(Scalar::Number)
    }

    fn quoted_text(&mut self) -> Option<&'a str> {
        self.expect(ESCAPED_QUOTE)?;
        let text = self.plain_text();
        self.expect(ESCAPED_QUOTE)?;
        Some(text)
    }

    /// Reads up to the next quote or escape.
    fn plain_text(&mut self) -> &'a str {
        self.take_while(|byte| byte != b'"' && byte != b'\\')
    }

    fn take_while(&mut self, is_taken: impl Fn(u8) -> bool) -> &'a str {
        let length = self.rest.bytes().take_while(|byte| is_taken(*byte)).count();
        let (taken, rest) = self.rest.split_at(length);
        self.rest = rest;
        taken
    }

    /// Skips `token` if it is next.
    #[inline]
    fn skip(&mut self, token: &str) -> bool {
        self.expect(token).is_some()
    }

    #[inline]
    fn expect(&mut self, token: &str) -> Option<()> {
        self.rest = self.rest.strip_prefix(token)?;
        Some(())
    }
}

impl Element<'_> {
    fn name(&self) -> Option<&str> {
        match self {
            Element::Field(name) => Some(name),
            Element::Key(_) | Element::Value(_) => None,
        }
    }

    fn node_in<'s>(&self, set: &'s FieldSet) -> Option<&'s Node> {
        match self {
            Element::Field(name) => set.named(name),
            Element::Key(fields) => {
                let fields = fields.iter().map(|(name, scalar)| (Str::from(*name), scalar.to_value()));
                set.node(&PathElement::Key(fields.collect()))
            }
            Element::Value(scalar) => set.node(&PathElement::Value(scalar.to_value())),
        }
    }
}

impl Scalar<'_> {
    fn to_value(self) -> Value {
        match self {
            Scalar::Number(number) => Value::Int(number.into()),
            Scalar::Text(text) => text.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::managed_fields::change::reconcile;
    use crate::managed_fields::fields_v1::{from_document, to_document};
    use crate::managed_fields::tests::kind;
    use pintle_meta::Map;
    use pintle_meta::value::to_json;

    /// Sets that the scan accepts.
    const USUAL: [&str; 4] = [
        r#"{"f:metadata":{"f:labels":{".":{},"f:a":{},"f:a b":{},"f:b":{}}},"f:spec":{"f:whole":{}}}"#,
        r#"{"f:spec":{"f:items":{"k:{\"name\":\"a\"}":{".":{},"f:size":{}},"k:{\"name\":\"a!\"}":{}}}}"#,
        r#"{"f:spec":{"f:set":{"v:0":{},"v:9":{},"v:10":{},"v:\"\"":{},"v:\"a\"":{}},"f:whale":{"f:a":{}}}}"#,
        r#"{"f:p":{"f:a":{},"k:{\"a\":80}":{},"k:{\"a\":80,\"b\":\"a\"}":{},"k:{\"a\":443}":{},"v:1":{}}}"#,
    ];

    fn document(json: &str) -> Value {
        Value::Map(Map::from_key_tree(json.as_bytes()).unwrap())
    }

    fn count(document: &Value, written: &FieldSet, removed: &FieldSet) -> Option<usize> {
        let changed = ChangedFields { written: written.clone(), removed: removed.clone() };
        count_written(document, &kind(), &changed)
    }

    #[test]
    fn finds_each_written_and_removed_field() {
        let none = FieldSet::new();
        for json in USUAL {
            let document = document(json);
            let set = from_document(&document).unwrap();
            assert_eq!(count(&document, &none, &none), Some(0), "{json}");
            assert_eq!(count(&document, &set, &none), Some(set.len()), "{json}");

            // Also the parents of the fields, of which only some are in the set.
            set.each_path(&mut |path| {
                for length in 1..=path.len() {
                    let mut field = FieldSet::new();
                    field.insert(&path[..length]);
                    let is_in_set = set.contains(&path[..length]);

                    assert_eq!(count(&document, &field, &none), Some(usize::from(is_in_set)), "{field:?}");
                    assert_eq!(count(&document, &none, &field).is_none(), is_in_set, "{field:?}");
                }
            });
        }
    }

    #[test]
    fn gives_up_on_text_that_is_invalid_or_would_change() {
        for json in [
            r#"{".":{},"f:a":{}}"#,
            r#"{"f:a":{".":{}}}"#,
            r#"{"f:a":{"f:b":{},".":{}}}"#,
            r#"{"f:a":{".":{"f:b":{}},"f:c":{}}}"#,
            r#"{"f:b":{},"f:a":{}}"#,
            r#"{"f:a":{},"x:a":{}}"#,
            r#"{"a":{}}"#,
            r#"{"v:10":{},"v:9":{}}"#,
            r#"{"v:\"a!\"":{},"v:\"a\"":{}}"#,
            r#"{"v:01":{}}"#,
            r#"{"v:1.0":{}}"#,
            r#"{"v:\"a\"b\"":{}}"#,
            r#"{"k:{\"b\":1,\"a\":1}":{}}"#,
            r#"{"k:{\"a\":1,\"a\":2}":{}}"#,
            r#"{"k:{\"a\": 1}":{}}"#,
            r#"{"f:spec":{"f:whole":{"v:\"p\"":{}}}}"#,
        ] {
            assert_eq!(count(&document(json), &FieldSet::new(), &FieldSet::new()), None, "{json}");
        }
    }

    #[test]
    fn agrees_with_parser_and_printer_after_each_change_of_one_byte() {
        let kind = kind();
        let unchanged = ChangedFields { written: FieldSet::new(), removed: FieldSet::new() };
        let mut accepted = 0;

        for json in USUAL {
            for (position, byte) in (0..json.len()).flat_map(|at| (b' '..=b'~').map(move |byte| (at, byte))) {
                let mut bytes = json.as_bytes().to_vec();
                bytes[position] = byte;
                let Some(document) = Map::from_key_tree(&bytes).map(Value::Map) else { continue };
                if count_written(&document, &kind, &unchanged).is_none() {
                    continue;
                }

                let text = String::from_utf8_lossy(&bytes);
                let set = from_document(&document).unwrap_or_else(|| panic!("{text} is invalid"));
                assert_eq!(reconcile(&set, &kind), None, "{text}");
                assert_eq!(to_json(&to_document(&set)), bytes, "{text}");
                accepted += 1;
            }
        }
        assert!(accepted > 1000, "{accepted}");
    }
}
