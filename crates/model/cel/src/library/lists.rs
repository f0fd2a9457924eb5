//! Functions of lists: those of Kubernetes, and those of cel-go.

use super::numbers;
use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated, Run};
use crate::value::{List, Val};
use std::cmp::Ordering;
use std::mem::discriminant;

/// Longest list that `lists.range` makes.
const RANGE_MAX: i64 = 1_000_000;

/// `includes` in selectors of devices whose attributes may be lists. They have it whatever the compatibility version
/// is, and before Kubernetes 1.37 with a cost of their own.
pub(crate) const INCLUDES_OF_DEVICES: Declaration =
    ("dra_includes_dyn_dyn", "dyn.includes(dyn): bool", includes);

/// Overloads of `isSorted` for types whose values have an order.
macro_rules! is_sorted {
    ($($ty:literal),*) => {
        [$((
            concat!("list_", $ty, "_is_sorted_bool"),
            concat!("list(", $ty, ").isSorted(): bool"),
            is_sorted as Run,
        )),*]
    };
}

/// Overloads of `sort`, and of the function behind `sortBy`, for types whose values have an order.
macro_rules! sorts {
    ($($ty:literal),*) => {
        [$(
            (concat!("list_", $ty, "_sort"), concat!("list(", $ty, ").sort(): list(", $ty, ")"), sort as Run),
            (
                concat!("list_", $ty, "_sortByAssociatedKeys"),
                concat!("list(T).@sortByAssociatedKeys(list(", $ty, ")): list(T)"),
                sort as Run,
            ),
        )*]
    };
}

/// One overload for each type whose result is an item of the list.
macro_rules! of_items {
    ($name:literal, $run:expr, $($ty:literal),*) => {
        {
            let run: Run = $run;
            [$((
                concat!("list_", $ty, "_", $name, "_", $ty),
                concat!("list(", $ty, ").", $name, "(): ", $ty),
                run,
            )),*]
        }
    };
}

/// Upstream: library.Lists
pub(super) fn of_kubernetes() -> Vec<Declaration> {
    let mut overloads: Vec<Declaration> = vec![
        ("list_a_index_of_int", "list(T).indexOf(T): int", |context, values| {
            index_of(context, values, false)
        }),
        ("list_a_last_index_of_int", "list(T).lastIndexOf(T): int", |context, values| {
            index_of(context, values, true)
        }),
        ("list_int_sum_int", "list(int).sum(): int", |_, values| sum(values, Val::Int(0))),
        ("list_uint_sum_uint", "list(uint).sum(): uint", |_, values| sum(values, Val::Uint(0))),
        ("list_double_sum_double", "list(double).sum(): double", |_, values| sum(values, Val::Double(0.0))),
        ("list_duration_sum_duration", "list(duration).sum(): duration", |_, values| {
            sum(values, Val::Duration(0))
        }),
    ];

    overloads.extend(is_sorted!("int", "uint", "double", "bool", "duration", "timestamp", "string", "bytes"));
    overloads.extend(of_items!(
        "max",
        |_, values| min_or_max(values, "max", Ordering::Greater),
        "int",
        "uint",
        "double",
        "bool",
        "duration",
        "timestamp",
        "string",
        "bytes"
    ));
    overloads.extend(of_items!(
        "min",
        |_, values| min_or_max(values, "min", Ordering::Less),
        "int",
        "uint",
        "double",
        "bool",
        "duration",
        "timestamp",
        "string",
        "bytes"
    ));
    overloads
}

/// Upstream: library.IncludesOption
pub(super) fn of_includes() -> Vec<Declaration> {
    vec![("list_includes_dyn_dyn", "dyn.includes(dyn): bool", includes)]
}

/// Upstream: ext.Lists
pub(super) fn declarations() -> Vec<Declaration> {
    let mut overloads: Vec<Declaration> = vec![
        ("list_slice", "list(T).slice(int, int): list(T)", slice),
        ("list_flatten", "list(list(T)).flatten(): list(T)", flatten),
        ("list_flatten_int", "list(dyn).flatten(int): list(dyn)", flatten),
        ("lists_range", "lists.range(int): list(int)", |context, values| match values {
            [Val::Int(count)] if *count > RANGE_MAX => Err(EvalError::new("the list is too long")),
            [Val::Int(count)] => {
                context.allocate(usize::try_from(*count).unwrap_or_default() * size_of::<Val<'_>>())?;
                Ok(Val::list((0..*count).map(Val::Int).collect()))
            }
            _ => Err(EvalError::NoOverload),
        }),
        ("list_reverse", "list(T).reverse(): list(T)", |_, values| match values {
            [Val::List(list)] => {
                let mut items = items(list)?;
                items.reverse();
                Ok(Val::list(items))
            }
            _ => Err(EvalError::NoOverload),
        }),
        ("list_distinct", "list(T).distinct(): list(T)", distinct),
    ];
    overloads.extend(sorts!("int", "uint", "double", "bool", "duration", "timestamp", "string", "bytes"));
    overloads
}

fn items<'a>(list: &List<'a>) -> Result<Vec<Val<'a>>, EvalError> {
    list.iter().collect()
}

