//! Converts nodes to a value: expands aliases, merges maps and reports duplicate keys, in the order of go-yaml.
//!
//! An explicit stack replaces recursion, and aliases have a budget.

use super::number::general_single;
use super::resolve::{Plain, is_merge, resolve};
use super::tree::{Node, NodeId, NodeKind, Tree};
use super::{Parsed, YamlError, go_syntax};
use pintle_meta::value::{DEPTH_MAX, List, Map, float_text};
use pintle_meta::{Str, Value};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::iter::Rev;
use std::slice::{Chunks, Iter};

/// Maximum number of reported duplicate keys.
const DUPLICATES_MAX: usize = 1_000;

/// Builds the value of the document.
///
/// # Errors
/// Errors of go-yaml, or of the conversion to JSON.
pub(super) fn build(tree: &Tree<'_>) -> Result<Parsed, YamlError> {
    let mut builder = Builder { nodes: &tree.nodes, ..Builder::default() };
    let value = match tree.root {
        Some(root) => builder.run(root)?,
        None => Value::Null,
    };

    match builder.bad_key.or(builder.bad_number) {
        Some(text) => Err(YamlError::json(text)),
        None => Ok(Parsed { value, duplicates: builder.duplicates, overwritten: builder.overwritten }),
    }
}

#[derive(Default)]
struct Builder<'t> {
    nodes: &'t [Node<'t>],
    frames: Vec<Frame<'t>>,
    /// The maps being filled, innermost last.
    targets: Vec<Target>,
    budget: Budget,
    duplicates: Vec<String>,
    overwritten: Vec<String>,
    /// First key that JSON does not support. kube-apiserver reports it only after reading the whole document.
    bad_key: Option<String>,
    bad_number: Option<String>,
}

/// A node that waits for the nodes in it.
enum Frame<'t> {
    List {
        children: Iter<'t, NodeId>,
        items: List,
    },
    /// `merge` if the entries go to the map that is being filled already.
    Map {
        children: Chunks<'t, NodeId>,
        merge: bool,
        half: Half,
    },
    /// The maps of a merge, from the last on, so that the first wins.
    Merges(Rev<Iter<'t, NodeId>>),
    Alias(NodeId),
}

/// The half of a key-value pair that a map waits for.
enum Half {
    None,
    /// The key; here is the node of the value.
    Key(NodeId),
    /// The value of this key, and its node.
    Value(Plain, NodeId),
}

/// A finished node; a scalar may yet become a key.
enum Finished {
    Scalar(Plain),
    Value(Value),
}

type Step = Result<Option<Finished>, YamlError>;

impl<'t> Builder<'t> {
    fn run(&mut self, root: NodeId) -> Result<Value, YamlError> {
        // The document is a node too.
        self.budget.count_node()?;
        let mut step = self.enter(root)?;
        loop {
            step = match step {
                Some(finished) if self.frames.is_empty() => return Ok(self.value(finished)),
                Some(finished) => self.accept(finished)?,
                None => self.advance()?,
            };
        }
    }

    /// Starts to build a node. A scalar is finished at once.
    fn enter(&mut self, mut id: NodeId) -> Step {
        loop {
            self.budget.count_node()?;
            if self.frames.len() > DEPTH_MAX {
                return Err(YamlError::too_deep());
            }

            match &self.nodes[id].kind {
                NodeKind::Scalar(scalar) => {
                    self.budget.count_text(scalar.text.len())?;
                    return Ok(Some(Finished::Scalar(resolve(scalar)?)));
                }
                NodeKind::Alias { target, .. } => {
                    self.open_alias(id)?;
                    id = *target;
                }
                NodeKind::Sequence(children) => {
                    let items = List::with_capacity(children.len());
                    self.frames.push(Frame::List { children: children.iter(), items });
                    return Ok(None);
                }
                NodeKind::Mapping(children) => {
                    self.targets.push(Target::default());
                    self.push_map(children, false);
                    return Ok(None);
                }
            }
        }
    }

