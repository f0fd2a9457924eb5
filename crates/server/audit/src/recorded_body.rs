//! Response body that is sent piece by piece, and ends the audit record of its request.
//!
//! Events at level RequestResponse have the object of the response. It is taken from the body, whatever handler made
//! it. JSON is shared with it; other encodings are decoded.

use super::record::AuditRecord;
use bytes::{Bytes, BytesMut};
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use http_body::{Body as _, Frame, SizeHint};
use pintle_catalog::document_type;
use pintle_context::remove_managed_fields;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{KubernetesVersion, Object, Value};
use pintle_schema::protobuf::Envelope;
use pintle_schema::{decode, yaml};
use pintle_transport::{Body, BodyError, ProxiedResponse, Response};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// Maximum size of a recorded document, in bytes. A longer one is left out, and the event is annotated.
const DOCUMENT_MAX: usize = 16 * 1024 * 1024;
/// Annotation of events without their objects.
pub(super) const TRUNCATED: &str = "audit.k8s.io/truncated";

/// Response body with the record of its request.
pub(super) struct RecordedBody {
    body: Body,
    /// `None` after the end.
    record: Option<Box<AuditRecord>>,
    document: Option<Document>,
}

/// Pieces of a document that belongs to the event. They share their memory with the response.
struct Document {
    encoding: Encoding,
    pieces: Vec<Bytes>,
    length: usize,
}

impl RecordedBody {
    /// `encoding`: that of the document in the body, if the event contains it.
    pub(super) fn new(body: Body, record: Box<AuditRecord>, encoding: Option<Encoding>) -> RecordedBody {
        let document = encoding.map(|encoding| Document { encoding, pieces: Vec::new(), length: 0 });
        RecordedBody { body, record: Some(record), document }
    }

    fn end(&mut self) {
        let Some(record) = self.record.take() else { return };

        if let Some(document) = self.document.take() {
            record.run_blocking(move |record| document.add_to(record));
        }
    }
}

impl Document {
    fn add(&mut self, piece: &Bytes) {
        self.length += piece.len();
        if self.length <= DOCUMENT_MAX {
            self.pieces.push(piece.clone());
        } else {
            self.pieces.clear();
        }
    }

    fn add_to(self, mut record: Box<AuditRecord>) {
        if self.length > DOCUMENT_MAX {
            record.annotations.add(TRUNCATED, || "true");
            return;
        }

        let mut whole = BytesMut::with_capacity(self.length);
        for piece in &self.pieces {
            whole.extend_from_slice(piece);
        }

        let object = self.encoding.to_json(&whole.freeze(), record.omits_managed_fields(), record.version);
        if let Some(response) = &mut record.response {
            response.object = object;
        }
    }
}

impl http_body::Body for RecordedBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        match &frame {
            Some(Ok(frame)) => {
                if let Some(document) = &mut self.document
                    && let Some(piece) = frame.data_ref()
                {
                    document.add(piece);
                }
            }
            // The document is incomplete.
            Some(Err(_)) => self.document = None,
            None => {}
        }

        // After the last frame, the body may not be polled again.
        if !matches!(frame, Some(Ok(_))) || self.body.is_end_stream() {
            self.end();
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Beginning of documents in compact JSON.
const COMPACT_PREFIX: &[u8] = b"{\"kind\":";

/// Encoding of a document in a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encoding {
    Json,
    Yaml,
    Protobuf,
}

impl Encoding {
    /// Encoding of the document in a response; `None` if it has none, or if a kubelet, pod or service sent
    /// it.
    pub(super) fn of(response: &Response) -> Option<Encoding> {
        let content_type = response.headers().get(CONTENT_TYPE)?.to_str().ok()?;
        let encoding = match content_type.split(';').next()? {
            "application/json" => Encoding::Json,
            "application/yaml" => Encoding::Yaml,
            "application/vnd.kubernetes.protobuf" => Encoding::Protobuf,
            _ => return None,
        };

        let is_compressed = response.headers().contains_key(CONTENT_ENCODING);
        if is_compressed || response.extensions().get::<ProxiedResponse>().is_some() {
            return None;
        }
        Some(encoding)
    }

