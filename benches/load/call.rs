//! Requests whose body and response have the same encoding.

use crate::args::Encoding;
use crate::failure::Failure;
use http::Method;
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_soak::Call;
use pintle_soak::media_type::{APPLY, JSON, STRATEGIC_PATCH};

impl Encoding {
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
