//! The pages at `/debug/pprof`, with the paths, parameters and errors of Go's `net/http/pprof`.

use crate::encode::encode;
use crate::profile::{Profile, ProfileType, ValueType};
use crate::{ProfileError, cpu, heap};
use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, LOCATION, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderValue, StatusCode};
use std::time::Duration;

/// Path of the index. The profiles are below it.
pub const PPROF_PATH: &str = "/debug/pprof";

const DEFAULT_CPU_DURATION: Duration = Duration::from_secs(30);
/// Limit of the parameter `seconds`. The samples of a CPU profile take memory, and exclude other profiles.
const SECONDS_MAX: u64 = 300;

const HTML: &str = "text/html; charset=utf-8";
const TEXT: &str = "text/plain; charset=utf-8";
const INDEX: &str = r#"<html>
<head><title>/debug/pprof/</title></head>
<body>
<p>Read a profile with <code>go tool pprof</code>.</p>
<ul>
<li><a href="profile">profile</a>: CPU time during the next <code>?seconds=30</code></li>
<li><a href="heap">heap</a>: live allocations; also <a href="heap?debug=1">as text</a>, or their change with <code>?seconds=30</code></li>
<li><a href="allocs">allocs</a>: the same as heap</li>
<li>block, goroutine, mutex, threadcreate: always empty, because they describe the runtime of Go</li>
</ul>
</body>
</html>
"#;

const CONTENTIONS: ValueType = ValueType { name: "contentions", unit: "count" };
const GOROUTINES: ValueType = ValueType { name: "goroutine", unit: "count" };
const THREADS: ValueType = ValueType { name: "threadcreate", unit: "count" };
static CONTENTION: ProfileType = ProfileType {
    values: &[CONTENTIONS, ValueType { name: "delay", unit: "nanoseconds" }],
    period: CONTENTIONS,
};
static GOROUTINE: ProfileType = ProfileType { values: &[GOROUTINES], period: GOROUTINES };
static THREAD_CREATE: ProfileType = ProfileType { values: &[THREADS], period: THREADS };

type Response = http::Response<Vec<u8>>;

