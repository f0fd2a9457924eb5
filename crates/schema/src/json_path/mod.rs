//! JSONPath as client-go implements it, for the printer columns of custom resources.

mod find;
mod parse;

use pintle_meta::{Str, Value};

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
