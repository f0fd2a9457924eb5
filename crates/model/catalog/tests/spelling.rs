//! Tests of values whose JSON text matters: zero times, quantities given as numbers, floats without fraction, raw data.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use pintle_catalog::catalog;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{GroupVersionKind, Value};
use pintle_schema::{Struct, decode, protobuf};
use pintle_testkit::{json_text, quoted};
use std::sync::Arc;

fn schema(group: &str, version: &str, kind: &str) -> &'static Arc<Struct> {
    catalog().kind(&GroupVersionKind::new(group, version, kind)).expect("a kind that is served")
}

fn spec_of(ty: &Struct, spec: &str) -> String {
    let object = decode::json(json_text!({"spec": spec}).as_bytes(), ty).unwrap().value;
    String::from_utf8(to_json(&object["spec"])).unwrap()
}

#[test]
fn errors_name_embedded_structs() {
    let pod = schema("", "v1", "Pod");
    let error =
        decode::json(br#"{"spec":{"volumes":[{"configMap":{"name":1}}]}}"#, pod).unwrap_err().to_string();

    let path = "ConfigMapVolumeSource.spec.volumes.VolumeSource.configMap.LocalObjectReference.name";
    assert!(error.contains(path), "{error}");
}

#[test]
fn bytes_may_be_a_list_of_small_numbers_only() {
    let secret = schema("", "v1", "Secret");
    let decode_data = |list: &str| decode::json(json_text!({"data": {"a": list}}).as_bytes(), secret);

    assert_eq!(decode_data("[97]").unwrap().value["data"]["a"].as_str(), Some("YQ=="));
    assert!(decode_data(r#"["a"]"#).is_err());
    assert!(decode_data("[256]").is_err());
}

#[test]
fn negative_zero_is_a_port_unless_it_has_a_fraction() {
    let service = schema("", "v1", "Service");
    let decode_port = |port: &str| {
        decode::json(json_text!({"spec": {"ports": [{"targetPort": port}]}}).as_bytes(), service)
    };

    assert_eq!(decode_port("-0").unwrap().value, decode_port("0").unwrap().value);
    assert!(decode_port("-0.0").is_err());
}

#[test]
fn zero_time_is_null() {
    let lease = schema("coordination.k8s.io", "v1", "Lease");
    let sent = br#"{"spec":{"acquireTime":null,"renewTime":"0001-01-01T00:00:00.000000Z"}}"#;
    let object = decode::json(sent, lease).unwrap().value;
    let printed = parse(br#"{"renewTime":null}"#).unwrap();

    assert_eq!(object["spec"], printed);
    assert_eq!(decode::changed(object.clone(), lease).unwrap().value["spec"], printed);

    let stored = protobuf::encode(lease, &object).unwrap();
    assert_eq!(protobuf::decode(lease, &stored).unwrap()["spec"], printed);

    // Clients send it back as null, which is a nil pointer.
    assert_eq!(decode::value(object, lease).unwrap().value["spec"], Value::map());
}

#[test]
fn numeric_quantities_keep_their_digits() {
    let quota = schema("", "v1", "ResourceQuota");
    for (sent, printed) in [
        ("1e3", "1e3"),
        ("\"1e3\"", "1e3"),
        ("1000", "1k"),
        ("1.0", "1"),
        ("0.1", "100m"),
        ("\" 1.5Gi \"", "1536Mi"),
        ("12345678901234567890123", "12345678901234567890123"),
    ] {
        let spec = spec_of(quota, &json_text!({"hard": {"cpu": sent}}));
        assert_eq!(spec, json_text!({"hard": {"cpu": quoted!("{printed}")}}), "{sent}");
    }
}

#[test]
fn integral_floats_are_integers_only_in_strategic_merge_patches() {
    let budget = schema("policy", "v1", "PodDisruptionBudget");
    let document = || parse(br#"{"spec":{"minAvailable":1.0}}"#).unwrap();
    let patched = decode::unstructured(document(), budget).unwrap().value;
    assert_eq!(patched["spec"]["minAvailable"], Value::Int(1));
    assert!(decode::value(document(), budget).is_err());
    assert!(decode::unstructured(parse(br#"{"spec":{"minAvailable":1.5}}"#).unwrap(), budget).is_err());
}

#[test]
fn raw_data_keeps_its_text() {
    let revision = schema("apps", "v1", "ControllerRevision");
    let data = r#"{"b":{"v":1.0,"w":[-0,1e3,0.10,true,null,{}]},"a":12345678901234567890123,"t":"\u00e9\"}","n":7,"f":2.5}"#;
    let object = decode::json([r#"{"data": "#, data, " }"].concat().as_bytes(), revision).unwrap().value;
    assert_eq!(String::from_utf8(to_json(&object["data"])).unwrap(), data);

    let stored = protobuf::encode(revision, &object).unwrap();
    let read = protobuf::decode(revision, &stored).unwrap();
    assert_eq!(String::from_utf8(to_json(&read["data"])).unwrap(), data);

    for (sent, value) in
        [("[ ]", "[]"), ("{ }", "{}"), ("[[1],[ 2 , 3 ]]", "[[1],[2,3]]"), ("\"x\"", "\"x\"")]
    {
        let object = decode::json(json_text!({"data": sent}).as_bytes(), revision).unwrap().value;
        assert_eq!(String::from_utf8(to_json(&object["data"])).unwrap(), value);
    }
}

#[test]
fn lone_surrogates_are_replaced() {
    let map = schema("", "v1", "ConfigMap");
    let object = decode::json(br#"{"data":{"a":"x\ud83d"}}"#, map).unwrap().value;
    assert_eq!(object["data"]["a"].as_str(), Some("x\u{fffd}"));
}

#[test]
fn errors_have_numbers_as_they_were_sent() {
    let deployment = schema("apps", "v1", "Deployment");
    let error = |spec: &str| decode::json(json_text!({"spec": spec}).as_bytes(), deployment).unwrap_err();

    for number in ["3.0", "1e2", "-0.0", "1e400", "2147483648", "99999999999999999999"] {
        let wanted = format!(
            "json: cannot unmarshal number {number} into Go struct field DeploymentSpec.spec.replicas of type int32"
        );
        assert_eq!(error(&[r#"{"replicas": "#, number, " }"].concat()).to_string(), wanted);
    }

    let surge = error(r#"{"strategy":{"rollingUpdate":{"maxSurge":1.0}}}"#).to_string();
    assert!(surge.contains("number 1.0 into"), "{surge}");
}

#[test]
fn zero_time_of_an_event_counts_as_set() {
    let event = schema("", "v1", "Event");
    let object = decode::json(br#"{"eventTime":"0001-01-01T00:00:00.000000Z"}"#, event).unwrap().value;
    assert!(!decode::changed(object, event).unwrap().value["eventTime"].is_null());
}
