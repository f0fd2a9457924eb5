//! Result of the validation of one value.

use pintle_meta::FieldError;

/// Errors of a value, and how much of a schema it matches.
#[derive(Debug)]
pub(super) struct Outcome {
    /// Errors in order. Some are missing if there are too many.
    pub(super) errors: Vec<FieldError>,
    /// Whether there was no error.
    pub(super) is_valid: bool,
    /// Number of checks that applied. Of several alternatives that fail, the errors of the one with the highest
    /// number are returned.
    pub(super) matches: u64,
}

impl Default for Outcome {
    fn default() -> Outcome {
        Outcome { errors: Vec::new(), is_valid: true, matches: 0 }
    }
}

impl Outcome {
    /// Adds the result of a part of the value, or of another schema.
    pub(super) fn merge(&mut self, mut other: Outcome) {
        if self.errors.is_empty() {
            self.errors = other.errors;
        } else {
            self.errors.append(&mut other.errors);
        }
        self.is_valid &= other.is_valid;
        self.matches += other.matches;
    }
}
