//! Fields that a write added, modified and removed. Like structured-merge-diff's typed.Compare.

use super::set::Node;
use super::shape::{self, FieldType, Shape, Unkeyed, item_element, items, unique_items};
use super::{FieldSet, PathElement};
use crate::types::{ListType, Struct};
use pintle_meta::{Map, Str, Value};

/// Changed fields.
#[derive(Clone, Debug, Default)]
pub struct Comparison {
    /// Only in the old document.
    pub removed: FieldSet,
    /// In both, with different values.
    pub modified: FieldSet,
    /// Only in the new document.
    pub added: FieldSet,
}

/// Origin of the new document of a comparison, which decides what its empty lists and maps mean.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum NewDocument {
    /// It was decoded to its Go type: those that Go omits are missing.
    #[default]
    Decoded,
    /// An apply has merged it: they are values.
    Merged,
}

/// The documents cannot be compared: a list item has no key.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Incomparable(String);

impl From<Unkeyed> for Incomparable {
    fn from(error: Unkeyed) -> Incomparable {
        Incomparable(error.to_string())
    }
}

impl Comparison {
    /// Compares two documents of type `ty`.
    ///
    /// # Errors
    /// [`Incomparable`].
    pub fn of(ty: &Struct, before: &Value, after: &Value) -> Result<Comparison, Incomparable> {
        Comparison::with(ty, before, after, NewDocument::Decoded)
    }

    /// [`Comparison::of`] for a new document of any origin.
    pub(super) fn with(
        ty: &Struct,
        before: &Value,
        after: &Value,
        new_document: NewDocument,
    ) -> Result<Comparison, Incomparable> {
        let mut level = Level { new_document, ..Level::default() };
        level.members(Shape::Struct(ty), before.as_map(), after.as_map())?;
        Ok(level.done())
    }
}

/// Depth to which values are compared as a whole before their members are. Each level needs a pass over everything
/// below it, so a deep document would take quadratic time without this limit.
const EQUAL_DEPTH_MAX: usize = 16;

/// Result for the members of a value.
#[derive(Default)]
struct Level {
    depth: usize,
    new_document: NewDocument,
    removed: Vec<Node>,
    modified: Vec<Node>,
    added: Vec<Node>,
}

/// Old and new value, at least one of them.
type Pair<'a> = (Option<&'a Value>, Option<&'a Value>);

/// Change of a value as a whole.
#[derive(Clone, Copy)]
enum ChangeKind {
    Removed,
    Modified,
    Added,
}

impl Level {
    fn done(self) -> Comparison {
        Comparison {
            removed: FieldSet::of_nodes(self.removed),
            modified: FieldSet::of_nodes(self.modified),
            added: FieldSet::of_nodes(self.added),
        }
    }

    /// Whether the values share memory or are equal.
    fn is_unchanged(&self, pair: Pair<'_>) -> bool {
        self.depth < EQUAL_DEPTH_MAX && pair.0 == pair.1
    }

    fn mark(&mut self, element: PathElement, fate: ChangeKind) {
        let nodes = match fate {
            ChangeKind::Removed => &mut self.removed,
            ChangeKind::Modified => &mut self.modified,
            ChangeKind::Added => &mut self.added,
        };
        nodes.push(Node::member(element));
    }

    /// Compares the values at `element`.
    fn step(
        &mut self,
        element: PathElement,
        field_type: FieldType<'_>,
        pair: Pair<'_>,
    ) -> Result<(), Unkeyed> {
        match pair {
            (Some(before), Some(after)) => return self.both(element, field_type, before, after),
            (None, Some(added)) => {
                let below = fields_below(field_type, added, self.new_document == NewDocument::Merged)?;
                self.added.push(Node { element, member: true, below });
            }
            (Some(removed), None) => {
                let below = fields_below(field_type, removed, false)?;
                self.removed.push(Node { element, member: true, below });
            }
            (None, None) => {}
        }
        Ok(())
    }

