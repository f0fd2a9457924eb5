//! `behavior` of an autoscaler: defaults, and its form in the annotation of v1, which is the JSON of kube-apiserver's
//! internal type.

use crate::cells::non_null_at;
use crate::fields;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Map, Value};

/// Fields of a scaling rule: name in the annotation, name in v2.
const RULE: [(&str, &str); 4] = [
    ("StabilizationWindowSeconds", "stabilizationWindowSeconds"),
    ("SelectPolicy", "selectPolicy"),
    ("Policies", "policies"),
    ("Tolerance", "tolerance"),
];
const POLICY: [(&str, &str); 3] = [("Type", "type"), ("Value", "value"), ("PeriodSeconds", "periodSeconds")];
const DIRECTIONS: [(&str, &str); 2] = [("ScaleUp", "scaleUp"), ("ScaleDown", "scaleDown")];

/// Sets the defaults of both directions.
pub(super) fn default(behavior: &mut Value) {
    let ty = fields::definition("io.k8s.api.autoscaling.v2.HorizontalPodAutoscalerBehavior");
    for (_, direction) in DIRECTIONS {
        let mut rules = non_null_at(behavior, &[direction]).cloned().unwrap_or_else(Value::map);
        default_rules(&mut rules, direction == "scaleUp");
        fields::set(ty, behavior, direction, rules);
    }
}

/// Scaling up starts at once, by four pods or 100 percent. Scaling down can remove all pods, after a window that the
/// controller has a default for.
fn default_rules(rules: &mut Value, is_scale_up: bool) {
    let ty = fields::definition("io.k8s.api.autoscaling.v2.HPAScalingRules");
    let is_unset = |rules: &Value, name: &str| rules.get(name).is_none_or(Value::is_null);

    if is_scale_up && is_unset(rules, "stabilizationWindowSeconds") {
        fields::set(ty, rules, "stabilizationWindowSeconds", 0);
    }
    if is_unset(rules, "selectPolicy") {
        fields::set(ty, rules, "selectPolicy", "Max");
    }
    if is_unset(rules, "policies") {
        let percent = policy("Percent", 100);
        let policies: Value = if is_scale_up {
            [policy("Pods", 4), percent].into_iter().collect()
        } else {
            [percent].into_iter().collect()
        };
        fields::set(ty, rules, "policies", policies);
    }
}

fn policy(kind: &str, value: i64) -> Value {
    Value::from([("type", kind.into()), ("value", value.into()), ("periodSeconds", 15.into())])
}

/// Annotation for `behavior` of v2. It has all fields, null if they are not set.
pub(super) fn to_text(behavior: &Value) -> String {
    let internal = renamed(behavior, &DIRECTIONS, |rules| {
        renamed(rules, &RULE, |value| match value {
            Value::List(policies) => {
                policies.iter().map(|policy| renamed(policy, &POLICY, Value::clone)).collect()
            }
            other => other.clone(),
        })
    });
    String::from_utf8_lossy(&to_json(&internal)).into_owned()
}

fn renamed(from: &Value, names: &[(&str, &str)], convert: impl Fn(&Value) -> Value) -> Value {
    if from.is_null() {
        return Value::Null;
    }

    let mut fields = Map::with_capacity(names.len());
    for (name, v2_name) in names {
        fields.push((*name).into(), from.get(v2_name).map_or(Value::Null, &convert));
    }
    Value::Map(fields)
}

/// `behavior` of v2 from the annotation, with defaults for missing directions; `None` if Go cannot decode it or it is
/// empty.
pub(super) fn from_text(text: &str) -> Option<Value> {
    let ty = fields::definition("io.k8s.api.autoscaling.v2.HorizontalPodAutoscalerBehavior");
    // The names of v2 differ from those in the annotation by case only, which Go ignores.
    let mut behavior = fields::read(parse(text.as_bytes()).ok()?, ty)?;
    if behavior.is_empty() {
        return None;
    }

    for (_, direction) in DIRECTIONS {
        if behavior.get(direction).is_none_or(Value::is_null) {
            let mut rules = Value::map();
            default_rules(&mut rules, direction == "scaleUp");
            fields::set(ty, &mut behavior, direction, rules);
        }
    }
    Some(behavior)
}
