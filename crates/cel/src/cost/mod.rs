//! Costs: an estimate for each expression, and a limit while it is evaluated.
//!
//! Both use the numbers of cel-go and Kubernetes. They decide which validation rules are accepted, so they are part of
//! the API, including those that are wrong.

pub(crate) mod estimate;
mod functions;
mod path;
mod range;
pub(crate) mod runtime;
#[cfg(test)]
mod tests;

/// Cost of reading a character.
const CHARACTER: f64 = 0.1;
/// Cost of a character of a regular expression.
const PATTERN_CHARACTER: f64 = 0.25;
/// Cost of an authorization check, so that there can be two in an expression.
const AUTHORIZATION_CHECK: u64 = 350_000;

/// Multiplies and rounds up.
fn scale(size: u64, factor: f64) -> u64 {
    // `as` saturates at the bounds of `u64`.
    (size as f64 * factor).ceil() as u64
}
