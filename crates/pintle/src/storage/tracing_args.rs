//! Flags of etcd for distributed tracing.

use super::args::switch;
use super::permanent;
use crate::flags::variables::Environment;
use crate::span_export::{CollectorAddress, SpanExportOptions, choose_collector, resource_attributes};
use clap::ArgAction;
use pintle_command::failure::Failure;

/// Flags for distributed tracing.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct TracingArgs {
    /// Export spans of requests to an OpenTelemetry collector
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value = "false",
          default_missing_value = "true", action = ArgAction::Set, value_parser = switch)]
    enable_distributed_tracing: bool,
    /// Address of the collector (OTLP over gRPC, without TLS)
    #[arg(long, value_name = "ADDRESS", default_value = "localhost:4317")]
    distributed_tracing_address: String,
    /// Service name in spans; the same for all members
    #[arg(long, value_name = "NAME", default_value = "etcd")]
    distributed_tracing_service_name: String,
    /// Service instance ID in spans; unique for each member
    #[arg(long, value_name = "ID", default_value = "")]
    distributed_tracing_instance_id: String,
    /// Number of requests per million that are sampled, of those whose client does not decide
    #[arg(long, value_name = "COUNT", default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..=1_000_000))]
    distributed_tracing_sampling_rate: u32,
}

impl TracingArgs {
    /// Options of the exporter; `None` if tracing is off, or the environment rules it out.
    ///
    /// # Errors
    /// If the address is invalid.
    pub(super) fn options(&self) -> Result<Option<SpanExportOptions>, Failure> {
        if !self.enable_distributed_tracing {
            return Ok(None);
        }

        let collector = CollectorAddress::parse(&self.distributed_tracing_address).map_err(|error| {
            permanent(format!("--distributed-tracing-address={}: {error}", self.distributed_tracing_address))
        })?;
        let environment = Environment::of_process();
        Ok(choose_collector(Some(collector), &environment).map(|collector| SpanExportOptions {
            collector,
            service_name: self.distributed_tracing_service_name.clone(),
            instance_id: self.distributed_tracing_instance_id.clone(),
            attributes: resource_attributes(&environment),
            sampling_rate: self.distributed_tracing_sampling_rate,
        }))
    }
}
