//! Update of stored managed fields after a change of the schema. Like structured-merge-diff's
//! ReconcileFieldSetWithSchema.

use super::set::Node;
use super::shape::{FieldType, Shape};
use super::{FieldSet, PathElement};
use crate::types::Struct;

/// `set` by the current rules of type `ty`: fields below an atomic value become the value itself, and an atomic value
/// that became granular is dropped. Unknown fields stay. `None` if nothing changes, as for most sets.
pub(super) fn reconcile(set: &FieldSet, ty: &Struct) -> Option<FieldSet> {
    let shape = Shape::Struct(ty);
    needs(set, shape).then(|| below(set, shape))
}

fn needs(set: &FieldSet, shape: Shape<'_>) -> bool {
    set.nodes().iter().filter(|node| !node.below.is_empty()).any(|node| {
        let Some(field_type) = place_of(shape, &node.element) else { return false };
        is_atomic(field_type) || needs(&node.below, field_type.shape())
    })
}

fn below(set: &FieldSet, shape: Shape<'_>) -> FieldSet {
    let nodes = set.nodes().iter().map(|node| match place_of(shape, &node.element) {
        Some(field_type) if !node.below.is_empty() && is_atomic(field_type) => {
            Node::member(node.element.clone())
        }
        Some(field_type) => Node {
            element: node.element.clone(),
            member: node.member,
            below: below(&node.below, field_type.shape()),
        },
        None => node.clone(),
    });
    FieldSet::of_nodes(nodes.collect())
}

/// Whether this is an atomic list or map.
fn is_atomic(field_type: FieldType<'_>) -> bool {
    field_type.is_atomic() && !matches!(field_type.shape(), Shape::Scalar(_) | Shape::Any)
}

/// Type at `element`; `None` if it is unknown.
fn place_of<'a>(shape: Shape<'a>, element: &PathElement) -> Option<FieldType<'a>> {
    match (shape, element) {
        (Shape::List(ty), _) => Some(FieldType::of(&ty.item)),
        (Shape::Map(value), _) => Some(FieldType::of(value)),
        (Shape::Struct(_), PathElement::Field(name)) => shape.member(name),
        (Shape::Struct(_) | Shape::Scalar(_) | Shape::Any, _) => None,
    }
}
