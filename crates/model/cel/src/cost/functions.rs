//! Estimates for the functions of Kubernetes' libraries.

use super::estimate::{CallEstimate, CostEstimate, Node, SizeEstimate, SizeOf};
use super::{AUTHORIZATION_CHECK, CHARACTER, PATTERN_CHARACTER, Range};
use crate::ast::Literal;
use crate::types::Type;

/// Length of the longest regular expression behind a named format.
const FORMAT_PATTERN: f64 = 128.0;

/// Estimates of cel-go's libraries for sets and lists, which come first.
///
/// Upstream: ext.Sets, ext.Lists
pub(super) fn by_overload(
    sizes: &dyn SizeOf,
    overload: &str,
    target: Option<&Node<'_>>,
    arguments: &[Node<'_>],
) -> Option<CallEstimate> {
    let size = |node: &Node<'_>| size_of(sizes, node);
    let cost = |cost: CostEstimate| Some(CallEstimate { cost: cost.plus(Range::fixed(1)), size: None });
    let new_list = |factor: f64, size: SizeEstimate| {
        Some(CallEstimate { cost: size.scaled(factor).plus(Range::fixed(11)), size: Some(size) })
    };

    match (overload, target, arguments) {
        ("list_sets_contains_list" | "list_sets_intersects_list", _, [first, second]) => {
            cost(size(first).times(size(second)))
        }
        ("list_sets_equivalent_list", _, [first, second]) => {
            cost(size(first).times(size(second)).scaled(2.0))
        }
        ("list_slice", Some(list), [start, end]) => {
            let start = node_as_int_value(start, 0);
            let end = node_as_int_value(end, size(list).max);
            new_list(1.0, Range::fixed(end.wrapping_sub(start)))
        }
        ("lists_range", None, [count]) => new_list(1.0, Range::fixed(node_as_int_value(count, u64::MAX))),
        ("list_reverse", Some(list), []) => new_list(1.0, size(list)),
        ("list_flatten", Some(list), []) => new_list(1.0, size(list)),
        ("list_flatten_int", Some(list), [depth]) => {
            new_list(node_as_int_value(depth, u64::MAX) as f64, size(list))
        }
        ("list_distinct", Some(list), []) => new_list(2.0, size(list).times(size(list))),
        _ if overload.ends_with("_sort") || overload.ends_with("_sortByAssociatedKeys") => {
            let keys = size(arguments.first().or(target)?);
            let is_text = overload.starts_with("list_string") || overload.starts_with("list_bytes");
            new_list(if is_text { 2.0 + CHARACTER } else { 2.0 }, keys.times(keys))
        }
        _ => None,
    }
}

/// Estimates of Kubernetes' libraries.
///
/// Upstream: library.CostEstimator.EstimateCallCost
pub(super) fn by_name(
    sizes: &dyn SizeOf,
    function: &str,
    overload: &str,
    target: Option<&Node<'_>>,
    arguments: &[Node<'_>],
) -> Option<CallEstimate> {
    let size = |node: &Node<'_>| size_of(sizes, node);
    let cost = |cost: CostEstimate| Some(CallEstimate { cost, size: None });
    let sized = |cost: CostEstimate, size: SizeEstimate| Some(CallEstimate { cost, size: Some(size) });

    match function {
        "check" => cost(Range::fixed(AUTHORIZATION_CHECK)),
        "serviceAccount"
        | "path"
        | "group"
        | "resource"
        | "subresource"
        | "namespace"
        | "name"
        | "allowed"
        | "reason"
        | "error"
        | "errored"
        | "masked"
        | "prefixLength"
        | "family"
        | "isUnspecified"
        | "isLoopback"
        | "isLinkLocalMulticast"
        | "isLinkLocalUnicast"
        | "isGlobalUnicast"
        | "format.named"
        | "sign"
        | "asInteger"
        | "isInteger"
        | "asApproximateFloat"
        | "isGreaterThan"
        | "isLessThan"
        | "compareTo"
        | "add"
        | "sub"
        | "major"
        | "minor"
        | "patch"
        | "getScheme"
        | "getHostname"
        | "getHost"
        | "getPort"
        | "getEscapedPath"
        | "getQuery" => cost(Range::fixed(1)),
        "fieldSelector" | "labelSelector" => {
            let [selector] = arguments else { return None };
            cost(selector_cost(size(selector)))
        }
        "isSorted" | "sum" | "max" | "min" | "indexOf" | "lastIndexOf" | "includes" => {
            let target = target?;
            let Some(item) = item_of(target) else {
                // The target of `includes` may turn out to be a list; that of the others is a text.
                return cost(if function == "includes" {
                    size(target)
                } else {
                    size(target).scaled(CHARACTER)
                });
            };
            let mut item_cost = Range::fixed(1);
            if matches!(item.ty, Type::String | Type::Bytes) {
                item_cost = item_cost.plus(size(&item).scaled(CHARACTER));
            }
            cost(size(target).times(item_cost))
        }
        "url" | "jsonpatch.escapeKey" => {
            let [text] = arguments else { return None };
            sized(size(text).scaled(CHARACTER), size(text))
        }
        "lowerAscii" | "upperAscii" | "substring" | "trim" => {
            let size = size(target?);
            sized(size.scaled(CHARACTER), size)
        }
        "replace" => {
            let [old, new, ..] = arguments else { return None };
            let text = size(target?);
            sized(text.scaled(2.0 * CHARACTER), replaced_size(text, size(old), size(new)))
        }
        "split" => {
            let text = size(target?);
            let limit = arguments.get(1).and_then(|limit| limit.literal);
            let max = if let Some(Literal::Int(limit)) = limit { *limit as u64 } else { text.max };
            sized(text.scaled(2.0 * CHARACTER), Range { min: 0, max })
        }
        "join" => {
            let target = target?;
            let items = size(target);
            let mut text = item_of(target).map_or(Range::default(), |item| items.times(size(&item)));
            if let Some(separator) = arguments.first() {
                let count = Range { min: items.min.saturating_sub(1), max: items.max.saturating_sub(1) };
                text = text.plus(size(separator).times(count));
            }
            sized(text.scaled(CHARACTER), text)
        }
        "find" | "findAll" => {
            let text = size(target?);
            let pattern = size(arguments.first()?).scaled(PATTERN_CHARACTER);
            let cost = text.plus(Range::fixed(1)).scaled(CHARACTER).times(pattern);
            sized(cost, Range { min: 0, max: text.max })
        }
        "ip" if overload == "cidr_ip" => cost(Range::fixed(1)),
        "ip" | "cidr" | "isIP" | "isCIDR" | "quantity" | "isQuantity" | "semver" | "isSemver" => {
            cost(size(arguments.first()?).scaled(CHARACTER))
        }
        "ip.isCanonical" => cost(size(arguments.first()?).scaled(2.0 * CHARACTER)),
        "containsIP" | "containsCIDR" => {
            let address = Range { min: 4, max: 16 };
            let mut sum = address.plus(address).scaled(CHARACTER);
            if function == "containsCIDR" {
                sum = sum.plus(address.scaled(CHARACTER)).plus(Range::fixed(1));
            }
            if overload.ends_with("_string") {
                sum = sum.plus(size(arguments.first()?).scaled(CHARACTER));
            }
            cost(sum)
        }
        "validate" => {
            let text = size(arguments.first()?).scaled(CHARACTER);
            cost(text.scaled(FORMAT_PATTERN * PATTERN_CHARACTER))
        }
        "_==_" => {
            let [first, second] = arguments else { return None };
            let is_text = |name: &str| matches!(name, "kubernetes.URL" | "kubernetes.NamedFormat");
            match first.ty {
                Type::Abstract(name, _) | Type::Object(crate::types::ObjectType { name, .. })
                    if first.ty == second.ty
                        && (name.starts_with("net.") || name.starts_with("kubernetes.")) =>
                {
                    let max = match name.as_str() {
                        "kubernetes.NamedFormat" => 64,
                        "kubernetes.URL" => second.size.map_or(1, |size| size.max),
                        _ => 1,
                    };
                    let range = Range { min: 1, max };
                    cost(if is_text(name) { range.scaled(CHARACTER) } else { range })
                }
                _ => None,
            }
        }
        _ => None,
    }
}

/// Cost of parsing a selector of this length.
///
/// Upstream: library.selectorCostEstimate
pub(super) fn selector_cost(length: SizeEstimate) -> CostEstimate {
    Range::fixed(10).plus(length.scaled(CHARACTER)).plus(length.scaled(0.5).scaled(50.0))
}

fn size_of(sizes: &dyn SizeOf, node: &Node<'_>) -> SizeEstimate {
    let by_path = || if node.path.is_empty() { None } else { sizes.size_of(&node.path) };
    node.size.or_else(by_path).unwrap_or(Range::UNKNOWN)
}

/// Any item of a list.
fn item_of<'a>(list: &Node<'a>) -> Option<Node<'a>> {
    let Type::List(ty) = list.ty else { return None };
    let mut path = list.path.clone();
    if !path.is_empty() {
        path.push("@items".into());
    }
    Some(Node { path, ty, literal: None, size: None })
}

/// Value of an int literal; 0 if it is negative.
fn node_as_int_value(node: &Node<'_>, default: u64) -> u64 {
    match node.literal {
        Some(Literal::Int(number)) => u64::try_from(*number).unwrap_or(0),
        _ => default,
    }
}

/// Size of a text after replacements.
fn replaced_size(text: SizeEstimate, old: SizeEstimate, new: SizeEstimate) -> SizeEstimate {
    // An empty text is found around each character.
    let (max_replacements, max_retained) = if old.min == 0 {
        (text.max.saturating_add(1), text.max)
    } else if new.max <= old.min {
        (0, text.max)
    } else {
        ((text.max as f64 / old.min as f64).ceil() as u64, 0)
    };

    let (min_replacements, min_retained) = if old.max == 0 {
        (text.min.saturating_add(1), text.min)
    } else if old.max <= new.min {
        (0, text.min)
    } else {
        ((text.min as f64 / old.max as f64).ceil() as u64, 0)
    };

    let replacements = Range { min: min_replacements, max: max_replacements };
    let retained = Range { min: min_retained, max: max_retained };
    replacements.times(new).plus(retained)
}
