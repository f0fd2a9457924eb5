//! Tests of the validation of scheduling fields.

use super::super::PodOptions;
use super::{validate_affinity, validate_tolerations, validate_topology_spread_constraints};
use crate::catalog;
use pintle_meta::value::parse;
use pintle_schema::validation::{ErrorList, FieldValue, ValidationContext};
use pintle_testkit::{json_text, quoted};

/// Checks the errors of a pod spec, or of its update from `old`.
#[track_caller]
fn check(old: Option<&str>, spec: &str, wanted: &[&str]) {
    let schema = catalog().definition("io.k8s.api.core.v1.PodSpec").unwrap();
    let spec = parse(spec.as_bytes()).unwrap();
    let old = old.map(|old| parse(old.as_bytes()).unwrap());

    let spec = FieldValue::root(&spec, schema);
    let old = old.as_ref().map(|old| FieldValue::root(old, schema));
    let options = PodOptions::new(&ValidationContext::default(), old.as_ref());

    let mut errors = ErrorList::new();
    validate_affinity(&spec.get("affinity"), &options, &mut errors);
    validate_topology_spread_constraints(&spec.get("topologySpreadConstraints"), &options, &mut errors);
    validate_tolerations(&spec.get("tolerations"), &options, &mut errors);

    let texts: Vec<String> = errors.iter().map(|error| error.to_string()).collect();
    let shortened: Vec<&str> = texts.iter().map(|text| text.split(" (e.g.").next().unwrap()).collect();
    assert_eq!(shortened, wanted);
}

const LABEL: &str = "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character";
const NAME: &str = "name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

#[test]
fn invalid_node_affinity_is_rejected() {
    let path = format!("affinity.nodeAffinity.{REQUIRED}.nodeSelectorTerms");
    let nodes = |selector: &str| json_text!({"affinity": {"nodeAffinity": {..selector}}});

    check(
        None,
        &nodes(&json_text!((quoted!("{REQUIRED}")): {"nodeSelectorTerms": []})),
        &[&format!("{path}: Required value: must have at least one node selector term")],
    );

    check(
        None,
        &nodes(&json_text!((quoted!("{REQUIRED}")): {"nodeSelectorTerms": [{
            "matchExpressions": [
                {"key": "a", "operator": "In", "values": []}, {"key": "a", "operator": "Exists", "values": ["x"]},
                {"key": "a", "operator": "Gt"}, {"key": "a", "operator": "Odd"},
                {"key": "a", "operator": "In", "values": ["a b"]}
            ],
            "matchFields": [
                {"key": "metadata.name", "operator": "In", "values": ["a"]}, {"key": "a", "operator": "In"},
                {"key": "metadata.name", "operator": "Gt"}
            ]
        }]})),
        &[
            &format!(
                "{path}[0].matchExpressions[0].values: Required value: must be specified when `operator` is 'In' or 'NotIn'"
            ),
            &format!(
                "{path}[0].matchExpressions[1].values: Forbidden: may not be specified when `operator` is 'Exists' or 'DoesNotExist'"
            ),
            &format!(
                "{path}[0].matchExpressions[2].values: Required value: must be specified single value when `operator` is 'Lt' or 'Gt'"
            ),
            &format!(
                "{path}[0].matchExpressions[3].operator: Invalid value: \"Odd\": not a valid selector operator"
            ),
            &format!("{path}[0].matchExpressions[4].values[0]: Invalid value: \"a b\": {LABEL}"),
            &format!(
                "{path}[0].matchFields[1].values: Required value: must be only one value when `operator` is 'In' or 'NotIn' for node field selector"
            ),
            &format!("{path}[0].matchFields[1].key: Invalid value: \"a\": not a valid field selector key"),
            &format!(
                "{path}[0].matchFields[2].operator: Invalid value: \"Gt\": not a valid selector operator"
            ),
        ],
    );

    let invalid = r#"{"matchExpressions":[{"key":"a","operator":"In","values":["a b"]}]}"#;
    check(
        None,
        &nodes(&json_text!((quoted!("{PREFERRED}")): [{"weight": 101, "preference": invalid}])),
        &[&format!(
            "affinity.nodeAffinity.{PREFERRED}[0].weight: Invalid value: 101: must be in the range 1-100"
        )],
    );

    let required = nodes(&json_text!((quoted!("{REQUIRED}")): {"nodeSelectorTerms": [invalid]}));
    check(Some(&required), &required, &[]);
}

