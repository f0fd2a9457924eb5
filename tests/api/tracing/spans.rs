//! Spans that a collector receives, and servers whose collector does not respond.

use crate::fixtures::SECRETS;
use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{
    TraceService, TraceServiceServer,
};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use parking_lot::Mutex;
use pintle_tests::member::Plan;
use pintle_tests::{Apiserver, Directory, Protocol, TOKEN, request};
use serde_json::json;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpSocket};
use tokio::task::JoinSet;
use tonic::metadata::MetadataMap;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Request, Response, Status, async_trait};

const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const PARENT: &str = "00f067aa0ba902b7";
const SECRET: &str = "dG9wLXNlY3JldA==";
/// Users of the tests, with their groups.
const USERS: &str =
    "a-token-for-tests,admin,1,system:masters\nmonitor,monitor,2,system:monitoring\nuser,user,3,dev\n";

fn hex(id: &[u8]) -> String {
    id.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Sends a request as a client with a sampled span.
async fn send(server: &Apiserver, authorization: &str, method: &str, path: &str, body: &str) -> u16 {
    let parent = format!("00-{TRACE}-{PARENT}-01");
    let headers = [
        ("authorization", authorization),
        ("content-type", "application/json"),
        ("traceparent", parent.as_str()),
    ];
    let request = request(method, path, &headers, body.to_owned());
    server.connect(Protocol::H2).await.send(request).await.unwrap().status
}

#[tokio::test]
async fn one_trace_joins_the_client_the_api_server_and_storage() {
    let directory = Directory::new();
    let collector = Collector::start().await;
    let plan = Plan::new(1, "traced");
    let members = plan.initial_cluster();
    let address = collector.address.to_string();
    let flags = ["--initial-cluster", &members, "--experimental-enable-distributed-tracing"];
    let flags = [&flags[..], &["--experimental-distributed-tracing-address", &address]].concat();
    let member = plan.start_with(0, &directory.path().join("member"), &flags);
    plan.healthy().await;

    let servers = plan.etcd_servers();
    let tracing = configuration(&directory, collector.address, 0);
    let server = Apiserver::ready(&[&servers, &tracing]).await;

    let object = json!({"metadata": {"name": "a"}, "data": {"key": SECRET}}).to_string();
    assert_eq!(send(&server, TOKEN, "POST", SECRETS, &object).await, 201);
    server.stop().await;
    member.stop().await;

    let spans = collector.spans();
    assert!(spans.iter().all(|(_, span)| hex(&span.trace_id) == TRACE), "other requests are not sampled");
    assert!(!format!("{spans:?}").contains(SECRET));

    // From the client to the log of the storage member, each span is the parent of the next one.
    let mut parent = PARENT.to_owned();
    for (service, name) in [
        ("apiserver", "POST /api/v1/namespaces/{:namespace}/secrets"),
        ("apiserver", "Create"),
        ("apiserver", "Create etcd3"),
        ("apiserver", "etcdserverpb.KV/Txn"),
        ("etcd", "etcdserverpb.KV/Txn"),
        ("etcd", "txn"),
        ("etcd", "process raft request"),
    ] {
        let is_next = |(span_service, span): &&(String, Span)| {
            span_service == service && span.name == name && hex(&span.parent_span_id) == parent
        };
        let (_, span) =
            spans.iter().find(is_next).unwrap_or_else(|| panic!("no {name} below {parent}: {spans:#?}"));
        parent = hex(&span.span_id);
    }

    let request = &spans.iter().find(|(_, span)| span.name.starts_with("POST ")).unwrap().1;
    for stage in ["authentication", "authorization"] {
        let (_, stage) = spans.iter().find(|(_, span)| span.name == stage).unwrap();
        assert_eq!(stage.parent_span_id, request.span_id);
        assert!(stage.start_time_unix_nano >= request.start_time_unix_nano);
    }
    assert!(spans.iter().any(|(_, span)| span.name == "mutating admission"));
    let txn = &spans.iter().find(|(_, span)| span.name == "txn").unwrap().1;
    assert_eq!(text(&txn.attributes, "success_first_key"), "/registry/secrets/default/a");
}

#[tokio::test]
async fn variables_name_the_collector_and_the_attributes_and_the_others_are_logged() {
    let directory = Directory::new();
    let collector = Collector::start().await;
    let file = "apiVersion: apiserver.config.k8s.io/v1\nkind: TracingConfiguration\n";
    let tracing = directory.write_flag("--tracing-config-file", "tracing.yaml", file);
    let endpoint = format!("http://{}", collector.address);
    let variables = [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint.as_str()),
        ("OTEL_EXPORTER_OTLP_HEADERS", "x-team=platform"),
        ("OTEL_RESOURCE_ATTRIBUTES", "k8s.cluster.name=prod-7,service.name=other"),
        ("OTEL_SERVICE_NAME", "other"),
        ("GODEBUG", SECRET),
    ];
    let server = Apiserver::ready_with_env(&["--embedded-storage=memory", &tracing], &variables).await;

    let log = server.log();
    let counts = variables.map(|(name, _)| log.matches(name).count());
    assert!(counts == [0, 0, 0, 1, 1] && !log.contains(SECRET), "{log}");
    assert_eq!(send(&server, TOKEN, "GET", "/apis", "").await, 200);
    server.stop().await;

    let (headers, resource) = collector.spans.last_sender.lock().clone().unwrap();
    assert_eq!(headers.get("x-team").unwrap(), "platform");
    assert_eq!(["k8s.cluster.name", "service.name"].map(|key| text(&resource, key)), ["prod-7", "apiserver"]);
}