    /// Gives a finished node to the frame that waits for it.
    fn accept(&mut self, finished: Finished) -> Step {
        match self.frames.pop() {
            Some(Frame::Alias(id)) => {
                self.budget.close_alias(id);
                Ok(Some(finished))
            }
            Some(Frame::List { children, mut items }) => {
                items.push(self.value(finished));
                self.frames.push(Frame::List { children, items });
                Ok(None)
            }
            Some(Frame::Map { children, merge, half: Half::Key(id) }) => {
                let half = Half::Value(to_map_key(finished)?, id);
                self.frames.push(Frame::Map { children, merge, half });
                self.enter(id)
            }
            Some(Frame::Map { children, merge, half: Half::Value(key, id) }) => {
                let value = self.value(finished);
                self.set(key, value, merge, self.nodes[id].line);
                self.frames.push(Frame::Map { children, merge, half: Half::None });
                Ok(None)
            }
            _ => unreachable!("only these frames wait for a value"),
        }
    }

    /// Continues with the innermost frame, which waits for nothing.
    fn advance(&mut self) -> Step {
        match self.frames.last_mut().expect("the loop ends with the outermost frame") {
            Frame::List { children, items } => {
                if let Some(id) = children.next() {
                    return self.enter(*id);
                }
                let list = std::mem::take(items);
                self.frames.pop();
                Ok(Some(Finished::Value(Value::List(list))))
            }
            Frame::Map { children, merge, half } => match children.next() {
                Some([key, value]) if is_merge_key(&self.nodes[*key]) => self.merge(*value),
                Some([key, value]) => {
                    *half = Half::Key(*value);
                    self.enter(*key)
                }
                _ => {
                    let was_merge = *merge;
                    self.frames.pop();
                    if was_merge {
                        self.end_merge();
                        return Ok(None);
                    }
                    Ok(Some(self.end_map()))
                }
            },
            Frame::Merges(children) => match children.next() {
                Some(id) => self.merge_map(*id),
                None => {
                    self.frames.pop();
                    Ok(None)
                }
            },
            Frame::Alias(_) => unreachable!("an alias waits for the node it names"),
        }
    }

    /// The value of a merge key is a map, an alias of one, or a list of such.
    fn merge(&mut self, id: NodeId) -> Step {
        if let NodeKind::Sequence(children) = &self.nodes[id].kind {
            self.frames.push(Frame::Merges(children.iter().rev()));
            return Ok(None);
        }
        self.merge_map(id)
    }

    fn merge_map(&mut self, id: NodeId) -> Step {
        let map = match &self.nodes[id].kind {
            NodeKind::Alias { target, .. } => &self.nodes[*target],
            _ => &self.nodes[id],
        };
        let NodeKind::Mapping(children) = &map.kind else {
            return Err(YamlError::new("map merge requires map or sequence of maps as the value"));
        };

        if let NodeKind::Alias { .. } = self.nodes[id].kind {
            self.budget.count_node()?;
            self.open_alias(id)?;
        }

        self.budget.count_node()?;
        self.push_map(children, true);
        Ok(None)
    }

    fn end_merge(&mut self) {
        if let Some(Frame::Alias(id)) = self.frames.pop_if(|frame| matches!(frame, Frame::Alias(_))) {
            self.budget.close_alias(id);
        }
    }

    fn end_map(&mut self) -> Finished {
        let target = self.targets.pop().expect("each map that is no merge has a target");
        match target.finish() {
            Ok(map) => Finished::Value(Value::Map(map)),
            Err(text) => {
                self.bad_key.get_or_insert(text);
                Finished::Value(Value::Null)
            }
        }
    }

    fn push_map(&mut self, children: &'t [NodeId], merge: bool) {
        self.frames.push(Frame::Map { children: children.chunks(2), merge, half: Half::None });
    }

    fn set(&mut self, key: Plain, value: Value, is_merged: bool, line: usize) {
        let target = self.targets.last_mut().expect("a map is being filled");
        let (index, duplicate) = target.set(key, value);
        let was_merged = if is_merged { !target.merged.insert(index) } else { target.merged.remove(&index) };

        let Some(key) = duplicate else { return };
        let text = format!("line {}: key {key} already set in map", line + 1);
        if !was_merged && self.overwritten.len() < DUPLICATES_MAX {
            self.overwritten.push(text.clone());
        }
        if self.duplicates.len() < DUPLICATES_MAX {
            self.duplicates.push(text);
        }
    }

