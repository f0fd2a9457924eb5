//! Spans for OpenTelemetry, and the trace context that connects those of different processes (W3C Trace Context).
//!
//! ```text
//! [`REQUEST`] span of a request; starts a trace, or continues the trace of the client (header `traceparent`)
//!    [`STAGE`] spans inside of it; they exist only if the request is sampled
//! ```
//! The program decides whether spans are exported. Without an exporter no span is created. The log never contains them.

use http::{HeaderMap, HeaderName, HeaderValue};
use opentelemetry::propagation::{Extractor, Injector};
use opentelemetry::trace::{SpanContext, SpanId, TraceContextExt, TraceFlags, TraceId, TraceState};
use opentelemetry::{Context, global};
use std::sync::atomic::{AtomicU32, Ordering};
use tracing::Span;
use tracing_opentelemetry::OpenTelemetrySpanExt;

/// Target of spans that can start a trace.
pub const REQUEST: &str = "otel::request";
/// Target of spans that exist only inside of a sampled request.
pub const STAGE: &str = "otel::stage";

/// Maximum length of an attribute that a client chooses, in bytes.
const ATTRIBUTE_MAX: usize = 256;
const TRACE_PARENT: &str = "traceparent";
const MILLION: u32 = 1_000_000;

/// Sampled requests per million, of those whose client does not decide.
static SAMPLING_RATE: AtomicU32 = AtomicU32::new(0);

/// Sets how many requests per million are sampled, of those whose client does not decide.
pub fn set_sampling_rate(per_million: u32) {
    SAMPLING_RATE.store(per_million, Ordering::Relaxed);
}

/// Whether a client decides about sampling, and its span is the parent of the request's span.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caller {
    /// The client decides.
    Trusted,
    /// The request starts a new trace, which has a link to the span of the client.
    Untrusted,
}

/// Decision about a request whose client is not known yet.
#[derive(Clone, Copy, Debug)]
pub struct Sampling {
    /// Whether the request starts a trace if its client does not decide.
    is_selected: bool,
}

impl Sampling {
    /// Decision for a request with these headers, which may start a trace. `None` if it is not sampled for any client: its
    /// span need not be created.
    pub fn new(headers: &HeaderMap) -> Option<Sampling> {
        let rate = SAMPLING_RATE.load(Ordering::Relaxed);
        let is_selected = rate > 0 && rand::random_range(0..MILLION) < rate;
        if !is_selected {
            return Sampling::continued(headers);
        }
        Some(Sampling { is_selected })
    }

    /// Decision for a request that never starts a trace, only continues that of its client.
    pub fn continued(headers: &HeaderMap) -> Option<Sampling> {
        if headers.contains_key(TRACE_PARENT) { Some(Sampling { is_selected: false }) } else { None }
    }

    /// Connects the span of the request with that of the client. Returns the span if the request is sampled, otherwise
    /// none. The span must not have been entered.
    pub fn connect(self, span: Span, headers: &HeaderMap, caller: Caller) -> Span {
        if span.is_disabled() {
            return Span::none();
        }

        let client = global::get_text_map_propagator(|propagator| {
            propagator.extract_with_context(&Context::new(), &ReceivedHeaders(headers))
        });
        let client_span = client.span().span_context().clone();

        let client_decides = caller == Caller::Trusted && client_span.is_valid();
        let is_sampled = if client_decides { client_span.is_sampled() } else { self.is_selected };
        if !is_sampled {
            discard(span);
            return Span::none();
        }

        if client_decides {
            set_parent(&span, client);
        } else {
            span.add_link(client_span);
        }
        span
    }
}

/// Whether the caller runs inside of a sampled request.
pub fn is_sampled() -> bool {
    let probe = tracing::info_span!(target: STAGE, "probe");
    if probe.is_disabled() {
        return false;
    }
    discard(probe);
    true
}

/// Makes a span that has not been entered a child of `parent`. Without a parent it is not exported.
pub fn nest(span: Span, parent: &Span) {
    if parent.is_disabled() { discard(span) } else { set_parent(&span, parent.context()) }
}

/// Drops a span that has not been entered, so that it is not exported.
pub fn discard(span: Span) {
    let trace = TraceId::from(1_u128);
    let id = SpanId::from(1_u64);
    let unsampled = SpanContext::new(trace, id, TraceFlags::NOT_SAMPLED, true, TraceState::NONE);
    set_parent(&span, Context::new().with_remote_span_context(unsampled));
}

fn set_parent(span: &Span, parent: Context) {
    // Fails only for a span that was entered already; it then keeps its own trace.
    let _ = span.set_parent(parent);
}

/// Adds the trace context of a span to the headers of an outgoing request.
pub fn inject(span: &Span, headers: &mut HeaderMap) {
    if !span.is_disabled() {
        let context = span.context();
        global::get_text_map_propagator(|propagator| {
            propagator.inject_context(&context, &mut SentHeaders(headers));
        });
    }
}

/// Service and method of a gRPC path: `/etcdserverpb.KV/Txn`.
pub fn grpc_method(path: &str) -> (&str, &str) {
    shorten(path.trim_start_matches('/')).split_once('/').unwrap_or_default()
}

/// Beginning of an attribute that a client chooses, such as a URL or a key.
pub fn shorten(text: &str) -> &str {
    &text[..text.floor_char_boundary(ATTRIBUTE_MAX)]
}

struct ReceivedHeaders<'a>(&'a HeaderMap);

impl Extractor for ReceivedHeaders<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).and_then(|value| value.to_str().ok())
    }

    fn keys(&self) -> Vec<&str> {
        self.0.keys().map(HeaderName::as_str).collect()
    }
}

struct SentHeaders<'a>(&'a mut HeaderMap);

impl Injector for SentHeaders<'_> {
    fn set(&mut self, key: &str, value: String) {
        if let Ok(name) = HeaderName::try_from(key)
            && let Ok(value) = HeaderValue::try_from(value)
            && !value.is_empty()
        {
            self.0.insert(name, value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_of_clients_are_bounded() {
        assert_eq!(shorten("ä".repeat(200).as_str()).chars().count(), 128);
        assert_eq!(grpc_method("/etcdserverpb.KV/Txn"), ("etcdserverpb.KV", "Txn"));
        assert_eq!(grpc_method("/"), ("", ""));
    }

    #[test]
    fn requests_without_trace_context_need_no_span() {
        let mut headers = HeaderMap::new();
        assert!(Sampling::new(&headers).is_none() && Sampling::continued(&headers).is_none());

        headers.insert(TRACE_PARENT, HeaderValue::from_static("invalid"));
        let sampling = Sampling::new(&headers).unwrap();
        assert!(sampling.connect(Span::none(), &headers, Caller::Trusted).is_disabled());
    }
}
