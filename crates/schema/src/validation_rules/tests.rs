use super::*;
use crate::structural::Structural;
use crate::validation::ErrorList;
use pintle_meta::value::parse;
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
    rules.validate(&object, old.as_ref(), &mut errors);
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
    assert!(compile(&unbounded, &unbounded.rules, &ty).next().unwrap().max_cost > 10_000_000);
}

#[test]
fn declared_metadata_only_counts_if_type_and_names_are_all_declared() {
    let cost = |kind: &str| {
        let schema = schema(&format!(
            r#"{{"type":"object","x-kubernetes-validations":[{{"rule":"self.metadata.name.lowerAscii() != ''"}}],
                "properties":{{{kind}"apiVersion":{{"type":"string"}},"metadata":{{"type":"object","properties":{{
                    "name":{{"type":"string","maxLength":50}},"generateName":{{"type":"string"}}}}}}}}}}"#
        ));
        let ty = declared_type(&schema, true).unwrap();
        compile(&schema, &schema.rules, &ty).next().unwrap().max_cost
    };
    assert_eq!(cost(r#""kind":{"type":"string"},"#), 3 + 20);
    assert_eq!(cost(""), 3 + 314_573);
}

/// Errors of an update that does not change the object, whose schema has one rule.
fn errors_of_rule(rule: &str) -> Vec<String> {
    let schema = schema(&format!(
        r#"{{"type":"object","x-kubernetes-validations":[{rule}],"properties":{{
            "keep":{{"type":"string","format":"duration"}},"a-b":{{"type":"integer"}},"n":{{"type":"integer"}},
            "pauses":{{"type":"array","items":{{"type":"string","format":"duration"}}}}}}}}"#
    ));
    let object = r#"{"a-b":1,"keep":"1 week 2d","n":3,"pauses":[]}"#;
    check(&schema, object, Some(object)).0
}

#[test]
fn durations_have_days_and_weeks() {
    assert!(
        errors_of_rule(r#"{"rule":"self.keep + self.pauses.sum() == duration('216h') && self == oldSelf"}"#)
            .is_empty()
    );
}

#[test]
fn durations_that_are_added_to_a_declared_list_can_be_counted_but_not_read() {
    let errors = |rule: &str| errors_of_rule(&format!(r#"{{"rule":"{rule}"}}"#)).concat();

    assert_eq!(errors("size(self.pauses + [self.keep]) == 1"), "");
    assert_eq!(errors("([self.keep] + self.pauses)[0] == self.keep"), "");
    assert!(
        errors("(self.pauses + [self.keep])[0] == self.keep").contains("expected string, got time.Duration")
    );
}

#[test]
fn items_are_found_by_keys_that_expressions_cannot_write() {
    let schema = schema(
        r#"{"type":"object","properties":{"list":{"type":"array","x-kubernetes-validations":[{"rule":"self == oldSelf"}],
            "x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["@id"],
            "items":{"type":"object","properties":{"@id":{"type":"integer"}}}}}}"#,
    );
    let old = r#"{"list":[{"@id":1},{"@id":2}]}"#;
    assert!(check(&schema, r#"{"list":[{"@id":2},{"@id":1}]}"#, Some(old)).0.is_empty());
}

#[test]
fn sets_and_lists_with_keys_have_the_faults_of_kubernetes() {
    let errors = |rule: &str, list: &str, items: &str| {
        let schema = schema(&format!(
            r#"{{"type":"object","x-kubernetes-validations":[{{"rule":"{rule}"}}],
                "properties":{{"l":{{"type":"array",{list}}}}}}}"#
        ));
        check(&schema, &format!(r#"{{"l":{items}}}"#), None).0.concat()
    };
    let set = |item: &str| format!(r#""x-kubernetes-list-type":"set","items":{item}"#);
    let texts = set(r#"{"type":"string"}"#);
    assert_eq!(errors("self.l + ['c', 'a', 'c'] == ['c', 'b', 'a']", &texts, r#"["a","b"]"#), "");

    let durations = set(r#"{"type":"string","format":"duration"}"#);
    assert_eq!(errors("self != self && size(self.l + self.l) == 2", &durations, r#"["1h"]"#), "");
    assert!(errors("self != self || true", &set(r#"{"type":"object"}"#), "[{}]").contains("unhashable"));

    let keyed = r#""x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["namespace"],
        "items":{"type":"object","properties":{"namespace":{"type":"string"}}}"#;
    assert_eq!(errors("self == self", keyed, r#"[{"namespace":"a"}]"#), "");
    assert_eq!(errors("self != self", keyed, r#"[{"namespace":"a"},{"namespace":"b"}]"#), "");
}

#[test]
fn an_optional_old_value_is_plain_json() {
    let rule =
        |text: &str| errors_of_rule(&format!(r#"{{"rule":"{text}","optionalOldSelf":true}}"#)).concat();
    assert_eq!(rule("!oldSelf.?a__dash__b.hasValue()"), "");
    assert!(
        rule("oldSelf.value().keep <= self.keep")
            .contains("'no such overload': call arguments did not match")
    );
}

#[test]
fn message_expressions_get_the_old_value_itself() {
    let message = |text: &str| {
        let rule = r#""rule":"!oldSelf.hasValue()","optionalOldSelf":true,"message":"fallback""#;
        errors_of_rule(&format!(r#"{{{rule},"messageExpression":"{text}"}}"#))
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
    let (errors, _) = check(&schema, &format!(r#"{{"list":[{}]}}"#, list.join(",")), None);
    assert_eq!(errors.len(), 1);
    assert!(errors[0].contains("call cost exceeds limit for rule"), "{errors:?}");
}

#[test]
fn texts_that_a_loop_parses_in_each_turn_count_as_steps() {
    let object = format!(r#"{{"text":"{}","list":[{}1]}}"#, "0s0s".repeat(100_000), "1,".repeat(450));
    for (format, condition) in [
        ("duration", "self.text == duration('0s')"),
        ("byte", "has(self.text)"),
        ("byte", "self.?text.hasValue()"),
    ] {
        let schema = schema(&format!(
            r#"{{"type":"object","x-kubernetes-validations":[{{"rule":"self.list.all(i, {condition})"}}],
                "properties":{{"text":{{"type":"string","format":"{format}"}},
                "list":{{"type":"array","items":{{"type":"integer"}}}}}}}}"#
        ));
        let (errors, _) = check(&schema, &object, None);
        assert!(errors.concat().contains("call cost exceeds limit for rule"), "{condition}: {errors:?}");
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
