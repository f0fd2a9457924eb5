//! `pintle apiserver`: starts an API server with the options of the command line.

use crate::child;
use crate::faults;
use crate::flags::FlagValues;
use crate::flags::variables::{Environment, Server};
use crate::log_streams;
use crate::logging;
use crate::options::{self, Options};
use crate::server;
use crate::shutdown::ShutdownListener;
use crate::span_export::SpanExport;
use crate::storage::config::LogLine;
use crate::telemetry;
use crate::umask;
use pintle_command::failure::Failure;
use pintle_command::runtime;

/// Parses the options, initializes the log, and serves until shutdown.
///
/// # Errors
/// If the options are invalid, or the server fails to start.
pub(crate) fn run(values: &FlagValues) -> Result<(), Failure> {
    umask::restrict();
    let (mut options, warnings) = options::read(values)?;
    if let Some(rules) = faults::rules_of_environment()? {
        faults::enable(&mut options)?.set(rules);
    }

    with_telemetry(options, &warnings, |options| {
        runtime::serve_api(async {
            let _certificates = telemetry::watch_certificates();
            let _access_settings = telemetry::watch_access_settings(values).await;
            let shutdown = ShutdownListener::listen(options.shutdown_delay)?;
            let ready = |address| {
                tracing::info!(%address, "serving");
                child::report_ready();
            };
            server::serve(options, "--secure-port", ready, shutdown.signals(), async |_, _| {}).await
        })
    })
}

/// Sets up the log, metrics and spans of the process, logs `warnings` and the ignored variables, and flushes all after `serve`.
///
/// # Errors
/// If spans can't be exported, or `serve` fails.
pub(crate) fn with_telemetry(
    options: Options,
    warnings: &[String],
    serve: impl FnOnce(Options) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let spans = options.tracing.as_ref().map(SpanExport::start).transpose()?;
    logging::start(&options.log, spans.as_ref());
    telemetry::exporter().select(&options.metrics);
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    Environment::of_process().log_lines(Server::Apiserver).iter().for_each(LogLine::log);

    let served = serve(options);

    if let Some(spans) = spans {
        spans.stop();
    }
    log_streams::flush();
    served
}
