//! A request as a value, for the soak test and all other commands of `pintle-load`.

use crate::media_type::JSON;
use bytes::Bytes;
use http::{Method, Request, header};

/// A request to an API server, which can be sent many times.
#[derive(Clone, Debug, Default)]
pub struct Call {
    /// HTTP method.
    pub method: Method,
    /// Path with its query.
    pub path: String,
    /// Media type of the response; empty for any.
    pub accept: &'static str,
    /// Whether the response may be compressed.
    pub gzip: bool,
    /// Media type of the body; empty without one.
    pub content_type: &'static str,
    /// Encoded body.
    pub body: Bytes,
}

impl Call {
    /// A get, list or watch.
    pub fn get(path: impl Into<String>) -> Call {
        Call { method: Method::GET, path: path.into(), ..Call::default() }
    }

    /// A delete of an object or a collection.
    pub fn delete(path: impl Into<String>) -> Call {
        Call { method: Method::DELETE, ..Call::get(path) }
    }

    /// A create of an object in JSON.
    pub fn create(path: impl Into<String>, json: &(impl ToString + ?Sized)) -> Call {
        Call { method: Method::POST, content_type: JSON, body: json.to_string().into(), ..Call::get(path) }
    }

    /// An update of an object in JSON.
    pub fn update(path: impl Into<String>, json: &(impl ToString + ?Sized)) -> Call {
        Call { method: Method::PUT, ..Call::create(path, json) }
    }

    /// A patch or an apply, as `content_type` says.
    pub fn patch(path: impl Into<String>, content_type: &'static str, patch: impl Into<Bytes>) -> Call {
        Call { method: Method::PATCH, content_type, body: patch.into(), ..Call::get(path) }
    }

    /// Asks for a response with this media type.
    #[must_use]
    pub fn accept(self, accept: &'static str) -> Call {
        Call { accept, ..self }
    }

    /// The HTTP request, without the address of the server and credentials.
    ///
    /// # Errors
    /// If the path is invalid.
    pub fn to_request(&self) -> Result<Request<Bytes>, http::Error> {
        let mut request = Request::builder().method(&self.method).uri(&self.path);
        if !self.accept.is_empty() {
            request = request.header(header::ACCEPT, self.accept);
        }
        if !self.content_type.is_empty() {
            request = request.header(header::CONTENT_TYPE, self.content_type);
        }
        if self.gzip {
            request = request.header(header::ACCEPT_ENCODING, "gzip");
        }

        request.body(self.body.clone())
    }
}
