//! Hash of the parts of a CRD that affect responses. If it changes, clients have to list the objects again.

use pintle_meta::Value;
use pintle_meta::value::{to_json, write_json};
use std::hash::{DefaultHasher, Hash, Hasher};

/// Members of a schema that change objects. All others describe or validate them.
const SHAPING: [&str; 7] = [
    "default",
    "nullable",
    "type",
    "x-kubernetes-embedded-resource",
    "x-kubernetes-int-or-string",
    "x-kubernetes-preserve-unknown-fields",
    "x-kubernetes-map-type",
];

/// Hash of everything in a CRD in v1 on which responses depend: names, versions, conversion, pruning, columns,
/// selectable fields, and the shape of the schemas. It is only compared within a process.
///
/// The deletion of the CRD does not count: watches have to continue until its objects are gone.
pub fn response_hash(crd: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    let mut add = |value: Option<&Value>| to_json(value.unwrap_or(&Value::Null)).hash(&mut hasher);

    for path in [
        &["spec", "group"][..],
        &["spec", "scope"],
        &["spec", "conversion"],
        &["spec", "preserveUnknownFields"],
        &["status", "acceptedNames"],
    ] {
        add(crd.at(path));
    }
    add(crd.at(&["metadata", "uid"]));
    for condition in ["NamesAccepted", "Established"] {
        add(Some(&super::is_true(crd, condition).into()));
    }

    let mut shapes = Vec::new();
    for version in crd.items_at(&["spec", "versions"]) {
        let mut version = version.clone();
        let schema = version.take_at(&["schema"]).unwrap_or_default();
        add(Some(&version));
        write_shape(&schema["openAPIV3Schema"], &mut shapes);
    }

    shapes.hash(&mut hasher);
    hasher.finish()
}

/// Appends a schema without its descriptions and checks of values, in a notation like JSON.
fn write_shape(schema: &Value, out: &mut Vec<u8>) {
    let Value::Map(schema) = schema else { return write_json(schema, out) };

    out.push(b'{');
    for (key, value) in schema.iter() {
        match (key.as_str(), value) {
            ("properties", Value::Map(members)) => {
                out.extend_from_slice(b"properties");
                for (name, member) in members.iter() {
                    write_json(&name.clone().into(), out);
                    write_shape(member, out);
                }
            }
            ("items" | "additionalProperties", value) => {
                out.extend_from_slice(key.as_bytes());
                write_shape(value, out);
            }
            (key, _) if SHAPING.contains(&key) => {
                out.extend_from_slice(key.as_bytes());
                write_json(value, out);
            }
            _ => {}
        }
    }
    out.push(b'}');
}

#[cfg(test)]
mod tests {
    use super::response_hash;
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    #[test]
    fn start_of_pruning_counts() {
        let hash = |crd: &[u8]| response_hash(&parse(crd).unwrap());
        assert_ne!(hash(br#"{"spec":{"preserveUnknownFields":true}}"#), hash(br#"{"spec":{}}"#));
    }

    #[test]
    fn only_changes_that_alter_objects_count() {
        let hash = |schema: &str, rest: &str| {
            let text = json_text!({
                "spec": {"versions": [{"name": "v1", "schema": {"openAPIV3Schema": schema}, ..rest}]}
            });
            response_hash(&parse(text.as_bytes()).unwrap())
        };

        let plain = hash(r#"{"type":"object","properties":{"pattern":{"type":"string"}}}"#, "");
        let checked = r#"{"type":"object","description":"x","required":["a"],"properties":{"pattern":{"type":"string","maxLength":3}}}"#;
        assert_eq!(hash(checked, ""), plain);

        for (schema, rest) in [
            (r#"{"type":"object","properties":{"pattern":{"type":"string","default":"a"}}}"#, ""),
            (r#"{"type":"object","properties":{}}"#, ""),
            (checked, r#","served":true"#),
        ] {
            assert_ne!(hash(schema, rest), plain, "{schema}{rest}");
        }
    }
}
