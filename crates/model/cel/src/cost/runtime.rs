//! Cost of the steps of an evaluation.
//!
//! Upstream: interpreter.CostTracker, library.CostEstimator.CallCost

use super::{AUTHORIZATION_CHECK, CHARACTER, PATTERN_CHARACTER, Range, functions, scale};
use crate::eval::{Context, EvalError};
use crate::value::{Extension, Val};
use pintle_meta::evaluation::Shortage;

/// Cost of a variable, or of another value whose field or element is read.
pub(crate) const IDENT: u64 = 1;
/// Cost of a field or element.
pub(crate) const SELECT: u64 = 1;
/// Cost of a new list.
pub(crate) const LIST: u64 = 10;
/// Cost of a new map.
pub(crate) const MAP: u64 = 30;
/// Cost of a new object.
pub(crate) const OBJECT: u64 = 40;

/// Cost of a call that is known before it. `overload` is "" if the checker has found several.
pub(crate) fn before(
    function: &str,
    overload: &str,
    arguments: &[Val<'_>],
    context: &Context<'_>,
) -> Result<u64, Shortage> {
    match cost(function, overload, arguments) {
        Cost::Known(cost) => Ok(cost),
        Cost::OfTraversal => arguments.first().map_or(Ok(0), |value| traversal_cost(value, context)),
        Cost::OfResult => Ok(0),
    }
}

/// Cost of a call that depends on its result.
pub(crate) fn after(function: &str, overload: &str, result: &Val<'_>) -> u64 {
    match overload {
        "list_slice" | "list_reverse" => result.size() + 11,
        _ if function == "join" => scale(result.size(), 2.0 * CHARACTER),
        _ => 0,
    }
}

/// What the sizes of its arguments tell about the cost of a call.
enum Cost {
    Known(u64),
    /// It is that of reading all parts of the first argument.
    OfTraversal,
    /// It depends on the result.
    OfResult,
}

fn cost(function: &str, overload: &str, arguments: &[Val<'_>]) -> Cost {
    let size = |index: usize| arguments.get(index).map_or(0, Val::size);
    let regex_cost = |text: u64, pattern: u64| {
        scale(text + 1, CHARACTER).saturating_mul(scale(pattern, PATTERN_CHARACTER))
    };
    let self_compare_cost = |list: &Val<'_>, factor: f64| {
        let is_text = match list {
            Val::List(items) => matches!(items.get(0), Ok(Some(Val::String(_) | Val::Bytes(_)))),
            _ => false,
        };
        let factor = if is_text { factor + CHARACTER } else { factor };
        (list.size().saturating_mul(list.size()) as f64 * factor) as u64 + 11
    };

    Cost::Known(match overload {
        "list_sets_contains_list" | "list_sets_intersects_list" => 1 + size(0).saturating_mul(size(1)),
        "list_sets_equivalent_list" => 1 + size(0).saturating_mul(size(1)).saturating_mul(2),
        "lists_range" => match arguments {
            [Val::Int(count)] => u64::try_from(*count).unwrap_or(0).saturating_add(11),
            // An error has the size 1.
            _ => 12,
        },
        "list_flatten" => size(0) + 11,
        "list_flatten_int" => match arguments.get(1) {
            Some(Val::Int(depth)) => 11_u64.saturating_add_signed((size(0) as f64 * *depth as f64) as i64),
            _ => 11,
        },
        "list_distinct" => self_compare_cost(&arguments[0], 2.0),
        "list_slice" | "list_reverse" => return Cost::OfResult,
        _ if overload.ends_with("_sort") => self_compare_cost(&arguments[0], 2.0),
        _ if overload.ends_with("_sortByAssociatedKeys") => self_compare_cost(&arguments[1], 2.0),
        "starts_with_string" | "ends_with_string" | "string_to_bytes" | "bytes_to_string"
        | "strings_quote" | "string_format" => scale(size(0), CHARACTER),
        "in_list" => size(1),
        "equals" if matches!(arguments.first(), Some(Val::Extension(_))) => 1,
        "equals"
        | "not_equals"
        | "less_string"
        | "greater_string"
        | "less_equals_string"
        | "greater_equals_string"
        | "less_bytes"
        | "greater_bytes"
        | "less_equals_bytes"
        | "greater_equals_bytes" => scale(size(0).min(size(1)), CHARACTER),
        "add_string" | "add_bytes" => scale(size(0) + size(1), CHARACTER),
        "matches_string" => regex_cost(size(0), size(1)),
        "contains_string" => scale(size(0), CHARACTER).saturating_mul(scale(size(1), CHARACTER)),
        "cidr_ip" => 1,
        _ => match function {
            "check" => AUTHORIZATION_CHECK,
            "fieldSelector" | "labelSelector" => functions::selector_cost(Range::fixed(size(1))).max,
            "isSorted" | "sum" | "max" | "min" | "indexOf" | "lastIndexOf" | "includes" => {
                return Cost::OfTraversal;
            }
            "url"
            | "lowerAscii"
            | "upperAscii"
            | "substring"
            | "trim"
            | "jsonpatch.escapeKey"
            | "cidr"
            | "isIP"
            | "isCIDR"
            | "ip"
            | "quantity"
            | "isQuantity"
            | "semver"
            | "isSemver" => scale(size(0), CHARACTER),
            "replace" | "split" | "ip.isCanonical" => scale(size(0), 2.0 * CHARACTER),
            "join" => return Cost::OfResult,
            "find" | "findAll" => regex_cost(size(0), size(1)),
            "containsIP" | "containsCIDR" => {
                let mut cost = scale(size(0) * 2, CHARACTER);
                if function == "containsCIDR" {
                    cost += scale(size(0), CHARACTER) + 1;
                }
                if overload.ends_with("_string") {
                    cost += scale(size(1), CHARACTER);
                }
                cost
            }
            "validate" => match arguments.first() {
                Some(Val::Extension(format)) if let Extension::Format(format) = &**format => {
                    regex_cost(size(1), format.pattern_length)
                }
                _ => 1,
            },
            _ => 1,
        },
    })
}

/// Cost of reading a value with all of its parts. It is infinite if that takes too many steps.
///
/// Upstream: library.traversalCost
fn traversal_cost(value: &Val<'_>, context: &Context<'_>) -> Result<u64, Shortage> {
    match context.work(1) {
        Ok(()) => {}
        Err(EvalError::Shortage(shortage)) => return Err(shortage),
        Err(_out_of_steps) => return Ok(u64::MAX),
    }

    let mut cost: u64 = 0;
    match value {
        Val::String(text) => cost = (text.len() as f64 * CHARACTER) as u64,
        Val::Bytes(bytes) => cost = (bytes.len() as f64 * CHARACTER) as u64,
        Val::List(list) => {
            for item in list.iter().flatten() {
                cost = cost.saturating_add(traversal_cost(&item, context)?);
            }
        }
        Val::Map(map) => {
            for key in map.keys() {
                if let Ok(Some(value)) = map.get(&key) {
                    cost = cost.saturating_add(traversal_cost(&value, context)?);
                }
                cost = cost.saturating_add(traversal_cost(&key.into(), context)?);
            }
        }
        _ => cost = 1,
    }
    Ok(cost)
}
