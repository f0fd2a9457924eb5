//! Which requests are sampled, and how their spans are connected.

use super::layer;
use http::{HeaderMap, HeaderValue};
use opentelemetry::trace::{SpanId, TraceId, TracerProvider};
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider, SpanData, SpanExporter};
use parking_lot::Mutex;
use pintle_storage::trace::{self, Caller, REQUEST, STAGE, Sampling};
use std::sync::Arc;
use tracing::{Span, info_span};
use tracing_subscriber::Registry;
use tracing_subscriber::layer::SubscriberExt;

const PARENT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
const UNSAMPLED: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00";

#[derive(Clone, Debug, Default)]
struct Exported(Arc<Mutex<Vec<SpanData>>>);

impl SpanExporter for Exported {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        self.0.lock().extend(batch);
        Ok(())
    }
}

/// Spans of `work`, in the order in which they ended.
fn exported(work: impl FnOnce()) -> Vec<SpanData> {
    opentelemetry::global::set_text_map_propagator(TraceContextPropagator::new());
    let exported = Exported::default();
    let provider = SdkTracerProvider::builder()
        .with_sampler(Sampler::ParentBased(Box::new(Sampler::AlwaysOn)))
        .with_simple_exporter(exported.clone())
        .build();

    let subscriber = Registry::default().with(layer(provider.tracer("test")));
    tracing::subscriber::with_default(subscriber, work);
    exported.0.lock().clone()
}

fn headers(trace_parent: &'static str) -> HeaderMap {
    HeaderMap::from_iter([("traceparent".parse().unwrap(), HeaderValue::from_static(trace_parent))])
}

/// Handles a request with one stage, as an API server does. Returns the headers that the stage sends.
fn handle(headers: &HeaderMap, caller: Caller) -> HeaderMap {
    let mut sent = HeaderMap::new();
    if let Some(sampling) = Sampling::new(headers) {
        let request = info_span!(target: REQUEST, parent: None, "request");
        let authentication = info_span!(target: REQUEST, parent: None, "authentication");
        let request = sampling.connect(request, headers, caller);
        trace::nest(authentication, &request);
        request.in_scope(|| trace::inject(&info_span!(target: STAGE, "stage"), &mut sent));
    }
    sent
}

#[test]
fn trusted_clients_decide_about_sampling() {
    let mut sent = HeaderMap::new();
    let spans = exported(|| sent = handle(&headers(PARENT), Caller::Trusted));

    let names: Vec<&str> = spans.iter().map(|span| &*span.name).collect();
    assert_eq!(names, ["authentication", "stage", "request"]);

    let request = &spans[2];
    assert_eq!(request.span_context.trace_id(), TraceId::from_hex(&PARENT[3..35]).unwrap());
    assert_eq!(request.parent_span_id, SpanId::from_hex(&PARENT[36..52]).unwrap());
    for stage in &spans[..2] {
        assert_eq!(stage.parent_span_id, request.span_context.span_id());
    }

    let trace = request.span_context.trace_id();
    let stage = spans[1].span_context.span_id();
    assert_eq!(sent["traceparent"], format!("00-{trace}-{stage}-01"));

    assert!(exported(|| drop(handle(&headers(UNSAMPLED), Caller::Trusted))).is_empty());
}

#[test]
fn other_clients_do_not_decide() {
    // Without a sampling rate, no request of theirs is sampled.
    assert!(exported(|| drop(handle(&headers(PARENT), Caller::Untrusted))).is_empty());
}

#[test]
fn stages_outside_of_a_sampled_request_are_not_exported() {
    let spans = exported(|| {
        info_span!(target: STAGE, "stage").in_scope(|| drop(info_span!(target: STAGE, "another stage")));
        info_span!("of another library").in_scope(|| drop(info_span!(target: STAGE, "stage")));
        Span::none().in_scope(|| drop(info_span!(target: STAGE, "stage")));
    });
    assert!(spans.is_empty(), "{spans:?}");
}
