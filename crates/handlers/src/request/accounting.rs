//! Charges each request to the account of its user, user agent, verb and resource, for `/debug/top`. No name
//! of an object or namespace gets into an account.

use crate::server::Server;
use http::header::USER_AGENT;
use http::{HeaderMap, HeaderName, StatusCode};
use http_body::Body as _;
use pintle_context::{Received, RequestInfo, header_text};
use pintle_flowcontrol::accounts::{Key, Meter};
use pintle_transport::{Response, UpgradedConnection};
use std::borrow::Cow;

const IMPERSONATE_USER: HeaderName = HeaderName::from_static("impersonate-user");

/// Number of bytes of a header that are read. A key keeps fewer.
const HEADER_MAX: usize = 256;

/// Size of a body, in bytes, above which its request is counted while it is sent: its client may never read
/// it.
const SHORT_BODY_MAX: u64 = 16 << 10;

/// Accounting of one request. Dropping it charges the request.
#[derive(Debug)]
pub(super) struct Accounting(Meter);

impl Accounting {
    pub(super) fn begin(server: &Server, received: &Received) -> Accounting {
        let key = key(&received.head.headers, &received.info);
        Accounting(server.flows.accounts.meter(key, &received.usage))
    }

    pub(super) fn authenticated(&mut self, user: &str) {
        self.0.authenticated(user);
    }

    /// Takes note of the response. Its body has to count its bytes, and keep the result.
    pub(super) fn responding(mut self, response: &Response) -> Accounting {
        if matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            self.0.usage().sent.mark_denial();
        }

        let is_upgrade = response.extensions().get::<UpgradedConnection>().is_some();
        let is_short = response.body().size_hint().upper().is_some_and(|size| size <= SHORT_BODY_MAX);
        if is_upgrade || !is_short {
            self.0.start_stream();
        }
        self
    }

    /// Goes on until the end of a response that is not measured.
    pub(super) fn responded(self, response: Response) -> Response {
        let accounting = self.responding(&response);
        response.map(|body| body.counted_in(accounting.0.usage()).keeping(accounting))
    }
}

/// An impersonated user is a part of the user agent. As the user, it would let one client spread its cost
/// over any number of accounts.
fn key(headers: &HeaderMap, info: &RequestInfo) -> Key {
    let agent = header(headers, &USER_AGENT);
    let impersonated = header(headers, &IMPERSONATE_USER);
    let agent: &[&str] =
        if impersonated.is_empty() { &[&agent] } else { &["as ", &impersonated, ": ", &agent] };

    if !info.is_resource {
        let first_segment = info.path.split('/').nth(1).unwrap_or_default();
        return Key::new(agent, &info.verb, &["/", first_segment]);
    }

    let dot = if info.group.is_empty() { "" } else { "." };
    let slash = if info.subresource.is_empty() { "" } else { "/" };
    Key::new(agent, &info.verb, &[&info.resource, dot, &info.group, slash, &info.subresource])
}

fn header<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Cow<'a, str> {
    let bytes = headers.get(name).map(|value| value.as_bytes()).unwrap_or_default();
    header_text(&bytes[..bytes.len().min(HEADER_MAX)])
}
