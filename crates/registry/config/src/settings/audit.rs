//! Settings of audit logging.

use std::path::PathBuf;
use std::time::Duration;

/// Audit policy and backends. Without a policy or without a backend, nothing is recorded.
#[derive(Clone, Debug, Default)]
pub struct AuditConfig {
    /// File with an audit policy.
    pub policy_file: Option<PathBuf>,
    /// Backend that writes a file.
    pub log: Option<AuditLogConfig>,
    /// Backend that sends events to a webhook.
    pub webhook: Option<AuditWebhookConfig>,
}

/// `--audit-log-*` settings.
#[derive(Clone, Debug)]
pub struct AuditLogConfig {
    /// Path of the log file; `-` for standard output.
    pub path: PathBuf,
    /// Whether events are JSON lines; otherwise they are text lines in the legacy format.
    pub json: bool,
    /// Maximum size of a log file in megabytes before it is rotated.
    pub max_size: u64,
    /// Maximum number of rotated files; 0 for no limit.
    pub max_backups: u64,
    /// Maximum age of rotated files in days; 0 for no limit.
    pub max_age: u64,
    /// Whether rotated files are compressed with gzip.
    pub compress: bool,
    /// How events reach the backend.
    pub delivery: AuditDelivery,
}

/// `--audit-webhook-*` settings.
#[derive(Clone, Debug)]
pub struct AuditWebhookConfig {
    /// Kubeconfig file with the server.
    pub config_file: PathBuf,
    /// Wait before the first retry of a failed request.
    pub initial_backoff: Duration,
    /// How events reach the backend.
    pub delivery: AuditDelivery,
}

/// How events reach a backend.
#[derive(Clone, Debug)]
pub struct AuditDelivery {
    /// Whether requests wait for the backend.
    pub mode: AuditMode,
    /// Maximum number of queued events in batch mode.
    pub buffer_size: usize,
    /// Maximum number of events in a batch.
    pub max_batch_size: usize,
    /// Maximum wait before a batch that is not full is sent.
    pub max_batch_wait: Duration,
    /// Maximum rate of batches; `None` for no limit.
    pub throttle: Option<AuditThrottle>,
    /// Limits above which events and batches are truncated; `None` for none.
    pub truncate: Option<AuditTruncate>,
}

/// Whether requests wait for a backend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditMode {
    /// Events are queued and sent in batches.
    Batch,
    /// Each request waits until its event is stored.
    Blocking,
    /// As `Blocking`, and a request whose first event is not stored fails.
    BlockingStrict,
}

/// Rate limit of batches.
#[derive(Clone, Copy, Debug)]
pub struct AuditThrottle {
    /// Batches per second.
    pub qps: f64,
    /// Number of batches that may be sent at once after a pause.
    pub burst: u32,
}

/// Size limits, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct AuditTruncate {
    /// Maximum size of a batch.
    pub max_batch_size: usize,
    /// Maximum size of an event.
    pub max_event_size: usize,
}
