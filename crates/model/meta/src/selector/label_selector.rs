//! A label selector: requirements that labels must all meet. It is read from text, or from a metav1.LabelSelector
//! document with `matchLabels` and `matchExpressions`.

use super::parser;
use super::requirement::{LabelOperator, LabelRequirement};
use crate::go_quote::go_quote;
use crate::object::Object;
use crate::value::{Map, Str, Value};
use std::fmt;

/// Requirements on labels, sorted by key. Labels must meet all of them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LabelSelector {
    requirements: Vec<LabelRequirement>,
    /// Set for the selector that matches no labels.
    nothing: bool,
}

impl LabelSelector {
    /// A selector that matches all labels.
    pub fn everything() -> LabelSelector {
        LabelSelector::default()
    }

    /// A selector that matches no labels.
    pub fn nothing() -> LabelSelector {
        LabelSelector { requirements: Vec::new(), nothing: true }
    }

    /// A selector with these requirements.
    pub fn new(mut requirements: Vec<LabelRequirement>) -> LabelSelector {
        requirements.sort_by(|a, b| a.key().cmp(b.key()));
        LabelSelector { requirements, nothing: false }
    }

    /// Parses a `labelSelector` parameter.
    ///
    /// # Errors
    /// Kubernetes' message.
    pub fn parse(text: &str) -> Result<LabelSelector, String> {
        parser::parse(text).map(LabelSelector::new)
    }

    /// Whether the selector matches all labels.
    pub fn is_everything(&self) -> bool {
        self.requirements.is_empty() && !self.nothing
    }

    /// The requirements, sorted by key.
    pub fn requirements(&self) -> &[LabelRequirement] {
        &self.requirements
    }

    /// Whether `labels` meet all requirements.
    pub fn matches(&self, labels: &Map) -> bool {
        !self.nothing && self.requirements.iter().all(|requirement| requirement.matches(labels))
    }

    /// Whether the labels that `value_of` returns meet all requirements.
    pub fn matches_by<'a>(&self, mut value_of: impl FnMut(&str) -> Option<&'a str>) -> bool {
        !self.nothing
            && self.requirements.iter().all(|requirement| requirement.admits(value_of(requirement.key())))
    }

    /// Whether the labels of `object` meet all requirements.
    pub fn matches_object(&self, object: &impl Object) -> bool {
        if self.is_everything() {
            return true;
        }
        match object.labels() {
            Some(labels) => self.matches(labels),
            None => self.matches(&Map::new()),
        }
    }

    /// The only value that the label `key` may have, if there is exactly one.
    pub fn exact(&self, key: &str) -> Option<&str> {
        self.requirements.iter().find(|requirement| requirement.key() == key)?.exact()
    }
}

/// Prints the canonical form: requirements sorted by key, values sorted.
impl fmt::Display for LabelSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, requirement) in self.requirements.iter().enumerate() {
            if at > 0 {
                f.write_str(",")?;
            }
            requirement.fmt(f)?;
        }
        Ok(())
    }
}

impl LabelSelector {
    /// Reads a metav1.LabelSelector document. Null matches nothing, an empty document matches everything.
    ///
    /// # Errors
    /// Kubernetes' message for an invalid operator, key or value.
    pub fn from_document(document: &Value) -> Result<LabelSelector, String> {
        if document.is_null() {
            return Ok(LabelSelector::nothing());
        }

        let mut requirements = Vec::new();
        if let Some(labels) = document.get("matchLabels").and_then(Value::as_map) {
            for (key, value) in labels.iter() {
                let value = text(value);
                requirements.push(LabelRequirement::new(key.clone(), LabelOperator::Equals, vec![value])?);
            }
        }

        if let Some(expressions) = document.get("matchExpressions").and_then(Value::as_list) {
            for expression in expressions {
                requirements.push(read_expression(expression)?);
            }
        }

        Ok(LabelSelector::new(requirements))
    }
}

