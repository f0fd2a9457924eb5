//! `includes`, for selectors of devices whose attributes may be lists.
//!
//! Upstream: dynamic-resource-allocation/cel.includesFunc

use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::Val;

/// Values of all attributes of a device together. The estimated cost of a call counts on this limit.
pub(crate) const VALUES_MAX: u64 = 48;

pub(crate) fn declarations() -> Vec<Declaration> {
    vec![("dra_includes_dyn_dyn", "dyn.includes(dyn): bool", includes)]
}

/// Whether a list has the value, or a single value equals it.
fn includes<'a>(context: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    let [target, value] = values else { return Err(EvalError::NoOverload) };
    let Val::List(list) = target else { return Ok(Val::Bool(target.equals(value, context)?)) };

    for (index, item) in (0..).zip(list.iter()) {
        if index == VALUES_MAX {
            return Err(too_long());
        }
        if item?.equals(value, context)? {
            return Ok(Val::Bool(true));
        }
    }
    Ok(Val::Bool(false))
}

fn too_long() -> EvalError {
    EvalError::Failed(
        format!("'includes' function cannot be applied to lists longer than {VALUES_MAX} values").into(),
    )
}
