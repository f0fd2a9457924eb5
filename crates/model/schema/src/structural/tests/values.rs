//! Errors of new objects.

use super::{check, compile, errors, json};
use crate::structural::{Scope, Structural};
use pintle_testkit::{json_text, quoted};

#[test]
fn types() {
    check(
        r#""a":{"type":"string"},"b":{"type":"integer"},"c":{"type":"number"},"d":{"type":"boolean"},
            "e":{"type":"array","items":{"type":"string"}},"f":{"type":"object"}"#,
        r#"{"a":1,"b":"x","c":true,"d":0,"e":{},"f":[]}"#,
        &[
            r#"a: Invalid value: "integer": a in body must be of type string: "integer""#,
            r#"b: Invalid value: "string": b in body must be of type integer: "string""#,
            r#"c: Invalid value: "boolean": c in body must be of type number: "boolean""#,
            r#"d: Invalid value: "integer": d in body must be of type boolean: "integer""#,
            r#"e: Invalid value: "object": e in body must be of type array: "object""#,
            r#"f: Invalid value: "array": f in body must be of type object: "array""#,
        ],
    );

    check(r#""a":{"type":"integer"},"b":{"type":"number"}"#, r#"{"a":2.0,"b":3}"#, &[]);
}

#[test]
fn integer_or_text() {
    check(
        r#""a":{"x-kubernetes-int-or-string":true},"b":{"x-kubernetes-int-or-string":true},
            "c":{"x-kubernetes-int-or-string":true,"anyOf":[{"type":"integer"},{"type":"string"}],"pattern":"^a$"}"#,
        r#"{"a":"50%","b":1.5,"c":"b"}"#,
        &[
            r#"b: Invalid value: "number": b in body must be of type integer,string: "number""#,
            r#"c: Invalid value: "b": c in body should match '^a$'"#,
        ],
    );
}

#[test]
fn nulls() {
    check(
        r#""a":{"type":"string"},"b":{"type":"string","nullable":true},"c":{"type":"array","items":{"type":"string"}},
            "d":{"type":"string","nullable":true,"enum":["a"]}"#,
        r#"{"b":null,"c":[null],"d":null}"#,
        &[
            r#"c[0]: Invalid value: "null": c[0] in body must be of type string: "null""#,
            r#"d: Unsupported value: null: supported values: "a""#,
        ],
    );
}

#[test]
fn numbers() {
    check(
        r#""a":{"type":"integer","minimum":1,"maximum":5},
            "b":{"type":"number","minimum":0.5,"exclusiveMinimum":true,"maximum":2e6,"exclusiveMaximum":true},
            "c":{"type":"integer","multipleOf":3},"d":{"type":"integer","format":"int32"},
            "e":{"type":"number","format":"float"},"f":{"type":"number","maximum":1000000.5}"#,
        r#"{"a":6,"b":0.5,"c":4,"d":3000000000,"e":1e39,"f":3e7}"#,
        &[
            "a: Invalid value: 6: a in body should be less than or equal to 5",
            "b: Invalid value: 0.5: b in body should be greater than 0.5",
            "c: Invalid value: 4: c in body should be a multiple of 3",
            r#"<nil>: Invalid value: "": Checked value must be of type integer with format int32 in d"#,
            r#"<nil>: Invalid value: "": Checked value must be of type number with format float in e"#,
            "f: Invalid value: 3e+07: f in body should be less than or equal to 1.0000005e+06",
        ],
    );

    check(
        r#""a":{"type":"integer","maximum":1.5}"#,
        r#"{"a":2}"#,
        &[
            r#"<nil>: Invalid value: "": Maximum boundary value must be of type integer (default format) in a"#,
            "a: Invalid value: 2: a in body should be less than or equal to 1.5",
        ],
    );
}

#[test]
fn texts() {
    check(
        r#""a":{"type":"string","maxLength":2},"b":{"type":"string","minLength":2,"pattern":"^x"},
            "c":{"type":"string","pattern":"^x$"},"d":{"type":"string","format":"ipv4"},
            "e":{"type":"string","format":"unknown"},"f":{"type":"string","maxLength":1}"#,
        r#"{"a":"äöü","b":"ä","c":"y","d":"::1","e":"1","f":"xy"}"#,
        &[
            "a: Too long: may not be more than 2 bytes",
            r#"b: Invalid value: "ä": b in body should be at least 2 chars long"#,
            r#"c: Invalid value: "y": c in body should match '^x$'"#,
            r#"d: Invalid value: "::1": d in body must be of type ipv4: "::1""#,
            "f: Too long: may not be more than 1 byte",
        ],
    );
}

#[test]
fn enums() {
    check(
        r#""a":{"type":"string","enum":["b","a"]},"b":{"type":"integer","enum":[1,2]},
            "c":{"type":"number","enum":[1]}"#,
        r#"{"a":"c","b":3,"c":1.0}"#,
        &[
            r#"a: Unsupported value: "c": supported values: "b", "a""#,
            r#"b: Unsupported value: 3: supported values: "1", "2""#,
        ],
    );
}

#[test]
fn sizes_and_members() {
    check(
        r#""a":{"type":"array","items":{"type":"integer"},"minItems":2},
            "b":{"type":"array","items":{"type":"integer"},"maxItems":1},"c":{"type":"object","minProperties":1},
            "d":{"type":"object","maxProperties":1,"additionalProperties":{"type":"string"}},
            "e":{"type":"object","required":["x","y"]},"f":{"type":"object","additionalProperties":false}"#,
        r#"{"a":["x"],"b":[1,2],"c":{},"d":{"k":1,"l":"x"},"e":{"y":1},"f":{"k":1}}"#,
        &[
            r#"a[0]: Invalid value: "string": a[0] in body must be of type integer: "string""#,
            "a: Invalid value: 1: a in body should have at least 2 items",
            "b: Too many: 2: must have at most 1 item",
            "c: Invalid value: 0: c in body should have at least 1 properties",
            "d: Too many: 2: must have at most 1 item",
            r#"d.k: Invalid value: "integer": d.k in body must be of type string: "integer""#,
            "e.x: Required value",
            r#"f: Invalid value: "k": f.k in body is a forbidden property"#,
        ],
    );

    let schema = compile(r#"{"type":"object","maxProperties":1,"required":["spec"]}"#);
    assert_eq!(
        errors(&schema, &json(r#"{"a":1,"b":1}"#), None, Scope::Object),
        ["<nil>: Too many: 2: must have at most 1 item", "spec: Required value"]
    );
}

#[test]
fn alternatives() {
    let error_without_path = |text: &str| format!(r#"<nil>: Invalid value: "": {text}"#);
    check(
        r#""a":{"type":"integer","allOf":[{"minimum":1},{"maximum":3}]},
            "b":{"type":"integer","allOf":[{"minimum":9}]}"#,
        r#"{"a":4,"b":1}"#,
        &[
            "a: Invalid value: 4: a in body should be less than or equal to 3",
            &error_without_path(r#""a" must validate all the schemas (allOf)"#),
            "b: Invalid value: 1: b in body should be greater than or equal to 9",
            &error_without_path(r#""b" must validate all the schemas (allOf). None validated"#),
        ],
    );

    let one_required = |keyword: &str| {
        json_text!("a": {
            "type": "object", "properties": {"x": {"type": "string"}, "y": {"type": "string"}},
            (quoted!("{keyword}")): [{"required": ["x"]}, {"required": ["y"]}]
        })
    };
    check(
        &one_required("anyOf"),
        r#"{"a":{}}"#,
        &[&error_without_path(r#""a" must validate at least one schema (anyOf)"#), "a.x: Required value"],
    );

    check(&one_required("oneOf"), r#"{"a":{"y":"1"}}"#, &[]);
    check(
        &one_required("oneOf"),
        r#"{"a":{"x":"1","y":"2"}}"#,
        &[&error_without_path(
            r#""a" must validate one and only one schema (oneOf). Found 2 valid alternatives"#,
        )],
    );

    check(
        r#""a":{"type":"string","not":{"enum":["x"]}}"#,
        r#"{"a":"x"}"#,
        &[&error_without_path(r#""a" must not validate the schema (not)"#)],
    );
}

/// The alternative of which most checks apply is the one that the client probably meant.
#[test]
fn errors_of_best_alternative_are_returned() {
    check(
        r#""a":{"type":"string","oneOf":[{"pattern":"^a"},{"format":"ipv4","pattern":"1"}]}"#,
        r#"{"a":"b"}"#,
        &[
            r#"<nil>: Invalid value: "": "a" must validate one and only one schema (oneOf). Found none valid"#,
            r#"a: Invalid value: "b": a in body should match '1'"#,
            r#"a: Invalid value: "b": a in body must be of type ipv4: "b""#,
        ],
    );
}

#[test]
fn duplicates_in_sets_and_maps() {
    let item = r#"{"type":"object","properties":{"n":{"type":"string"},"v":{"type":"integer"}}}"#;
    check(
        &json_text!(
            "a": {"type": "array", "items": {"type": "string"}, "x-kubernetes-list-type": "set"},
            "b": {
                "type": "object",
                "additionalProperties": {
                    "type": "array", "x-kubernetes-list-type": "set",
                    "items": {"type": "object", "x-kubernetes-map-type": "atomic"}
                }
            },
            "c": {
                "type": "array", "items": item, "x-kubernetes-list-type": "map",
                "x-kubernetes-list-map-keys": ["n"]
            },
            "d": {
                "type": "array", "items": item, "x-kubernetes-list-type": "map",
                "x-kubernetes-list-map-keys": ["n", "v"]
            }
        ),
        r#"{"a":["x","y","x","x"],"b":{"k":[{"p":1,"q":2},{"q":2,"p":1}]},
            "c":[{"n":"x"},{"v":1},{"n":"x","v":2},{"v":2}],"d":[{"n":"x","v":1},{"n":"x","v":2},{"n":"x","v":1}]}"#,
        &[
            r#"a[2]: Duplicate value: "x""#,
            r#"b[k][1]: Duplicate value: {"q":2,"p":1}"#,
            r#"c[2]: Duplicate value: {"n":"x"}"#,
            "c[3]: Duplicate value: {}",
            r#"d[2]: Duplicate value: {"n":"x","v":1}"#,
        ],
    );
}

#[test]
fn embedded_objects() {
    let schema = r#""r":{"type":"object","x-kubernetes-embedded-resource":true,
        "x-kubernetes-preserve-unknown-fields":true}"#;
    check(schema, r#"{"r":{"apiVersion":"a/v1","kind":"A","metadata":{}}}"#, &[]);
    check(
        schema,
        r#"{"r":{"kind":""}}"#,
        &["r.apiVersion: Required value", r#"r.kind: Invalid value: "": must not be empty"#],
    );
    check(
        schema,
        r#"{"r":{"apiVersion":"a/b/c","kind":1,"metadata":{"name":"a/b","generation":-1}}}"#,
        &[
            r#"r.apiVersion: Invalid value: "a/b/c": unexpected GroupVersion string: a/b/c"#,
            "r.kind: Invalid value: 1: must be a string",
            r#"r.metadata.name: Invalid value: "a/b": may not contain '/'"#,
            "r.metadata.generation: Invalid value: -1: must be greater than or equal to 0",
        ],
    );
}

#[test]
fn unsupported_keywords_do_not_compile() {
    for (schema, error) in [
        (r##"{"properties":{"a":{"$ref":"#/a"}}}"##, "OpenAPIV3Schema '$ref' is not supported"),
        (r#"{"allOf":[{"definitions":{"a":{}}}]}"#, "OpenAPIV3Schema 'definitions' is not supported"),
        (r#"{"items":[{}]}"#, "OpenAPIV3Schema 'items' must be a schema, but is an array"),
        (
            r#"{"x-kubernetes-preserve-unknown-fields":false}"#,
            "internal error: 'x-kubernetes-preserve-unknown-fields' must be true or undefined",
        ),
        (r#"{"type":"null"}"#, r#"type "null" is not supported"#),
    ] {
        assert_eq!(Structural::compile(&json(schema)).unwrap_err(), error);
    }
}