fn index_of<'a>(context: &Context<'_>, values: &[Val<'a>], last: bool) -> Evaluated<'a> {
    let [Val::List(list), value] = values else { return Err(EvalError::NoOverload) };

    let mut found = -1;
    for (index, item) in list.iter().enumerate() {
        if item?.equals(value, context)? {
            found = index as i64;
            if !last {
                break;
            }
        }
    }

    Ok(Val::Int(found))
}

/// Whether a list has the value, or a single value equals it.
///
/// Upstream: library.includes
fn includes<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [target, value] = values else { return Err(EvalError::NoOverload) };
    let Val::List(list) = target else { return Ok(Val::Bool(target.equals(value, context)?)) };

    for item in list.iter() {
        if item?.equals(value, context)? {
            return Ok(Val::Bool(true));
        }
    }
    Ok(Val::Bool(false))
}

/// Order of two items. Those of different types, and NaN, count as equal.
fn compare(first: &Val<'_>, second: &Val<'_>) -> Result<Ordering, EvalError> {
    if !second.is_ordered() {
        return Err(EvalError::NoOverload);
    }
    Ok(first.compare(second).unwrap_or(Ordering::Equal))
}

fn is_sorted<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [Val::List(list)] = values else { return Err(EvalError::NoOverload) };
    let items = items(list)?;

    for pair in items.windows(2) {
        if compare(&pair[0], &pair[1])?.is_gt() {
            return Ok(Val::Bool(false));
        }
    }
    Ok(Val::Bool(true))
}

fn sum<'a>(values: &[Val<'a>], zero: Val<'a>) -> Evaluated<'a> {
    let [Val::List(list)] = values else { return Err(EvalError::NoOverload) };
    list.iter().try_fold(zero, |total, item| numbers::sum(&total, &item?))
}

fn min_or_max<'a>(values: &[Val<'a>], name: &str, wanted: Ordering) -> Evaluated<'a> {
    let [Val::List(list)] = values else { return Err(EvalError::NoOverload) };

    let mut found: Option<Val<'a>> = None;
    for item in list.iter() {
        let item = item?;
        let is_better = match &found {
            Some(found) => compare(found, &item)?.reverse() == wanted,
            None => true,
        };
        if is_better {
            found = Some(item);
        }
    }

    found.ok_or_else(|| EvalError::new(format!("{name} called on empty list")))
}

fn slice<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [Val::List(list), Val::Int(start), Val::Int(end)] = values else { return Err(EvalError::NoOverload) };

    let failed = |reason: &str| Err(EvalError::new(format!("cannot slice({start}, {end}), {reason}")));
    if *start < 0 || *end < 0 {
        return failed("negative indexes not supported");
    }
    if start > end {
        return failed("start index must be less than or equal to end index");
    }
    if list.len() < *end as usize {
        return failed(&format!("list is length {}", list.len()));
    }

    let range = *start as usize..*end as usize;
    let items =
        range.map(|index| Ok(list.get(index)?.unwrap_or(Val::Null))).collect::<Result<_, EvalError>>()?;
    Ok(Val::list(items))
}

fn flatten<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let (list, depth) = match values {
        [Val::List(list)] => (list, 1),
        [Val::List(list), Val::Int(depth)] => (list, *depth),
        _ => return Err(EvalError::NoOverload),
    };
    if depth < 0 {
        return Err(EvalError::new("level must be non-negative"));
    }

    // A stack: the items are pushed in reverse, so that they are popped in order.
    let mut pending: Vec<(Val<'a>, i64)> = items(list)?.into_iter().rev().map(|item| (item, depth)).collect();
    let mut flat = Vec::new();
    while let Some((item, depth)) = pending.pop() {
        match item {
            Val::List(inner) if depth > 0 => {
                context.copy(inner.len() + 1)?;
                pending.extend(items(&inner)?.into_iter().rev().map(|item| (item, depth - 1)));
            }
            item => flat.push(item),
        }
    }

    Ok(Val::list(flat))
}

fn distinct<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [Val::List(list)] = values else { return Err(EvalError::NoOverload) };

    let mut unique: Vec<Val<'a>> = Vec::new();
    'items: for item in list.iter() {
        let item = item?;
        for other in &unique {
            if other.equals(&item, context)? {
                continue 'items;
            }
        }
        unique.push(item);
    }

    Ok(Val::list(unique))
}

/// Sorts a list by its items, or by the keys in a second list.
fn sort<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let (list, keys) = match values {
        [Val::List(list)] => (list, list),
        [Val::List(list), Val::List(keys)] => (list, keys),
        _ => return Err(EvalError::NoOverload),
    };

    // The call costs only 1 if the checker does not know the type of the keys, so its work is counted as steps.
    context.copy(2 * keys.len())?;
    let keys = items(keys)?;
    context.read_texts(&keys)?;

    if let Some(first) = keys.first() {
        if !first.is_ordered() {
            return Err(EvalError::new("list elements must be comparable"));
        }
        if keys.iter().any(|key| discriminant(key) != discriminant(first)) {
            return Err(EvalError::new("list elements must have the same type"));
        }
    }

    // NaN comes last, because the sort needs a total order.
    let is_nan = |key: &Val<'_>| matches!(key, Val::Double(number) if number.is_nan());
    let mut order: Vec<usize> = (0..keys.len()).collect();
    order.sort_by(|first, second| {
        let first = &keys[*first];
        let second = &keys[*second];
        first.compare(second).unwrap_or_else(|| is_nan(first).cmp(&is_nan(second)))
    });

    let items = order.into_iter().map(|index| Ok(list.get(index)?.unwrap_or(Val::Null)));
    Ok(Val::list(items.collect::<Result<_, EvalError>>()?))
}
