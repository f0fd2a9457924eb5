//! Fields that a document sets. Like structured-merge-diff's typed.ToFieldSet.

use super::set::Node;
use super::shape::{FieldType, Root, Shape, item_element, items, unique_items};
use super::{FieldSet, PathElement};
use crate::types::{ListType, Struct};
use pintle_meta::{Map, Value};

/// Leaf fields and list items of `document`, which has the type `ty`. A field of another version is a leaf,
/// so that the struct around it does not count as empty.
pub fn fields_of(ty: &Struct, document: &Value) -> FieldSet {
    document.as_map().map(|map| map_fields(Root::of(ty).shape(), map)).unwrap_or_default()
}

/// Whether the value is a field itself, and the fields below it.
fn value_fields(field_type: FieldType<'_>, value: &Value) -> (bool, FieldSet) {
    let shape = field_type.shape();
    if matches!(shape, Shape::Scalar(_)) || field_type.is_atomic() {
        return (true, FieldSet::new());
    }

    match (shape, value) {
        (Shape::List(ty), value) => (false, list_fields(ty, items(Some(value)))),
        (shape, value) if shape.has_members(value) => {
            (false, value.as_map().map(|map| map_fields(shape, map)).unwrap_or_default())
        }
        _ => (true, FieldSet::new()),
    }
}

fn map_fields(shape: Shape<'_>, map: &Map) -> FieldSet {
    let mut nodes = Vec::with_capacity(map.len());
    for (name, field_value) in map.iter() {
        let Some(field_type) = shape.member(name) else {
            nodes.push(Node::member(PathElement::field(name)));
            continue;
        };

        let (is_field, children) = value_fields(field_type, field_value);
        let is_null_or_empty = field_value.is_null() || field_value.as_map().is_some_and(Map::is_empty);
        let member = is_field || is_null_or_empty || !shape.has_field(name);
        nodes.push(Node { element: PathElement::field(name), member, children });
    }
    FieldSet::of_nodes(nodes)
}

/// Items with equal keys are one atomic field.
fn list_fields(ty: &ListType, items: &[Value]) -> FieldSet {
    let mut keyed: Vec<(PathElement, &Value)> = Vec::with_capacity(items.len());
    keyed.extend(items.iter().filter_map(|item| Some((item_element(ty, item).ok()?, item))));
    keyed.sort_by(|(a, _), (b, _)| a.cmp(b));

    let mut nodes = Vec::with_capacity(keyed.len());
    for (element, item) in unique_items(keyed) {
        let children = item.map(|item| value_fields(FieldType::of(&ty.item), item).1).unwrap_or_default();
        nodes.push(Node { element, member: true, children });
    }
    FieldSet::of_nodes(nodes)
}

impl FieldSet {
    /// The set with the structs that have fields below them.
    #[must_use]
    pub(super) fn with_named_fields(&self, ty: &Struct) -> FieldSet {
        ensure_named_fields_are_members(self, Some(Root::of(ty).shape()))
    }
}

fn ensure_named_fields_are_members(set: &FieldSet, shape: Option<Shape<'_>>) -> FieldSet {
    let nodes = set.nodes().iter().map(|node| {
        let child_shape = match (&node.element, shape) {
            (PathElement::Field(name), Some(shape)) => shape.member(name).map(FieldType::shape),
            (PathElement::Key(_), Some(Shape::List(ty))) => Some(FieldType::of(&ty.item).shape()),
            _ => None,
        };

        let is_named =
            matches!(&node.element, PathElement::Field(name) if shape.is_some_and(|shape| shape.has_field(name)));
        Node {
            element: node.element.clone(),
            member: node.member || is_named,
            children: ensure_named_fields_are_members(&node.children, child_shape),
        }
    });
    FieldSet::of_nodes(nodes.collect())
}
