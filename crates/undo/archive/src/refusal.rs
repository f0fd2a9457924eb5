//! Errors of a bucket that come from a wrong setting, and the setting that each one points to.

use crate::error::Error;
use http::StatusCode;
use std::error::Error as StdError;
use std::io::{self, ErrorKind};

/// Error codes of S3, and what to do about each.
const HELP_BY_CODE: [(&str, &str); 11] = [
    ("InvalidAccessKeyId", "correct AWS_ACCESS_KEY_ID"),
    ("SignatureDoesNotMatch", "correct AWS_SECRET_ACCESS_KEY"),
    ("ExpiredToken", "renew AWS_SESSION_TOKEN"),
    ("InvalidToken", "correct AWS_SESSION_TOKEN"),
    ("AuthorizationHeaderMalformed", REGION_HELP),
    ("IllegalLocationConstraintException", REGION_HELP),
    ("InvalidRegion", REGION_HELP),
    ("NoSuchBucket", BUCKET_HELP),
    ("InvalidBucketName", BUCKET_HELP),
    ("RequestTimeTooSkewed", "correct the clock of this machine"),
    ("InvalidIdentityToken", "correct AWS_WEB_IDENTITY_TOKEN_FILE"),
];
const REGION_HELP: &str = "set AWS_REGION to the region of the bucket, and check AWS_ENDPOINT_URL";
const BUCKET_HELP: &str = "create the bucket, or correct its name in the URL of the archive";
const RIGHTS_HELP: &str = "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and that they may list, get, put and \
                           delete below the URL of the archive";
const SERVER_HELP: &str = "check that AWS_ENDPOINT_URL names an S3 server that honors If-None-Match in a PUT";

/// Parts of the errors of a connection, in lower case, if a certificate is rejected or the other side speaks another
/// protocol. The clients of HTTP and gRPC report these only as text.
const WRONG_PEER: [&str; 7] = [
    "certificate",
    "unknownca",
    "http response to https client",
    "does not look like a tls handshake",
    "frame with invalid size",
    "invalid http version",
    "unknown service",
];

/// A request that fails again until somebody changes a setting.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{problem}\nhelp: {help}")]
pub struct Refusal {
    problem: String,
    help: &'static str,
    /// Status code of the response, if there was one.
    pub(crate) status: Option<StatusCode>,
}

impl Refusal {
    /// `None` for a response that `object_store` handles itself, such as one for a missing file.
    pub(crate) fn of_response(method: &http::Method, status: StatusCode, body: &[u8]) -> Option<Refusal> {
        if status.is_success() {
            return None;
        }

        let body = String::from_utf8_lossy(body);
        let code = element(&body, "Code");
        let by_code = HELP_BY_CODE.iter().find(|(known, _)| *known == code).map(|(_, help)| *help);

        let help = match status.as_u16() {
            // The client was too slow, which may pass.
            400 if code == "RequestTimeout" => return None,
            301 | 307 => REGION_HELP,
            401 | 403 => by_code.unwrap_or(RIGHTS_HELP),
            400 | 405 | 501 => by_code.unwrap_or(SERVER_HELP),
            404 if method == http::Method::PUT => by_code.unwrap_or(SERVER_HELP),
            404 => by_code?,
            _ => return None,
        };

        // The other elements may repeat the session token.
        let problem = format!("the bucket responds with {status}: {code} {}", element(&body, "Message"));
        Some(Refusal { problem: problem.trim_end_matches([':', ' ']).to_owned(), help, status: Some(status) })
    }

    /// For an error of a connection: `Some` if a certificate was rejected, or the URL has the wrong scheme or port.
    pub(crate) fn of_connection(problem: &str, help: &'static str) -> Option<Refusal> {
        let text = problem.to_lowercase();
        let is_wrong_peer = WRONG_PEER.iter().any(|part| text.contains(part));
        is_wrong_peer.then(|| Refusal { problem: problem.to_owned(), help, status: None })
    }

    fn of_directory(error: &io::Error) -> Option<Refusal> {
        let is_permanent = matches!(
            error.kind(),
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem | ErrorKind::NotADirectory
        );
        let problem = format!("the directory of the archive can't be used: {error}");
        let help = "correct the URL of the archive, or the permissions of that directory";
        is_permanent.then_some(Refusal { problem, help, status: None })
    }
}

/// Text of the first XML element with this name; empty if there is none.
fn element<'a>(body: &'a str, name: &str) -> &'a str {
    let rest = body.split_once(&format!("<{name}>")).map_or("", |(_, rest)| rest);
    rest.split_once('<').map_or("", |(text, _)| text)
}

impl From<object_store::Error> for Error {
    fn from(error: object_store::Error) -> Error {
        let mut causes = std::iter::successors(error.source(), |cause| (*cause).source());
        let refusal = causes.find_map(|cause| match cause.downcast_ref::<io::Error>() {
            Some(error) => Refusal::of_directory(error),
            None => cause.downcast_ref::<Refusal>().cloned(),
        });
        refusal.map_or(Error::Bucket(error), Error::Refused)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Method;

    fn refusal(method: &Method, status: u16, code: &str) -> Option<String> {
        let body =
            format!("<Error><Code>{code}</Code><Message>No.</Message><Token-0>secret</Token-0></Error>");
        let refusal = Refusal::of_response(method, StatusCode::from_u16(status).unwrap(), body.as_bytes());
        refusal.map(|refusal| refusal.to_string())
    }

    #[test]
    fn permanent_errors_name_their_setting_and_no_token() {
        for (status, code, setting) in [
            (403, "InvalidAccessKeyId", "AWS_ACCESS_KEY_ID"),
            (403, "SignatureDoesNotMatch", "AWS_SECRET_ACCESS_KEY"),
            (400, "ExpiredToken", "AWS_SESSION_TOKEN"),
            (301, "PermanentRedirect", "AWS_REGION"),
            (404, "NoSuchBucket", "URL of the archive"),
            (501, "NotImplemented", "AWS_ENDPOINT_URL"),
        ] {
            let text = refusal(&Method::PUT, status, code).unwrap();
            assert!(text.contains(code) && text.contains(setting) && !text.contains("secret"), "{text}");
        }
    }

    #[test]
    fn outages_and_ordinary_responses_are_no_refusals() {
        for (status, code) in
            [(404, "NoSuchKey"), (412, ""), (409, ""), (503, "SlowDown"), (400, "RequestTimeout")]
        {
            assert_eq!(refusal(&Method::GET, status, code), None, "{status}");
        }
    }
}
