//! Errors of CRDs, as kube-apiserver returns them.

use crate::validation::testing::{check_create, check_update, create_errors, create_warnings, update_errors};
use pintle_schema::validation::ValidationContext;
use pintle_testkit::{json_text, quoted};

const KIND: &str = "apiextensions.k8s.io/v1/CustomResourceDefinition";
const SCHEMA: &str = "spec.validation.openAPIV3Schema";
const LABEL: &str = "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic character, and end with an alphanumeric character (e.g. 'my-name',  or 'abc-123', regex used for validation is '[a-z]([-a-z0-9]*[a-z0-9])?')";

/// CRD with these members in its spec.
fn crd(spec: &str) -> String {
    json_text!({
        "metadata": {"name": "tabs.example.com"},
        "spec": {
            "group": "example.com", "scope": "Namespaced", "names": {"plural": "tabs", "kind": "Tab"}, ..spec
        }
    })
}

/// CRD whose only version has these members.
fn version(members: &str) -> String {
    crd(&json_text!("versions": [{"name": "v1", "served": true, "storage": true, ..members}]))
}

fn schema(schema: &str) -> String {
    version(&json_text!("schema": {"openAPIV3Schema": schema}))
}

/// Compares the errors of a schema with `wanted`, which are paths in it and messages.
#[track_caller]
fn check_schema(text: &str, wanted: &[&str]) {
    let errors = create_errors(ValidationContext::default(), KIND, &schema(text));
    let wanted: Vec<String> = wanted.iter().map(|error| format!("{SCHEMA}{error}")).collect();
    assert_eq!(errors, wanted, "{text}");
}

