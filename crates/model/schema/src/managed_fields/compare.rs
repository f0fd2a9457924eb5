//! Fields that a write added, modified and removed. Like structured-merge-diff's typed.Compare.

use super::set::Node;
use super::shape::{self, FieldType, Root, Shape, Unkeyed, item_element, items, unique_items};
use super::{FieldSet, PathElement};
use crate::decode::special::is_explicit_zero_time;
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
        level.members(Root::of(ty).shape(), before.as_map(), after.as_map())?;
        Ok(level.into_comparison())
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

/// Change of a value as a whole.
#[derive(Clone, Copy)]
enum ChangeKind {
    Removed,
    Modified,
    Added,
}

impl Level {
    fn into_comparison(self) -> Comparison {
        Comparison {
            removed: FieldSet::of_nodes(self.removed),
            modified: FieldSet::of_nodes(self.modified),
            added: FieldSet::of_nodes(self.added),
        }
    }

    /// Whether the values share memory or are equal.
    fn is_unchanged(&self, old: Option<&Value>, new: Option<&Value>) -> bool {
        self.depth < EQUAL_DEPTH_MAX && old == new
    }

    fn mark(&mut self, element: PathElement, change: ChangeKind) {
        let nodes = match change {
            ChangeKind::Removed => &mut self.removed,
            ChangeKind::Modified => &mut self.modified,
            ChangeKind::Added => &mut self.added,
        };
        nodes.push(Node::member(element));
    }

    /// Compares the values at `element`; `None` stands for a missing one.
    fn values(
        &mut self,
        element: PathElement,
        field_type: FieldType<'_>,
        old: Option<&Value>,
        new: Option<&Value>,
    ) -> Result<(), Unkeyed> {
        match (old, new) {
            (Some(old), Some(new)) => self.compare_present(element, field_type, old, new)?,
            (None, Some(added)) => {
                let children = child_fields(field_type, added, self.new_document)?;
                self.added.push(Node { element, member: true, children });
            }
            (Some(removed), None) => {
                let children = child_fields(field_type, removed, NewDocument::Decoded)?;
                self.removed.push(Node { element, member: true, children });
            }
            (None, None) => {}
        }
        Ok(())
    }

    /// Compares values that both documents have.
    fn compare_present(
        &mut self,
        element: PathElement,
        field_type: FieldType<'_>,
        old: &Value,
        new: &Value,
    ) -> Result<(), Unkeyed> {
        let mut children =
            Level { depth: self.depth + 1, new_document: self.new_document, ..Level::default() };
        let has_parts = !field_type.is_atomic() && children.parts(field_type.shape(), old, new)?;
        if !has_parts && !self.is_same_whole(field_type, old, new) {
            self.mark(element.clone(), ChangeKind::Modified);
        }

        let children = children.into_comparison();
        push_parent(&mut self.removed, &element, children.removed);
        push_parent(&mut self.modified, &element, children.modified);
        push_parent(&mut self.added, &element, children.added);
        Ok(())
    }

    /// Compares values as a whole. Inside of them too, a decoded document lacks the empty members that Go omits.
    fn is_same_whole(&self, field_type: FieldType<'_>, old: &Value, new: &Value) -> bool {
        if same(old, new) {
            return true;
        }

        // The old value comes from storage, which has dropped those members.
        self.new_document == NewDocument::Decoded
            && field_type.without_unprinted(new).is_some_and(|printed| same(old, &printed))
    }

    /// Compares members or items. False if there are none, or if one of the values cannot have any.
    fn parts(&mut self, shape: Shape<'_>, old: &Value, new: &Value) -> Result<bool, Unkeyed> {
        match shape {
            Shape::Scalar(_) => Ok(false),
            Shape::List(ty) => {
                let before = items(Some(old));
                let after = items(Some(new));
                if before.is_empty() && after.is_empty() {
                    return Ok(false);
                }

                self.list(ty, before, after)?;
                Ok(true)
            }
            Shape::Struct(..) | Shape::Map(_) | Shape::Any => {
                let before = shape::members(Some(old));
                let after = shape::members(Some(new));
                if before.is_none() && after.is_none() {
                    return Ok(false);
                }

                self.members(shape, before, after)?;
                Ok(shape.has_members(old) && shape.has_members(new))
            }
        }
    }

    fn members(
        &mut self,
        shape: Shape<'_>,
        before: Option<&Map>,
        after: Option<&Map>,
    ) -> Result<(), Unkeyed> {
        let mut shared_count = 0;
        for (name, old) in before.into_iter().flat_map(Map::iter) {
            let new = after.and_then(|map| map.get(name));
            shared_count += usize::from(new.is_some());
            self.member(shape, name, Some(old), new)?;
        }

        let Some(after) = after else { return Ok(()) };
        // Then the new map has no other members.
        if after.len() == shared_count {
            return Ok(());
        }

        for (name, new) in after.iter() {
            if before.is_none_or(|map| !map.contains_key(name)) {
                self.member(shape, name, None, Some(new))?;
            }
        }
        Ok(())
    }

