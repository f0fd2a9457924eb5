//! Proxies a request without an upgrade. Redirects and links in the response are rewritten to lead through
//! the proxy.

use super::super::Connect;
use super::super::backend_response::{proxied, streamed};
use super::{Location, links};
use http::header::{self, HeaderName, HeaderValue};
use http::{Method, Uri};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use pintle_meta::Status;
use pintle_transport::{Body, Incoming, Response, response};

/// Characters that Go escapes in paths.
const ESCAPED: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'%')
    .add(b'<')
    .add(b'>')
    .add(b'?')
    .add(b'[')
    .add(b'\\')
    .add(b']')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}')
    .add(b'!')
    .add(b'\'')
    .add(b'(')
    .add(b')')
    .add(b'*');
/// Requested path, so that the backend can build links to itself.
const FORWARDED_URI: HeaderName = HeaderName::from_static("x-forwarded-uri");

/// Path of a proxy request, split at the backend.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Path {
    /// Path on the backend.
    inner: String,
    /// Path of the proxy on this server.
    prefix: String,
    /// Query with its question mark, or "".
    query: String,
}

impl Path {
    /// Splits the path `outer` of a request into the proxy and `inner`, the path on the backend. Both are
    /// decoded.
    pub(super) fn new(inner: &str, uri: &Uri, outer: &str) -> Path {
        Path {
            inner: clean_path(inner),
            prefix: outer.strip_suffix(inner).unwrap_or(outer).to_owned(),
            query: uri.query().map(|query| format!("?{query}")).unwrap_or_default(),
        }
    }

    /// Returns the URL on the backend at `location`.
    pub(super) fn url(&self, location: &Location) -> Result<Uri, Status> {
        let Location { scheme, authority, .. } = location;
        let path = utf8_percent_encode(&self.inner, ESCAPED);
        let url = format!("{scheme}://{authority}{path}{}", self.query);
        url.parse().map_err(|error| Status::bad_request(format!("{url}: {error}")))
    }

    /// Rewrites a link of a response to lead through the proxy, if it is an absolute path on one of `hosts`.
    fn rewrite_link(&self, target: &str, hosts: [&str; 2]) -> String {
        // A link may omit only the scheme.
        let whole = if target.starts_with("//") { format!("http:{target}") } else { target.to_owned() };
        let Ok(uri) = whole.parse::<Uri>() else { return target.to_owned() };

        let is_for_backend = match uri.authority() {
            Some(host) => hosts.contains(&host.as_str()),
            None => target.starts_with('/'),
        };
        if !is_for_backend || !uri.path().starts_with('/') {
            return target.to_owned();
        }

        let prefix = utf8_percent_encode(&self.prefix, ESCAPED).to_string();
        let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        let fragment = target.split_once('#').map(|(_, part)| format!("#{part}")).unwrap_or_default();
        let below = if uri.path().starts_with(&prefix) { "" } else { &prefix };
        format!("{below}{}{query}{fragment}", uri.path())
    }
}

/// Cleans a path (`//`, `/./`, `/../`) as Go joins paths. Keeps a trailing slash.
fn clean_path(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop();
            }
            _ => parts.push(part),
        }
    }

    let first = if path.is_empty() { "" } else { "/" };
    let last = if path.ends_with('/') && !parts.is_empty() { "/" } else { "" };
    format!("{first}{}{last}", parts.join("/"))
}

impl Connect {
    /// Sends the request to the backend and streams the response.
    pub(super) async fn forward(
        &self,
        location: &Location,
        path: &Path,
        body: Incoming,
    ) -> Result<Response, Status> {
        if path.inner.is_empty() && matches!(self.head.method, Method::GET | Method::HEAD) {
            return self.with_slash(path);
        }

        let host = self.host();
        let request = self.backend_request(path.url(location)?, &host, body);
        let response = self.server.network.kubelets.send(location.peer, request).await;
        let response = response.map_err(|error| {
            Status::service_unavailable(format!("error trying to reach service: {error}"))
        })?;

        Ok(rewrite_response(proxied(response), location, path, host))
    }