#[test]
fn names_and_group() {
    check_create(KIND, &schema(r#"{"type":"object"}"#), &[]);
    check_create(
        KIND,
        r#"{"metadata":{"name":"x"},"spec":{"group":"","scope":"","names":{"plural":"","kind":""}}}"#,
        &[
            r#"metadata.name: Invalid value: "x": must be spec.names.plural+"."+spec.group"#,
            "spec.group: Required value",
            "spec.scope: Required value",
            "spec.versions: Invalid value: null: must have exactly one version marked as storage version",
            "spec.names.plural: Required value",
            "spec.names.singular: Required value",
            "spec.names.kind: Required value",
            "spec.names.listKind: Required value",
            "status.storedVersions: Invalid value: null: must have at least one stored version",
        ],
    );

    let invalid =
        schema(r#"{"type":"object"}"#).replace(r#""scope":"Namespaced""#, r#""scope":"Foo""#).replace(
            r#""kind":"Tab""#,
            r#""kind":"T b","listKind":"T b","shortNames":["ok","N"],"categories":["a b"]"#,
        );
    check_create(
        KIND,
        &invalid,
        &[
            r#"spec.scope: Unsupported value: "Foo": supported values: "Cluster", "Namespaced""#,
            &format!(r#"spec.names.singular: Invalid value: "t b": {LABEL}"#),
            &format!(
                r#"spec.names.kind: Invalid value: "T b": may have mixed case, but should otherwise match: {LABEL}"#
            ),
            &format!(
                r#"spec.names.listKind: Invalid value: "T b": may have mixed case, but should otherwise match: {LABEL}"#
            ),
            &format!(r#"spec.names.shortNames[1]: Invalid value: "N": {LABEL}"#),
            r#"spec.names.listKind: Invalid value: "T b": kind and listKind may not be the same"#,
            &format!(r#"spec.names.categories[0]: Invalid value: "a b": {LABEL}"#),
        ],
    );
}

#[test]
fn versions_have_schemas_and_one_is_stored() {
    check_create(
        KIND,
        &version(r#""deprecated":false"#),
        &["spec.versions[0].schema.openAPIV3Schema: Required value"],
    );

    let two_versions = r#""versions":[{"name":"v1","served":true,"storage":true},{"name":"v1","served":true,"storage":true}]"#;
    let errors = create_errors(ValidationContext::default(), KIND, &crd(two_versions));
    assert!(errors.iter().any(|error| error.ends_with("must contain unique version names")), "{errors:?}");
    let storage = "must have exactly one version marked as storage version";
    assert!(errors.iter().any(|error| error.ends_with(storage)), "{errors:?}");
}

#[test]
fn columns_subresources_and_selectable_fields() {
    let text = r#""deprecationWarning":"x","schema":{"openAPIV3Schema":{"type":"object","properties":{"spec":{
            "type":"object","properties":{"a":{"type":"string"},"b":{"type":"object"}}}}}},
        "additionalPrinterColumns":[{"name":"","type":"foo","jsonPath":"a","format":"x"},{"name":"b","type":"","jsonPath":""}],
        "subresources":{"scale":{"specReplicasPath":".a","statusReplicasPath":"","labelSelectorPath":"x"}},
        "selectableFields":[{"jsonPath":".spec.a"},{"jsonPath":".spec.a"},{"jsonPath":".spec.b"},
            {"jsonPath":".spec['a']"},{"jsonPath":".metadata.name"},{"jsonPath":"spec"}]"#;
    check_create(
        KIND,
        &version(text),
        &[
            r#"spec.versions[0].deprecationWarning: Invalid value: "x": can only be set for deprecated versions"#,
            r#"spec.subresources.scale.specReplicasPath: Invalid value: ".a": should be a json path under .spec"#,
            "spec.subresources.scale.statusReplicasPath: Required value",
            r#"spec.subresources.scale.labelSelectorPath: Invalid value: "x": must be a simple json path starting with ."#,
            "spec.additionalPrinterColumns[0].name: Required value",
            r#"spec.additionalPrinterColumns[0].type: Invalid value: "foo": must be one of boolean,date,integer,number,string"#,
            r#"spec.additionalPrinterColumns[0].format: Invalid value: "x": must be one of byte,date,date-time,double,float,int32,int64,password"#,
            r#"spec.additionalPrinterColumns[0].JSONPath: Invalid value: "a": must be a simple json path starting with ."#,
            "spec.additionalPrinterColumns[1].type: Required value: must be one of boolean,date,integer,number,string",
            "spec.additionalPrinterColumns[1].JSONPath: Required value",
            r#"spec.selectableFields[1].jsonPath: Duplicate value: ".spec.a""#,
            r#"spec.selectableFields[2].jsonPath: Invalid value: ".spec.b": must point to a field of type string, boolean or integer. Enum string fields and strings with formats are allowed."#,
            r#"spec.selectableFields[3].jsonPath: Invalid value: ".spec['a']": is an invalid path: array notation is not allowed"#,
            r#"spec.selectableFields[4].jsonPath: Invalid value: ".metadata.name": is an invalid path: does not refer to a valid field"#,
            r#"spec.selectableFields[5].jsonPath: Invalid value: "spec": is an invalid path: expected [ or . but got: spec"#,
        ],
    );
}

#[test]
fn versions_with_different_schemas_can_have_the_same_selectable_fields() {
    let versions = |ty: &str| {
        let rest = |ty: &str| {
            json_text!(
                "served": true, "selectableFields": [{"jsonPath": ".a"}],
                "schema": {"openAPIV3Schema": {"type": "object", "properties": {"a": {"type": quoted!("{ty}")}}}}
            )
        };
        crd(&json_text!("versions": [
            {"name": "v1", "storage": true, ..rest("string")}, {"name": "v2", "storage": false, ..rest(ty)}
        ]))
    };

    check_create(KIND, &versions("string"), &[]);
    check_create(KIND, &versions("integer"), &[]);
    check_update(KIND, "", &versions("integer"), &versions("boolean"), &[]);

    let errors = create_errors(ValidationContext::default(), KIND, &versions("object"));
    assert!(errors[0].starts_with("spec.versions[1].selectableFields[0].jsonPath"), "{errors:?}");
}

#[test]
fn conversion_webhooks() {
    let with_conversion = |conversion: &str| {
        schema(r#"{"type":"object"}"#)
            .replace(r#""versions""#, &format!(r#""conversion":{conversion},"versions""#))
    };

    check_create(
        KIND,
        &with_conversion(r#"{"strategy":"Webhook"}"#),
        &[
            "spec.conversion.webhookClientConfig: Required value: required when strategy is set to Webhook",
            "spec.conversion.conversionReviewVersions: Required value",
        ],
    );
    check_create(
        KIND,
        &with_conversion(
            r#"{"strategy":"Webhook","webhook":{"clientConfig":{"url":"http://a","caBundle":"YWJj"},
                "conversionReviewVersions":["v2","v2","A"]}}"#,
        ),
        &[
            r#"spec.conversion.webhookClientConfig.url: Invalid value: "http": 'https' is the only allowed URL scheme; desired format: https://host[/path]"#,
            r#"spec.conversion.conversionReviewVersions[1]: Invalid value: "v2": duplicate version"#,
            &format!(r#"spec.conversion.conversionReviewVersions[2]: Invalid value: "A": {LABEL}"#),
            r#"spec.conversion.conversionReviewVersions: Invalid value: ["v2","v2","A"]: must include at least one of v1, v1beta1"#,
        ],
    );

    let unused = "should not be set when strategy is not set to Webhook";
    check_create(
        KIND,
        &with_conversion(
            r#"{"strategy":"None","webhook":{"clientConfig":{"url":"https://a"},"conversionReviewVersions":["v1"]}}"#,
        ),
        &[
            &format!("spec.conversion.webhookClientConfig: Forbidden: {unused}"),
            &format!("spec.conversion.conversionReviewVersions: Forbidden: {unused}"),
        ],
    );
}

#[test]
fn groups_of_kubernetes_need_approval() {
    let with_annotations = |annotations: &str| {
        schema(r#"{"type":"object"}"#)
            .replace("example.com", "a.k8s.io")
            .replace(r#""metadata":{"#, &format!(r#""metadata":{{"annotations":{annotations},"#))
    };

    let url = r#"{"api-approved.kubernetes.io":"https://github.com/kubernetes/kubernetes/pull/1"}"#;
    check_create(KIND, &with_annotations(url), &[]);
    check_create(KIND, &with_annotations(r#"{"api-approved.kubernetes.io":"unapproved, a test"}"#), &[]);
    let missing = r#"metadata.annotations[api-approved.kubernetes.io]: Required value: protected groups must have approval annotation "api-approved.kubernetes.io", see https://github.com/kubernetes/enhancements/pull/1111"#;
    check_create(KIND, &with_annotations("{}"), &[missing]);
    check_create(
        KIND,
        &with_annotations(r#"{"api-approved.kubernetes.io":"foo"}"#),
        &[
            r#"metadata.annotations[api-approved.kubernetes.io]: Invalid value: "foo": protected groups must have approval annotation "api-approved.kubernetes.io" with either a URL or a reason starting with "unapproved", see https://github.com/kubernetes/enhancements/pull/1111"#,
        ],
    );

    check_update(KIND, "", &with_annotations("{}"), &with_annotations("{}"), &[]);
    check_update(KIND, "", &with_annotations(url), &with_annotations("{}"), &[missing]);
}

#[test]
fn root_of_a_schema() {
    check_schema(
        r#"{"type":"string","nullable":true,"additionalProperties":{"type":"string"}}"#,
        &[
            ".nullable: Forbidden: nullable cannot be true at the root",
            ".additionalProperties: Forbidden: must not be used at the root",
            r#".type: Invalid value: "string": must be object at the root"#,
        ],
    );
    check_schema(
        r#"{"type":"object","properties":{"metadata":{"type":"object","properties":{"name":{"type":"string"}}}}}"#,
        &[],
    );
    check_schema(
        r#"{"type":"object","properties":{"metadata":{"type":"object","description":"x"}}}"#,
        &[
            ".properties[metadata]: Forbidden: must not specify anything other than name and generateName, but metadata is implicitly specified",
        ],
    );

    let with_status = schema(r#"{"type":"object","oneOf":[{"required":["a"]}]}"#)
        .replace(r#""storage":true,"#, r#""storage":true,"subresources":{"status":{}},"#);
    let errors = create_errors(ValidationContext::default(), KIND, &with_status);
    let start = format!(
        r#"{SCHEMA}: Invalid value: {{"ID":"","Schema":"","Ref":null,"Description":"","Type":"object""#
    );
    assert!(errors[0].starts_with(&start), "{errors:?}");
    assert!(errors[0].contains(": only [Description Type Format "), "{errors:?}");
}

#[test]
fn schemas_must_be_structural() {
    check_schema(
        r#"{"type":"object","properties":{"a":{},"b":{"type":"array"},"c":{"type":"string","pattern":"("},
            "d":{"type":"object","anyOf":[{"properties":{"q":{"type":"string","description":"x"}}}]}},
            "allOf":[{"properties":{"z":{"minimum":1},"metadata":{}},"nullable":true,"x-kubernetes-int-or-string":true}]}"#,
        &[
            ".allOf[0].nullable: Forbidden: must be false to be structural",
            ".allOf[0].properties[metadata]: Forbidden: must not be specified in a nested context",
            ".allOf[0].x-kubernetes-int-or-string: Forbidden: must be false to be structural",
            ".properties[a].type: Required value: must not be empty for specified object fields",
            ".properties[b].items: Required value: must be specified",
            r#".properties[c].pattern: Invalid value: "(": must be a valid regular expression, but isn't: error parsing regexp: missing closing ): `(`"#,
            ".properties[d].anyOf[0].properties[q].description: Forbidden: must be empty to be structural",
            ".properties[d].anyOf[0].properties[q].type: Forbidden: must be empty to be structural",
            &format!(
                ".properties[metadata]: Required value: because it is defined in {SCHEMA}.allOf[0].properties[metadata]"
            ),
            &format!(
                ".properties[z]: Required value: because it is defined in {SCHEMA}.allOf[0].properties[z]"
            ),
        ],
    );
    check_schema(
        r#"{"type":"object","properties":{"a":{"x-kubernetes-int-or-string":true,
            "anyOf":[{"type":"integer"},{"type":"string"}]},"b":{"x-kubernetes-int-or-string":true,
            "allOf":[{"anyOf":[{"type":"integer"},{"type":"string"}]},{"maxLength":3}]}}}"#,
        &[],
    );
}

#[test]
fn unsupported_keywords() {
    check_schema(
        r#"{"type":"object","properties":{"a":{"type":"text"},"b":{}}}"#,
        &[
            ".properties[b].type: Required value: must not be empty for specified object fields",
            r#".properties[a].type: Unsupported value: "text": supported values: "array", "boolean", "integer", "number", "object", "string""#,
        ],
    );
    check_schema(
        r#"{"type":"object","dependencies":{}}"#,
        &[".dependencies: Forbidden: dependencies is not supported"],
    );
    check_schema(r#"{"type":"object","$ref":""}"#, &[".$ref: Forbidden: $ref is not supported"]);
    check_schema(
        r##"{"type":"object","properties":{"a":{"type":"foo"},"b":{"type":"string","uniqueItems":true},"c":{"$ref":"#/a"},
            "d":{"type":"object","additionalProperties":{"type":"string"},"properties":{"a":{"type":"string"}}}}}"##,
        &[
            r#".properties[a].type: Unsupported value: "foo": supported values: "array", "boolean", "integer", "number", "object", "string""#,
            ".properties[b].uniqueItems: Forbidden: uniqueItems cannot be set to true since the runtime complexity becomes quadratic",
            ".properties[c].$ref: Forbidden: $ref is not supported",
            ".properties[d].additionalProperties: Forbidden: additionalProperties and properties are mutual exclusive",
        ],
    );
}

#[test]
fn defaults_must_be_valid() {
    let object = r#""type":"object","x-kubernetes-embedded-resource":true"#;
    check_schema(
        &json_text!({
            "type": "object",
            "properties": {
                "a": {"type": "integer", "default": "x"}, "b": {"type": "object", "default": {"z": 1}},
                "c": {..object, "x-kubernetes-preserve-unknown-fields": true, "default": {"kind": "a"}},
                "metadata": {"type": "object", "default": {}}
            }
        }),
        &[
            r#".properties[a].default: Invalid value: "string":  in body must be of type integer: "string""#,
            r#".properties[b].default: Invalid value: {"z":1}: must not have unknown fields"#,
            ".properties[c].default.apiVersion: Required value",
            ".properties[metadata].default: Forbidden: must not be set in top-level metadata",
        ],
    );
    check_schema(
        &json_text!({
            "type": "object",
            "properties": {"c": {
                ..object,
                "properties": {"metadata": {
                    "type": "object",
                    "properties": {
                        "generation": {"type": "string", "default": "x"},
                        "name": {"type": "string", "default": "a"}
                    }
                }}
            }}
        }),
        &[
            r#".properties[c].properties[metadata].properties[generation].default: Invalid value: "x": must result in valid metadata: metadata: Invalid value: {"generation":"x"}: json: cannot unmarshal string into Go struct field ObjectMeta.generation of type int64"#,
        ],
    );
}

#[test]
fn topology_of_lists_and_maps() {
    check_schema(
        r#"{"type":"object","properties":{
            "a":{"type":"array","items":{"type":"object"},"x-kubernetes-list-type":"set"},
            "b":{"type":"array","items":{"type":"object","properties":{"n":{"type":"string"}}},"x-kubernetes-list-type":"map",
                "x-kubernetes-list-map-keys":["n","x"]},
            "c":{"type":"array","items":{"type":"string"},"x-kubernetes-list-type":"map"},
            "d":{"type":"string","x-kubernetes-list-type":"set","x-kubernetes-map-type":"foo"},
            "e":{"type":"array","items":{"type":"string","nullable":true},"x-kubernetes-list-type":"set",
                "x-kubernetes-list-map-keys":["a"]}}}"#,
        &[
            ".properties[a].items.x-kubernetes-map-type: Invalid value: null: must be atomic as item of a list with x-kubernetes-list-type=set",
            r#".properties[b].x-kubernetes-list-map-keys: Invalid value: ["n","x"]: entries must all be names of item properties"#,
            ".properties[b].items.properties[n].default: Required value: this property is in x-kubernetes-list-map-keys, so it must have a default or be a required property",
            ".properties[c].x-kubernetes-list-map-keys: Required value: must not be empty if x-kubernetes-list-type is map",
            r#".properties[c].items.type: Invalid value: "string": must be object if parent array's x-kubernetes-list-type is map"#,
            r#".properties[d].type: Invalid value: "string": must be object if x-kubernetes-map-type is specified"#,
            r#".properties[d].x-kubernetes-map-type: Unsupported value: "foo": supported values: "atomic", "granular""#,
            r#".properties[d].type: Invalid value: "string": must be array if x-kubernetes-list-type is specified"#,
            r#".properties[e].x-kubernetes-list-type: Invalid value: "set": must be map if x-kubernetes-list-map-keys is non-empty"#,
            ".properties[e].items.nullable: Forbidden: cannot be nullable when x-kubernetes-list-type is set",
        ],
    );
}

#[test]
fn rules_without_their_expressions() {
    check_schema(
        r#"{"type":"object","properties":{"a":{"type":"string"},"m":{"type":"object","additionalProperties":{"type":"string"}}},
            "x-kubernetes-validations":[{"rule":" "},{"rule":"self.a == 'a'\n&& true"},{"rule":"self.a == 'a'","message":" "},
            {"rule":"self.a=='b'","message":"a\nb","fieldPath":".b","reason":"Nope"},
            {"rule":"true","fieldPath":".m['x.y']","messageExpression":" "}]}"#,
        &[
            ".x-kubernetes-validations[0].rule: Required value: rule is not specified",
            ".x-kubernetes-validations[1].message: Required value: message must be specified if rule contains line breaks",
            r#".x-kubernetes-validations[2].message: Invalid value: " ": must be non-empty if specified"#,
            r#".x-kubernetes-validations[3].message: Invalid value: "a\nb": must not contain line breaks"#,
            r#".x-kubernetes-validations[3].reason: Unsupported value: "Nope": supported values: "FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired""#,
            r#".x-kubernetes-validations[3].fieldPath: Invalid value: ".b": must be a valid path"#,
            ".x-kubernetes-validations[4].messageExpression: Required value: messageExpression must be non-empty if specified",
        ],
    );
}

#[test]
fn rules_in_metadata_have_the_type_that_rules_above_see() {
    let root = |rules: &str| {
        schema(&json_text!({
            "type": "object", ..rules,
            "properties": {"metadata": {
                "type": "object",
                "properties": {"name": {
                    "type": "string", "maxLength": 40,
                    "x-kubernetes-validations": [{"rule": "self.contains(self)"}]
                }}
            }}
        }))
    };

    check_create(KIND, &root(""), &[]);

    let with_rule = root(r#""x-kubernetes-validations":[{"rule":"true"}],"#);
    let errors = create_errors(ValidationContext::default(), KIND, &with_rule);
    assert!(errors[0].contains("estimated rule cost exceeds budget"), "{errors:?}");
}

/// Errors of rules that came after the first CRDs.
#[test]
fn update_keeps_errors_of_old_schema() {
    let set = r#"{"type":"object","properties":{"a":{"type":"array","items":{"type":"object"},"x-kubernetes-list-type":"set"}}}"#;
    let extended = set.replacen(r#""a":"#, r#""b":{"type":"string"},"a":"#, 1);

    assert_eq!(create_errors(ValidationContext::default(), KIND, &schema(set)).len(), 1);
    check_update(KIND, "", &schema(set), &schema(&extended), &[]);
    check_update(
        KIND,
        "",
        &schema(r#"{"type":"object"}"#),
        &schema(set),
        &[&format!(
            "{SCHEMA}.properties[a].items.x-kubernetes-map-type: Invalid value: null: must be atomic as item of a list with x-kubernetes-list-type=set"
        )],
    );
}

#[test]
fn update_keeps_a_schema_that_only_an_earlier_release_accepted() {
    for property in
        [r#"{"type":"string","$ref":""}"#, r#"{"type":"string","format":"uri","default":"http://a:1:2/"}"#]
    {
        let old = schema(&json_text!({"type": "object", "properties": {"a": property}}));
        let with_short_name = old.replace(r#""kind":"Tab""#, r#""kind":"Tab","shortNames":["t"]"#);
        assert_ne!(with_short_name, old);
        check_update(KIND, "", &old, &with_short_name, &[]);

        let changed = schema(&json_text!({"type": "object", "properties": {"b": property}}));
        assert_eq!(update_errors(KIND, &old, &changed).len(), 1);
    }
}

#[test]
fn established_crd_keeps_scope_and_kind() {
    let old = schema(r#"{"type":"object"}"#);
    let changed = |from: &str, to: &str| schema(r#"{"type":"object"}"#).replace(from, to);

    assert_eq!(update_errors(KIND, &old, &changed("Namespaced", "Cluster")), [""; 0]);
    let group = changed(r#""group":"example.com""#, r#""group":"a.com""#);
    assert_eq!(
        update_errors(KIND, &old, &group),
        [r#"spec.group: Invalid value: "a.com": field is immutable"#]
    );
}

#[test]
fn warns_about_unknown_formats() {
    let text = r#"{"type":"object","properties":{"a":{"type":"string","format":"int32"},"b":{"type":"integer","format":"int32"},
        "c":{"type":"string","format":"date-time"},"d":{"type":"string","format":"int32"}}}"#;
    assert_eq!(create_warnings(KIND, &schema(text)), [r#"unrecognized format "int32""#]);
}