/// Why a request gets no profile.
#[derive(Debug, thiserror::Error)]
enum PageError {
    #[error("Unknown profile")]
    Unknown,
    #[error("invalid value for \"seconds\" - must be a positive integer")]
    InvalidSeconds,
    #[error("invalid value for \"seconds\" - must be at most {SECONDS_MAX}")]
    TooLong,
    #[error("seconds and debug params are incompatible")]
    DeltaAsText,
    #[error("the server is shutting down")]
    Shutdown,
    #[error(transparent)]
    Profile(#[from] ProfileError),
}

/// Responds to [`PPROF_PATH`] or a path below it. A profile that is still running ends with an error when `shutdown`
/// completes. Dropping the future stops it.
pub async fn respond(path: &str, query: &str, shutdown: impl Future<Output = ()>) -> http::Response<Vec<u8>> {
    let name = match path.strip_prefix(PPROF_PATH).and_then(|rest| rest.strip_prefix('/')) {
        None => return redirect_to_index(),
        Some("") => return response(StatusCode::OK, HTML, INDEX),
        Some(name) => name,
    };

    let page = tokio::select! {
        page = profile_page(name, query) => page,
        () = shutdown => Err(PageError::Shutdown),
    };
    page.unwrap_or_else(|error| error.response())
}

async fn profile_page(name: &str, query: &str) -> Result<Response, PageError> {
    let duration = duration(query);
    if name == "profile" {
        let duration = match duration {
            Ok(None) | Err(PageError::InvalidSeconds) => DEFAULT_CPU_DURATION,
            Ok(Some(duration)) => duration,
            Err(error) => return Err(error),
        };
        return attachment(&cpu::profile(duration).await?);
    }

    // Parca and Pyroscope scrape Go's other profiles by default, and report a target as down if one is missing.
    let empty_type = match name {
        "heap" | "allocs" => None,
        "block" | "mutex" => Some(&CONTENTION),
        "goroutine" => Some(&GOROUTINE),
        "threadcreate" => Some(&THREAD_CREATE),
        _ => return Err(PageError::Unknown),
    };

    let duration = duration?;
    let is_text =
        parameter(query, "debug").is_some_and(|level| level.parse().is_ok_and(|level: i64| level != 0));
    if is_text && duration.is_some() {
        return Err(PageError::DeltaAsText);
    }

    let profile = match (empty_type, duration) {
        (Some(profile_type), _) => Profile::new(profile_type, 1),
        (None, Some(duration)) => heap::delta_profile(duration).await?,
        (None, None) => heap::profile().await?,
    };
    if is_text { Ok(response(StatusCode::OK, TEXT, profile.to_string())) } else { attachment(&profile) }
}

/// The parameter `seconds`.
fn duration(query: &str) -> Result<Option<Duration>, PageError> {
    let Some(seconds) = parameter(query, "seconds") else { return Ok(None) };
    match seconds.parse() {
        Ok(0) | Err(_) => Err(PageError::InvalidSeconds),
        Ok(seconds @ 1..=SECONDS_MAX) => Ok(Some(Duration::from_secs(seconds))),
        Ok(_) => Err(PageError::TooLong),
    }
}

/// First value of a parameter, unless it is empty.
fn parameter(query: &str, name: &str) -> Option<String> {
    let (_, value) = form_urlencoded::parse(query.as_bytes()).find(|(key, _)| key == name)?;
    if value.is_empty() { None } else { Some(value.into_owned()) }
}

fn attachment(profile: &Profile) -> Result<Response, PageError> {
    let encoded = encode(profile).map_err(ProfileError::Io)?;
    let mut response = response(StatusCode::OK, "application/octet-stream", encoded);
    let disposition = HeaderValue::from_static("attachment; filename=\"profile\"");
    response.headers_mut().insert(CONTENT_DISPOSITION, disposition);
    Ok(response)
}

fn redirect_to_index() -> Response {
    let mut response = response(StatusCode::FOUND, HTML, "<a href=\"/debug/pprof/\">Found</a>.\n\n");
    response.headers_mut().insert(LOCATION, HeaderValue::from_static("/debug/pprof/"));
    response.headers_mut().remove(X_CONTENT_TYPE_OPTIONS);
    response
}

fn response(code: StatusCode, content_type: &'static str, body: impl Into<Vec<u8>>) -> Response {
    let mut response = Response::new(body.into());
    *response.status_mut() = code;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

impl PageError {
    fn response(&self) -> Response {
        let code = match self {
            PageError::Unknown => StatusCode::NOT_FOUND,
            PageError::InvalidSeconds | PageError::TooLong | PageError::DeltaAsText => {
                StatusCode::BAD_REQUEST
            }
            PageError::Shutdown => StatusCode::SERVICE_UNAVAILABLE,
            PageError::Profile(ProfileError::NoJemalloc) => StatusCode::NOT_IMPLEMENTED,
            PageError::Profile(_) => StatusCode::INTERNAL_SERVER_ERROR,
        };

        let mut response = response(code, TEXT, format!("{self}\n"));
        // With this header, `go tool pprof` prints the message.
        response.headers_mut().insert("x-go-pprof", HeaderValue::from_static("1"));
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::pending;

    #[tokio::test]
    async fn paths_and_parameters_are_those_of_go() {
        for (path, query, code, start) in [
            ("", "", 302, &b"<a href="[..]),
            ("/", "", 200, b"<html>"),
            ("/cmdline", "seconds=x", 404, b"Unknown profile\n"),
            ("/heap/", "", 404, b"Unknown profile\n"),
            ("/heap", "seconds=0", 400, b"invalid value for \"seconds\" - must be a positive integer\n"),
            ("/heap", "seconds=1&debug=1", 400, b"seconds and debug params are incompatible\n"),
            ("/profile", "seconds=301", 400, b"invalid value for \"seconds\" - must be at most 300\n"),
            ("/mutex", "seconds=14&debug=0", 200, b"\x1f\x8b"),
            ("/goroutine", "debug=2&seconds=", 200, b"goroutine: 0\n"),
        ] {
            let response = respond(&format!("{PPROF_PATH}{path}"), query, pending()).await;
            assert_eq!(response.status(), code, "{path}?{query}");
            assert!(response.body().starts_with(start), "{path}?{query}");
            assert_eq!(response.headers().contains_key("x-go-pprof"), code >= 400, "{path}?{query}");
        }
    }
}
