//! Setup of the log: text or JSON on standard error. The level can be changed while the process runs.

use crate::log_filter::LogFilter;
use crate::log_output;
use crate::log_streams;
use crate::options::LogOptions;
use crate::span_export::SpanExport;
use parking_lot::Mutex;
use tracing::Level;
use tracing_subscriber::fmt::writer::BoxMakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry, fmt, reload};

/// Replaces the level of the running log.
type SetLevel = Box<dyn Fn(Level) + Send>;

/// Set once the log is initialized.
static SET_LEVEL: Mutex<Option<SetLevel>> = Mutex::new(None);

/// Initializes the log of this process, and the export of spans. Has no effect if the log is initialized already.
pub(crate) fn start(log: &LogOptions, spans: Option<&SpanExport>) {
    let modules = log.modules.iter().map(|(pattern, verbosity)| (pattern.clone(), level(*verbosity)));
    let filter = LogFilter { level: level(log.level), modules: modules.collect() };
    let writer = log.info_stream.map_or_else(|| BoxMakeWriter::new(log_output::stderr), log_streams::split);
    initialize(log.json, filter, writer, spans);
}

/// Same as [`start`], with the minimum level.
pub(crate) fn start_at(json: bool, lowest: Level, spans: Option<&SpanExport>) {
    let filter = LogFilter { level: lowest, modules: Vec::new() };
    initialize(json, filter, BoxMakeWriter::new(log_output::stderr), spans);
}

fn initialize(json: bool, filter: LogFilter, writer: BoxMakeWriter, spans: Option<&SpanExport>) {
    let current = filter.clone();
    let (filter, handle) = reload::Layer::new(filter);

    let lines = fmt::layer().with_writer(writer);
    let lines = if json { lines.json().flatten_event(true).boxed() } else { lines.boxed() };
    // A list, because an `Option` without a layer would make each disabled line and span ask the filter again.
    let mut layers = vec![lines.with_filter(filter).boxed()];
    layers.extend(spans.map(|spans| spans.layer().boxed()));

    // Fails only if a log is initialized already, which stays in use.
    if Registry::default().with(layers).try_init().is_ok() {
        *SET_LEVEL.lock() = Some(Box::new(move |level| {
            // Fails only if the log is gone.
            let _ = handle.reload(LogFilter { level, ..current.clone() });
        }));
    }
}

/// Changes the verbosity of the running log.
pub(crate) fn set_verbosity(verbosity: i32) {
    if let Some(set) = &*SET_LEVEL.lock() {
        set(level(u8::try_from(verbosity.max(0)).unwrap_or(u8::MAX)));
    }
}

/// Maps klog verbosity to a log level: up to 2 for operators, 3 to 5 for debugging, 6 and more for traces.
pub(crate) fn level(verbosity: u8) -> Level {
    match verbosity {
        0..=2 => Level::INFO,
        3..=5 => Level::DEBUG,
        6.. => Level::TRACE,
    }
}