#[tokio::test]
async fn only_administrators_and_monitoring_decide_about_sampling() {
    for (rate, token, is_sampled, is_same_trace) in [
        (0, TOKEN, true, true),
        (0, "Bearer monitor", true, true),
        (0, "Bearer user", false, false),
        (1_000_000, "Bearer user", true, false),
    ] {
        let directory = Directory::new();
        let collector = Collector::start().await;
        let users = directory.write_flag("--token-auth-file", "users.csv", USERS);
        let tracing = configuration(&directory, collector.address, rate);
        let server = Apiserver::in_memory(&[&users, &tracing]).await;
        assert_eq!(send(&server, token, "GET", "/apis", "").await, 200);
        server.stop().await;

        let spans = collector.spans();
        let of_client = |span: &Span| {
            hex(&span.trace_id) == TRACE || span.links.iter().any(|link| hex(&link.trace_id) == TRACE)
        };
        let found = spans.iter().map(|(_, span)| span).find(|span| of_client(span) && span.name == "GET");
        assert_eq!(found.is_some(), is_sampled, "{token} at {rate}: {spans:#?}");
        if let Some(span) = found {
            assert_eq!(hex(&span.trace_id) == TRACE, is_same_trace, "{token} at {rate}");
            assert_eq!(span.parent_span_id.is_empty(), !is_same_trace);
        }
    }
}

/// OpenTelemetry collector that keeps the spans it receives.
///
/// Running collector; stops on drop.
pub(crate) struct Collector {
    pub(crate) address: SocketAddr,
    spans: Spans,
    _serving: JoinSet<()>,
}

/// The headers of an export, and the attributes of its resource.
type Sender = (MetadataMap, Vec<KeyValue>);

#[derive(Clone, Default)]
struct Spans {
    /// Each with the name of its service.
    received: Arc<Mutex<Vec<(String, Span)>>>,
    last_sender: Arc<Mutex<Option<Sender>>>,
}

impl Collector {
    /// Starts on a free loopback port.
    pub(crate) async fn start() -> Collector {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let spans = Spans::default();
        let service = TraceServiceServer::new(spans.clone());
        let serving = Server::builder().add_service(service).serve_with_incoming(TcpIncoming::from(listener));
        let mut tasks = JoinSet::new();
        tasks.spawn(async move { serving.await.unwrap() });
        Collector { address, spans, _serving: tasks }
    }

    /// All spans so far, each with the name of its service.
    pub(crate) fn spans(&self) -> Vec<(String, Span)> {
        self.spans.received.lock().clone()
    }
}

#[async_trait]
impl TraceService for Spans {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        let headers = request.metadata().clone();
        for resource in request.into_inner().resource_spans {
            let attributes = resource.resource.unwrap().attributes;
            let service = text(&attributes, "service.name");
            *self.last_sender.lock() = Some((headers.clone(), attributes));
            let spans = resource.scope_spans.into_iter().flat_map(|scope| scope.spans);
            self.received.lock().extend(spans.map(|span| (service.clone(), span)));
        }
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

/// Text of an attribute; "" if it is absent.
pub(crate) fn text(attributes: &[KeyValue], key: &str) -> String {
    let value =
        attributes.iter().find(|attribute| attribute.key == key).and_then(|found| found.value.clone());
    match value.and_then(|value| value.value) {
        Some(Value::StringValue(text)) => text,
        _ => String::new(),
    }
}

/// Writes a TracingConfiguration, and returns the flag that names it.
pub(crate) fn configuration(directory: &Directory, collector: SocketAddr, sampling_rate: u32) -> String {
    let text = format!(
        "apiVersion: apiserver.config.k8s.io/v1\nkind: TracingConfiguration\nendpoint: {collector}\n\
         samplingRatePerMillion: {sampling_rate}\n"
    );
    directory.write_flag("--tracing-config-file", "tracing.yaml", &text)
}

mod long {
    use super::*;

    #[tokio::test]
    async fn server_does_not_need_its_collector() {
        // A port that is bound refuses connections until somebody listens.
        let refusing = TcpSocket::new_v4().unwrap();
        refusing.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let hanging = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for (collector, fails_at_once) in [(refusing.local_addr(), true), (hanging.local_addr(), false)] {
            let directory = Directory::new();
            let tracing = configuration(&directory, collector.unwrap(), 1_000_000);
            let server = Apiserver::in_memory(&[&tracing]).await;

            let mut connection = server.connect(Protocol::H2).await;
            // More spans than the queue holds.
            for _ in 0..1_000 {
                let reply = connection.get("/api/v1/namespaces/default", &[("authorization", TOKEN)]).await;
                assert_eq!(reply.status, 200);
            }

            if fails_at_once {
                server.until_logged("exporting spans failed", 1).await;
            }
            assert!(server.log().matches("exporting spans failed").count() <= 1);
            server.stop().await;
        }
    }
}