    fn backend_request(&self, url: Uri, host: &str, body: Incoming) -> http::Request<Body> {
        let mut headers = self.backend_headers(false);
        let requested_path = utf8_percent_encode(&self.info.path, ESCAPED).to_string();
        if let Ok(requested_path) = HeaderValue::from_str(&requested_path) {
            headers.insert(FORWARDED_URI, requested_path);
        }
        if let Ok(host) = HeaderValue::from_str(host) {
            headers.insert(header::HOST, host);
        }

        let mut request = http::Request::new(streamed(body));
        *request.method_mut() = self.head.method.clone();
        *request.uri_mut() = url;
        *request.headers_mut() = headers;
        request
    }

    /// Returns the host name that the client uses for this server. Links in responses may contain it.
    fn host(&self) -> String {
        let header = self.head.headers.get(header::HOST).and_then(|host| host.to_str().ok());
        let authority = self.head.uri.authority().map(|authority| authority.as_str());
        authority.or(header).unwrap_or_default().to_owned()
    }

    /// Redirects to the path with a trailing slash: relative links need it.
    fn with_slash(&self, path: &Path) -> Result<Response, Status> {
        let target = format!("{}/{}", utf8_percent_encode(&self.info.path, ESCAPED), path.query);
        let target = HeaderValue::from_str(&target).map_err(|error| Status::internal(error.to_string()))?;

        let mut moved = response::empty(301);
        moved.headers_mut().insert(header::LOCATION, target);
        Ok(moved)
    }
}

/// Makes a redirect, or else the links of an HTML page, lead through the proxy. `host` is this server.
fn rewrite_response(mut response: Response, location: &Location, path: &Path, host: String) -> Response {
    let headers = response.headers_mut();
    if let Some(target) = headers.get(header::LOCATION).and_then(|target| target.to_str().ok()) {
        let target = path.rewrite_link(target, [&location.authority, &host]);
        if let Ok(target) = HeaderValue::from_str(&target) {
            headers.insert(header::LOCATION, target);
        }
        return response;
    }

    let Some(encoding) = links::page_encoding(headers) else { return response };
    headers.remove(header::CONTENT_LENGTH);
    headers.remove(header::CONTENT_ENCODING);

    let path = path.clone();
    let authority = location.authority.clone();
    let rewrite = move |link: &str| path.rewrite_link(link, [&authority, &host]);
    response.map(|page| links::rewrite_page(page, encoding, rewrite))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_transport::Backend;

    const OUTER: &str = "/api/v1/namespaces/a/pods/p/proxy";

    fn path(inner: &str, query: &str) -> Path {
        let uri = format!("{OUTER}/x{query}").parse().unwrap();
        Path::new(inner, &uri, &format!("{OUTER}{inner}"))
    }

    #[test]
    fn paths_are_cleaned_and_escaped() {
        let location = Location { peer: Backend::Pod, scheme: "http", authority: "10.0.0.1:80".to_owned() };
        for (inner, query, want) in [
            ("", "", "http://10.0.0.1:80/"),
            ("/a b/", "?c=d%20e", "http://10.0.0.1:80/a%20b/?c=d%20e"),
            ("/a?b#c%d", "", "http://10.0.0.1:80/a%3Fb%23c%25d"),
            ("//a/./b/../c/", "", "http://10.0.0.1:80/a/c/"),
            ("/../..", "", "http://10.0.0.1:80/"),
            ("/", "", "http://10.0.0.1:80/"),
            ("/a:b@c&d=e+f,g;h$i", "", "http://10.0.0.1:80/a:b@c&d=e+f,g;h$i"),
        ] {
            assert_eq!(path(inner, query).url(&location).unwrap().to_string(), want);
        }
    }

    #[test]
    fn redirects_to_the_backend_lead_through_the_proxy() {
        let path = path("/a", "");
        assert_eq!(path.prefix, OUTER);
        for (target, want) in [
            ("/login?x=1", "/api/v1/namespaces/a/pods/p/proxy/login?x=1"),
            ("http://10.0.0.1:80/login/", "/api/v1/namespaces/a/pods/p/proxy/login/"),
            ("http://localhost:8001/login", "/api/v1/namespaces/a/pods/p/proxy/login"),
            ("/api/v1/namespaces/a/pods/p/proxy/b", "/api/v1/namespaces/a/pods/p/proxy/b"),
            ("http://elsewhere/login", "http://elsewhere/login"),
            ("//elsewhere/login", "//elsewhere/login"),
            ("login", "login"),
            ("#top", "#top"),
        ] {
            assert_eq!(path.rewrite_link(target, ["10.0.0.1:80", "localhost:8001"]), want, "{target}");
        }
    }
}
