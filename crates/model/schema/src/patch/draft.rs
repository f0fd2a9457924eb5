//! Document during a JSON patch. Containers on the path of an operation are copied into trees, so that a change takes
//! logarithmic time. Others stay shared.
//!
//! Open containers refer to each other by index, so between two operations a document can be deeper than [`DEPTH_MAX`].
//! The depth of removed and resulting values is checked.

use imbl::Vector;
use pintle_meta::field::go_quote;
use pintle_meta::value::{DEPTH_MAX, STORED_DEPTH_MAX};
use pintle_meta::{Map, Str, Value};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Reason why an operation does not apply, in the words of kube-apiserver's library.
pub(super) type ErrorMessage = Cow<'static, str>;

pub(super) const MISSING: ErrorMessage = Cow::Borrowed("missing value");
const TOO_DEEP: ErrorMessage = Cow::Borrowed("exceeded max depth");

/// Document that is being patched.
pub(super) struct Draft {
    root: Node,
    open: Vec<Container>,
    /// Levels that the result may have.
    levels: usize,
}

/// Value in the document.
#[derive(Clone, Debug)]
pub(super) enum Node {
    Closed(Value),
    /// Index of an open container.
    Open(usize),
}

enum Container {
    Map(BTreeMap<Str, Node>),
    List(Vector<Node>),
}

/// End of a path: a container and a key or index in it, which may be missing.
pub(super) struct Location {
    container: usize,
    pub(super) key: String,
}

impl Draft {
    pub(super) fn new(document: Value) -> Draft {
        // A stored object that is deeper than any request can still be patched.
        let levels = if document.nests_within(DEPTH_MAX) { DEPTH_MAX } else { STORED_DEPTH_MAX };
        Draft { root: Node::Closed(document), open: Vec::new(), levels }
    }

    /// Resolves a JSON pointer. Text before the first slash is ignored, as in kube-apiserver.
    pub(super) fn find(&mut self, path: &str) -> Result<Location, ErrorMessage> {
        let (parents, key) = path.rsplit_once('/').ok_or(MISSING)?;
        let mut container = self.enter(None)?;
        for token in parents.split('/').skip(1) {
            container = self.enter(Some(&Location { container, key: unescape(token) }))?;
        }
        Ok(Location { container, key: unescape(key) })
    }

    /// Opens the container at `location`, or the whole document; returns its index.
    fn enter(&mut self, location: Option<&Location>) -> Result<usize, ErrorMessage> {
        let new_position = self.open.len();
        let node = match location {
            None => &mut self.root,
            Some(location) => self.open[location.container].get_mut(&location.key)?,
        };

        let container = match node {
            Node::Open(position) => return Ok(*position),
            Node::Closed(Value::Map(map)) => {
                Container::Map(map.take().map(|(key, value)| (key, Node::Closed(value))).collect())
            }
            Node::Closed(Value::List(list)) => Container::List(list.take().map(Node::Closed).collect()),
            Node::Closed(_) => return Err(MISSING),
        };

        *node = Node::Open(new_position);
        self.open.push(container);
        Ok(new_position)
    }

    /// Value at `location`; null for a missing member of a map.
    pub(super) fn get(&self, location: &Location) -> Result<Node, ErrorMessage> {
        self.open[location.container].get(&location.key)
    }

    pub(super) fn remove(&mut self, location: &Location) -> Result<Node, ErrorMessage> {
        match &mut self.open[location.container] {
            Container::Map(members) => members.remove(location.key.as_str()).ok_or_else(|| {
                format!("Unable to remove nonexistent key: {}: {MISSING}", location.key).into()
            }),
            Container::List(items) => {
                let position = parse_index(&location.key, items.len())?;
                Ok(items.remove(position))
            }
        }
    }

    /// Replaces an item of a list; sets a member of a map.
    pub(super) fn set(&mut self, location: Location, node: Node) -> Result<(), ErrorMessage> {
        match &mut self.open[location.container] {
            Container::Map(members) => {
                members.insert(location.key.into(), node);
            }
            Container::List(items) => {
                let position = parse_index(&location.key, items.len())?;
                items.set(position, node);
            }
        }
        Ok(())
    }

