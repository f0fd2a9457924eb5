//! JSONPath as client-go implements it, for the printer columns of custom resources: paths, and the search for their
//! values.

mod parse;

use pintle_meta::{Str, Value};
use std::cmp::Ordering;

/// Parsed path, such as `.status.conditions[?(@.type=="Ready")].status`.
#[derive(Clone, Debug, PartialEq)]
pub struct JsonPath(Vec<Node>);

/// Step of a path.
#[derive(Clone, Debug, PartialEq)]
enum Node {
    /// Member of a map.
    Field(Str),
    /// All members or items.
    Wildcard,
    /// The value and all containers below it.
    Recursive,
    /// Items of a list.
    Slice(Slice),
    /// Items of a list for which a condition is true.
    Filter(Filter),
    /// Results of several paths.
    Union(Vec<Vec<Node>>),
    /// Text, which replaces everything found before.
    Text(Value),
    /// Number or boolean, once for each value found before.
    Literal(Value),
    /// Identifier that only templates of kubectl can have, such as `range`.
    Identifier,
}

/// `[start:end:step]`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Slice {
    start: i64,
    end: End,
    step: i64,
}

/// End of a slice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// `[a]`: one item.
    One,
    /// `[a:]`: the end of the list.
    Last,
    /// `[a:b]`: this position.
    At(i64),
}

/// `[?(left operator right)]`
#[derive(Clone, Debug, PartialEq)]
struct Filter {
    left: Vec<Node>,
    /// Operator and right side; `None` if the left side only has to exist.
    compared: Option<(Str, Vec<Node>)>,
}

/// The path does not fit the document: an index is out of range, or a filter compares values of different
/// types. Or the search has no steps left.
#[derive(Debug, PartialEq, Eq)]
struct SearchError;

type Matches<'a> = Result<Vec<&'a Value>, SearchError>;

impl JsonPath {
    /// First value at the path. Missing members are allowed. Each value that the search looks at is
    /// subtracted from `steps`, because `..`, unions and filters multiply them. Without steps, nothing is
    /// found.
    ///
    /// Upstream: jsonpath.JSONPath.FindResults
    pub fn first<'a>(&'a self, document: &'a Value, steps: &mut usize) -> Option<&'a Value> {
        eval_list(&self.0, vec![document], steps).ok()?.first().copied()
    }
}

fn spend(steps: &mut usize, count: usize) -> Result<(), SearchError> {
    *steps = steps.saturating_sub(count);
    if *steps == 0 { Err(SearchError) } else { Ok(()) }
}

fn eval_list<'a>(nodes: &'a [Node], input: Vec<&'a Value>, steps: &mut usize) -> Matches<'a> {
    spend(steps, input.len())?;
    nodes.iter().try_fold(input, |values, node| walk(node, &values, steps))
}

fn walk<'a>(node: &'a Node, input: &[&'a Value], steps: &mut usize) -> Matches<'a> {
    spend(steps, 1 + input.len())?;

    let non_null = input.iter().copied().filter(|value| !value.is_null());
    let mut results = Vec::new();
    match node {
        Node::Field(name) => results.extend(non_null.filter_map(|value| value.get(name))),
        Node::Wildcard => {
            for value in non_null {
                results.extend(children(value, steps)?);
            }
        }
        Node::Recursive => {
            for value in non_null {
                eval_recursive(value, &mut results, steps)?;
            }
        }
        Node::Slice(slice) => {
            for value in non_null {
                let previous_len = results.len();
                eval_array(slice, value, &mut results)?;
                spend(steps, results.len() - previous_len)?;
            }
        }
        Node::Filter(filter) => {
            for value in input {
                let Value::List(list) = value else { return Err(SearchError) };
                for item in list.iter() {
                    if matches_filter(filter, item, steps)? {
                        results.push(item);
                    }
                }
            }
        }
        Node::Union(paths) => {
            for path in paths {
                results.extend(eval_list(path, input.to_vec(), steps)?);
            }
        }
        Node::Text(text) => results.push(text),
        Node::Literal(value) => results.resize(input.len(), value),
        Node::Identifier => return Err(SearchError),
    }
    Ok(results)
}

fn children<'a>(value: &'a Value, steps: &mut usize) -> Matches<'a> {
    let children: Vec<&Value> = match value {
        Value::Map(map) => map.values().collect(),
        Value::List(list) => list.iter().collect(),
        _ => Vec::new(),
    };
    spend(steps, children.len())?;
    Ok(children)
}

/// Adds the value and those below it that have members or items.
fn eval_recursive<'a>(
    value: &'a Value,
    results: &mut Vec<&'a Value>,
    steps: &mut usize,
) -> Result<(), SearchError> {
    let children = children(value, steps)?;
    if !children.is_empty() {
        results.push(value);
    }
    children.into_iter().try_for_each(|child| eval_recursive(child, results, steps))
}