    fn member(
        &mut self,
        shape: Shape<'_>,
        name: &Str,
        old: Option<&Value>,
        new: Option<&Value>,
    ) -> Result<(), Unkeyed> {
        // An omitted value that the live document has, too, was not applied.
        let is_applied = || self.new_document == NewDocument::Merged && old != new;
        let new = new.filter(|new| shape.is_printed(name, new) || is_applied());
        let old = old.filter(|old| shape.is_printed(name, old));
        if self.is_unchanged(old, new) {
            return Ok(());
        }

        // Go prints the zero time as null.
        if let (NewDocument::Decoded, Shape::Struct(ty, _), Some(Value::Null), Some(new)) =
            (self.new_document, shape, old, new)
            && ty.field(name).is_some_and(|(_, field)| is_explicit_zero_time(field, new))
        {
            return Ok(());
        }

        match shape.member(name) {
            Some(field_type) => self.values(PathElement::field(name), field_type, old, new),
            None => Ok(()),
        }
    }

    fn list(&mut self, ty: &ListType, before: &[Value], after: &[Value]) -> Result<(), Unkeyed> {
        let mut before = &sorted_by_key(ty, before)?[..];
        let mut after = &sorted_by_key(ty, after)?[..];
        while let Some(element) = lowest_key(before, after) {
            let old = take_with_key(element, &mut before);
            let new = take_with_key(element, &mut after);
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
        let old = before.first().map(|(_, item)| *item);
        let new = after.first().map(|(_, item)| *item);

        match (before, after) {
            ([] | [_], [] | [_]) => {
                if !self.is_unchanged(old, new) {
                    self.values(element.clone(), field_type, old, new)?;
                }
            }
            ([_, _, ..], [_, _, ..]) => {
                if !before.iter().map(|(_, item)| item).eq(after.iter().map(|(_, item)| item)) {
                    self.mark(element.clone(), ChangeKind::Modified);
                }
            }
            ([_, _, ..], _) => {
                self.values(element.clone(), field_type, None, new)?;
                self.mark(element.clone(), ChangeKind::Removed);
            }
            (_, _) => {
                self.values(element.clone(), field_type, old, None)?;
                self.mark(element.clone(), ChangeKind::Added);
            }
        }
        Ok(())
    }
}

/// Adds the node of `element`, which is not in the set itself, if there are fields below it.
fn push_parent(nodes: &mut Vec<Node>, element: &PathElement, children: FieldSet) {
    if !children.is_empty() {
        nodes.push(Node { element: element.clone(), member: false, children });
    }
}

/// Fields below a value that only one of the documents has.
fn child_fields(field_type: FieldType<'_>, value: &Value, origin: NewDocument) -> Result<FieldSet, Unkeyed> {
    if !matches!(value, Value::Map(_) | Value::List(_)) || field_type.is_atomic() {
        return Ok(FieldSet::new());
    }

    let mut nodes = Vec::new();
    match (field_type.shape(), value) {
        (Shape::List(ty), Value::List(items)) => {
            nodes.reserve_exact(items.len());
            for (element, item) in unique_items(sorted_by_key(ty, items)?) {
                let children = match item {
                    Some(item) => child_fields(FieldType::of(&ty.item), item, origin)?,
                    None => FieldSet::new(),
                };
                nodes.push(Node { element, member: true, children });
            }
        }
        (shape @ (Shape::Struct(..) | Shape::Map(_) | Shape::Any), Value::Map(members)) => {
            nodes.reserve_exact(members.len());
            for (name, member) in members.iter() {
                if origin == NewDocument::Decoded && !shape.is_printed(name, member) {
                    continue;
                }

                let Some(field_type) = shape.member(name) else { continue };
                let children = child_fields(field_type, member, origin)?;
                nodes.push(Node { element: PathElement::field(name), member: true, children });
            }
        }
        _ => {}
    }
    Ok(FieldSet::of_nodes(nodes))
}

/// Item and its key.
type Keyed<'a> = (PathElement, &'a Value);

/// Items sorted by key; duplicates keep their order.
fn sorted_by_key<'a>(ty: &ListType, items: &'a [Value]) -> Result<Vec<Keyed<'a>>, Unkeyed> {
    let mut keyed = Vec::with_capacity(items.len());
    for item in items {
        keyed.push((item_element(ty, item)?, item));
    }
    keyed.sort_by(|(a, _), (b, _)| a.cmp(b));
    Ok(keyed)
}

fn lowest_key<'a>(before: &'a [Keyed<'_>], after: &'a [Keyed<'_>]) -> Option<&'a PathElement> {
    match (before.first(), after.first()) {
        (Some((a, _)), Some((b, _))) => Some(a.min(b)),
        (a, b) => a.or(b).map(|(element, _)| element),
    }
}

/// Removes the items with the key `element` from the start of `keyed`, and returns them.
fn take_with_key<'a, 'v>(element: &PathElement, keyed: &mut &'a [Keyed<'v>]) -> &'a [Keyed<'v>] {
    let count = keyed.iter().take_while(|(other, _)| other == element).count();
    let (taken, rest) = keyed.split_at(count);
    *keyed = rest;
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
