//! Response body that is sent piece by piece, and ends the audit record of its request.

use super::record::AuditRecord;
use super::response_object::Encoding;
use bytes::{Bytes, BytesMut};
use http_body::{Frame, SizeHint};
use pintle_transport::{Body, BodyError};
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
