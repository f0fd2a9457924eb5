//! `evictionResponders` of a pod spec. New objects lose the field, but an update can change one that kube-apiserver has
//! stored.

use crate::validation::declarative::Rule::{
    self, Custom, EachItem, Field, MaxItems, Minimum, Required, RequiredPointer, Unique,
};
use crate::validation::declarative::{validate_maximum, validate_rules};
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

const RESPONDERS: &[Rule] = &[MaxItems(10), Unique("name"), EachItem(RESPONDER)];
const RESPONDER: &[Rule] = &[
    Field("name", &[Required, Custom(validate_name)]),
    Field("priority", &[RequiredPointer, Minimum(0), Custom(validate_priority)]),
];

/// See upstream: core/v1.Validate_EvictionResponder
pub(super) fn validate_eviction_responders(spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let responders = spec.get("evictionResponders");
    if responders.is_empty() {
        return;
    }

    let group = spec.get("schedulingGroup");
    if group.is_set() {
        errors.push(group.forbidden("may not be set when evictionResponders is set"));
    }
    validate_rules(&responders, None, RESPONDERS, errors);
}

fn validate_name(name: &FieldValue<'_>, errors: &mut ErrorList) {
    errors.extend(name.each_invalid(names::qualified_name(name.text())));

    let Some((domain, _)) = name.text().split_once('/') else {
        errors.push(name.invalid("must include a prefix (e.g. 'example.com/key')"));
        return;
    };
    let domain = format!(".{domain}");
    if domain.ends_with(".k8s.io") || domain.ends_with(".kubernetes.io") {
        errors.push(name.invalid("domain names *.k8s.io, *.kubernetes.io are reserved"));
    }
}

fn validate_priority(priority: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_maximum(priority, 100_000, errors);
    if (0..1000).contains(&priority.int()) {
        errors.push(priority.invalid("priorities 0-999 are reserved for responders with *.k8s.io suffix"));
    }
}
