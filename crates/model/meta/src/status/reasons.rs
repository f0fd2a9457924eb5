//! A constructor for each reason of a failed request (k8s.io/apimachinery's api/errors).

use super::{Cause, Details, Status};
use crate::field::FieldError;
use crate::go_quote::go_quote;
use crate::group::GroupResource;
use crate::value::Str;

/// The machine-readable reason of a failed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// No reason.
    Unknown,
    /// 401.
    Unauthorized,
    /// 403.
    Forbidden,
    /// 404.
    NotFound,
    /// 409 on create.
    AlreadyExists,
    /// 409.
    Conflict,
    /// 410 for an object that is permanently gone.
    Gone,
    /// 422.
    Invalid,
    /// 500, when the server could not complete the request in time.
    ServerTimeout,
    /// 504.
    Timeout,
    /// 429.
    TooManyRequests,
    /// 400.
    BadRequest,
    /// 405.
    MethodNotAllowed,
    /// 406.
    NotAcceptable,
    /// 413.
    RequestEntityTooLarge,
    /// 415.
    UnsupportedMediaType,
    /// 500.
    InternalError,
    /// 410 for a revision that is compacted.
    Expired,
    /// 503.
    ServiceUnavailable,
}

impl Reason {
    /// The name in a response, empty for [`Reason::Unknown`].
    pub fn as_str(self) -> &'static str {
        match self {
            Reason::Unknown => "",
            Reason::Unauthorized => "Unauthorized",
            Reason::Forbidden => "Forbidden",
            Reason::NotFound => "NotFound",
            Reason::AlreadyExists => "AlreadyExists",
            Reason::Conflict => "Conflict",
            Reason::Gone => "Gone",
            Reason::Invalid => "Invalid",
            Reason::ServerTimeout => "ServerTimeout",
            Reason::Timeout => "Timeout",
            Reason::TooManyRequests => "TooManyRequests",
            Reason::BadRequest => "BadRequest",
            Reason::MethodNotAllowed => "MethodNotAllowed",
            Reason::NotAcceptable => "NotAcceptable",
            Reason::RequestEntityTooLarge => "RequestEntityTooLarge",
            Reason::UnsupportedMediaType => "UnsupportedMediaType",
            Reason::InternalError => "InternalError",
            Reason::Expired => "Expired",
            Reason::ServiceUnavailable => "ServiceUnavailable",
        }
    }
}

impl Status {
    /// An error with any code and reason, without details.
    pub fn failure(code: u16, reason: Reason, message: impl Into<String>) -> Status {
        Status {
            code,
            reason,
            message: message.into(),
            details: None,
            foreign_reason: Str::new(),
            continue_token: Str::new(),
        }
    }

    fn about(code: u16, reason: Reason, message: String, resource: &GroupResource, name: &str) -> Status {
        let details = Details {
            name: name.into(),
            group: resource.group.clone(),
            kind: resource.resource.clone(),
            ..Details::default()
        };
        Status { details: Some(Box::new(details)), ..Status::failure(code, reason, message) }
    }

    /// 400.
    pub fn bad_request(message: impl Into<String>) -> Status {
        Status::failure(400, Reason::BadRequest, message)
    }

    /// 401.
    pub fn unauthorized() -> Status {
        Status::failure(401, Reason::Unauthorized, "Unauthorized")
    }

    /// 403 for one object. The message ends with `why` after "is forbidden".
    pub fn forbidden(resource: &GroupResource, name: &str, why: &str) -> Status {
        let message = if resource.resource.is_empty() {
            format!("forbidden: {why}")
        } else if name.is_empty() {
            format!("{resource} is forbidden: {why}")
        } else {
            format!("{resource} {} is forbidden: {why}", go_quote(name))
        };
        Status::about(403, Reason::Forbidden, message, resource, name)
    }

    /// 404 for one object.
    pub fn not_found(resource: &GroupResource, name: &str) -> Status {
        let message = format!("{resource} {} not found", go_quote(name));
        Status::about(404, Reason::NotFound, message, resource, name)
    }

    /// 404 for a path.
    pub fn no_such_path() -> Status {
        let message = "the server could not find the requested resource";
        Status { details: Some(Box::default()), ..Status::failure(404, Reason::NotFound, message) }
    }

    /// 405.
    pub fn method_not_allowed() -> Status {
        let message = "the server does not allow this method on the requested resource";
        Status { details: Some(Box::default()), ..Status::failure(405, Reason::MethodNotAllowed, message) }
    }

    /// 405 for a verb that custom resources do not support.
    pub fn verb_not_supported(resource: &GroupResource, verb: &str) -> Status {
        let message =
            format!("{verb} is not supported on resources of kind {}", go_quote(&resource.to_string()));
        Status::about(405, Reason::MethodNotAllowed, message, resource, "")
    }

    /// 406. The message lists the supported media types.
    pub fn not_acceptable(accepted: &[&str]) -> Status {
        let message = format!("only the following media types are accepted: {}", accepted.join(", "));
        Status::failure(406, Reason::NotAcceptable, message)
    }

    /// 409 for a create.
    pub fn already_exists(resource: &GroupResource, name: &str) -> Status {
        let message = format!("{resource} {} already exists", go_quote(name));
        Status::about(409, Reason::AlreadyExists, message, resource, name)
    }

    /// 409 when every generated name already exists.
    pub fn generate_name_conflict(resource: &GroupResource, name: &str) -> Status {
        let message = format!(
            "{resource} {} already exists, the server was not able to generate a unique name for the object",
            go_quote(name)
        );
        Status::about(409, Reason::AlreadyExists, message, resource, name).retry_after(1)
    }

