//! Converts an error response of a kubelet into the Status that kube-apiserver returns for its code, with the
//! text of the kubelet where kube-apiserver includes it.

use super::super::backend_response::read_text;
use hyper::body::Incoming;
use pintle_meta::status::Details;
use pintle_meta::{GroupResource, Status};

/// Returns the Status for `response`, the response to a log request for the pod `name`.
pub(super) async fn error_status(response: http::Response<Incoming>, name: &str) -> Status {
    let code = response.status().as_u16();
    let text = read_text(response.into_body()).await;
    match code {
        500 => Status::internal(text),
        400 => Status::bad_request(text),
        _ => generic(code, &GroupResource::new("", "pods/log"), name, &text),
    }
}

/// Returns the generic Status for a code, with the object that it is about.
fn generic(code: u16, resource: &GroupResource, name: &str, text: &str) -> Status {
    let Status { reason, message, .. } = Status::of_response(code, text);
    let details = Details { name: name.into(), kind: resource.resource.clone(), ..Details::default() };
    // The verb before the resource is empty.
    let mut status = Status::failure(code, reason, format!("{message} ( {resource} {name})"));
    status.details = Some(Box::new(details));
    status
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::status::Reason;

    #[test]
    fn status_codes_map_to_the_messages_of_kube_apiserver() {
        let pods = GroupResource::new("", "pods/log");
        for (code, reason, message) in [
            (404, Reason::NotFound, "the server could not find the requested resource ( pods/log p)"),
            (403, Reason::Forbidden, "why ( pods/log p)"),
            (
                418,
                Reason::Unknown,
                "the server responded with the status code 418 but did not return more information ( pods/log p)",
            ),
            (
                502,
                Reason::InternalError,
                "an error on the server (\"why\") has prevented the request from succeeding ( pods/log p)",
            ),
        ] {
            let status = generic(code, &pods, "p", "why");
            assert_eq!((status.code, status.reason, status.message.as_str()), (code, reason, message));
        }
    }
}
