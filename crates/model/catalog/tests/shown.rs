//! Tests of the paths and values in errors, which are printed like kube-apiserver's unversioned types.

use pintle_catalog::catalog;
use pintle_meta::value::parse;
use pintle_schema::validation::FieldValue;

#[track_caller]
fn check(ty: &str, object: &str, print: impl Fn(&FieldValue<'_>) -> String, expected: &str) {
    let ty = catalog().definition(ty).expect(ty);
    let object = parse(object.as_bytes()).expect(object);
    assert_eq!(print(&FieldValue::root(&object, ty)), expected);
}

#[test]
fn structs_print_all_fields_with_go_names() {
    check(
        "io.k8s.api.apps.v1.Deployment",
        r#"{"spec":{"strategy":{"type":"Odd"},"selector":{"matchLabels":{"a":"b"}}}}"#,
        |object| {
            format!(
                "{}; {}",
                object.get("spec.strategy").invalid("x"),
                object.get("spec").get("selector").invalid("y")
            )
        },
        r#"spec.strategy: Invalid value: {"Type":"Odd","RollingUpdate":null}: x; spec.selector: Invalid value: {"matchLabels":{"a":"b"}}: y"#,
    );
}

#[test]
fn embedded_structs_print_inline() {
    check(
        "io.k8s.api.core.v1.PodTemplate",
        r#"{"template":{"metadata":{"labels":{"a":"b"}},"spec":{"volumes":[{"name":"v","emptyDir":{}}]}}}"#,
        |object| {
            let volumes = object.get("template.spec.volumes");
            volumes.item(0).duplicate().to_string().split(',').take(3).collect::<Vec<_>>().join(",")
        },
        r#"template.spec.volumes[0]: Duplicate value: {"Name":"v","HostPath":null,"EmptyDir":{"Medium":"""#,
    );
    check(
        "io.k8s.api.core.v1.PodTemplate",
        r#"{"template":{"metadata":{"labels":{"a":"b"}},"spec":{}}}"#,
        |object| {
            object.get("template").invalid("").to_string().split(',').take(2).collect::<Vec<_>>().join(",")
        },
        r#"template: Invalid value: {"labels":{"a":"b"},"Spec":{"Volumes":null"#,
    );
}

#[test]
fn unset_fields_print_as_zero_or_null() {
    check(
        "io.k8s.api.core.v1.PodSpec",
        r#"{"tolerations":[{}]}"#,
        |spec| {
            let tolerations = spec.get("tolerations");
            let toleration = tolerations.item(0);
            ["operator", "tolerationSeconds"].map(|name| toleration.get(name).invalid("").body()).join("; ")
        },
        r#"Invalid value: ""; Invalid value: null"#,
    );
}

#[test]
fn map_keys_are_in_brackets() {
    check(
        "io.k8s.api.core.v1.ConfigMap",
        r#"{"data":{"a":"b"}}"#,
        |object| object.get("data").entries().map(|(_, value)| value.required("").to_string()).collect(),
        "data[a]: Required value",
    );
}

#[test]
#[cfg(debug_assertions)]
#[should_panic(expected = r#"has no field "spec.replica""#)]
fn misspelt_field_path_panics() {
    let check_path = |object: &FieldValue<'_>| object.get("spec.replica").path();
    check("io.k8s.api.apps.v1.Deployment", "{}", check_path, "");
}