    /// 409 for an update or delete.
    pub fn conflict(resource: &GroupResource, name: &str, why: &str) -> Status {
        let message = format!("Operation cannot be fulfilled on {resource} {}: {why}", go_quote(name));
        Status::about(409, Reason::Conflict, message, resource, name)
    }

    /// 410: the revision is compacted.
    pub fn expired(message: impl Into<String>) -> Status {
        Status::failure(410, Reason::Expired, message)
    }

    /// 413 for a body larger than `limit` bytes.
    pub fn body_too_large(limit: usize) -> Status {
        Status::too_large(format!("limit is {limit}"))
    }

    /// 413.
    pub fn too_large(why: impl AsRef<str>) -> Status {
        let message = format!("Request entity too large: {}", why.as_ref());
        Status::failure(413, Reason::RequestEntityTooLarge, message)
    }

    /// 415. The message lists the supported media types.
    pub fn unsupported_media_type(accepted: &[&str]) -> Status {
        let message = format!(
            "the body of the request was in an unknown format - accepted media types include: {}",
            accepted.join(", ")
        );
        Status::failure(415, Reason::UnsupportedMediaType, message)
    }

    /// 422 with one cause per error. `kind` is that of the object, `group` may be empty.
    pub fn invalid(group: &str, kind: &str, name: &str, errors: &[FieldError]) -> Status {
        let qualified = if group.is_empty() { kind.to_owned() } else { format!("{kind}.{group}") };
        let causes = errors.iter().map(|error| Cause {
            reason: error.kind.reason().into(),
            message: error.body(),
            field: if error.path.is_empty() { "[]".to_owned() } else { error.path.clone() },
        });
        let details = Details {
            name: name.into(),
            group: group.into(),
            kind: kind.into(),
            causes: causes.collect(),
            ..Details::default()
        };

        let message = match errors {
            [] => format!("{qualified} {} is invalid", go_quote(name)),
            _ => format!("{qualified} {} is invalid: {}", go_quote(name), crate::field::aggregate(errors)),
        };
        Status { details: Some(Box::new(details)), ..Status::failure(422, Reason::Invalid, message) }
    }

    /// 429.
    pub fn too_many_requests(message: impl Into<String>, retry_after_seconds: u32) -> Status {
        Status::failure(429, Reason::TooManyRequests, message).retry_after(retry_after_seconds)
    }

    /// 500. Clients see the message, so it must not contain secrets.
    pub fn internal(why: impl AsRef<str>) -> Status {
        let why = why.as_ref();
        let cause = Cause { reason: Str::new(), message: why.to_owned(), field: String::new() };
        Status {
            details: Some(Box::new(Details { causes: vec![cause], ..Details::default() })),
            ..Status::failure(500, Reason::InternalError, format!("Internal error occurred: {why}"))
        }
    }

    /// 500 for an error that has no type in Kubernetes: the plain text, without a reason.
    pub fn unclassified(message: impl Into<String>) -> Status {
        Status::failure(500, Reason::Unknown, message)
    }

    /// 503.
    pub fn service_unavailable(message: impl Into<String>) -> Status {
        Status::failure(503, Reason::ServiceUnavailable, message)
    }

    /// 504.
    pub fn timeout(message: impl AsRef<str>, retry_after_seconds: u32) -> Status {
        let message = format!("Timeout: {}", message.as_ref());
        Status::failure(504, Reason::Timeout, message).retry_after(retry_after_seconds)
    }

    /// 504 for a resourceVersion that is newer than the storage.
    pub fn too_large_resource_version(requested: u64, current: u64) -> Status {
        let text = format!("Too large resource version: {requested}, current: {current}");
        let cause = Cause {
            reason: "ResourceVersionTooLarge".into(),
            message: "Too large resource version".to_owned(),
            field: String::new(),
        };

        let mut status = Status::timeout(text, 1);
        status.details.get_or_insert_default().causes.push(cause);
        status
    }

    /// What client-go reports for an error response that has no Status. `text` is its body.
    ///
    /// Upstream: errors.NewGenericServerResponse
    pub fn of_response(code: u16, text: &str) -> Status {
        let (reason, message) = match code {
            400 => (Reason::BadRequest, "the server rejected our request for an unknown reason"),
            401 => (Reason::Unauthorized, "the server has asked for the client to provide credentials"),
            403 => (Reason::Forbidden, text),
            404 => (Reason::NotFound, "the server could not find the requested resource"),
            405 => {
                (Reason::MethodNotAllowed, "the server does not allow this method on the requested resource")
            }
            406 if matches!(text, "" | "unknown") => (
                Reason::NotAcceptable,
                "the server was unable to respond with a content type that the client supports",
            ),
            406 => (Reason::NotAcceptable, text),
            409 => (Reason::Conflict, "the server reported a conflict"),
            415 => (Reason::UnsupportedMediaType, text),
            422 => (Reason::Invalid, "the server rejected our request due to an error in our request"),
            429 => (
                Reason::TooManyRequests,
                "the server has received too many requests and has asked us to try again later",
            ),
            503 => (Reason::ServiceUnavailable, "the server is currently unable to handle the request"),
            504 => (
                Reason::Timeout,
                "the server was unable to return a response in the time allotted, but may still be processing the request",
            ),
            500.. => {
                let text = go_quote(text);
                let message =
                    format!("an error on the server ({text}) has prevented the request from succeeding");
                return Status::failure(code, Reason::InternalError, message);
            }
            _ => {
                let message = format!(
                    "the server responded with the status code {code} but did not return more information"
                );
                return Status::failure(code, Reason::Unknown, message);
            }
        };
        Status::failure(code, reason, message)
    }
}