    /// Inserts an item into a list; sets a member of a map.
    pub(super) fn add(&mut self, location: Location, node: Node) -> Result<(), ErrorMessage> {
        match &mut self.open[location.container] {
            Container::Map(members) => {
                members.insert(location.key.into(), node);
            }
            Container::List(items) if location.key == "-" => items.push_back(node),
            Container::List(items) => {
                let position = parse_index(&location.key, items.len() + 1)?;
                items.insert(position, node);
            }
        }
        Ok(())
    }

    /// Whether `node` equals `value`, in time proportional to `value`.
    pub(super) fn equals(&self, node: &Node, value: &Value) -> bool {
        let position = match node {
            Node::Closed(found) => return found == value,
            Node::Open(position) => *position,
        };

        match (&self.open[position], value) {
            (Container::Map(members), Value::Map(map)) => {
                members.len() == map.len()
                    && map
                        .iter()
                        .all(|(key, value)| members.get(key).is_some_and(|node| self.equals(node, value)))
            }
            (Container::List(items), Value::List(list)) => {
                items.len() == list.len()
                    && items.iter().zip(list.iter()).all(|(node, value)| self.equals(node, value))
            }
            _ => false,
        }
    }

    pub(super) fn root(&self) -> &Node {
        &self.root
    }

    /// `node` as a separate value.
    ///
    /// # Errors
    /// It is nested too deeply.
    pub(super) fn value(&self, node: &Node) -> Result<Value, ErrorMessage> {
        self.value_within(node, self.levels)
    }

    fn value_within(&self, node: &Node, levels: usize) -> Result<Value, ErrorMessage> {
        let position = match node {
            Node::Closed(value) if value.nests_within(levels) => return Ok(value.clone()),
            Node::Closed(_) => return Err(TOO_DEEP),
            Node::Open(position) => *position,
        };

        let levels = levels.checked_sub(1).ok_or(TOO_DEEP)?;
        match &self.open[position] {
            Container::Map(members) => {
                let mut map = Map::with_capacity(members.len());
                for (key, node) in members {
                    map.push(key.clone(), self.value_within(node, levels)?);
                }
                Ok(Value::Map(map))
            }
            Container::List(items) => {
                let mut list = pintle_meta::List::with_capacity(items.len());
                for node in items {
                    list.push(self.value_within(node, levels)?);
                }
                Ok(Value::List(list))
            }
        }
    }
}

impl Container {
    fn get(&self, key: &str) -> Result<Node, ErrorMessage> {
        match self {
            Container::Map(members) => Ok(members.get(key).cloned().unwrap_or(Node::Closed(Value::Null))),
            Container::List(items) => Ok(items[parse_index(key, items.len())?].clone()),
        }
    }

    fn get_mut(&mut self, key: &str) -> Result<&mut Node, ErrorMessage> {
        match self {
            Container::Map(members) => members.get_mut(key).ok_or(MISSING),
            Container::List(items) => {
                let position = parse_index(key, items.len())?;
                items.get_mut(position).ok_or(MISSING)
            }
        }
    }
}

/// Index in a list of `length` items; negative ones count from the end.
fn parse_index(text: &str, length: usize) -> Result<usize, ErrorMessage> {
    let number: i64 =
        text.parse().map_err(|_| format!("strconv.Atoi: parsing {}: invalid syntax", go_quote(text)))?;

    let position = if number < 0 { number + i64::try_from(length).unwrap_or(i64::MAX) } else { number };
    let position = usize::try_from(position).ok().filter(|position| *position < length);
    position
        .ok_or_else(|| format!("Unable to access invalid index: {number}: invalid index referenced").into())
}

/// Decodes an element of a JSON pointer (RFC 6901): `~1` is a slash, `~0` a tilde.
fn unescape(token: &str) -> String {
    let mut pieces = token.split('~');
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (character, rest) = match piece.as_bytes().first() {
            Some(b'0') => ('~', &piece[1..]),
            Some(b'1') => ('/', &piece[1..]),
            _ => ('~', piece),
        };
        text.push(character);
        text.push_str(rest);
    }
    text
}
