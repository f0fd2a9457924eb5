//! Schemas of which one, several or none must match.

use super::{Constraints, Outcome, Path, Structural, Validator};
use pintle_meta::Value;
use pintle_meta::field::go_quote;

impl<'a> Validator<'a> {
    /// `anyOf`, `oneOf`, `allOf` and `not`.
    ///
    /// Upstream: validation/validate.schemaPropsValidator.Validate
    pub(super) fn validate_alternatives(
        &mut self,
        constraints: &Constraints,
        value: &'a Value,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        if !constraints.any_of.is_empty() {
            self.validate_any_of(&constraints.any_of, value, path, outcome);
        }
        if !constraints.one_of.is_empty() {
            self.validate_one_of(&constraints.one_of, value, path, outcome);
        }
        if !constraints.all_of.is_empty() {
            self.validate_all_of(&constraints.all_of, value, path, outcome);
        }
        if let Some(not) = &constraints.not
            && self.validate(not, value, None, path).is_valid
        {
            self.error_without_path(outcome, format!("{} must not validate the schema (not)", quoted(path)));
        }
    }

    fn validate_any_of(
        &mut self,
        schemas: &[Structural],
        value: &'a Value,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        let mut best_failure = None;
        for schema in schemas {
            let result = self.validate(schema, value, None, path);
            if result.is_valid {
                outcome.merge(result);
                return;
            }
            if matches_more(&result, best_failure.as_ref()) {
                best_failure = Some(result);
            }
        }

        let detail = format!("{} must validate at least one schema (anyOf)", quoted(path));
        self.error_without_path(outcome, detail);
        outcome.merge(best_failure.unwrap_or_default());
    }

    fn validate_one_of(
        &mut self,
        schemas: &[Structural],
        value: &'a Value,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        // The first success, or else the best failure.
        let mut best = None;
        let mut validated = 0;
        for schema in schemas {
            let result = self.validate(schema, value, None, path);
            if result.is_valid {
                validated += 1;
                if validated == 1 {
                    best = Some(result);
                }
            } else if validated == 0 && matches_more(&result, best.as_ref()) {
                best = Some(result);
            }
        }

        if validated != 1 {
            let found = match validated {
                0 => "Found none valid".to_owned(),
                _ => format!("Found {validated} valid alternatives"),
            };
            let detail = format!("{} must validate one and only one schema (oneOf). {found}", quoted(path));
            self.error_without_path(outcome, detail);
        }
        if validated < 2 {
            outcome.merge(best.unwrap_or_default());
        }
    }

    fn validate_all_of(
        &mut self,
        schemas: &[Structural],
        value: &'a Value,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        let mut validated = 0;
        for schema in schemas {
            let result = self.validate(schema, value, None, path);
            validated += usize::from(result.is_valid);
            outcome.merge(result);
        }

        if validated != schemas.len() {
            let suffix = if validated == 0 { ". None validated" } else { "" };
            let detail = format!("{} must validate all the schemas (allOf){suffix}", quoted(path));
            self.error_without_path(outcome, detail);
        }
    }
}

/// Whether more checks applied to `failure` than to the best one so far.
fn matches_more(failure: &Outcome, best: Option<&Outcome>) -> bool {
    best.is_none_or(|best| failure.matches > best.matches)
}

fn quoted(path: &Path<'_>) -> String {
    go_quote(&path.to_string())
}