    /// Compares values that both documents have.
    fn both(
        &mut self,
        element: PathElement,
        field_type: FieldType<'_>,
        before: &Value,
        after: &Value,
    ) -> Result<(), Unkeyed> {
        let mut below = Level { depth: self.depth + 1, new_document: self.new_document, ..Level::default() };
        let is_leaf =
            field_type.is_atomic() || !below.inside(field_type.shape(), (Some(before), Some(after)))?;
        if is_leaf && !same(before, after) {
            self.mark(element.clone(), ChangeKind::Modified);
        }

        let Comparison { removed, modified, added } = below.done();
        for (found, nodes) in
            [(removed, &mut self.removed), (modified, &mut self.modified), (added, &mut self.added)]
        {
            if !found.is_empty() {
                nodes.push(Node { element: element.clone(), member: false, below: found });
            }
        }
        Ok(())
    }

    /// Compares members or items. False if there are none, or if the value cannot have any.
    fn inside(&mut self, shape: Shape<'_>, pair: Pair<'_>) -> Result<bool, Unkeyed> {
        match shape {
            Shape::Scalar(_) => Ok(false),
            Shape::List(ty) => {
                let (before, after) = (items(pair.0), items(pair.1));
                let is_bare = before.is_empty() && after.is_empty();
                if !is_bare {
                    self.list(ty, before, after)?;
                }
                Ok(!is_bare)
            }
            Shape::Struct(_) | Shape::Map(_) | Shape::Any => {
                // If both are missing or empty, only the value itself can differ.
                let (before, after) = (shape::members(pair.0), shape::members(pair.1));
                self.members(shape, before, after)?;
                let is_leaf = |value: &Value| !shape.has_members(value);
                let is_other = pair.0.is_some_and(is_leaf) || pair.1.is_some_and(is_leaf);
                Ok((before.is_some() || after.is_some()) && !is_other)
            }
        }
    }

    fn members(
        &mut self,
        shape: Shape<'_>,
        before: Option<&Map>,
        after: Option<&Map>,
    ) -> Result<(), Unkeyed> {
        let mut in_both = 0;
        for (name, old) in before.into_iter().flat_map(Map::iter) {
            let new = after.and_then(|map| map.get(name));
            in_both += usize::from(new.is_some());
            self.member(shape, name, (Some(old), new))?;
        }

        let Some(after) = after.filter(|after| after.len() > in_both) else { return Ok(()) };
        for (name, new) in after.iter() {
            if before.is_none_or(|map| !map.contains_key(name)) {
                self.member(shape, name, (None, Some(new)))?;
            }
        }
        Ok(())
    }

    fn member(&mut self, shape: Shape<'_>, name: &Str, (old, new): Pair<'_>) -> Result<(), Unkeyed> {
        // An omitted value that the live document has, too, was not applied.
        let is_applied = || self.new_document == NewDocument::Merged && old != new;
        let pair = (
            old.filter(|old| shape.prints(name, old)),
            new.filter(|new| shape.prints(name, new) || is_applied()),
        );
        if matches!(pair, (None, None)) || self.is_unchanged(pair) {
            return Ok(());
        }

        match shape.member(name) {
            Some(field_type) => self.step(PathElement::field(name), field_type, pair),
            None => Ok(()),
        }
    }

    fn list(&mut self, ty: &ListType, before: &[Value], after: &[Value]) -> Result<(), Unkeyed> {
        let (before, after) = (sorted(ty, before)?, sorted(ty, after)?);
        let (mut before, mut after) = (&before[..], &after[..]);
        while let Some(element) = first_of(before, after) {
            let old = take_while_known_by(element, &mut before);
            let new = take_while_known_by(element, &mut after);
            self.item(ty, element, old, new)?;
        }
        Ok(())
    }

