//! Pod logs, streamed from the kubelet. Clients that request a WebSocket get them as WebSocket messages.

use super::backend_response::{read_text, streamed};
use super::{Connect, options};
use bytes::Bytes;
use http::{HeaderValue, header};
use hyper::body::Incoming;
use pintle_config::Gate;
use pintle_meta::status::Details;
use pintle_meta::{GroupResource, Object, Status, Value, base64};
use pintle_schema::ValidationContext;
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_transport::{Backend, ProxiedResponse, Response, response, websocket};
use tokio_tungstenite::tungstenite::Message;

/// Options that are passed to the kubelet, sorted by name.
const KUBELET_OPTIONS: [&str; 8] =
    ["follow", "limitBytes", "previous", "sinceSeconds", "sinceTime", "stream", "tailLines", "timestamps"];

impl Connect {
    pub(super) async fn log(&self) -> Result<Response, Status> {
        self.validate_log_options()?;

        let pod = self.object("pods", &self.info.name).await?;
        let container = options::choose_container(&pod, self.options.text_at(&["container"]))?;
        let node = pod.text_at(&["spec", "nodeName"]);
        if node.is_empty() {
            return Ok(response::empty(204));
        }

        let address = self.kubelet(node).await?.authority();
        let path = format!("/containerLogs/{}/{}/{container}", pod.namespace(), pod.name());
        let body = self.request_log(&format!("https://{address}{path}{}", self.log_query())).await?;
        if websocket::is_wanted(&self.head.headers) {
            return self.log_over_websocket(body);
        }

        let mut log = http::Response::new(streamed(body));
        log.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain"));
        log.extensions_mut().insert(ProxiedResponse);
        Ok(log)
    }

    /// Returns the body of the kubelet's response, if that is a success.
    async fn request_log(&self, url: &str) -> Result<Incoming, Status> {
        let peer =
            if self.has("insecureSkipTLSVerifyBackend") { Backend::AnyKubelet } else { Backend::Kubelet };
        let request = http::Request::get(url).body(response::whole(Bytes::new()));
        let request = request.map_err(|error| Status::unclassified(error.to_string()))?;

        let response = self.server.network.kubelets.send(peer, request).await;
        let response = response.map_err(|error| Status::unclassified(format!("Get \"{url}\": {error}")))?;
        if !(200..=206).contains(&response.status().as_u16()) {
            return Err(error_status(response, &self.info.name).await);
        }
        Ok(response.into_body())
    }

    fn validate_log_options(&self) -> Result<(), Status> {
        let kind = self.endpoint.version().group_version().with_kind("PodLogOptions");
        let schema = pintle_catalog::catalog().kind(&kind);
        let schema = schema.ok_or_else(|| Status::internal("the catalog lacks PodLogOptions"))?;

        let validation = pintle_catalog::validation::of("", "PodLogOptions");
        let ctx =
            ValidationContext { gates: self.server.config.feature_gates, ..ValidationContext::default() };
        let mut errors = ErrorList::new();
        validation.validate(&FieldValue::root(&self.options, schema), &ctx, &mut errors);

        if errors.is_empty() {
            return Ok(());
        }
        Err(Status::invalid("", "PodLogOptions", &self.info.name, &errors))
    }

    /// Returns the query for the kubelet.
    fn log_query(&self) -> String {
        let splits_streams = self.server.config.feature_gates.is_enabled(Gate::PodLogsQuerySplitStreams);
        let options = KUBELET_OPTIONS.iter().filter_map(|name| {
            if *name == "stream" && splits_streams {
                return Some((name, self.options["stream"].as_str().unwrap_or("All").to_owned()));
            }
            let text = match self.options.get(name)? {
                Value::Bool(true) => "true".to_owned(),
                Value::Int(number) => number.to_string(),
                Value::String(text) => text.to_string(),
                _ => return None,
            };
            Some((name, text))
        });

        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(options).finish();
        if query.is_empty() { query } else { format!("?{query}") }
    }
}

/// Returns the Status for `response`, the response to a log request for the pod `name`. It is the Status that
/// kube-apiserver returns for the code of the kubelet's error, with the text of the kubelet where kube-apiserver
/// includes it.
async fn error_status(response: http::Response<Incoming>, name: &str) -> Status {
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

/// Subprotocol with binary messages.
const BINARY: &str = "binary.k8s.io";
/// Subprotocol with base64 text messages.
const BASE64: &str = "base64.binary.k8s.io";

impl Connect {
    /// Sends a log as WebSocket messages, in the first supported subprotocol that the client offers. A client
    /// may offer none.
    fn log_over_websocket(&self, log: Incoming) -> Result<Response, Status> {
        let offered = websocket::protocols(&self.head.headers);
        let known = offered.iter().find(|protocol| [BINARY, BASE64].contains(&protocol.as_str()));
        let protocol = known.map_or("", String::as_str);
        if protocol.is_empty() && !offered.is_empty() {
            return Err(Status::bad_request(format!("supported subprotocols for logs: {BINARY}, {BASE64}")));
        }

        let client = websocket::takeover(&self.head)?;
        let accepted = websocket::accept(&self.head.headers, protocol)?;

        let message = if protocol == BASE64 { text } else { Message::Binary };
        // An empty first message signals that the log is open.
        let first = Some(message(Bytes::new()));
        let messages = websocket::send(client, first, streamed(log), message);
        Ok(self.server.network.upgraded_connections.serve(accepted, messages))
    }
}

fn text(bytes: Bytes) -> Message {
    Message::Text(base64::encode(&bytes).into())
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
