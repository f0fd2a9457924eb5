//! Protobuf encoding of documents, by the schema of their kind.

use bytes::Bytes;
use pintle_catalog::document_type;
use pintle_meta::{KubernetesVersion, Object, Reason, Status, Value};
use pintle_schema::{Struct, protobuf};
use std::sync::Arc;

/// Encodes a document with its envelope, as a server of this version does. Upstream: runtime.Unknown
///
/// # Errors
/// 406 for a kind without a protobuf encoding, 500 for a document that is nested too deeply.
pub(crate) fn enveloped(document: &Value, version: KubernetesVersion) -> Result<Bytes, Status> {
    let schema = type_of(document, version).ok_or_else(|| no_protobuf(document.kind()))?;
    protobuf::encode_with_envelope(&schema, document).map_err(|error| Status::internal(error.to_string()))
}

/// Type of a document with a protobuf encoding.
fn type_of(document: &Value, version: KubernetesVersion) -> Option<Arc<Struct>> {
    if document.kind() == "Table" {
        return None;
    }
    document_type(document.api_version(), document.kind(), version)
}

fn no_protobuf(kind: &str) -> Status {
    let text = format!(
        "object *v1.{kind} does not implement the protobuf marshalling interface and cannot be encoded to a \
         protobuf message"
    );
    Status::failure(406, Reason::NotAcceptable, text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_schema::protobuf::Envelope;

    #[test]
    fn status_is_encoded_like_kube_apiserver() {
        let message = "only the following media types are accepted: application/json, application/yaml, \
                     application/vnd.kubernetes.protobuf";
        let status = Status::failure(406, Reason::NotAcceptable, message).to_value();

        let mut expected =
            b"k8s\0\n\x0c\n\x02v1\x12\x06Status\x12\x99\x01\n\x06\n\0\x12\0\x1a\0\x12\x07Failure\x1at"
                .to_vec();
        expected.extend_from_slice(message.as_bytes());
        expected.extend_from_slice(b"\"\rNotAcceptable0\x96\x03\x1a\0\"\0");

        assert_eq!(
            enveloped(&status, KubernetesVersion::DEFAULT).unwrap().escape_ascii().to_string(),
            expected.escape_ascii().to_string()
        );
    }

    #[test]
    fn partial_metadata_is_encoded_in_each_version() {
        for (version, first) in [("v1", 0x0a), ("v1beta1", 0x0a)] {
            let object = pintle_schema::partial::object(&Value::map(), version, &[]);
            let list = pintle_schema::partial::list(vec![object], Value::map(), version);
            let bytes = enveloped(&list, KubernetesVersion::DEFAULT).unwrap();
            let envelope = Envelope::read(&bytes).unwrap();

            assert_eq!(envelope.api_version, format!("meta.k8s.io/{version}"));
            assert_eq!(envelope.raw[0], first);
            // ListMeta has three strings, ObjectMeta has more.
            assert_eq!(envelope.raw[1] == 6, version == "v1");
        }
    }

    #[test]
    fn table_has_no_protobuf_encoding() {
        let table = Value::from([("kind", "Table".into()), ("apiVersion", "meta.k8s.io/v1".into())]);
        assert_eq!(enveloped(&table, KubernetesVersion::DEFAULT).unwrap_err().code, 406);
    }
}
