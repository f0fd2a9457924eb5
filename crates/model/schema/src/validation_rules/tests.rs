#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests write JSON with `json!`")]

use super::*;
use crate::structural::{Scope, Structural, validate_values};
use crate::validation::ErrorList;
use pintle_meta::evaluation::{Allowance, Budget};
use pintle_meta::value::parse;
use pintle_testkit::{json_text, quoted};
use serde_json::json;
use std::sync::Arc;

fn schema(json: &str) -> Arc<Structural> {
    Structural::compile(&parse(json.as_bytes()).unwrap()).unwrap()
}

/// Errors and warnings of an object, and of an update of `old`.
fn check(schema: &Arc<Structural>, object: &str, old: Option<&str>) -> (Vec<String>, Vec<String>) {
    let rules = ValidationRules::compile(schema).expect("the schema has rules");
    let object = parse(object.as_bytes()).unwrap();
    let old = old.map(|old| parse(old.as_bytes()).unwrap());

    let mut errors = ErrorList::new();
    rules.validate(&object, old.as_ref(), Budget::UNLIMITED, &mut errors);
    (errors.iter().map(ToString::to_string).collect(), errors.warnings().to_vec())
}

#[test]
fn broken_rules_are_reported_at_their_field() {
    let schema = schema(
        r#"{"type":"object","properties":{"spec":{"type":"object",
            "x-kubernetes-validations":[
                {"rule":"self.min <= self.max","message":"min must not exceed max"},
                {"rule":"self.max < 10","messageExpression":"'max is ' + string(self.max)","fieldPath":".max",
                 "reason":"FieldValueForbidden"}],
            "properties":{"min":{"type":"integer"},"max":{"type":"integer"},
                "names":{"type":"array","maxItems":3,"items":{"type":"string",
                    "x-kubernetes-validations":[{"rule":"self.startsWith('a')"}]}}}}}}"#,
    );

    let (errors, _) = check(&schema, r#"{"spec":{"min":20,"max":12,"names":["a","b"]}}"#, None);
    assert_eq!(
        errors,
        [
            "spec: Invalid value: min must not exceed max",
            "spec.max: Forbidden: max is 12",
            "spec.names[1]: Invalid value: \"b\": failed rule: self.startsWith('a')",
        ]
    );

    assert!(check(&schema, r#"{"spec":{"min":1,"max":2}}"#, None).0.is_empty());
}

#[test]
fn transition_rules_need_an_old_value() {
    let schema = schema(
        r#"{"type":"object","properties":{"spec":{"type":"object","properties":{"size":{"type":"integer",
            "x-kubernetes-validations":[{"rule":"self >= oldSelf","message":"must not shrink"},
                {"rule":"!oldSelf.hasValue() || self != 7","optionalOldSelf":true,"message":"no seven"}]}}}}}"#,
    );

    assert!(check(&schema, r#"{"spec":{"size":7}}"#, None).0.is_empty());
    let (errors, _) = check(&schema, r#"{"spec":{"size":7}}"#, Some(r#"{"spec":{"size":8}}"#));
    assert_eq!(
        errors,
        ["spec.size: Invalid value: 7: must not shrink", "spec.size: Invalid value: 7: no seven"]
    );
}

#[test]
fn rules_about_unchanged_values_only_warn() {
    let schema = schema(
        r#"{"type":"object","properties":{"spec":{"type":"object","properties":{"a":{"type":"string",
            "x-kubernetes-validations":[{"rule":"self == 'x'","message":"must be x"}]},"b":{"type":"string"}}}}}"#,
    );
    let old = r#"{"spec":{"a":"y","b":"1"}}"#;

    let (errors, warnings) = check(&schema, r#"{"spec":{"a":"y","b":"2"}}"#, Some(old));
    assert!(errors.is_empty(), "{errors:?}");
    assert_eq!(warnings, ["spec.a: Invalid value: \"y\": must be x"]);

    assert_eq!(check(&schema, r#"{"spec":{"a":"z","b":"1"}}"#, Some(old)).0.len(), 1);
}

#[test]
fn costs_are_estimated_from_the_schema() {
    let unbounded = schema(
        r#"{"type":"object","x-kubernetes-validations":[{"rule":"self.list.all(a, self.list.all(b, a == b))"}],
            "properties":{"list":{"type":"array","items":{"type":"string"}}}}"#,
    );
    let ty = declared_type(&unbounded, true).unwrap();
    assert!(
        compile(&unbounded, &unbounded.rules, &ty, Default::default()).next().unwrap().max_cost > 10_000_000
    );
}

#[test]
fn declared_metadata_only_counts_if_type_and_names_are_all_declared() {
    let cost = |kind: &str| {
        let schema = schema(&json_text!({
            "type": "object", "x-kubernetes-validations": [{"rule": "self.metadata.name.lowerAscii() != ''"}],
            "properties": {
                ..kind, "apiVersion": {"type": "string"},
                "metadata": {
                    "type": "object",
                    "properties": {
                        "name": {"type": "string", "maxLength": 50}, "generateName": {"type": "string"}
                    }
                }
            }
        }));
        let ty = declared_type(&schema, true).unwrap();
        compile(&schema, &schema.rules, &ty, Default::default()).next().unwrap().max_cost
    };

    assert_eq!(cost(r#""kind":{"type":"string"},"#), 3 + 20);
    assert_eq!(cost(""), 3 + 314_573);
}

#[test]
fn names_have_a_maximal_length_since_1_37() {
    let cost = |minor: u8, properties: &str| {
        let text = json_text!({
            "type": "object", "x-kubernetes-validations": [{"rule": "self.metadata.name.lowerAscii() != ''"}],
            "properties": properties
        });
        let version = pintle_meta::KubernetesVersion::new(minor);
        let schema =
            Structural::compile_for_validation(&parse(text.as_bytes()).unwrap(), version, false).unwrap();

        let ty = declared_type(&schema, true).unwrap();
        compile(&schema, &schema.rules, &ty, Default::default()).next().unwrap().max_cost
    };
    let shorter = r#"{"metadata":{"type":"object","properties":{"name":{"type":"string","maxLength":50}}}}"#;

    assert_eq!(cost(36, "{}"), 3 + 314_573);
    assert_eq!(cost(37, "{}"), 3 + 102);
    assert_eq!(cost(37, shorter), 3 + 20);
}

/// Errors of an update that does not change the object, whose schema has one rule.
fn errors_of_rule(rule: &str) -> Vec<String> {
    let schema = schema(&json_text!({
        "type": "object", "x-kubernetes-validations": [rule],
        "properties": {
            "keep": {"type": "string", "format": "duration"}, "a-b": {"type": "integer"},
            "n": {"type": "integer"},
            "pauses": {"type": "array", "items": {"type": "string", "format": "duration"}}
        }
    }));
    let object = r#"{"a-b":1,"keep":"1 week 2d","n":3,"pauses":[]}"#;
    check(&schema, object, Some(object)).0
}

#[test]
fn durations_have_days_and_weeks() {
    let rule = r#"{"rule":"self.keep + self.pauses.sum() == duration('216h') && self == oldSelf"}"#;
    assert!(errors_of_rule(rule).is_empty());
}

#[test]
fn durations_that_are_added_to_a_declared_list_can_be_read() {
    let errors = |rule: &str| errors_of_rule(&json_text!({"rule": quoted!("{rule}")})).concat();

    assert_eq!(errors("size(self.pauses + [self.keep]) == 1"), "");
    assert_eq!(errors("([self.keep] + self.pauses)[0] == self.keep"), "");
    assert_eq!(errors("(self.pauses + [self.keep])[0] == self.keep"), "");
}

#[test]
fn items_are_found_by_keys_that_expressions_cannot_write() {
    let schema = schema(
        r#"{"type":"object","properties":{"list":{"type":"array",
            "x-kubernetes-validations":[{"rule":"self == oldSelf"}],
            "x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["@id"],
            "items":{"type":"object","properties":{"@id":{"type":"integer"}}}}}}"#,
    );
    let old = r#"{"list":[{"@id":1},{"@id":2}]}"#;
    assert!(check(&schema, r#"{"list":[{"@id":2},{"@id":1}]}"#, Some(old)).0.is_empty());
}

#[test]
fn sets_and_map_lists_equal_themselves_in_any_order() {
    let set = |items| json!({"x-kubernetes-list-type": "set", "items": items});
    let formatted = |format: &str| set(json!({"type": "string", "format": format}));
    let keyed = |key: &str| {
        let items = json!({"type": "object", "properties": {key: {"type": "integer"}}});
        let list =
            json!({"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": [key], "items": items});
        (list, json!([{key: 1}, {key: 2}, {key: 3}]))
    };

    for (list, values) in [
        (set(json!({"type": "string"})), json!(["a", "b", "c"])),
        (set(json!({"type": "number"})), json!([1, 2.5, 3])),
        (set(json!({"type": "array", "items": {"type": "integer"}})), json!([[], [1, 2], [2, 1]])),
        (
            set(json!({"type": "object", "properties": {"a": {"type": "integer"}}})),
            json!([{}, {"a": 1}, {"a": 2}]),
        ),
        (formatted("duration"), json!(["1h", "2h", "3h"])),
        (formatted("date"), json!(["2024-01-01", "2024-01-02", "2024-01-03"])),
        (formatted("byte"), json!(["+/8=", "YQ==", "Yg=="])),
        keyed("namespace"),
        keyed("a-b"),
    ] {
        let old = json!([values[0], values[1]]);
        let reversed = json!([values[1], values[0]]);
        let changed = json!([values[0], values[2]]);

        assert_list_rule(&list, "self == oldSelf && size(self + oldSelf) == 2", &reversed, &old);
        assert_list_rule(&list, "self != oldSelf && size(self + oldSelf) == 3", &changed, &old);
    }

    let texts = json!(["a", "b"]);
    assert_list_rule(
        &set(json!({"type": "string"})),
        "self + ['c', 'a', 'c'] == ['c', 'b', 'a']",
        &texts,
        &texts,
    );
}

#[test]
fn duplicate_hides_an_item_before_1_37() {
    let set = |item| json!({"x-kubernetes-list-type": "set", "items": item});
    let port = json!({"type": "object", "properties": {"port": {"type": "integer"}}});
    let map_list =
        json!({"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["port"], "items": port});

    for (mut list, other, new, old) in [
        (set(json!({"type": "string"})), "['a', 'a']", r#"["a","b"]"#, "[]"),
        (
            set(json!({"type": "string", "format": "duration"})),
            "oldSelf",
            r#"["1m","2m"]"#,
            r#"["1m","60s"]"#,
        ),
        (map_list, "[self[0], self[0]]", r#"[{"port":1},{"port":2}]"#, "[]"),
    ] {
        list["type"] = json!("array");
        list["x-kubernetes-validations"] = json!([{"rule": format!("self == {other}")}]);
        let rules = ValidationRules::of_value(
            &schema(&list.to_string()),
            false,
            &pintle_cel::Compatibility::stored(),
        )
        .unwrap();
        let [new, old] = [new, old].map(|text| parse(text.as_bytes()).unwrap());

        for (minor, is_equal) in [(36, true), (37, false)] {
            let mut errors = ErrorList::in_version(pintle_meta::KubernetesVersion::new(minor));
            rules.validate(&new, Some(&old), Budget::UNLIMITED, &mut errors);
            assert_eq!(errors.is_empty(), is_equal, "{other} as 1.{minor}: {errors:?}");
        }
    }
}

/// Asserts that `rule` holds when a list with the schema `list` changes from `old` to `new`.
fn assert_list_rule(list: &serde_json::Value, rule: &str, new: &serde_json::Value, old: &serde_json::Value) {
    let mut list = list.clone();
    list["type"] = json!("array");
    list["x-kubernetes-validations"] = json!([{"rule": rule}]);
    let schema = schema(&json!({"type": "object", "properties": {"l": list}}).to_string());

    let (errors, _) = check(&schema, &json!({"l": new}).to_string(), Some(&json!({"l": old}).to_string()));
    assert!(errors.is_empty(), "{old} to {new}: {errors:?}");
}

#[test]
fn an_optional_old_value_keeps_its_schema() {
    let rule = |text: &str| {
        errors_of_rule(&json_text!({"rule": quoted!("{text}"), "optionalOldSelf": true})).concat()
    };
    assert_eq!(rule("oldSelf.?a__dash__b.hasValue()"), "");
    assert_eq!(rule("oldSelf.value().keep <= self.keep && oldSelf.value() == self"), "");
}

#[test]
fn message_expressions_get_the_old_value_itself() {
    let message = |text: &str| {
        let rule = r#""rule":"!oldSelf.hasValue()","optionalOldSelf":true,"message":"fallback""#;
        errors_of_rule(&json_text!({..rule, "messageExpression": quoted!("{text}")}))
    };

    assert_eq!(message("string(oldSelf.orValue(self).n)"), ["<nil>: Invalid value: 3"]);
    assert_eq!(message("string(oldSelf.value().n)"), ["<nil>: Invalid value: fallback"]);
}

#[test]
fn expensive_rules_are_stopped() {
    let schema = schema(
        r#"{"type":"object","properties":{"list":{"type":"array","items":{"type":"integer"},
            "x-kubernetes-validations":[{"rule":"self.all(a, self.all(b, self.all(c, a + b + c > -1)))"}]}}}"#,
    );
    let list: Vec<String> = (0..200).map(|number| number.to_string()).collect();

    let (errors, _) = check(&schema, &json_text!({"list": [list.join(",")]}), None);
    assert_eq!(errors.len(), 1);
    assert!(errors[0].contains("call cost exceeds limit for rule"), "{errors:?}");
}

#[test]
fn texts_that_a_loop_parses_in_each_turn_count_as_steps() {
    let object = json_text!({"text": quoted!("{}", "0s0s".repeat(100_000)), "list": ["1,".repeat(450), 1]});
    for (format, condition) in [
        ("duration", "self.text == duration('0s')"),
        ("byte", "has(self.text)"),
        ("byte", "self.?text.hasValue()"),
    ] {
        let schema = schema(&json_text!({
            "type": "object", "x-kubernetes-validations": [{"rule": quoted!("self.list.all(i, {condition})")}],
            "properties": {
                "text": {"type": "string", "format": quoted!("{format}")},
                "list": {"type": "array", "items": {"type": "integer"}}
            }
        }));
        let (errors, _) = check(&schema, &object, None);
        assert!(errors.concat().contains("call cost exceeds limit for rule"), "{condition}: {errors:?}");
    }
}

/// Alternatives, ratcheting, `||` and the fallback of a message all drop errors.
#[test]
fn shortage_at_any_step_is_never_taken_for_a_verdict() {
    let schema = schema(
        r#"{"type":"object","properties":{
            "not":{"type":"string","not":{"pattern":"^a+$"}},
            "any":{"type":"string","anyOf":[{"pattern":"^b+$"},{"pattern":"^a+$"}]},
            "one":{"type":"string","oneOf":[{"pattern":"^a"},{"pattern":"a$"}]},
            "kept":{"type":"string","pattern":"^b+$","x-kubernetes-validations":[
                {"rule":"!self.matches('^a+$') || true"},
                {"rule":"self == 'b'","messageExpression":"self.split('').join('-')"}]}}}"#,
    );
    let rules = ValidationRules::compile(&schema).unwrap();
    let object = parse(br#"{"any":"aaa","kept":"aaa","not":"aaa","one":"aaa"}"#).unwrap();
    let validate = |old: Option<&pintle_meta::Value>, budget: Budget<'_>| {
        let mut errors = ErrorList::new();
        validate_values(&schema, &object, old, Scope::Object, errors.version(), budget, &mut errors);
        rules.validate(&object, old, budget, &mut errors);
        let texts: Vec<String> = errors.iter().map(ToString::to_string).collect();
        (texts, errors.warnings().to_vec())
    };

    for old in [None, Some(&object)] {
        let complete = validate(old, Budget::UNLIMITED);
        assert_eq!(complete.0.is_empty(), old.is_some(), "only the update is valid: {complete:?}");

        let is_short = |allowance: &Allowance| {
            let mut found = Default::default();
            let outcome = Budget::run(*allowance, &|_| false, |budget| found = validate(old, budget));
            match outcome {
                Ok(()) => assert_eq!(found, complete, "{allowance:?}"),
                // The result is dropped, but must not look like that of a valid object either.
                Err(shortage) => {
                    assert!(format!("{found:?}").contains(&shortage.to_string()), "{allowance:?}")
                }
            }
            outcome.is_err()
        };
        let few_steps = (0..).map(|steps| Allowance { steps, ..Allowance::default() });
        assert!(few_steps.take_while(is_short).count() > 100);
        let few_bytes = (0..).map(|bytes| Allowance { bytes, ..Allowance::default() });
        assert!(few_bytes.take_while(is_short).count() > 10);
    }
}

#[test]
fn field_paths_lead_to_fields() {
    let schema = schema(
        r#"{"type":"object","properties":{"a.b":{"type":"object","additionalProperties":{"type":"string"}},
            "c":{"type":"object","properties":{"d":{"type":"string"}}}}}"#,
    );

    assert_eq!(normalize_field_path("['a.b']['x']", &schema).unwrap(), "a.b[x]");
    assert_eq!(normalize_field_path(".c.d", &schema).unwrap(), "c.d");
    for wrong in [".x", ".c.", "c", "[c]", "['c'", ".c.d.e"] {
        assert!(normalize_field_path(wrong, &schema).is_err(), "{wrong}");
    }
}