#[test]
fn invalid_pod_affinity_is_rejected() {
    let path = format!("affinity.podAntiAffinity.{REQUIRED}[0]");
    let pods = |terms: &str| json_text!({"affinity": {"podAntiAffinity": {(quoted!("{REQUIRED}")): terms}}});

    check(
        None,
        &pods(r#"[{"labelSelector":{"matchLabels":{"a":"a b"}},"namespaces":["A"]}]"#),
        &[
            &format!("{path}.labelSelector.matchLabels: Invalid value: \"a b\": {LABEL}"),
            &format!(
                "{path}.namespace: Invalid value: \"A\": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character"
            ),
            &format!("{path}.topologyKey: Required value: can not be empty"),
            &format!("{path}.topologyKey: Invalid value: \"\": name part must be non-empty"),
            &format!("{path}.topologyKey: Invalid value: \"\": {NAME}"),
        ],
    );

    check(
        None,
        &pods(
            r#"[{"topologyKey":"z","matchLabelKeys":["a","b"],"mismatchLabelKeys":["b"],
            "labelSelector":{"matchLabels":{"a":"1"},"matchExpressions":[{"key":"a","operator":"Exists"},{"key":"b","operator":"Exists"}]}},
            {"topologyKey":"z","matchLabelKeys":["a"]}]"#,
        ),
        &[
            &format!("{path}[0]: Invalid value: \"a\": exists in both matchLabelKeys and labelSelector"),
            &format!(
                "{path}.matchLabelKeys[1]: Invalid value: \"b\": exists in both matchLabelKeys and mismatchLabelKeys"
            ),
            &format!(
                "affinity.podAntiAffinity.{REQUIRED}[1].matchLabelKeys: Forbidden: must not be specified when labelSelector is not set"
            ),
        ],
    );

    let invalid = pods(
        r#"[{"topologyKey":"z","labelSelector":{"matchExpressions":[{"key":"a","operator":"In","values":["a b"]}]}}]"#,
    );
    check(Some(&invalid), &invalid, &[]);
}

#[test]
fn invalid_topology_spread_constraints_are_rejected() {
    let at = |field: &str| format!("topologySpreadConstraints{field}");
    check(
        None,
        r#"{"topologySpreadConstraints":[
            {"maxSkew":0,"whenUnsatisfiable":"Odd","minDomains":0,"nodeTaintsPolicy":"Odd"},
            {"maxSkew":1,"topologyKey":"z","whenUnsatisfiable":"DoNotSchedule"},
            {"maxSkew":2,"topologyKey":"z","whenUnsatisfiable":"DoNotSchedule"}]}"#,
        &[
            &at("[0].maxSkew: Invalid value: 0: must be greater than zero"),
            &at("[0].topologyKey: Required value: can not be empty"),
            &at(
                "[0].whenUnsatisfiable: Unsupported value: \"Odd\": supported values: \"DoNotSchedule\", \"ScheduleAnyway\"",
            ),
            &at("[0].minDomains: Invalid value: 0: must be greater than zero"),
            &at(
                "[0].minDomains: Invalid value: 0: can only use minDomains if whenUnsatisfiable=DoNotSchedule, not Odd",
            ),
            &at("[0].nodeTaintsPolicy: Unsupported value: \"Odd\": supported values: \"Honor\", \"Ignore\""),
            &at("[1].{topologyKey, whenUnsatisfiable}: Duplicate value: \"{z, DoNotSchedule}\""),
        ],
    );
}

#[test]
fn match_label_keys_of_old_constraints_use_old_rules() {
    let constraint = |keys: &str| {
        json_text!({"topologySpreadConstraints": [{
            "maxSkew": 1, "topologyKey": "z", "whenUnsatisfiable": "DoNotSchedule",
            "matchLabelKeys": [quoted!("{keys}")],
            "labelSelector": {
                "matchLabels": {"a": "1"}, "matchExpressions": [{"key": "a", "operator": "Exists"}]
            }
        }]})
    };
    let detail = "exists in both matchLabelKeys and labelSelector";

    check(
        None,
        &constraint("a"),
        &[&format!("topologySpreadConstraints[0][0]: Invalid value: \"a\": {detail}")],
    );
    check(
        Some(&constraint("a")),
        &constraint("a"),
        &[&format!("topologySpreadConstraints[0].matchLabelKeys[0]: Invalid value: \"a\": {detail}")],
    );
}

#[test]
fn invalid_tolerations_are_rejected() {
    check(
        None,
        r#"{"tolerations":[{"operator":"Exists"},{"key":"a b","value":"c d"},{"effect":"NoSchedule","tolerationSeconds":1},
            {"key":"a","operator":"Exists","value":"v","effect":"Odd"},{"key":"a","operator":"Gt"},
            {"key":"a","operator":"Odd"}]}"#,
        &[
            &format!("tolerations[1].key: Invalid value: \"a b\": {NAME}"),
            &format!("tolerations[1].operator: Invalid value: \"c d\": {LABEL}"),
            "tolerations[2].operator: Invalid value: \"\": operator must be Exists when `key` is empty, which means \"match all values and all keys\"",
            "tolerations[2].effect: Invalid value: \"NoSchedule\": effect must be 'NoExecute' when `tolerationSeconds` is set",
            "tolerations[3].operator: Invalid value: \"v\": value must be empty when `operator` is 'Exists'",
            "tolerations[3].effect: Unsupported value: \"Odd\": supported values: \"NoSchedule\", \"PreferNoSchedule\", \"NoExecute\"",
            "tolerations[4].operator: Unsupported value: \"Gt\": supported values: \"Equal\", \"Exists\", \"Lt\", \"Gt\"",
            "tolerations[5].operator: Unsupported value: \"Odd\": supported values: \"Equal\", \"Exists\"",
        ],
    );
}