    /// Compares an item. Duplicates are compared and owned together.
    fn item(
        &mut self,
        ty: &ListType,
        element: &PathElement,
        before: &[Keyed<'_>],
        after: &[Keyed<'_>],
    ) -> Result<(), Unkeyed> {
        let field_type = FieldType::of(&ty.item);
        let (old, new) = (before.first().map(|(_, item)| *item), after.first().map(|(_, item)| *item));
        match (before, after) {
            ([] | [_], [] | [_]) => {
                if !self.is_unchanged((old, new)) {
                    self.step(element.clone(), field_type, (old, new))?;
                }
            }
            ([_, _, ..], [_, _, ..]) => {
                if !before.iter().map(|(_, item)| item).eq(after.iter().map(|(_, item)| item)) {
                    self.mark(element.clone(), ChangeKind::Modified);
                }
            }
            ([_, _, ..], _) => {
                if let Some(item) = new {
                    self.step(element.clone(), field_type, (None, Some(item)))?;
                }
                self.mark(element.clone(), ChangeKind::Removed);
            }
            (_, _) => {
                if let Some(item) = old {
                    self.step(element.clone(), field_type, (Some(item), None))?;
                }
                self.mark(element.clone(), ChangeKind::Added);
            }
        }
        Ok(())
    }
}

/// Fields below a value that only one of the documents has. With `keeps_unprinted`, those that Go omits count too.
fn fields_below(
    field_type: FieldType<'_>,
    value: &Value,
    keeps_unprinted: bool,
) -> Result<FieldSet, Unkeyed> {
    if !matches!(value, Value::Map(_) | Value::List(_)) || field_type.is_atomic() {
        return Ok(FieldSet::new());
    }

    let mut nodes = Vec::new();
    match (field_type.shape(), value) {
        (Shape::List(ty), Value::List(items)) => {
            nodes.reserve_exact(items.len());
            for (element, item) in unique_items(sorted(ty, items)?) {
                let below = match item {
                    Some(item) => fields_below(FieldType::of(&ty.item), item, keeps_unprinted)?,
                    None => FieldSet::new(),
                };
                nodes.push(Node { element, member: true, below });
            }
        }
        (shape @ (Shape::Struct(_) | Shape::Map(_) | Shape::Any), Value::Map(members)) => {
            nodes.reserve_exact(members.len());
            for (name, member) in members.iter() {
                if (keeps_unprinted || shape.prints(name, member))
                    && let Some(field_type) = shape.member(name)
                {
                    let below = fields_below(field_type, member, keeps_unprinted)?;
                    nodes.push(Node { element: PathElement::field(name), member: true, below });
                }
            }
        }
        _ => {}
    }
    Ok(FieldSet::of_nodes(nodes))
}

/// Item and its key.
type Keyed<'a> = (PathElement, &'a Value);

/// Items sorted by key; duplicates keep their order.
fn sorted<'a>(ty: &ListType, items: &'a [Value]) -> Result<Vec<Keyed<'a>>, Unkeyed> {
    let mut known = Vec::with_capacity(items.len());
    for item in items {
        known.push((item_element(ty, item)?, item));
    }
    known.sort_by(|(a, _), (b, _)| a.cmp(b));
    Ok(known)
}

fn first_of<'a>(before: &'a [Keyed<'_>], after: &'a [Keyed<'_>]) -> Option<&'a PathElement> {
    match (before.first(), after.first()) {
        (Some((a, _)), Some((b, _))) => Some(a.min(b)),
        (a, b) => a.or(b).map(|(element, _)| element),
    }
}

fn take_while_known_by<'a, 'v>(element: &PathElement, known: &mut &'a [Keyed<'v>]) -> &'a [Keyed<'v>] {
    let count = known.iter().take_while(|(other, _)| other == element).count();
    let (taken, rest) = known.split_at(count);
    *known = rest;
    taken
}

/// Whether two values are equal; 1 equals 1.0.
pub(super) fn same(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Int(int), Value::Float(float)) | (Value::Float(float), Value::Int(int)) => {
            *int as f64 == *float
        }
        (Value::List(a), Value::List(b)) => {
            a.shares(b) || a.len() == b.len() && a.iter().zip(b.iter()).all(|(a, b)| same(a, b))
        }
        (Value::Map(a), Value::Map(b)) => {
            a.shares(b)
                || a.len() == b.len()
                    && a.iter().all(|(key, value)| b.get(key).is_some_and(|other| same(value, other)))
        }
        (a, b) => a == b,
    }
}
