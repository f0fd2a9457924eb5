//! Requests that own their path, with a constructor for each verb.

use crate::args::Encoding;
use crate::client::{Client, RequestOptions};
use crate::failure::Failure;
use crate::requests::short;
use bytes::Bytes;
use http::StatusCode;
use http_body_util::BodyExt;
use pintle_meta::Value;

/// One request. Its response has the same encoding as its body.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    method: &'static str,
    path: String,
    content_type: &'static str,
    encoding: Encoding,
    body: Bytes,
}

impl Call {
    pub(crate) fn get(path: String, encoding: Encoding) -> Call {
        Call { method: "GET", path, content_type: "", encoding, body: Bytes::new() }
    }

    pub(crate) fn delete(path: String, encoding: Encoding) -> Call {
        Call { method: "DELETE", ..Call::get(path, encoding) }
    }

    pub(crate) fn create(path: String, encoding: Encoding, object: &Value) -> Result<Call, Failure> {
        let body = encoding.encode(object)?;
        Ok(Call { method: "POST", path, content_type: encoding.media_type(), encoding, body })
    }

    pub(crate) fn update(path: String, encoding: Encoding, object: &Value) -> Result<Call, Failure> {
        Ok(Call { method: "PUT", ..Call::create(path, encoding, object)? })
    }

    /// A strategic merge patch.
    pub(crate) fn patch(path: String, encoding: Encoding, patch: String) -> Call {
        let content_type = "application/strategic-merge-patch+json";
        Call { method: "PATCH", path, content_type, encoding, body: patch.into() }
    }

    pub(crate) fn apply(path: &str, object: &Value) -> Result<Call, Failure> {
        let create = Call::create(format!("{path}?fieldManager=pintle-load"), Encoding::Json, object)?;
        Ok(Call { method: "PATCH", content_type: "application/apply-patch+yaml", ..create })
    }

    pub(crate) fn options(&self) -> RequestOptions<'_> {
        RequestOptions {
            method: self.method,
            path: &self.path,
            accept: self.encoding.media_type(),
            content_type: self.content_type,
            body: self.body.clone(),
            ..RequestOptions::default()
        }
    }

    /// Sends the request, which must succeed, and decodes the response.
    pub(crate) async fn fetch(&self, client: &mut Client) -> Result<Value, Failure> {
        let body = client.must(&self.options()).await?;
        self.encoding.decode(&body)
    }

    /// Sends the request, which must succeed, and reads the response without keeping it: a list may have a gigabyte.
    pub(crate) async fn discard(&self, client: &mut Client) -> Result<(), Failure> {
        let mut body = client.must_open(&self.options()).await?;
        while let Some(frame) = body.frame().await {
            frame?;
        }
        Ok(())
    }

    /// Sends a create that may find its object present.
    pub(crate) async fn ensure(&self, client: &mut Client) -> Result<(), Failure> {
        let response = client.request(&self.options()).await?;
        if response.status.is_success() || response.status == StatusCode::CONFLICT {
            return Ok(());
        }
        Err(Failure::Server(format!("POST {}: {}: {}", self.path, response.status, short(&response.body))))
    }
}
