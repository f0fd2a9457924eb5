//! Functions, in libraries as cel-go and Kubernetes group them.

mod authorizer;
mod conversions;
pub(crate) mod format;
mod formats;
pub(crate) mod json_patch;
pub(crate) mod lists;
mod net;
mod numbers;
mod operators;
mod optionals;
mod quantity;
mod regex;
mod semver;
mod sets;
mod strings;
mod times;
mod urls;

#[cfg(test)]
mod tests;

use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::Val;

/// Declarations of the functions of a library.
pub(crate) type Library = fn() -> Vec<Declaration>;

/// Longest string that a function returns, in bytes. The costs of functions do not limit the size of all results.
const TEXT_MAX: usize = 16 << 20;

/// Libraries of Kubernetes, each after the minor version that introduced it.
///
/// Upstream: environment.baseOpts
pub(crate) const KUBERNETES: &[(u8, Library)] = &[
    (0, operators::declarations),
    (0, numbers::declarations),
    (0, conversions::declarations),
    (0, times::declarations),
    (0, urls::declarations),
    (0, regex::declarations),
    (0, lists::of_kubernetes),
    (27, authorizer::declarations),
    (28, optionals::declarations),
    (28, quantity::declarations),
    (29, strings::declarations),
    (29, format::of_kubernetes),
    (29, sets::declarations),
    (30, net::declarations),
    (31, formats::declarations),
    (33, semver::declarations),
    (34, lists::declarations),
    (37, lists::of_includes),
];

/// Code of functions that the evaluator itself handles. They are only declared for the checker.
fn by_evaluator<'a>(_: &Context<'_>, _: &[Val<'a>]) -> Evaluated<'a> {
    Err(EvalError::NoOverload)
}

/// Fails if a text is too long to be made.
fn check_length(length: usize) -> Result<(), EvalError> {
    if length > TEXT_MAX { Err(EvalError::new("the result is too long")) } else { Ok(()) }
}

/// Functions for the tests of the specification: the standard ones and cel-go's extensions.
#[cfg(test)]
pub(crate) const SPECIFICATION: &[Library] = &[
    operators::declarations,
    numbers::declarations,
    conversions::declarations,
    times::declarations,
    optionals::declarations,
    strings::declarations,
    strings::later,
    format::of_specification,
    sets::declarations,
    net::declarations,
    lists::declarations,
];
