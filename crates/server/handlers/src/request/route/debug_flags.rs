//! `/debug/flags`: changes flags while the server runs. Only `v`, the verbosity of the log, can be changed.
//!
//! Upstream: routes.DebugFlags

use super::not_found;
use crate::request::receive::read_body;
use crate::server::Server;
use http::{HeaderValue, Method};
use pintle_auth::Authorized;
use pintle_meta::Status;
use pintle_meta::field::go_quote;
use pintle_transport::{Response, response};
use std::num::IntErrorKind;
use std::sync::Arc;

const INDEX: &str = "<html>\n<head>\n<title>/debug/flags/</title>\n</head>\n<body>\n/debug/flags/<br>\n<br>\nflags:<br>\n\
                     <table>\n<tr>v<br>\n</table>\n<br>\nfull flags configurable<br>\n</body>\n</html>\n";

/// Responds to a path below `/debug/flags`. With `--profiling=false` there is none.
///
/// # Errors
/// Those of reading the body.
pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    let Some(set_verbosity) = server.config.set_log_verbosity else { return Ok(not_found()) };
    let received = request.received;
    if received.info.path != "/debug/flags/v" {
        return Ok(response::bytes(200, "text/html; charset=utf-8", INDEX));
    }
    if received.head.method != Method::PUT {
        return Ok(plain(406, "unsupported http method\n".to_owned()));
    }

    let body = read_body(received.body, received.deadline).await?;
    let text = String::from_utf8_lossy(&body);
    Ok(match level(&text) {
        Ok(level) => {
            set_verbosity(level);
            tracing::info!(user = request.user.name, level, "log verbosity changed");
            plain(200, format!("successfully set klog.logging.verbosity to {text}\n"))
        }
        Err(why) => {
            let reason = format!("strconv.ParseInt: parsing {}: {why}", go_quote(&text));
            plain(400, format!("failed set klog.logging.verbosity {text}: {reason}\n"))
        }
    })
}

/// Upstream: klog.Level.Set
fn level(text: &str) -> Result<i32, &'static str> {
    text.parse().map_err(|error: std::num::ParseIntError| match error.kind() {
        IntErrorKind::PosOverflow | IntErrorKind::NegOverflow => "value out of range",
        _ => "invalid syntax",
    })
}

fn plain(code: u16, text: String) -> Response {
    let mut response = response::text(code, text);
    response.headers_mut().insert(http::header::CONTENT_TYPE, HeaderValue::from_static("text/plain"));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_have_the_syntax_of_klog() {
        assert_eq!((level("4"), level("-1"), level("+07")), (Ok(4), Ok(-1), Ok(7)));
        for text in ["", "4\n", "0x4", "four"] {
            assert_eq!(level(text), Err("invalid syntax"), "{text:?}");
        }
        assert_eq!(level("4294967296"), Err("value out of range"));
    }
}
