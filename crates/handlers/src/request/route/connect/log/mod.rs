//! Pod logs, streamed from the kubelet.

mod error_status;
mod websocket_log;

use super::backend_response::streamed;
use super::{Connect, container};
use bytes::Bytes;
use http::{HeaderValue, header};
use hyper::body::Incoming;
use pintle_config::Gate;
use pintle_meta::{Object, Status, Value};
use pintle_schema::ValidationContext;
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_transport::{Backend, ProxiedResponse, Response, response, websocket};

/// Options that are passed to the kubelet, sorted by name.
const KUBELET_OPTIONS: [&str; 8] =
    ["follow", "limitBytes", "previous", "sinceSeconds", "sinceTime", "stream", "tailLines", "timestamps"];

impl Connect {
    pub(super) async fn log(&self) -> Result<Response, Status> {
        self.validate_log_options()?;

        let pod = self.object("pods", &self.info.name).await?;
        let container = container::choose_container(&pod, self.options.text_at(&["container"]))?;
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
            return Err(error_status::error_status(response, &self.info.name).await);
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
