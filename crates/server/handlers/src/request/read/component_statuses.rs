//! ComponentStatus: health of the control plane's components. It is not stored: each request probes the
//! components.

use super::list_options::ListOptions;
use crate::request::respond::{Negotiated, ResponseEncoder};
use crate::server::Server;
use bytes::Bytes;
use futures_util::future::join_all;
use http::StatusCode;
use http_body_util::{BodyExt, Limited};
use pintle_auth::Authorized;
use pintle_meta::{GroupResource, Map, Object, Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_storage::ClusterIndex;
use pintle_transport::{Backend, Response, response};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Time limit of a health probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);
/// Size limit of the response to a health probe, in bytes.
const RESPONSE_MAX: usize = 10 * 1024;

/// Source of a component's health.
#[derive(Clone, Copy, Debug)]
enum HealthSource {
    /// `/healthz` at this port of the local host.
    Port(u16),
    /// A storage cluster of this server.
    Storage(ClusterIndex),
}

/// The condition `Healthy` of a component.
#[derive(Debug, Default)]
struct Health {
    /// `True`, `False` or `Unknown`.
    status: &'static str,
    message: String,
    error: String,
}

/// Gets one component.
pub(super) async fn get(
    server: &Arc<Server>,
    request: &Authorized,
    endpoint: &ResourceEndpoint,
    negotiated: Negotiated,
) -> Result<Response, Status> {
    let name = request.received.info.name.as_str();
    let Some((_, source)) = components(server).into_iter().find(|(component, _)| component == name) else {
        // kube-apiserver uses the singular here.
        return Err(Status::not_found(&GroupResource::new("", "componentstatus"), name));
    };

    let component = component(server, name, source).await;
    ResponseEncoder::new(server, endpoint, negotiated, &request.received.query)?.object(200, component)
}

/// Lists the selected components. All components are probed concurrently.
pub(super) async fn list(
    server: &Arc<Server>,
    request: &Authorized,
    endpoint: &ResourceEndpoint,
    negotiated: Negotiated,
) -> Result<Response, Status> {
    let query = &request.received.query;
    let options = ListOptions::read(query, endpoint, false, server.config.feature_gates)?;
    let encoder = ResponseEncoder::new(server, endpoint, negotiated, query)?;

    let all = components(server);
    let mut components = join_all(all.iter().map(|(name, source)| component(server, name, *source))).await;
    components.retain(|component| is_selected(component, &options));
    encoder.made(components).await
}

/// Components by name, with the source of their health.
fn components(server: &Server) -> Vec<(String, HealthSource)> {
    let mut all = vec![("controller-manager".to_owned(), HealthSource::Port(10257))];
    let clusters = server.storage.clusters.indexes();
    all.extend(clusters.map(|cluster| (cluster.to_string(), HealthSource::Storage(cluster))));
    all.push(("scheduler".to_owned(), HealthSource::Port(10259)));
    all
}

/// Whether the selectors match. Components have a name and no labels.
fn is_selected(component: &Value, options: &ListOptions) -> bool {
    let field = |field: &str| if field == "metadata.name" { component.name() } else { "" };
    options.labels.matches_by(|_| None) && options.fields.matches(field)
}

async fn component(server: &Server, name: &str, source: HealthSource) -> Value {
    let health = match source {
        HealthSource::Port(port) => probe(server, port).await,
        HealthSource::Storage(cluster) => match server.storage.health(cluster).health {
            Ok(()) => Health::healthy("ok".to_owned()),
            Err(error) => Health { status: "False", error, ..Health::default() },
        },
    };

    Value::from([
        ("kind", "ComponentStatus".into()),
        ("apiVersion", "v1".into()),
        ("metadata", Value::from([("name", name.into())])),
        ("conditions", Value::from_iter([health.into_condition()])),
    ])
}

async fn probe(server: &Server, port: u16) -> Health {
    let url = format!("https://127.0.0.1:{port}/healthz");
    let Ok(request) = http::Request::get(&url).body(response::whole(Bytes::new())) else {
        return Health::default();
    };

    let exchange = async {
        let kubelets = &server.network.kubelets;
        let response = kubelets.send(Backend::Component, request).await.map_err(|error| error.to_string())?;
        let (head, body) = response.into_parts();
        let body = Limited::new(body, RESPONSE_MAX).collect().await.map_err(|error| error.to_string())?;
        Ok((head.status, String::from_utf8_lossy(&body.to_bytes()).into_owned()))
    };

    let response = timeout(PROBE_TIMEOUT, exchange).await;
    match response.unwrap_or_else(|_late| Err("context deadline exceeded".to_owned())) {
        Ok((status, text)) => Health::from_response(status, text),
        Err(error) => Health::unhealthy(format!("Get \"{url}\": {error}")),
    }
}

impl Health {
    fn healthy(message: String) -> Health {
        Health { status: "True", message, ..Health::default() }
    }

    fn unhealthy(message: String) -> Health {
        Health { status: "False", message, ..Health::default() }
    }

    fn from_response(status: StatusCode, text: String) -> Health {
        match status.as_u16() {
            200..=299 => Health::healthy(text),
            300..=399 => {
                let message = format!("Probe terminated redirects, Response body: {text}");
                Health { status: "Unknown", message, ..Health::default() }
            }
            code => Health::unhealthy(format!("HTTP probe failed with statuscode: {code}")),
        }
    }

    fn into_condition(self) -> Value {
        let mut condition = Map::new();
        condition.insert("type", "Healthy");
        condition.insert("status", self.status);
        for (member, text) in [("message", self.message), ("error", self.error)] {
            if !text.is_empty() {
                condition.insert(member, text);
            }
        }
        Value::Map(condition)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::to_json;

    #[test]
    fn probe_response_determines_the_healthy_condition() {
        for (code, want) in [
            (200, r#"{"type":"Healthy","status":"True","message":"ok"}"#),
            (
                302,
                r#"{"type":"Healthy","status":"Unknown","message":"Probe terminated redirects, Response body: ok"}"#,
            ),
            (
                500,
                r#"{"type":"Healthy","status":"False","message":"HTTP probe failed with statuscode: 500"}"#,
            ),
        ] {
            let health = Health::from_response(StatusCode::from_u16(code).unwrap(), "ok".to_owned());
            assert_eq!(String::from_utf8(to_json(&health.into_condition())).unwrap(), want);
        }
    }
}