/// Adds the items of a slice. Negative positions count from the end.
fn eval_array<'a>(slice: &Slice, value: &'a Value, results: &mut Vec<&'a Value>) -> Result<(), SearchError> {
    let Value::List(list) = value else { return Err(SearchError) };

    let length = i64::try_from(list.len()).unwrap_or(i64::MAX);
    let resolve = |index: i64| if index < 0 { index + length } else { index };
    let start = resolve(slice.start);
    let end = match slice.end {
        // The last item is at -1, and the slice ends at 0 then.
        End::One if slice.start == -1 => length,
        End::One => resolve(slice.start + 1),
        End::Last => length,
        End::At(end) => resolve(end),
    };

    if start == end {
        return Ok(());
    }

    let is_in_bounds = |index: i64| (0..=length).contains(&index);
    if start >= length || !is_in_bounds(start) || !is_in_bounds(end) || start > end || slice.step <= 0 {
        return Err(SearchError);
    }

    let to_usize = |index: i64| usize::try_from(index).map_err(|_| SearchError);
    results.extend(list[to_usize(start)?..to_usize(end)?].iter().step_by(to_usize(slice.step)?));
    Ok(())
}

fn matches_filter(filter: &Filter, item: &Value, steps: &mut usize) -> Result<bool, SearchError> {
    spend(steps, 1)?;

    let left = eval_list(&filter.left, vec![item], steps);
    let Some((operator, right)) = &filter.compared else {
        return Ok(left.is_ok_and(|left| !left.is_empty()));
    };

    let right = eval_list(right, vec![item], steps);
    let (left, right) = match (&left?[..], &right?[..]) {
        ([], _) | (_, []) => return Ok(false),
        ([left], [right]) => (*left, *right),
        _ => return Err(SearchError),
    };

    let ordering = compare(left, right).ok_or(SearchError)?;
    // Booleans can only be tested for equality.
    let has_order = !matches!(left, Value::Bool(_));
    match operator.as_str() {
        "==" => Ok(ordering.is_eq()),
        "!=" => Ok(ordering.is_ne()),
        "<" if has_order => Ok(ordering.is_lt()),
        ">" if has_order => Ok(ordering.is_gt()),
        "<=" if has_order => Ok(ordering.is_le()),
        ">=" if has_order => Ok(ordering.is_ge()),
        _ => Err(SearchError),
    }
}

/// Order of two values of one type; `None` for others.
fn compare(left: &Value, right: &Value) -> Option<Ordering> {
    match (left, right) {
        (Value::String(left), Value::String(right)) => Some(left.cmp(right)),
        (Value::Int(left), Value::Int(right)) => Some(left.cmp(right)),
        (Value::Float(left), Value::Float(right)) => left.partial_cmp(right),
        (Value::Bool(left), Value::Bool(right)) => Some(left.cmp(right)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};

    #[test]
    fn finds_what_client_go_finds() {
        let document = parse(
            br#"{"a":{"b":1,"c.d":2,"n":null},"l":[{"t":"Ready","s":"True","n":1},{"t":"Old","s":"False","n":2}],
                "e":[],"x":[10,11,12,13]}"#,
        )
        .unwrap();

        for (path, expected) in [
            (".a.b", Some("1")),
            ("$.a['c\\.d']", Some("2")),
            (".a.c\\.d", Some("2")),
            (".a.none.b", None),
            (".a.n", Some("null")),
            (".a.b.c", None),
            (r#".l[?(@.t=="Ready")].s"#, Some(r#""True""#)),
            (r#".l[?(@.t == "None")].s"#, None),
            (r#".l[?(@.t!="Ready")].s"#, Some(r#""False""#)),
            (".l[?(@.n>=2)].t", Some(r#""Old""#)),
            (".l[?(@.n==\"1\")].t", None),
            (".l[?(@.s)].t", Some(r#""Ready""#)),
            (".l[1].t", Some(r#""Old""#)),
            (".l[-1].t", Some(r#""Old""#)),
            (".l[-2].t", Some(r#""Ready""#)),
            (".l[2].t", None),
            (".l[*].t", Some(r#""Ready""#)),
            (".e[0]", None),
            (".e[*]", None),
            (".x[1:3]", Some("11")),
            (".x[3:1]", None),
            (".x[2,0]", Some("12")),
            (".x[-1]", Some("13")),
            (".a[0]", None),
            ("..t", Some(r#""Ready""#)),
            ("..b", Some("1")),
        ] {
            let parsed = JsonPath::parse(path).unwrap();
            let value =
                parsed.first(&document, &mut 1_000).map(|value| String::from_utf8(to_json(value)).unwrap());

            assert_eq!(value.as_deref(), expected, "{path}");
        }
    }
}
