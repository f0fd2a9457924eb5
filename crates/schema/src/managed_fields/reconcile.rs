//! Update of stored managed fields after a change of the schema. Like structured-merge-diff's
//! ReconcileFieldSetWithSchema.

use super::FieldSet;
use super::set::Node;
use super::shape::{FieldType, Shape};
use crate::types::Struct;

/// `set` by the current rules of type `ty`: fields below an atomic value become the value itself, and an atomic value
/// that became granular is dropped. Unknown fields stay. `None` if nothing changes, as for most sets.
pub(super) fn reconcile(set: &FieldSet, ty: &Struct) -> Option<FieldSet> {
    let shape = Shape::Struct(ty);
    if has_parts_of_atomic(set, shape) { Some(collapse_atomics(set, shape)) } else { None }
}

fn has_parts_of_atomic(set: &FieldSet, shape: Shape<'_>) -> bool {
    set.nodes().iter().filter(|node| !node.children.is_empty()).any(|node| {
        let Some(field_type) = type_at(shape, node.element.name()) else { return false };
        is_atomic(field_type) || has_parts_of_atomic(&node.children, field_type.shape())
    })
}

fn collapse_atomics(set: &FieldSet, shape: Shape<'_>) -> FieldSet {
    let nodes = set.nodes().iter().map(|node| match type_at(shape, node.element.name()) {
        Some(field_type) if !node.children.is_empty() && is_atomic(field_type) => {
            Node::member(node.element.clone())
        }
        Some(field_type) => Node {
            element: node.element.clone(),
            member: node.member,
            children: collapse_atomics(&node.children, field_type.shape()),
        },
        None => node.clone(),
    });
    FieldSet::of_nodes(nodes.collect())
}

/// Whether this is an atomic list or map.
pub(super) fn is_atomic(field_type: FieldType<'_>) -> bool {
    field_type.is_atomic() && !matches!(field_type.shape(), Shape::Scalar(_) | Shape::Any)
}

/// Type of the field `name`, or without a name that of an item; `None` if it is unknown.
pub(super) fn type_at<'a>(shape: Shape<'a>, name: Option<&str>) -> Option<FieldType<'a>> {
    match shape {
        Shape::List(ty) => Some(FieldType::of(&ty.item)),
        Shape::Map(value) => Some(FieldType::of(value)),
        Shape::Struct(_) => shape.member(name?),
        Shape::Scalar(_) | Shape::Any => None,
    }
}
