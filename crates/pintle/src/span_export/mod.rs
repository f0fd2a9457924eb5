//! Export of spans to an OpenTelemetry collector (OTLP over gRPC, without TLS, as kube-apiserver and etcd do).
//!
//! ```text
//! tracing spans --> layer (only sampled requests) --> queue, bounded --> thread --> collector
//! ```
//! A request never waits for the collector: if the queue is full, spans are dropped. The exporter has a runtime of its
//! own, so that the last spans can be sent after the server has stopped.
//!
//! Storage members always follow the header `traceparent`, because only API servers and administrators can
//! connect to them.

mod collector;
mod outage_log;
#[cfg(test)]
mod tests;
mod variables;

pub(crate) use collector::CollectorAddress;
pub(crate) use variables::{TLS_VARIABLES, choose_collector, problem_of, resource_attributes};

use opentelemetry::trace::TracerProvider;
use opentelemetry::{KeyValue, global};
use opentelemetry_otlp::{SpanExporter, WithExportConfig, WithTonicConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::{Sampler, SdkTracer, SdkTracerProvider};
use outage_log::OutageLog;
use pintle_command::failure::Failure;
use pintle_storage::trace;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tracing::subscriber::Interest;
use tracing::{Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::layer::{Context, Filter};
use tracing_subscriber::registry::LookupSpan;

/// Time limit for sending one batch of spans.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit for sending the last spans when the server stops.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

/// What is exported, and to whom.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SpanExportOptions {
    /// Address of the collector.
    pub(crate) collector: CollectorAddress,
    /// Attribute `service.name`.
    pub(crate) service_name: String,
    /// Attribute `service.instance.id`; "" for none.
    pub(crate) instance_id: String,
    /// Further attributes of the resource. The two above replace those with their keys.
    pub(crate) attributes: Vec<(String, String)>,
    /// Sampled requests per million, of those whose client does not decide.
    pub(crate) sampling_rate: u32,
}

/// Running exporter.
#[derive(Debug)]
pub(crate) struct SpanExport {
    provider: SdkTracerProvider,
    runtime: Runtime,
}

impl SpanExport {
    /// Starts the exporter, which connects when there are spans. Spans exist only once the log is initialized with its
    /// [`layer`](Self::layer).
    ///
    /// # Errors
    /// If the system can't start threads.
    pub(crate) fn start(options: &SpanExportOptions) -> Result<SpanExport, Failure> {
        let runtime =
            Builder::new_multi_thread().worker_threads(1).thread_name("span-export").enable_all().build();
        let runtime = runtime.map_err(Failure::no_threads)?;

        let exporter = {
            let _entered = runtime.enter();
            let channel = options.collector.connect_lazily();
            SpanExporter::builder().with_tonic().with_channel(channel).with_timeout(EXPORT_TIMEOUT).build()
        };
        let exporter =
            exporter.map_err(|error| Failure::Usage(format!("spans can't be exported: {error}")))?;

        let instance = Some(options.instance_id.clone()).filter(|id| !id.is_empty());
        let resource = Resource::builder_empty()
            .with_attributes(options.attributes.iter().cloned().map(|(key, value)| KeyValue::new(key, value)))
            .with_service_name(options.service_name.clone())
            .with_attributes(instance.map(|id| KeyValue::new("service.instance.id", id)))
            .build();
        let provider = SdkTracerProvider::builder()
            // `trace::Sampling` has decided before the span is created.
            .with_sampler(Sampler::ParentBased(Box::new(Sampler::AlwaysOn)))
            .with_batch_exporter(OutageLog::new(exporter))
            .with_resource(resource)
            .build();

        global::set_text_map_propagator(TraceContextPropagator::new());
        trace::set_sampling_rate(options.sampling_rate);
        Ok(SpanExport { provider, runtime })
    }

    /// Layer that passes spans to the exporter.
    pub(crate) fn layer<S>(&self) -> impl Layer<S> + use<S>
    where
        S: Subscriber + for<'a> LookupSpan<'a> + Send + Sync,
    {
        layer(self.provider.tracer("pintle"))
    }

    /// Sends the last spans, and stops.
    pub(crate) fn stop(self) {
        if let Err(error) = self.provider.shutdown_with_timeout(FLUSH_TIMEOUT) {
            tracing::warn!(%error, "the last spans were not sent to the collector");
        }
        self.runtime.shutdown_background();
    }
}

fn layer<S>(tracer: SdkTracer) -> impl Layer<S> + use<S>
where
    S: Subscriber + for<'a> LookupSpan<'a> + Send + Sync,
{
    tracing_opentelemetry::layer()
        .with_tracer(tracer)
        .with_context_activation(false)
        .with_location(false)
        .with_target(false)
        .with_threads(false)
        .with_tracked_inactivity(false)
        .with_filter(SampledRequests)
}

/// Filter for the spans of `pintle_storage::trace`. Those of stages exist only inside of another one.
struct SampledRequests;

impl<S: Subscriber + for<'a> LookupSpan<'a>> Filter<S> for SampledRequests {
    fn enabled(&self, metadata: &Metadata<'_>, context: &Context<'_, S>) -> bool {
        match metadata.target() {
            trace::REQUEST => true,
            trace::STAGE => context.lookup_current().is_some(),
            _ => false,
        }
    }

    fn callsite_enabled(&self, metadata: &'static Metadata<'static>) -> Interest {
        match metadata.target() {
            trace::REQUEST => Interest::always(),
            trace::STAGE => Interest::sometimes(),
            _ => Interest::never(),
        }
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::INFO)
    }
}