    /// Document in this encoding as compact JSON; `None` if it has no kind, such as that of `/version`.
    pub(super) fn to_json(
        self,
        document: &Bytes,
        omits_managed_fields: bool,
        version: KubernetesVersion,
    ) -> Option<Bytes> {
        if self == Encoding::Json && !omits_managed_fields && document.starts_with(COMPACT_PREFIX) {
            return Some(document.slice_ref(document.trim_ascii_end()));
        }

        let mut document = self.decode(document, version)?;
        if document.kind().is_empty() {
            return None;
        }

        if omits_managed_fields {
            remove_managed_fields(&mut document);
        }
        Some(to_json(&document).into())
    }

    fn decode(self, document: &[u8], version: KubernetesVersion) -> Option<Value> {
        match self {
            Encoding::Json => parse(document).ok(),
            Encoding::Yaml => {
                let parsed = yaml::parse(document).ok()?.value;
                // In YAML, fields are sorted by name.
                let in_order = document_type(parsed.api_version(), parsed.kind(), version)
                    .and_then(|ty| decode::value(parsed.clone(), &ty).ok());
                Some(in_order.map_or(parsed, |decoded| decoded.value))
            }
            Encoding::Protobuf => {
                let envelope = Envelope::read(document).ok()?;
                let ty = document_type(&envelope.api_version, &envelope.kind, version)?;
                envelope.document(&ty).ok()
            }
        }
    }
}

/// Whether the response is in memory as a whole.
pub(super) fn is_whole(response: &Response) -> bool {
    response.extensions().get::<ProxiedResponse>().is_none() && response.body().size_hint().exact().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_schema::protobuf;

    const VERSION: KubernetesVersion = KubernetesVersion::DEFAULT;
    const LIST: &str = r#"{"kind":"ConfigMapList","apiVersion":"v1","metadata":{"resourceVersion":"7"},"items":[{"metadata":{"name":"a","managedFields":[{"manager":"m"}]},"data":{"k":"v"}}]}"#;

    #[test]
    fn compact_json_is_shared() {
        let body = Bytes::from(format!("{LIST}\n"));
        let json = Encoding::Json.to_json(&body, false, VERSION).unwrap();
        assert_eq!(json.as_ptr(), body.as_ptr());
        assert_eq!(&json[..], LIST.as_bytes());
    }

    #[test]
    fn documents_in_all_encodings_are_recorded_as_json() {
        let list = parse(LIST.as_bytes()).unwrap();
        let ty = document_type("v1", "ConfigMapList", VERSION).unwrap();

        for (encoding, body) in [
            (Encoding::Json, pintle_meta::value::to_pretty_json(&list).into()),
            (Encoding::Yaml, yaml::emit(&list).into()),
            (Encoding::Protobuf, protobuf::encode_with_envelope(&ty, &list).unwrap()),
        ] {
            assert_eq!(encoding.to_json(&body, false, VERSION).unwrap(), LIST, "{encoding:?}");

            let bare = LIST.replace(r#","managedFields":[{"manager":"m"}]"#, "");
            assert_eq!(encoding.to_json(&body, true, VERSION).unwrap(), bare, "{encoding:?}");
        }
    }

    #[test]
    fn documents_without_kind_are_not_recorded() {
        for body in [r#"{"major":"1"}"#, r#"{"type":"ERROR","object":{"kind":"Status"}}"#, "[]", "ok"] {
            assert_eq!(Encoding::Json.to_json(&Bytes::from(body), false, VERSION), None, "{body}");
        }
    }

    #[test]
    fn proxied_response_has_no_document() {
        let mut response = pintle_transport::response::bytes(200, "application/json", "{}");
        assert!(is_whole(&response));
        assert_eq!(Encoding::of(&response), Some(Encoding::Json));

        response.extensions_mut().insert(ProxiedResponse);
        assert!(!is_whole(&response));
        assert_eq!(Encoding::of(&response), None);
    }
}
