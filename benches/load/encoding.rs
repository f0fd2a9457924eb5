//! JSON and protobuf, and requests whose body and response have the same encoding.

use crate::failure::Failure;
use bytes::Bytes;
use clap::ValueEnum;
use http::Method;
use pintle_catalog::catalog;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{GroupVersion, Object, Value};
use pintle_schema::protobuf::{self, Envelope};
use pintle_schema::{Struct, decode};
use pintle_soak::Call;
use pintle_soak::media_type::{APPLY, JSON, PROTOBUF, STRATEGIC_PATCH};
use std::sync::Arc;

/// Encoding of requests and responses
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Encoding {
    /// JSON, as used by kubectl
    #[default]
    Json,
    /// Protobuf, as used by controllers and kubelets
    Protobuf,
}

impl Encoding {
    pub(crate) fn media_type(self) -> &'static str {
        match self {
            Encoding::Json => JSON,
            Encoding::Protobuf => PROTOBUF,
        }
    }

    /// Encodes a document.
    ///
    /// # Errors
    /// If its kind is unknown.
    pub(crate) fn encode(self, document: &Value) -> Result<Bytes, Failure> {
        if self == Encoding::Json {
            return Ok(Bytes::from(to_json(document)));
        }

        let schema = schema(document.api_version(), document.kind())?;
        let invalid = |error: &dyn std::error::Error| Failure::Server(error.to_string());
        let canonical = decode::value(document.clone(), &schema).map_err(|error| invalid(&error))?;
        protobuf::encode_with_envelope(&schema, &canonical.value).map_err(|error| invalid(&error))
    }

    /// Decodes a response.
    ///
    /// # Errors
    /// If it is malformed.
    pub(crate) fn decode(self, bytes: &[u8]) -> Result<Value, Failure> {
        let invalid =
            |error: &dyn std::error::Error| Failure::Server(format!("can't decode a response: {error}"));
        if self == Encoding::Json {
            return parse(bytes).map_err(|error| invalid(&error));
        }

        let envelope = Envelope::read(bytes).map_err(|error| invalid(&error))?;
        let schema = schema(&envelope.api_version, &envelope.kind)?;
        envelope.document(&schema).map_err(|error| invalid(&error))
    }

    pub(crate) fn get(self, path: impl Into<String>) -> Call {
        Call::get(path).accept(self.media_type())
    }

    pub(crate) fn delete(self, path: impl Into<String>) -> Call {
        Call::delete(path).accept(self.media_type())
    }

    pub(crate) fn create(self, path: impl Into<String>, object: &Value) -> Result<Call, Failure> {
        let body = self.encode(object)?;
        Ok(Call { method: Method::POST, content_type: self.media_type(), body, ..self.get(path) })
    }

    pub(crate) fn update(self, path: impl Into<String>, object: &Value) -> Result<Call, Failure> {
        Ok(Call { method: Method::PUT, ..self.create(path, object)? })
    }

    /// A strategic merge patch, whose body is always JSON.
    pub(crate) fn patch(self, path: String, patch: String) -> Call {
        Call::patch(path, STRATEGIC_PATCH, patch).accept(self.media_type())
    }
}

/// A server-side apply in JSON.
pub(crate) fn apply(path: &str, object: &Value) -> Call {
    Call::patch(format!("{path}?fieldManager=pintle-load"), APPLY, to_json(object)).accept(JSON)
}

fn schema(api_version: &str, kind: &str) -> Result<Arc<Struct>, Failure> {
    let found =
        GroupVersion::parse(api_version).ok().and_then(|version| catalog().kind(&version.with_kind(kind)));
    found.cloned().ok_or_else(|| Failure::Server(format!("unknown kind {kind} in {api_version}")))
}
