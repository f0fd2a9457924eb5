//! Flags of audit logging.

use super::OptionErrors;
use super::read::{count, duration};
use crate::flags::FlagValues;
use pintle_config::{
    AuditConfig, AuditDelivery, AuditLogConfig, AuditMode, AuditThrottle, AuditTruncate, AuditWebhookConfig,
};

/// Reads the audit policy and backends.
pub(super) fn read(flags: &FlagValues, errors: &mut OptionErrors, warnings: &mut Vec<String>) -> AuditConfig {
    let policy_file = flags.path("audit-policy-file");
    let config = AuditConfig { log: log(flags, errors), webhook: webhook(flags, errors), policy_file };

    let has_backend = config.log.is_some() || config.webhook.is_some();
    if config.policy_file.is_some() && !has_backend {
        warnings.push(
            "no requests are audited without --audit-log-path or --audit-webhook-config-file".to_owned(),
        );
    }
    if config.policy_file.is_none() && has_backend {
        warnings.push("no requests are audited without --audit-policy-file".to_owned());
    }
    config
}

fn log(flags: &FlagValues, errors: &mut OptionErrors) -> Option<AuditLogConfig> {
    let path = flags.path("audit-log-path")?;
    let json = match flags.text("audit-log-format") {
        "json" => true,
        "legacy" => false,
        other => {
            errors.add(format!("--audit-log-format must be json or legacy, but is {other:?}"));
            true
        }
    };

    let mut number = |flag| u64::from(errors.take(count(flags, flag)));
    let max_size = number("audit-log-maxsize");
    let max_backups = number("audit-log-maxbackup");
    let max_age = number("audit-log-maxage");
    Some(AuditLogConfig {
        path,
        json,
        max_size,
        max_backups,
        max_age,
        compress: flags.bool("audit-log-compress"),
        delivery: delivery(flags, "audit-log", errors),
    })
}

fn webhook(flags: &FlagValues, errors: &mut OptionErrors) -> Option<AuditWebhookConfig> {
    let config_file = flags.path("audit-webhook-config-file")?;
    let initial_backoff = errors.take(duration(flags, "audit-webhook-initial-backoff"));
    let delivery = delivery(flags, "audit-webhook", errors);
    Some(AuditWebhookConfig { config_file, initial_backoff, delivery })
}

/// Reads the flags that both backends have, with the prefix `backend`.
fn delivery(flags: &FlagValues, backend: &str, errors: &mut OptionErrors) -> AuditDelivery {
    let flag = |name: &str| format!("{backend}-{name}");
    let version = flags.text(&flag("version"));
    if version != "audit.k8s.io/v1" {
        errors.add(format!("--{backend}-version must be audit.k8s.io/v1, but is {version:?}"));
    }

    let mode = match flags.text(&flag("mode")) {
        "batch" => AuditMode::Batch,
        "blocking" => AuditMode::Blocking,
        "blocking-strict" => AuditMode::BlockingStrict,
        other => {
            errors.add(format!(
                "--{backend}-mode must be batch, blocking or blocking-strict, but is {other:?}"
            ));
            AuditMode::Batch
        }
    };

    let is_batch = mode == AuditMode::Batch;
    let mut batch_limit = |name: &str| {
        let number = errors.take(count(flags, &flag(name)));
        if is_batch && number == 0 {
            errors.add(format!("--{} must be a positive number", flag(name)));
        }
        number.try_into().unwrap_or(usize::MAX)
    };
    let buffer_size = batch_limit("batch-buffer-size");
    let max_batch_size = batch_limit("batch-max-size");
    if is_batch && max_batch_size > buffer_size {
        errors.add(format!("--{backend}-batch-max-size must be at most --{backend}-batch-buffer-size"));
    }

    let is_throttled = is_batch && flags.bool(&flag("batch-throttle-enable"));
    let qps = flags.float(&flag("batch-throttle-qps"));
    let burst = errors.take(count(flags, &flag("batch-throttle-burst")));
    if is_throttled && (qps <= 0.0 || burst == 0) {
        errors.add(format!(
            "--{backend}-batch-throttle-qps and --{backend}-batch-throttle-burst must be positive numbers"
        ));
    }

    AuditDelivery {
        mode,
        buffer_size,
        max_batch_size,
        throttle: is_throttled.then_some(AuditThrottle { qps, burst }),
        truncate: truncate(flags, backend, errors),
        max_batch_wait: errors.take(duration(flags, &flag("batch-max-wait"))),
    }
}

fn truncate(flags: &FlagValues, backend: &str, errors: &mut OptionErrors) -> Option<AuditTruncate> {
    let flag = |name: &str| format!("{backend}-truncate-{name}");
    if !flags.bool(&flag("enabled")) {
        return None;
    }

    let mut size = |name: &str| usize::try_from(errors.take(count(flags, &flag(name)))).unwrap_or(usize::MAX);
    let max_batch_size = size("max-batch-size");
    let max_event_size = size("max-event-size");
    if max_event_size == 0 || max_batch_size < max_event_size {
        let [event, batch] = ["max-event-size", "max-batch-size"].map(flag);
        errors.add(format!("--{event} must be positive, and at most --{batch}"));
    }
    Some(AuditTruncate { max_batch_size, max_event_size })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::read_words;

    fn audit(words: &[&str]) -> Result<(AuditConfig, Vec<String>), Vec<String>> {
        read_words(words, read)
    }

    #[test]
    fn backends_have_the_defaults_of_kube_apiserver() {
        let words = ["--audit-policy-file=p", "--audit-log-path=-", "--audit-webhook-config-file=w"];
        let (config, warnings) = audit(&words).unwrap();
        assert_eq!(warnings, [""; 0]);

        let log = config.log.unwrap();
        assert!(log.json && log.delivery.mode == AuditMode::Blocking && log.delivery.throttle.is_none());

        let webhook = config.webhook.unwrap().delivery;
        assert_eq!(webhook.mode, AuditMode::Batch);
        assert_eq!((webhook.buffer_size, webhook.max_batch_size), (10_000, 400));
        assert!(webhook.throttle.is_some_and(|throttle| throttle.burst == 15));
    }

    #[test]
    fn policy_without_backend_is_warned_about() {
        assert_eq!(audit(&[]).unwrap().1, [""; 0]);
        let warnings = audit(&["--audit-policy-file=p"]).unwrap().1;
        assert!(warnings[0].starts_with("no requests are audited without --audit-log-path"));
        assert_eq!(
            audit(&["--audit-log-path=a"]).unwrap().1,
            ["no requests are audited without --audit-policy-file"]
        );
    }

    #[test]
    fn invalid_settings_are_errors() {
        for (word, error) in [
            (
                "--audit-log-mode=fast",
                "--audit-log-mode must be batch, blocking or blocking-strict, but is \"fast\"",
            ),
            ("--audit-log-format=xml", "--audit-log-format must be json or legacy, but is \"xml\""),
            ("--audit-log-version=v1", "--audit-log-version must be audit.k8s.io/v1, but is \"v1\""),
        ] {
            assert_eq!(audit(&["--audit-log-path=a", word]).unwrap_err(), [error]);
        }

        let words = ["--audit-log-path=a", "--audit-log-mode=batch", "--audit-log-batch-buffer-size=0"];
        assert_eq!(audit(&words).unwrap_err()[0], "--audit-log-batch-buffer-size must be a positive number");
    }
}
