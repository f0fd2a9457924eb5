//! Managed fields that this server's types lack, because a server of another Kubernetes version stored them.
//!
//! No write through this server can remove such a field (`form::keep_unknown`). So an applier that omits it must stay
//! its manager. Otherwise nobody would own it, and no later apply through the other version would remove it.

use super::set::Node;
use super::shape::{FieldType, Shape, item_element, items};
use super::{FieldSet, PathElement};
use pintle_meta::Value;

/// The fields of `set` that `shape` lacks, in the structs that `value` still has.
pub(super) fn unknown_fields(shape: Shape<'_>, value: &Value, set: &FieldSet) -> FieldSet {
    let below = |node: &Node, field_type: FieldType<'_>, value: &Value| {
        let children = unknown_fields(field_type.shape(), value, &node.children);
        if children.is_empty() {
            None
        } else {
            Some(Node { element: node.element.clone(), member: false, children })
        }
    };

    let nodes = match (shape, value) {
        // Custom objects have the same fields in every Kubernetes version.
        (Shape::Struct(ty), Value::Map(members)) if !ty.is_open() => {
            let of_field = |node: &Node| {
                let PathElement::Field(name) = &node.element else { return None };
                match shape.member(name) {
                    Some(field_type) => below(node, field_type, members.get(name)?),
                    None => Some(node.clone()),
                }
            };
            set.nodes().iter().filter_map(of_field).collect()
        }
        (Shape::List(ty), _) if !set.is_empty() => {
            let of_item =
                |item: &Value| below(set.node(&item_element(ty, item).ok()?)?, FieldType::of(&ty.item), item);
            items(Some(value)).iter().filter_map(of_item).collect()
        }
        _ => Vec::new(),
    };
    FieldSet::of_nodes(nodes)
}
