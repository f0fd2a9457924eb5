//! Schemas of which one, several or none must match.

use super::outcome::Outcome;
use super::{Constraints, Path, Validator};
use pintle_meta::Value;
use pintle_meta::field::go_quote;

impl<'a> Validator<'a> {
    /// `anyOf`, `oneOf`, `allOf` and `not`.
    ///
    /// Upstream: validation/validate.schemaPropsValidator.Validate
    pub(super) fn alternatives(
        &mut self,
        constraints: &Constraints,
        value: &'a Value,
        path: &Path<'_>,
        outcome: &mut Outcome,
    ) {
        let quoted = || go_quote(&path.to_string());
        if !constraints.any_of.is_empty() {
            let mut best = None;
            let mut found = false;
            for schema in &constraints.any_of {
                let tried = self.value(schema, value, None, path);
                found = tried.is_valid;
                if found || best.as_ref().is_none_or(|best: &Outcome| tried.matches > best.matches) {
                    best = Some(tried);
                }
                if found {
                    break;
                }
            }
            if !found {
                self.general(outcome, format!("{} must validate at least one schema (anyOf)", quoted()));
            }
            outcome.merge(best.unwrap_or_default());
        }
        if !constraints.one_of.is_empty() {
            let mut best = None;
            let mut valid = 0;
            for schema in &constraints.one_of {
                let tried = self.value(schema, value, None, path);
                if tried.is_valid {
                    valid += 1;
                    if valid == 1 {
                        best = Some(tried);
                    }
                } else if valid == 0
                    && best.as_ref().is_none_or(|best: &Outcome| tried.matches > best.matches)
                {
                    best = Some(tried);
                }
            }
            if valid != 1 {
                let found = match valid {
                    0 => "Found none valid".to_owned(),
                    valid => format!("Found {valid} valid alternatives"),
                };
                let place = quoted();
                self.general(
                    outcome,
                    format!("{place} must validate one and only one schema (oneOf). {found}"),
                );
            }
            if valid < 2 {
                outcome.merge(best.unwrap_or_default());
            }
        }
        if !constraints.all_of.is_empty() {
            let mut valid = 0;
            for schema in &constraints.all_of {
                let tried = self.value(schema, value, None, path);
                valid += usize::from(tried.is_valid);
                outcome.merge(tried);
            }
            if valid != constraints.all_of.len() {
                let none = if valid == 0 { ". None validated" } else { "" };
                self.general(outcome, format!("{} must validate all the schemas (allOf){none}", quoted()));
            }
        }
        if let Some(not) = &constraints.not
            && self.value(not, value, None, path).is_valid
        {
            self.general(outcome, format!("{} must not validate the schema (not)", quoted()));
        }
    }
}
