//! Stand-in for an extension API server. It serves `metrics.k8s.io/v1beta1`, and `example.com/v1` with
//! widgets that can be deleted and paths that misbehave.

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use http::{Request, Response};
use http_body::Frame;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use pintle_tests::{Directory, acceptor, issue};
use serde_json::{Value as Json, json};
use std::convert::Infallible;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

type Body = UnsyncBoxBody<Bytes, Infallible>;

/// Running server; it and its connections end on drop.
pub(crate) struct Extension {
    pub(crate) port: u16,
    /// Whether the one widget, `w`, exists in every namespace.
    pub(crate) has_widget: Arc<Mutex<bool>>,
    _work: JoinSet<()>,
}

impl Extension {
    pub(crate) async fn start() -> Extension {
        let directory = Directory::new();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        issue(directory.path(), &["extension"]);
        let tls = acceptor(directory.path(), "extension");

        let port = listener.local_addr().unwrap().port();
        let has_widget = Arc::new(Mutex::new(true));

        let mut work = JoinSet::new();
        let shared = Arc::clone(&has_widget);
        work.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                let tls = tls.clone();
                let has_widget = Arc::clone(&shared);
                connections.spawn(async move {
                    let Ok(stream) = tls.accept(stream).await else { return };
                    let upgrade = Mutex::new(None);
                    let service = service_fn(|request| respond(request, &has_widget, &upgrade));
                    // The API server may close the connection at any time.
                    let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), service);
                    let _ = connection.with_upgrades().await;

                    let upgrade: Option<OnUpgrade> = upgrade.lock().take();
                    if let Some(upgrade) = upgrade {
                        let (mut reader, mut writer) = tokio::io::split(TokioIo::new(upgrade.await.unwrap()));
                        let _ = tokio::io::copy(&mut reader, &mut writer).await;
                    }
                });
            }
        });
        Extension { port, has_widget, _work: work }
    }
}

async fn respond(
    mut request: Request<Incoming>,
    has_widget: &Mutex<bool>,
    upgrade: &Mutex<Option<OnUpgrade>>,
) -> Result<Response<Body>, Infallible> {
    let path = request.uri().path().to_owned();
    let is_delete = request.method() == "DELETE";

    let empty = |code: u16, name: &str, value: &str| {
        Response::builder().status(code).header(name, value).body(Body::default()).unwrap()
    };
    let resources =
        |entries: Json| json!({"kind": "APIResourceList", "apiVersion": "v1", "resources": entries});
    let widget = json!({"metadata": {"name": "w", "uid": "widget"}});
    let is_master = request.headers().get_all("x-remote-group").iter().any(|group| group == "system:masters");
    let is_controller = request.headers().contains_key("x-remote-extra-pintle-controller");

    let document = match path.split('/').skip(1).collect::<Vec<_>>()[..] {
        ["apis", "metrics.k8s.io", "v1beta1"] => resources(
            json!([{"name": "pods", "kind": "PodMetrics", "namespaced": true, "verbs": ["get", "list"]}]),
        ),
        ["apis", "metrics.k8s.io", "v1beta1", "namespaces", namespace, "pods"] => {
            let containers = json!([{"name": "app", "usage": {"cpu": "250m", "memory": "64Mi"}}]);
            let metadata = json!({"name": "web", "namespace": namespace});
            let pod = json!({"metadata": metadata, "window": "30s", "containers": containers});
            json!({"kind": "PodMetricsList", "apiVersion": "metrics.k8s.io/v1beta1", "items": [pod]})
        }
        ["apis", "example.com", "v1"] => {
            let verbs = ["get", "list", "delete", "deletecollection"];
            resources(json!([{"name": "widgets", "kind": "Widget", "namespaced": true, "verbs": verbs}]))
        }
        ["apis", .., "widgets"] if !is_delete => {
            json!({"items": if *has_widget.lock() { vec![widget] } else { Vec::new() }})
        }
        // Only controllers ask for a widget, and they have no privileged group.
        ["apis", .., "widgets", _] if is_master || !is_controller => {
            json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 403})
        }
        // client-go needs no body in the response to a delete.
        ["apis", .., "widgets"] | ["apis", .., "widgets", "w"] if is_delete => {
            *has_widget.lock() = false;
            return Ok(Response::new(Body::default()));
        }
        ["apis", .., "widgets", "w"] if *has_widget.lock() => widget,
        ["openapi", "v2"] => super::openapi::document(),
        ["openapi", "v3", "apis", "example.com", "v1"] => {
            json!({"openapi": "3.0.0", "paths": {"/apis/example.com/v1/widgets": {}}})
        }
        [.., "echo"] => {
            let headers = request.headers().iter();
            let headers: Vec<String> =
                headers.map(|(name, value)| format!("{name}: {}", value.to_str().unwrap())).collect();
            let body = request.into_body().collect().await.unwrap().to_bytes();
            json!({"headers": headers, "body": String::from_utf8_lossy(&body)})
        }
        [.., "redirect"] => return Ok(empty(302, "location", "https://elsewhere.example/")),
        [.., "stream"] => {
            let first = stream::iter([Ok(Frame::data(Bytes::from_static(b"first event\n")))]);
            return Ok(Response::new(StreamBody::new(first.chain(stream::pending())).boxed_unsync()));
        }
        [.., "upgrade"] if request.headers().contains_key("x-remote-user") => {
            *upgrade.lock() = Some(hyper::upgrade::on(&mut request));
            return Ok(empty(101, "upgrade", "echo"));
        }
        _ => json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 404}),
    };

    let code = document["code"].as_u64().map_or(200, |code| u16::try_from(code).unwrap());
    let body = Full::new(Bytes::from(document.to_string())).boxed_unsync();
    Ok(Response::builder().status(code).header("content-type", "application/json").body(body).unwrap())
}
