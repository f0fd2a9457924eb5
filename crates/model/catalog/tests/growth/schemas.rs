//! Measured operations on CRDs, custom objects and policies. Each input grows in two dimensions at once.

use crate::cases::{Case, Work, document, each, resource};
use pintle_cel::{Compatibility, Environment};
use pintle_meta::evaluation::Budget;
use pintle_meta::{Object, Value, regexp};
use pintle_schema::structural::{self, Structural};
use pintle_schema::validation::{ErrorList, FieldValue, ValidationContext};
use pintle_schema::validation_rules::ValidationRules;
use pintle_schema::{decode, form};
use pintle_testkit::{json_text, quoted};

pub(crate) const CASES: [Case; 7] = [
    Case { name: "CRD with rules on each level", size: 20, prepare: rules_on_each_level },
    Case { name: "CRD with defaults on each level above rules", size: 8, prepare: defaults_above_rules },
    Case { name: "policy with variables and mutations", size: 100, prepare: variables_and_mutations },
    Case { name: "defaults of many items with many properties", size: 400, prepare: few_defaults },
    Case { name: "duplicates in a list with many keys", size: 200, prepare: many_keys },
    Case { name: "rules of many items below a long key", size: 300, prepare: rules_below_long_key },
    Case { name: "pattern with brackets that are not closed", size: 500, prepare: open_brackets },
];

const TRUE_RULE: &str = r#""x-kubernetes-validations":[{"rule":"true"}]"#;

/// Validation of a new object, which is valid.
fn validation(text: &str) -> Work {
    let object = document(text);
    let kind = object.group_version_kind().unwrap();
    let resource = resource(&kind);
    let version = resource.version(&kind.version).unwrap();
    let storage = resource.storage.as_ref().unwrap();

    let mut object = decode::value(object, &version.schema).unwrap().value;
    form::default(resource, version, &mut object);
    let converted = form::to_validated_version(resource, storage, version, &object).into_owned();

    // It is built once, which must not count for the first case.
    drop(Environment::kubernetes());

    let validate = move || {
        let mut errors = ErrorList::new();
        let root = FieldValue::root(&converted, form::validated_schema(storage, version));
        resource.validation.validate(&root, &ValidationContext::default(), &mut errors);
        assert!(errors.is_empty(), "{errors:?}");
        Value::Null
    };
    Box::new(validate)
}

fn crd_validation(spec: &str) -> Work {
    validation(&json_text!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "jars.example.com"},
        "spec": {
            "group": "example.com", "scope": "Cluster", "names": {"plural": "jars", "kind": "Jar"},
            "versions": [{
                "name": "v1", "served": true, "storage": true,
                "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}
            }]
        }
    }))
}

fn properties(count: usize) -> String {
    each(count, |at| json_text!((quoted!("p{at:06}")): {"type": "integer"}))
}

fn names(count: usize) -> String {
    each(count, |at| format!(r#""p{at:06}""#))
}

/// `innermost` in lists that have `members` in their schemas.
fn nested(levels: usize, members: &str, innermost: String) -> String {
    (0..levels)
        .fold(innermost, |inner, _| json_text!({"type": "array", "maxItems": 1, ..members, "items": inner}))
}

fn rules_on_each_level(size: usize) -> Work {
    let wide = json_text!({"type": "object", "properties": {..properties(10 * size)}});
    crd_validation(&nested(size, TRUE_RULE, wide))
}

fn defaults_above_rules(size: usize) -> Work {
    let rules = each(2 * size, |_| r#"{"rule":"self > 0"}"#.to_owned());
    crd_validation(&nested(
        size,
        r#""default":[]"#,
        json_text!({"type": "integer", "x-kubernetes-validations": [rules]}),
    ))
}

fn variables_and_mutations(size: usize) -> Work {
    let variables = each(10 * size, |at| json_text!({"name": quoted!("v{at}"), "expression": "1"}));
    let mutation = r#"{"patchType":"ApplyConfiguration","applyConfiguration":{"expression":"Object{}"}}"#;
    let mutations = each(size, |_| mutation.to_owned());
    validation(&json_text!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingAdmissionPolicy",
        "metadata": {"name": "a"},
        "spec": {
            "reinvocationPolicy": "Never", "variables": [variables], "mutations": [mutations],
            "matchConstraints": {"resourceRules": [
                {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
            ]}
        }
    }))
}

fn empty_objects(count: usize) -> Value {
    (0..count).map(|_| Value::map()).collect()
}

fn few_defaults(size: usize) -> Work {
    let schema = json_text!({
        "type": "array",
        "items": {"type": "object", "properties": {..properties(size), "z": {"type": "integer", "default": 1}}}
    });
    let schema = Structural::compile(&document(&schema)).unwrap();
    let mut list = empty_objects(size);
    Box::new(move || {
        structural::set_defaults(&schema, &mut list).unwrap();
        list
    })
}

fn many_keys(size: usize) -> Work {
    let schema = json_text!({
        "type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": [names(size)]
    });
    let schema = Structural::compile(&document(&schema)).unwrap();
    let list = empty_objects(size);
    Box::new(move || {
        let mut errors = ErrorList::new();
        structural::validate_lists(&schema, &list, None, &mut errors);
        assert_eq!(errors.len(), 1);
        list
    })
}

fn rules_below_long_key(size: usize) -> Work {
    let schema = json_text!({
        "type": "object", "additionalProperties": {"type": "array", "items": {"type": "object", ..TRUE_RULE}}
    });
    let structural = Structural::compile(&document(&schema)).unwrap();
    let rules = ValidationRules::of_value(&structural, false, &Compatibility::stored()).unwrap();
    let object = Value::from([("k".repeat(500 * size).as_str(), empty_objects(size))]);
    Box::new(move || {
        let mut errors = ErrorList::new();
        rules.validate(&object, None, Budget::UNLIMITED, &mut errors);
        assert!(errors.is_empty());
        object
    })
}

fn open_brackets(size: usize) -> Work {
    let pattern = format!("[{}]", "[:a".repeat(size));
    Box::new(move || regexp::compile(&pattern).is_ok().into())
}
