//! `allowedTopologies` of a storage class.

use pintle_meta::{Value, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Errors for one duplicate term. kube-apiserver reports one for each other term that equals it.
const DUPLICATES_MAX: usize = 10;

/// Requirements of a term without their order: values by key.
type Requirements<'v> = BTreeMap<&'v str, BTreeSet<&'v str>>;

/// Unique terms.
///
/// Upstream: storage.validateAllowedTopologies, core.ValidateTopologySelectorTerm
pub(super) fn validate_allowed_topologies(terms: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut seen: HashMap<Requirements<'_>, usize> = HashMap::new();
    for (term, value) in terms.items().zip(terms.list()) {
        let expressions = term.get("matchLabelExpressions");
        validate_label_requirements(&expressions, errors);

        let occurrences = seen.entry(requirements(value)).or_default();
        // kube-apiserver also compares with one empty term for each term of the list.
        let duplicates = *occurrences + if expressions.is_empty() { terms.len() } else { 0 };
        *occurrences += 1;
        let duplicate = || expressions.with_value(&"".into()).duplicate();
        errors.extend(std::iter::repeat_with(duplicate).take(duplicates.min(DUPLICATES_MAX)));
    }
}

/// Upstream: core.validateTopologySelectorLabelRequirement
fn validate_label_requirements(expressions: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut keys = Lookup::new();
    for (expression, value) in expressions.items().zip(expressions.list()) {
        let key = expression.get("key");
        let values = expression.get("values");
        if values.is_empty() {
            errors.push(values.required(""));
        }

        let mut seen = Lookup::new();
        for value in values.items() {
            if !seen.add(value.text()) {
                errors.push(value.duplicate());
            }
        }

        errors.extend(key.each_invalid(names::qualified_name(key.text())));
        if !keys.add(value.text_at(&["key"])) {
            errors.push(key.duplicate());
        }
    }
}

fn requirements(term: &Value) -> Requirements<'_> {
    let expressions = term.items_at(&["matchLabelExpressions"]).iter();
    expressions
        .map(|expression| (expression.text_at(&["key"]), expression.texts_at(&["values"]).collect()))
        .collect()
}
