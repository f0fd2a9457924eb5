//! Shared parameters of OpenAPI v2. The name of each has a hash of its JSON, as in kube-apiserver, so that the
//! documents of several servers can be merged.

use super::document::single;
use pintle_meta::base64;
use pintle_meta::value::to_json;
use pintle_meta::{Map, Str, Value};
use std::collections::{BTreeMap, HashMap};

/// Shared parameters.
#[derive(Default)]
pub(super) struct Shared {
    by_name: BTreeMap<Str, Value>,
    by_json: HashMap<Vec<u8>, Value>,
}

impl Shared {
    /// Reference to `parameter`, or the parameter itself if it is not shared.
    pub(super) fn reference(&mut self, parameter: Value) -> Value {
        if is_inlined(&parameter) {
            return parameter;
        }

        let json = to_json(&parameter);
        if let Some(reference) = self.by_json.get(&json) {
            return reference.clone();
        }

        let base_name = parameter.text_at(&["name"]);
        let mut name = format!("{base_name}-{}", hash(&json));
        let mut suffix = 0;
        while self.by_name.contains_key(name.as_str()) {
            suffix += 1;
            name = format!("{base_name}-{suffix}");
        }

        let reference = single("$ref", format!("#/parameters/{name}"));
        self.by_json.insert(json, reference.clone());
        self.by_name.insert(Str::from(name), parameter);
        reference
    }

    /// All shared parameters, sorted by name.
    pub(super) fn finish(self) -> Map {
        self.by_name.into_iter().collect()
    }
}

/// Names and bodies are specific to a kind. Older clients look for `dryRun` and `fieldValidation` in the operation to
/// detect features of the server.
fn is_inlined(parameter: &Value) -> bool {
    match (parameter.text_at(&["in"]), parameter.text_at(&["name"])) {
        (_, "name") | ("query", "dryRun" | "fieldValidation") => true,
        ("body", _) => {
            !parameter.text_at(&["schema", "$ref"]).starts_with("#/definitions/io.k8s.apimachinery")
        }
        _ => false,
    }
}

/// Six bytes of FNV-1 in URL-safe base64.
fn hash(json: &[u8]) -> String {
    let offset: u64 = 0xcbf2_9ce4_8422_2325;
    let hash =
        json.iter().fold(offset, |hash, byte| hash.wrapping_mul(0x0000_0100_0000_01b3) ^ u64::from(*byte));
    base64::encode(&hash.to_be_bytes()[..6]).replace('+', "-").replace('/', "_")
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn hashes_match_kube_apiserver() {
        let body = |rest: &str| {
            format!(
                r##"{{"name":"body","in":"body",{rest}"schema":{{"$ref":"#/definitions/io.k8s.apimachinery.pkg.apis.meta.v1."##
            )
        };

        let check = |json: String, expected: &str| {
            let mut shared = Shared::default();
            let reference = shared.reference(parse(json.as_bytes()).unwrap());
            assert_eq!(reference.text_at(&["$ref"]), expected);
            assert_eq!(shared.finish().len(), 1);
        };

        check(body("") + r#"DeleteOptions"}}"#, "#/parameters/body-2Y1dVQaQ");
        check(body(r#""required":true,"#) + r#"Patch"}}"#, "#/parameters/body-78PwaGsr");
    }
}