    fn value(&mut self, finished: Finished) -> Value {
        match finished {
            Finished::Value(value) => value,
            Finished::Scalar(scalar) => scalar_value(scalar).unwrap_or_else(|text| {
                self.bad_number.get_or_insert(text);
                Value::Null
            }),
        }
    }

    fn open_alias(&mut self, id: NodeId) -> Result<(), YamlError> {
        if !self.budget.open_alias(id) {
            let NodeKind::Alias { name, .. } = self.nodes[id].kind else {
                unreachable!("only alias nodes are opened as such")
            };
            return Err(YamlError::new(format_args!("anchor '{name}' value contains itself")));
        }
        self.frames.push(Frame::Alias(id));
        Ok(())
    }
}

fn is_merge_key(node: &Node<'_>) -> bool {
    matches!(&node.kind, NodeKind::Scalar(scalar) if is_merge(scalar))
}

fn to_map_key(finished: Finished) -> Result<Plain, YamlError> {
    match finished {
        Finished::Scalar(scalar) => Ok(scalar),
        Finished::Value(value) => {
            let shown = go_syntax::value(&value);
            Err(YamlError::new(format_args!("invalid map key: {shown}")))
        }
    }
}

/// Bytes of text that aliases can repeat.
const REPEATED_MAX: usize = 16 << 20;

/// Counts of the nodes that were read. They limit aliases, because a few lines can expand to millions of nodes: the
/// ratio of nodes that are read through aliases, as in go-yaml, and the text that they repeat.
#[derive(Debug, Default)]
struct Budget {
    /// The alias nodes being read.
    aliases: HashSet<NodeId>,
    /// All nodes read, and those of them that were read through an alias.
    reads: usize,
    alias_reads: usize,
    /// Bytes of text read through aliases.
    repeated: usize,
}

impl Budget {
    /// Counts a node.
    fn count_node(&mut self) -> Result<(), YamlError> {
        self.reads += 1;
        if self.aliases.is_empty() {
            return Ok(());
        }

        self.alias_reads += 1;
        let ratio = self.alias_reads as f64 / self.reads as f64;
        if self.alias_reads > 100 && self.reads > 1_000 && ratio > allowed_alias_ratio(self.reads) {
            return Err(excessive_aliasing());
        }
        Ok(())
    }

    /// Counts the text of a scalar.
    fn count_text(&mut self, bytes: usize) -> Result<(), YamlError> {
        if !self.aliases.is_empty() {
            self.repeated += bytes;
        }
        if self.repeated > REPEATED_MAX { Err(excessive_aliasing()) } else { Ok(()) }
    }

    /// Starts to read nodes through the alias `id`. False if that alias is already being read.
    fn open_alias(&mut self, id: NodeId) -> bool {
        self.aliases.insert(id)
    }

    /// Ends the reading of nodes through the alias `id`.
    fn close_alias(&mut self, id: NodeId) {
        self.aliases.remove(&id);
    }
}

/// Maximum share of `reads` that come from aliases: 99 % of a small document, 10 % of a huge one.
fn allowed_alias_ratio(reads: usize) -> f64 {
    const LOW: f64 = 400_000.0;
    const HIGH: f64 = 4_000_000.0;
    let over = (reads as f64 - LOW) / (HIGH - LOW);
    0.99 - 0.89 * over.clamp(0.0, 1.0)
}

fn excessive_aliasing() -> YamlError {
    YamlError::new("document contains excessive aliasing")
}

/// Key in a comparable form; floats by their bits.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Identity {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Float(u64),
    Text(Str),
}

/// Number of entries from which keys are found by their hash.
const HASHED_MIN: usize = 16;

/// Map under construction, with keys of any type and their JSON form.
///
/// The entries so far. Of equal keys the last wins.
#[derive(Debug, Default)]
struct Target {
    entries: Vec<(Plain, Value)>,
    /// Index of each key; empty while there are few.
    indexes: HashMap<Identity, usize>,
    /// Indexes of the entries whose value comes from a merge.
    merged: BTreeSet<usize>,
}

