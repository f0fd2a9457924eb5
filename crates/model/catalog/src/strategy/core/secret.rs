//! Secret.

use crate::fields::{definition, set};
use pintle_meta::{Str, Value, base64};
use pintle_schema::{FieldMask, Strategy};

/// core Secret.
#[derive(Debug)]
pub(super) struct Secret;

impl Strategy for Secret {
    /// Encodes `stringData`, which is write-only, into `data`.
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        if object.get("stringData").is_none() {
            return;
        }
        let Some(Value::Map(mut string_data)) = object.take_at(&["stringData"]) else { return };
        if string_data.is_empty() {
            return;
        }

        let mut data = object.get("data").and_then(Value::as_map).cloned().unwrap_or_default();
        let encode = |(key, value): (Str, Value)| {
            (key, Value::from(base64::encode(value.as_bytes().unwrap_or_default())))
        };
        data.extend(string_data.take().map(encode));
        data.sort();
        set(definition("io.k8s.api.core.v1.Secret"), object, "data", data);
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("stringData", FieldMask::Whole)])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check_default;

    #[test]
    fn encodes_string_data() {
        check_default(
            &Secret,
            "v1",
            &[
                (
                    r#"{"stringData":{"b":"x","a":"y"},"data":{"a":"eg=="}}"#,
                    r#"{"data":{"a":"eQ==","b":"eA=="}}"#,
                ),
                (r#"{"stringData":{}}"#, r#"{}"#),
                (r#"{"data":{"a":"eg=="}}"#, r#"{"data":{"a":"eg=="}}"#),
            ],
        );
    }
}