fn read_expression(expression: &Value) -> Result<LabelRequirement, String> {
    let operator = match expression.text_at(&["operator"]) {
        "In" => LabelOperator::In,
        "NotIn" => LabelOperator::NotIn,
        "Exists" => LabelOperator::Exists,
        "DoesNotExist" => LabelOperator::DoesNotExist,
        other => return Err(format!("{} is not a valid label selector operator", go_quote(other))),
    };

    let values = expression.get("values").and_then(Value::as_list).map_or(&[][..], |list| list);
    LabelRequirement::new(expression.text_at(&["key"]), operator, values.iter().map(text).collect())
}

fn text(value: &Value) -> Str {
    match value.plain() {
        Value::String(text) => text.clone(),
        _ => Str::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::parse;
    use pintle_testkit::random::Rng;
    use pintle_testkit::{json_text, quoted};

    fn labels(text: &str) -> Map {
        parse(text.as_bytes()).unwrap().as_map().unwrap().clone()
    }

    #[test]
    fn values_match_in_any_order() {
        let selector = LabelSelector::parse("a in (5,1,30,4)").unwrap();
        for (label, matches) in
            [("1", true), ("30", true), ("4", true), ("5", true), ("3", false), ("", false)]
        {
            assert_eq!(selector.matches(&labels(&json_text!({"a": quoted!("{label}")}))), matches, "{label}");
        }
    }

    #[test]
    fn operators_match_as_in_kubernetes() {
        let labels = labels(r#"{"a":"1","b":"x","empty":"","n":"-7","not":"number"}"#);
        for (selector, matches) in [
            ("", true),
            ("a", true),
            ("z", false),
            ("!z", true),
            ("!a", false),
            ("a=1", true),
            ("a==2", false),
            ("a!=2", true),
            ("z!=2", true),
            ("a in (1,2)", true),
            ("z in (1)", false),
            ("z notin (1)", true),
            ("a notin (1,2)", false),
            ("a>0", true),
            ("a>1", false),
            ("a<2", true),
            ("n<0", true),
            ("not>0", false),
            ("z>0", false),
            ("empty=", true),
            ("empty in ()", true),
            ("a=1,b in (x,y),!c", true),
            ("a=1,b=y", false),
            ("empty,in,notin", false),
        ] {
            assert_eq!(LabelSelector::parse(selector).unwrap().matches(&labels), matches, "{selector}");
        }
    }

    #[test]
    fn printing_is_canonical() {
        for (text, canonical) in [
            ("", ""),
            ("  x = a , y!=b ", "x=a,y!=b"),
            ("z,a==b", "a==b,z"),
            ("x in (b, a,, c, )", "x in (,a,b,c)"),
            ("x in ()", "x in ()"),
            ("x notin (in,notin)", "x notin (in,notin)"),
            ("in in (in)", "in in (in)"),
            ("!x", "!x"),
            ("x>1,y<2", "x>1,y<2"),
            ("x=", "x="),
            ("x in (a,a)", "x in (a)"),
        ] {
            let selector = LabelSelector::parse(text).unwrap();
            assert_eq!(selector.to_string(), canonical, "{text:?}");
            assert_eq!(LabelSelector::parse(canonical).unwrap(), selector);
        }
    }

    #[test]
    fn errors_match_kubernetes() {
        for (text, error) in [
            ("x===1", "unable to parse requirement: found '=', expected: identifier"),
            ("x in", "unable to parse requirement: found '' expected: '('"),
            ("x in 1", "unable to parse requirement: found '1' expected: '('"),
            ("=1", "found '=', expected: !, identifier, or 'end of string'"),
            (",", "found ',', expected: !, identifier, or 'end of string'"),
            ("x,,y", "found ',', expected: identifier after ','"),
            ("x,", "found '', expected: identifier after ','"),
            ("x=a b", "found 'b', expected: ',' or 'end of string'"),
            ("x!1", "unable to parse requirement: found '!', expected: in, notin, =, ==, !=, gt, lt"),
            ("(x)", "found '(', expected: !, identifier, or 'end of string'"),
            ("x in (a b)", "unable to parse requirement: found 'b', expected: ',' or ')'"),
            ("x in (", "unable to parse requirement: found '', expected: ',', ')' or identifier"),
            ("x in (,", "unable to parse requirement: found '', expected: ',', or identifier"),
            ("x in (a", "unable to parse requirement: found '', expected: ',' or ')'"),
            ("!", "unable to parse requirement: found '', expected: identifier"),
            ("!x=a", "found '=', expected: ',' or 'end of string'"),
            ("x y", "unable to parse requirement: found 'y', expected: in, notin, =, ==, !=, gt, lt"),
            (
                "x>a",
                "unable to parse requirement: values[0]: Invalid value: \"a\": for 'Gt', 'Lt' operators, the value \
                 must be an integer",
            ),
            (
                "-bad",
                "unable to parse requirement: <nil>: Invalid value: \"-bad\": name part must consist of alphanumeric \
                 characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  \
                 or 'my.name',  or '123-abc', regex used for validation is \
                 '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')",
            ),
        ] {
            assert_eq!(LabelSelector::parse(text).unwrap_err(), error, "{text:?}");
        }

        let long = format!("x={}", "v".repeat(64));
        assert_eq!(
            LabelSelector::parse(&long).unwrap_err(),
            format!(
                "unable to parse requirement: values[0][x]: Invalid value: \"{}\": must be no more than 63 bytes",
                "v".repeat(64)
            )
        );
    }

    #[test]
    fn selector_documents_match_selector_text() {
        let read = |text: &str| LabelSelector::from_document(&parse(text.as_bytes()).unwrap());
        assert!(!read("null").unwrap().is_everything());
        assert!(!read("null").unwrap().matches(&Map::new()));
        assert!(read("{}").unwrap().is_everything());

        let both = r#"{"matchLabels":{"b":"1"},"matchExpressions":[{"key":"a","operator":"NotIn","values":["x"]},
            {"key":"c","operator":"Exists"},{"key":"d","operator":"DoesNotExist"}]}"#;
        assert_eq!(read(both).unwrap().to_string(), "a notin (x),b=1,c,!d");

        for (text, error) in [
            (
                r#"{"matchExpressions":[{"key":"a","operator":"Odd"}]}"#,
                "\"Odd\" is not a valid label selector operator",
            ),
            (
                r#"{"matchExpressions":[{"key":"a","operator":"In"}]}"#,
                "values: Invalid value: null: for 'in', 'notin' operators, values set can't be empty",
            ),
            (
                r#"{"matchExpressions":[{"key":"a","operator":"Exists","values":["x"]}]}"#,
                "values: Invalid value: [\"x\"]: values set must be empty for exists and does not exist",
            ),
        ] {
            assert_eq!(read(text).unwrap_err(), error);
        }
    }

    #[test]
    fn exact_returns_the_only_possible_value() {
        let selector = LabelSelector::parse("a=1,b in (x),c in (x,y),d").unwrap();
        let exact: Vec<_> = ["a", "b", "c", "d", "e"].iter().map(|key| selector.exact(key)).collect();
        assert_eq!(exact, [Some("1"), Some("x"), None, None, None]);
    }

    #[test]
    fn printed_selectors_can_be_parsed() {
        let words =
            ["in", "notin", "a", "b", "=", "==", "!", "!=", ">", "<", "(", ")", ",", " ", "1", "\0", "é"];
        let mut rng = Rng::new(1);

        for turn in 0..50_000_usize {
            let text: String = (0..turn % 12).map(|_| rng.choose(&words)).collect();
            if let Ok(selector) = LabelSelector::parse(&text) {
                let canonical = selector.to_string();
                assert_eq!(LabelSelector::parse(&canonical).unwrap().to_string(), canonical, "{text:?}");
            }
        }
    }
}
