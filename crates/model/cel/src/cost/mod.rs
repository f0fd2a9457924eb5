//! Costs: an estimate for each expression, and a limit while it is evaluated.
//!
//! Both use the numbers of cel-go and Kubernetes. They decide which validation rules are accepted, so they are part of
//! the API, including those that are wrong.

pub(crate) mod estimate;
mod functions;
mod path;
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

/// Least and greatest value of a size or a cost. All operations are limited to the range of `u64`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Range {
    /// Least value.
    pub min: u64,
    /// Greatest value.
    pub max: u64,
}

impl Range {
    const UNKNOWN: Range = Range { min: 0, max: u64::MAX };
    /// Neutral element of [`Range::union`].
    const NONE: Range = Range { min: u64::MAX, max: 0 };

    const fn fixed(value: u64) -> Range {
        Range { min: value, max: value }
    }

    fn plus(self, other: Range) -> Range {
        Range { min: self.min.saturating_add(other.min), max: self.max.saturating_add(other.max) }
    }

    fn times(self, other: Range) -> Range {
        Range { min: self.min.saturating_mul(other.min), max: self.max.saturating_mul(other.max) }
    }

    /// Multiplies by a factor and rounds up.
    fn scaled(self, factor: f64) -> Range {
        Range { min: scale(self.min, factor), max: scale(self.max, factor) }
    }

    fn union(self, other: Range) -> Range {
        Range { min: self.min.min(other.min), max: self.max.max(other.max) }
    }
}
