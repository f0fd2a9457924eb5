//! URLs of webhooks and of their redirects, as Go's HTTP client requests them.

use super::{Redirects, SendError};
use http::header::LOCATION;
use http::response::Parts;
use http::{StatusCode, Uri};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode, utf8_percent_encode};

/// Bytes that are escaped in a path. Upstream: url.shouldEscape
const PATH: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~')
    .remove(b'$')
    .remove(b'&')
    .remove(b'+')
    .remove(b',')
    .remove(b':')
    .remove(b';')
    .remove(b'=')
    .remove(b'@');
/// Bytes that a `Location` header may contain, but a request line may not.
const LOCATION_UNSAFE: &AsciiSet =
    &percent_encoding::CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');

/// The path that is requested for the escaped path of a `clientConfig`: without empty segments, `.`, `..` and a trailing
/// slash.
///
/// Upstream: rest.NewRequest, path.Join
pub fn clean_path(escaped: &str) -> String {
    let path: Vec<u8> = percent_decode_str(escaped).collect();
    let mut segments = Vec::new();
    for segment in path.split(|byte| *byte == b'/') {
        match segment {
            b"" | b"." => {}
            b".." => {
                segments.pop();
            }
            name => segments.push(percent_encode(name, PATH).to_string()),
        }
    }
    format!("/{}", segments.join("/"))
}

/// The URL that the response to a request for `url` redirects to; `None` if it is no redirect that is followed.
///
/// Upstream: http.redirectBehavior
pub(super) fn target(url: &Uri, response: &Parts, followed: Redirects) -> Result<Option<Uri>, SendError> {
    let is_redirect = matches!(response.status.as_u16(), 301..=303 | 307 | 308);
    let location = response.headers.get(LOCATION).map(|location| location.as_bytes()).unwrap_or_default();
    if !is_redirect || location.is_empty() || followed == Redirects::None {
        return Ok(None);
    }

    let location = String::from_utf8_lossy(location);
    let target = resolve(url, &location).ok_or(SendError::InvalidLocation)?;
    if followed == Redirects::Encrypted && target.scheme_str() != Some("https") {
        return Ok(None);
    }
    Ok(Some(target))
}

/// Whether a redirect repeats the method and the body. Others are followed with GET.
pub(super) fn keeps_request(status: StatusCode) -> bool {
    matches!(status, StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT)
}

/// Whether two URLs have the same scheme, host and port.
pub(super) fn is_same_server(first: &Uri, second: &Uri) -> bool {
    let default_port = if first.scheme_str() == Some("https") { 443 } else { 80 };
    let port = |url: &Uri| url.port_u16().unwrap_or(default_port);
    first.scheme() == second.scheme() && first.host() == second.host() && port(first) == port(second)
}

/// Resolves a reference to an HTTP or HTTPS URL. RFC 3986, section 5.2
fn resolve(base: &Uri, reference: &str) -> Option<Uri> {
    let reference = reference.split('#').next()?;
    let reference = utf8_percent_encode(reference, LOCATION_UNSAFE).to_string();
    let scheme = base.scheme_str()?;
    let authority = base.authority()?;

    let has_scheme = reference.split(['/', '?']).next()?.contains(':');
    let absolute = if has_scheme {
        reference
    } else if reference.starts_with("//") {
        format!("{scheme}:{reference}")
    } else if reference.starts_with('/') {
        format!("{scheme}://{authority}{reference}")
    } else if reference.is_empty() || reference.starts_with('?') {
        format!("{scheme}://{authority}{}{reference}", base.path())
    } else {
        let (directory, _) = base.path().rsplit_once('/')?;
        format!("{scheme}://{authority}{directory}/{reference}")
    };

    let url: Uri = absolute.parse().ok()?;
    let scheme = url.scheme_str().filter(|scheme| matches!(*scheme, "http" | "https"))?;
    let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
    format!("{scheme}://{}{}{query}", url.authority()?, without_dot_segments(url.path())).parse().ok()
}

fn without_dot_segments(path: &str) -> String {
    let mut segments = Vec::new();
    for segment in path.split('/').skip(1) {
        match segment {
            "." => {}
            ".." => {
                segments.pop();
            }
            name => segments.push(name),
        }
    }

    if path.ends_with("/.") || path.ends_with("/..") {
        segments.push("");
    }
    format!("/{}", segments.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_cleaned_and_escaped() {
        for (written, requested) in [
            ("", "/"),
            ("//validate", "/validate"),
            ("/allow/", "/allow"),
            ("/../a/./x/../y", "/a/y"),
            ("/a%2Fb/%2e%2e/%41", "/a/A"),
            ("/a b/ü/{c}/d:e@f!", "/a%20b/%C3%BC/%7Bc%7D/d:e@f%21"),
        ] {
            assert_eq!(clean_path(written), requested);
        }
    }

    #[test]
    fn callers_choose_the_redirects() {
        let base = Uri::from_static("https://a/b");
        for (location, followed, is_followed) in [
            ("http://c/", Redirects::All, true),
            ("http://c/", Redirects::Encrypted, false),
            ("//c/", Redirects::Encrypted, true),
            ("/c", Redirects::None, false),
        ] {
            let response = http::Response::builder().status(302).header(LOCATION, location).body(()).unwrap();
            let target = target(&base, &response.into_parts().0, followed).unwrap();
            assert_eq!(target.is_some(), is_followed, "{location}");
        }
    }

    #[test]
    fn error_does_not_quote_the_location() {
        let base = Uri::from_static("https://a/b");
        for location in ["ftp://c/d?token=secret", "https://user:secret@[c/d"] {
            let response = http::Response::builder().status(302).header(LOCATION, location).body(()).unwrap();
            let error = target(&base, &response.into_parts().0, Redirects::All).unwrap_err();
            assert_eq!(error.to_string(), "failed to parse Location header as an HTTP or HTTPS URL");
        }
    }

    #[test]
    fn locations_are_resolved_against_the_request() {
        let base = Uri::from_static("https://a:8/b/c?timeout=1s");
        for (location, expected) in [
            ("/b/c/?x=1#f", Some("https://a:8/b/c/?x=1")),
            ("d e", Some("https://a:8/b/d%20e")),
            ("../../d/.", Some("https://a:8/d/")),
            ("?x=a:b", Some("https://a:8/b/c?x=a:b")),
            ("//other/d", Some("https://other/d")),
            ("HTTP://other", Some("http://other/")),
            ("ftp://other/d", None),
        ] {
            let resolved = resolve(&base, location).map(|url| url.to_string());
            assert_eq!(resolved.as_deref(), expected, "{location}");
        }
    }
}
