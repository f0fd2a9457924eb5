//! Parsing: indentation, folding, aliases, merge keys, documents, encodings, and the types of scalars.

use super::{json, parse};

#[test]
fn parses_nested_collections() {
    for (text, value) in [
        ("", "null"),
        ("# nothing\n", "null"),
        ("---\n", "null"),
        ("a: 1\nb:\n  c: 2\n", r#"{"a":1,"b":{"c":2}}"#),
        ("b: 1\na: 2\n", r#"{"a":2,"b":1}"#),
        ("a:\n- 1\n- 2\nb: 3", r#"{"a":[1,2],"b":3}"#),
        ("a:\n  - 1\n  -\n  - b: 2\n    c: 3\n", r#"{"a":[1,null,{"b":2,"c":3}]}"#),
        ("- - 1\n  - 2\n- 3", "[[1,2],3]"),
        ("a:\nb:\n", r#"{"a":null,"b":null}"#),
        ("{a: 1, b: [x, z], c}", r#"{"a":1,"b":["x","z"],"c":null}"#),
        ("[a: 1, {b: 2,}, ]", r#"[{"a":1},{"b":2}]"#),
        ("[? a : b, c]", r#"[{"a":"b"},"c"]"#),
        ("{? a, ? b : c}", r#"{"a":null,"b":"c"}"#),
        ("{\"a\":1,\"b\":{}}", r#"{"a":1,"b":{}}"#),
        ("{\n\t\"a\": [\n\t\t1\n\t]\n}", r#"{"a":[1]}"#),
        ("a: b # c\nd: e#f", r#"{"a":"b","d":"e#f"}"#),
        ("url: http://x:80/y", r#"{"url":"http://x:80/y"}"#),
        ("a:\tb", r#"{"a":"b"}"#),
        ("a: 1\n  - b", r#"{"a":"1 - b"}"#),
        ("!a[b", r#""""#),
        ("-1", "-1"),
        ("- -1\n- -a", r#"[-1,"-a"]"#),
        ("a: !x [1]\nb: &y {c: 2}", r#"{"a":[1],"b":{"c":2}}"#),
    ] {
        assert_eq!(json(text), value, "{text:?}");
    }
}

#[test]
fn parses_folded_and_literal_text() {
    for (text, value) in [
        ("a: b\n  c\n\n  d\n", r#"{"a":"b c\nd"}"#),
        ("a: 'b\n  c''d\n\n\n  e'", r#"{"a":"b c'd\n\ne"}"#),
        ("\"a  b \\\n  c\\td\"", r#""a  b c\td""#),
        ("\"\\x41\\u00e9\\U0001F600\\N\\_\\L\\e\\'\"", "\"Aé😀\u{85}\u{a0}\\u2028\\u001b'\""),
        ("a: |\n  x\n   y\n\n  z\n\n", r#"{"a":"x\n y\n\nz\n"}"#),
        ("a: |-\n  x\n\n", r#"{"a":"x"}"#),
        ("a: |+\n  x\n\nb: 1", r#"{"a":"x\n\n","b":1}"#),
        ("a: >\n  x\n  y\n\n  z\n   w\n  v\n", r#"{"a":"x y\nz\n w\nv\n"}"#),
        ("a: |2\n   x\n  y\n", r#"{"a":" x\ny\n"}"#),
        ("a: |2-\n   x\n", r#"{"a":" x"}"#),
        ("a: |+1 # c\n  x", r#"{"a":" x"}"#),
        ("a: |\n\n\n  x", r#"{"a":"\n\nx"}"#),
        ("a: |", r#"{"a":""}"#),
        ("- |\n a\n- >-\n b\n c", r#"["a\n","b c"]"#),
        ("a: |\r\n  x\r\n  y\r\n", r#"{"a":"x\ny\n"}"#),
        ("--- |\n a\n...\n", r#""a\n""#),
        ("a: 'x\u{2028}y'", "{\"a\":\"x\\u2028y\"}"),
    ] {
        assert_eq!(json(text), value, "{text:?}");
    }
}

#[test]
fn aliases_and_merges() {
    for (text, value) in [
        ("a: &x 1\nb: *x", r#"{"a":1,"b":1}"#),
        ("a: &x {c: 1}\nb: *x", r#"{"a":{"c":1},"b":{"c":1}}"#),
        ("&k a: 1\nb: *k", r#"{"a":1,"b":"a"}"#),
        ("a: &x 1\nb: &x 2\nc: *x", r#"{"a":1,"b":2,"c":2}"#),
        ("*x", "yaml: unknown anchor 'x' referenced"),
        ("&a [*a]", "yaml: anchor 'a' value contains itself"),
        ("a: &a {<<: *a}", "yaml: anchor 'a' value contains itself"),
        ("a: &x {c: 1, d: 2}\nb: {<<: *x, c: 3}", r#"{"a":{"c":1,"d":2},"b":{"c":3,"d":2}}"#),
        // A merged key replaces an earlier one.
        ("a: &x {c: 1}\nb: {c: 3, <<: *x}", r#"{"a":{"c":1},"b":{"c":1}}"#),
        ("<<: {a: 1}\nb: 2", r#"{"a":1,"b":2}"#),
        ("<<: [{a: 1, b: 1}, {a: 2, c: 2}]", r#"{"a":1,"b":1,"c":2}"#),
        ("x: &x {a: 1}\n<<: [*x]", r#"{"a":1,"x":{"a":1}}"#),
        ("<<: {<<: {a: 1}, b: 2}", r#"{"a":1,"b":2}"#),
        ("'<<': 1", r#"{"\u003c\u003c":1}"#),
        ("!!merge <<: {a: 1}", r#"{"a":1}"#),
        ("<<: 1", "yaml: map merge requires map or sequence of maps as the value"),
        ("x: &x 1\n<<: *x", "yaml: map merge requires map or sequence of maps as the value"),
        ("<<: [1]", "yaml: map merge requires map or sequence of maps as the value"),
    ] {
        assert_eq!(json(text), value, "{text:?}");
    }
}

#[test]
fn parses_first_document_only() {
    for (text, value) in [
        ("a: 1\n---\nb: 2", r#"{"a":1}"#),
        ("---\na: 1\n...\n\"", r#"{"a":1}"#),
        ("--- 1\n--- [", "1"),
        ("%YAML 1.1\n---\na", r#""a""#),
        ("---\n---\na: 1", "null"),
        ("{} x", "{}"),
    ] {
        assert_eq!(json(text), value, "{text:?}");
    }
}

#[test]
fn detects_encoding_by_byte_order_mark() {
    let utf16 = |mark: [u8; 2], bytes: fn(u16) -> [u8; 2]| {
        mark.into_iter().chain("a: é😀".encode_utf16().flat_map(bytes)).collect::<Vec<u8>>()
    };
    for bytes in [
        b"\xef\xbb\xbfa: \xc3\xa9\xf0\x9f\x98\x80".to_vec(),
        utf16([0xff, 0xfe], u16::to_le_bytes),
        utf16([0xfe, 0xff], u16::to_be_bytes),
    ] {
        assert_eq!(json(&bytes), "{\"a\":\"é😀\"}", "{bytes:?}");
    }
}

#[test]
fn value_of_a_merge_may_be_replaced() {
    let overwritten = |map: &str| {
        let text = format!("x: &x {{c: 1}}\nz: &z {{c: 3}}\nm: {{{map}}}");
        parse(text.as_bytes()).unwrap().overwritten.len()
    };

    assert_eq!(overwritten("<<: *x, c: 2"), 0);
    assert_eq!(overwritten("<<: [*x, *z]"), 0);
    assert_eq!(overwritten("<<: *x, c: 2, c: 4"), 1);
    // As in go-yaml, a merge replaces the keys that stand before it.
    assert_eq!(overwritten("c: 2, <<: *x"), 1);
}

#[test]
fn reports_line_of_duplicate_keys() {
    let duplicates = |text: &str| parse(text.as_bytes()).unwrap().duplicates;

    assert_eq!(json("a: 1\na: 2"), r#"{"a":2}"#);
    assert_eq!(duplicates("a: 1\na: 2"), [r#"line 2: key "a" already set in map"#]);
    assert_eq!(duplicates("a:\n  b: 1\n  c: 2\n  b:\n    x: 1\na: 0").len(), 2);
    assert_eq!(
        duplicates("1: a\n1: b\ntrue: c\ny: d"),
        ["line 2: key 1 already set in map", "line 4: key true already set in map"]
    );
    assert!(duplicates("1: a\n\"1\": b\n1.0: c").is_empty());
    assert_eq!(duplicates("a: 1\na:\n- 2"), [r#"line 3: key "a" already set in map"#]);
    assert_eq!(duplicates("x: &x {c: 1}\ny:\n  <<: *x\n  c: 2"), [r#"line 4: key "c" already set in map"#]);

    let many: String = (0..40).map(|n| format!("k{n}: 1\n")).collect();
    assert_eq!(duplicates(&format!("{many}k39: 2\n")), [r#"line 41: key "k39" already set in map"#]);
}

#[test]
fn resolves_plain_scalars_by_yaml_1_1() {
    for (text, value) in [
        ("y", "true"),
        ("Y", "true"),
        ("yes", "true"),
        ("On", "true"),
        ("TRUE", "true"),
        ("n", "false"),
        ("N", "false"),
        ("No", "false"),
        ("off", "false"),
        ("yEs", r#""yEs""#),
        ("~", "null"),
        ("null", "null"),
        ("Null", "null"),
        ("", "null"),
        ("nULL", r#""nULL""#),
        ("0", "0"),
        ("-0", "0"),
        ("+1", "1"),
        ("0644", "420"),
        ("0o644", "420"),
        ("0O17", "15"),
        ("08", "8"),
        ("0x1F", "31"),
        ("-0x1f", "-31"),
        ("0b101", "5"),
        ("-0b11", "-3"),
        ("1_000", "1000"),
        ("1_", "1"),
        ("_1", r#""_1""#),
        ("0b", r#""0b""#),
        ("0xg", r#""0xg""#),
        ("--1", r#""--1""#),
        ("9223372036854775807", "9223372036854775807"),
        ("9223372036854775808", "9223372036854776000"),
        ("-9223372036854775808", "-9223372036854775808"),
        ("-9223372036854775809", "-9223372036854776000"),
        ("18446744073709551616", "18446744073709552000"),
        ("1.5", "1.5"),
        ("1.0", "1"),
        ("1.", "1"),
        (".5", "0.5"),
        ("-.5", "-0.5"),
        ("1e3", "1000"),
        ("1E-7", "1e-07"),
        ("1e400", r#""1e400""#),
        (".1_0", "0.1"),
        ("._1", r#""._1""#),
        (".", r#"".""#),
        ("1.2.3", r#""1.2.3""#),
        ("1:30", r#""1:30""#),
        ("190:20:30.15", r#""190:20:30.15""#),
        ("2001-12-14", r#""2001-12-14""#),
        ("2001-12-14T21:59:43.10-05:00", r#""2001-12-14T21:59:43.10-05:00""#),
        ("2001-13-14", r#""2001-13-14""#),
        ("infinity", r#""infinity""#),
        ("5Gi", r#""5Gi""#),
        ("'y'", r#""y""#),
        (r#""1""#, r#""1""#),
    ] {
        assert_eq!(json(text), value, "{text:?}");
    }
}

#[test]
fn rejects_infinities() {
    assert_eq!(json(".inf"), "json: unsupported value: +Inf");
    assert_eq!(json("a: [-.INF]"), "json: unsupported value: -Inf");
    assert_eq!(json(".nan"), "json: unsupported value: NaN");
}

#[test]
fn tags_set_type() {
    for (text, value) in [
        ("!!str 1", r#""1""#),
        ("!!str", r#""""#),
        ("! 1", r#""1""#),
        ("!mine 1", r#""1""#),
        ("!!int '5'", "5"),
        ("!!float 5", "5"),
        ("!!bool yes", "true"),
        ("!!null ~", "null"),
        ("!!timestamp 2001-12-14", r#""2001-12-14""#),
        ("!!binary aGk=", r#""hi""#),
        ("!!binary /w==", "\"\u{fffd}\""),
        ("!<tag:yaml.org,2002:str> 1", r#""1""#),
        ("!!map {a: 1}", r#"{"a":1}"#),
        ("%TAG !y! tag:yaml.org,2002:\n--- !y!str 1", r#""1""#),
        ("!!int x", "yaml: cannot decode !!str `x` as a !!int"),
        ("!!int ''", "yaml: cannot decode !!null `` as a !!int"),
        ("!!bool 1", "yaml: cannot decode !!int `1` as a !!bool"),
        ("!!float 2001-12-14", "yaml: cannot decode !!str `2001-12-14` as a !!float"),
        ("!!binary a", "yaml: !!binary value contains invalid base64 data"),
        ("!u!x 1", "yaml: found undefined tag handle"),
    ] {
        assert_eq!(json(text), value, "{text:?}");
    }
}

#[test]
fn converts_keys_to_text() {
    for (text, value) in [
        ("n: 1", r#"{"false":1}"#),
        ("on: 1", r#"{"true":1}"#),
        ("0x10: a", r#"{"16":"a"}"#),
        ("1.0: a", r#"{"1":"a"}"#),
        ("0.1: a", r#"{"0.1":"a"}"#),
        ("1234567.0: a", r#"{"1.234567e+06":"a"}"#),
        ("123456.0: a", r#"{"123456":"a"}"#),
        ("0.00001: a", r#"{"1e-05":"a"}"#),
        (".inf: a", r#"{".inf":"a"}"#),
        ("2001-12-14: a", r#"{"2001-12-14":"a"}"#),
        ("? a\n: b", r#"{"a":"b"}"#),
        ("? |\n  a\n: b", r#"{"a\n":"b"}"#),
        ("~: 1", "unsupported map key of type: %!s(<nil>), key: <nil>, value: 1"),
        (
            "~: {b: [x, null]}",
            concat!(
                "unsupported map key of type: %!s(<nil>), key: <nil>, ",
                r#"value: map[interface {}]interface {}{"b":[]interface {}{"x", interface {}(nil)}}"#,
            ),
        ),
        (
            "18446744073709551615: null",
            "unsupported map key of type: uint64, key: 0xffffffffffffffff, value: <nil>",
        ),
        (
            "name: {{ .Release.Name }}",
            r#"yaml: invalid map key: map[interface {}]interface {}{".Release.Name":interface {}(nil)}"#,
        ),
        ("? [a, 1]\n: b", r#"yaml: invalid map key: []interface {}{"a", 1}"#),
    ] {
        assert_eq!(json(text), value, "{text:?}");
    }
}