impl Target {
    /// Sets `key`. Returns its index and, if it is a duplicate, the key as Go prints it.
    fn set(&mut self, key: Plain, value: Value) -> (usize, Option<String>) {
        // NaN is never equal to itself, so Go's map takes it each time.
        if let Some(identity) = identity(&key) {
            if let Some(index) = self.find(&identity) {
                self.entries[index].1 = value;
                return (index, Some(go_syntax::plain(&key)));
            }
            if self.entries.len() >= HASHED_MIN {
                self.indexes.insert(identity, self.entries.len());
            }
        }

        self.entries.push((key, value));
        if self.entries.len() == HASHED_MIN {
            let entries = self.entries.iter().enumerate();
            self.indexes = entries.filter_map(|(index, (key, _))| Some((identity(key)?, index))).collect();
        }
        (self.entries.len() - 1, None)
    }

    fn find(&self, key: &Identity) -> Option<usize> {
        if self.entries.len() >= HASHED_MIN {
            return self.indexes.get(key).copied();
        }
        self.entries.iter().position(|(existing, _)| identity(existing).as_ref() == Some(key))
    }

    /// The map with keys as text, sorted.
    ///
    /// # Errors
    /// A key that JSON can't have, in kube-apiserver's words.
    fn finish(self) -> Result<Map, String> {
        let mut entries = Vec::with_capacity(self.entries.len());
        for (key, value) in self.entries {
            match key_text(&key) {
                Ok(text) => entries.push((text, value)),
                Err(go_type) => {
                    let key = go_syntax::plain(&key);
                    let value = go_syntax::value(&value);
                    let text = format!("unsupported map key of type: {go_type}, key: {key}, value: {value}");
                    return Err(text);
                }
            }
        }

        let mut map = Map::from_entries(entries, |_| {});
        map.sort();
        Ok(map)
    }
}

fn identity(key: &Plain) -> Option<Identity> {
    Some(match key {
        Plain::Null => Identity::Null,
        Plain::Bool(flag) => Identity::Bool(*flag),
        Plain::Int(number) => Identity::Int(*number),
        Plain::Uint(number) => Identity::Uint(*number),
        Plain::Float(number) if number.is_nan() => return None,
        // Adding 0.0 turns -0.0 into 0.0, which is the same key.
        Plain::Float(number) => Identity::Float((number + 0.0).to_bits()),
        Plain::Text(text) => Identity::Text(text.clone()),
    })
}

/// A key as JSON has it, or the Go type that it can't have.
fn key_text(key: &Plain) -> Result<Str, &'static str> {
    match key {
        Plain::Null => Err("%!s(<nil>)"),
        Plain::Bool(flag) => Ok(Str::from(if *flag { "true" } else { "false" })),
        Plain::Int(number) => Ok(Str::from(number.to_string())),
        Plain::Uint(_) => Err("uint64"),
        Plain::Float(number) => Ok(Str::from(general_single(*number))),
        Plain::Text(text) => Ok(text.clone()),
    }
}

/// JSON value of a scalar: a float without fraction is an integer if it fits.
///
/// # Errors
/// Go's error for numbers that JSON does not have.
fn scalar_value(value: Plain) -> Result<Value, String> {
    Ok(match value {
        Plain::Null => Value::Null,
        Plain::Bool(flag) => Value::Bool(flag),
        Plain::Int(number) => Value::Int(number),
        Plain::Uint(number) => Value::Float(number as f64),
        Plain::Text(text) => Value::String(text),
        Plain::Float(number) if number.is_nan() => return Err("json: unsupported value: NaN".to_owned()),
        Plain::Float(f64::INFINITY) => return Err("json: unsupported value: +Inf".to_owned()),
        Plain::Float(f64::NEG_INFINITY) => return Err("json: unsupported value: -Inf".to_owned()),
        Plain::Float(number) => float_text(number).parse().map_or(Value::Float(number), Value::Int),
    })
}
