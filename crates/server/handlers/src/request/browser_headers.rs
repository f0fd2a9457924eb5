//! Response headers for web browsers: `--strict-transport-security-directives` and `--cors-allowed-origins`.
//!
//! Upstream: filters.WithHSTS, filters.WithCORS

use http::{HeaderMap, HeaderName, HeaderValue, Method, header};
use pintle_config::ServingConfig;

/// Maximum length of an origin, in bytes. It is matched before authentication, and a host has at most 253.
const ORIGIN_MAX: usize = 1024;
/// What the pages of an allowed origin may do.
const CORS_HEADERS: [(HeaderName, &str); 4] = [
    (header::ACCESS_CONTROL_ALLOW_METHODS, "POST, GET, OPTIONS, PUT, DELETE, PATCH"),
    (
        header::ACCESS_CONTROL_ALLOW_HEADERS,
        "Content-Type, Content-Length, Accept-Encoding, X-CSRF-Token, Authorization, X-Requested-With, \
         If-Modified-Since",
    ),
    (header::ACCESS_CONTROL_EXPOSE_HEADERS, "Date"),
    (header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true"),
];

/// Headers for the response to one request.
#[derive(Debug)]
pub(super) struct BrowserHeaders {
    strict_transport_security: Option<HeaderValue>,
    allowed_origin: Option<HeaderValue>,
}

impl BrowserHeaders {
    pub(super) fn for_request(config: &ServingConfig, headers: &HeaderMap) -> BrowserHeaders {
        BrowserHeaders {
            strict_transport_security: config.strict_transport_security.clone(),
            allowed_origin: allowed_origin(config, headers).cloned(),
        }
    }

    /// Sets them, in place of those of a proxied server.
    pub(super) fn write(self, headers: &mut HeaderMap) {
        if let Some(directives) = self.strict_transport_security {
            headers.insert(header::STRICT_TRANSPORT_SECURITY, directives);
        }

        if let Some(origin) = self.allowed_origin {
            headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
            for (name, value) in CORS_HEADERS {
                headers.insert(name, HeaderValue::from_static(value));
            }
        }
    }
}

/// Whether a browser asks what a page of an allowed origin may do. It sends no credentials with that.
pub(super) fn is_preflight(config: &ServingConfig, head: &http::request::Parts) -> bool {
    head.method == Method::OPTIONS && allowed_origin(config, &head.headers).is_some()
}

fn allowed_origin<'a>(config: &ServingConfig, headers: &'a HeaderMap) -> Option<&'a HeaderValue> {
    if config.cors_origins.is_empty() {
        return None;
    }

    let origin = headers.get(header::ORIGIN)?;
    let text = origin.to_str().ok().filter(|text| !text.is_empty() && text.len() <= ORIGIN_MAX)?;
    let is_allowed = config.cors_origins.iter().any(|pattern| pattern.is_match(text) == Ok(true));
    if is_allowed { Some(origin) } else { None }
}
