//! Probes and lifecycle hooks of containers.

use super::validate_port_number;
use crate::fields::definition;
use crate::validation::field_rules::{optional_enum, required, validate_enum};
use pintle_meta::{Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, validate_nonnegative_field};

const HOOKS_AND_PROBES: [&str; 4] = ["lifecycle", "livenessProbe", "readinessProbe", "startupProbe"];

/// Probes and hooks of a regular container or sidecar.
///
/// Upstream: core.validateLifecycle, core.validateLivenessProbe, core.validateReadinessProbe
/// Upstream: core.validateStartupProbe
pub(super) fn validate_probes_and_hooks(
    container: &FieldValue<'_>,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let [lifecycle, liveness, readiness, startup] = HOOKS_AND_PROBES.map(|member| container.get(member));

    if lifecycle.is_set() {
        for hook in ["postStart", "preStop"].map(|hook| lifecycle.get(hook)) {
            if hook.is_set() {
                validate_handler(&hook, spec, errors);
            }
        }
        validate_stop_signal(&lifecycle.get("stopSignal"), spec, errors);
    }

    for (probe, is_liveness_or_startup) in [(&liveness, true), (&readiness, false), (&startup, true)] {
        if probe.is_set() {
            validate_probe(probe, is_liveness_or_startup, spec, errors);
        }
    }
}

/// A signal that the operating system of the pod has.
///
/// Upstream: core.validateStopSignal
fn validate_stop_signal(signal: &FieldValue<'_>, spec: &FieldValue<'_>, errors: &mut ErrorList) {
    if !signal.is_set() {
        return;
    }
    if !spec.get("os").is_set() {
        errors.push(signal.forbidden("may not be set for containers with empty `spec.os.name`"));
        return;
    }

    match spec.get("os.name").text() {
        "windows" => optional_enum(signal, &["SIGKILL", "SIGTERM"], errors),
        "linux" => optional_enum(signal, &linux_signals(), errors),
        _ => {}
    }
}

/// Linux has all signals of the type.
fn linux_signals() -> Vec<&'static str> {
    let lifecycle = definition("io.k8s.api.core.v1.Lifecycle");
    let (_, field) = lifecycle.field("stopSignal").expect("a lifecycle has a stop signal");
    field.allowed.iter().map(|signal| signal.as_str()).collect()
}

/// Init containers that are not sidecars have neither probes nor hooks.
pub(super) fn forbid_probes_and_hooks(container: &FieldValue<'_>, errors: &mut ErrorList) {
    for member in HOOKS_AND_PROBES.map(|member| container.get(member)) {
        if member.is_set() {
            let detail = "may not be set for init containers without restartPolicy=Always";
            errors.push(member.forbidden(detail));
        }
    }
}

/// Liveness and startup probes need exactly one success, and only they can set a termination grace period.
///
/// Upstream: core.validateProbe
fn validate_probe(
    probe: &FieldValue<'_>,
    is_liveness_or_startup: bool,
    spec: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    validate_handler(probe, spec, errors);

    let members =
        ["initialDelaySeconds", "timeoutSeconds", "periodSeconds", "successThreshold", "failureThreshold"];
    members.iter().for_each(|member| validate_nonnegative_field(&probe.get(member), errors));

    let grace_period = probe.get("terminationGracePeriodSeconds");
    if grace_period.is_set() && grace_period.int() <= 0 {
        errors.push(grace_period.invalid("must be greater than 0"));
    }

    let success_threshold = probe.get("successThreshold");
    if is_liveness_or_startup && success_threshold.int() != 1 {
        errors.push(success_threshold.invalid("must be 1"));
    }
    if !is_liveness_or_startup && grace_period.is_set() {
        errors.push(grace_period.invalid("must not be set for readinessProbes"));
    }
}

/// Exactly one action; the first counts.
///
/// Upstream: core.validateHandler, core.validateExecAction, core.validateTCPSocketAction
fn validate_handler(handler: &FieldValue<'_>, spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut handler_count = 0;
    for name in ["exec", "httpGet", "tcpSocket", "grpc", "sleep"] {
        let action = handler.try_get(name);
        if !action.is_set() {
            continue;
        }

        handler_count += 1;
        if handler_count > 1 {
            errors.push(action.forbidden("may not specify more than 1 handler type"));
            continue;
        }
        match name {
            "exec" => required(&action.get("command"), errors),
            "httpGet" => validate_http_get_action(&action, errors),
            "tcpSocket" => validate_port_num_or_name(&action.get("port"), errors),
            "grpc" => validate_grpc_action(&action, errors),
            _ => validate_sleep_action(&action, spec, errors),
        }
    }

    if handler_count == 0 {
        errors.push(handler.required("must specify a handler type"));
    }
}

/// Upstream: core.validateHTTPGetAction
fn validate_http_get_action(action: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&action.get("path"), errors);
    validate_port_num_or_name(&action.get("port"), errors);

    let scheme = action.get("scheme");
    validate_enum(&scheme, &["HTTP", "HTTPS"], errors);

    // kube-apiserver reports the list, not the header.
    let headers = action.get("httpHeaders");
    for header in headers.list() {
        let name = header.text_at(&["name"]);
        errors.extend(headers.with_value(&name.into()).each_invalid(names::http_header_name(name)));
    }

    let protocol = action.get("protocol");
    optional_enum(&protocol, &["HTTP1", "HTTP2"], errors);
    if protocol.text() == "HTTP2" {
        let host = action.get("host");
        if scheme.text() != "HTTP" {
            errors.push(protocol.invalid("is only supported with HTTP (H2C)"));
        } else if !host.is_empty() {
            errors.push(host.invalid(r#"must be empty when `protocol` is "HTTP2""#));
        }
    }
}

/// Upstream: core.validateGRPCAction
fn validate_grpc_action(action: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_port_number(&action.get("port"), errors);
    optional_enum(&action.get("mode"), &["Plaintext", "TLS"], errors);
}

/// Port number or name.
///
/// Upstream: core.ValidatePortNumOrName
fn validate_port_num_or_name(port: &FieldValue<'_>, errors: &mut ErrorList) {
    match port.value().plain() {
        Value::String(name) => errors.extend(port.each_invalid(names::port_name(name))),
        _ => validate_port_number(port, errors),
    }
}

/// At most the termination grace period.
///
/// Upstream: core.validateSleepAction
fn validate_sleep_action(sleep: &FieldValue<'_>, spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let seconds = sleep.get("seconds");
    let grace_period = spec.get("terminationGracePeriodSeconds");
    // A missing grace period is reported with the pod spec.
    if grace_period.is_set() && !(0..=grace_period.int()).contains(&seconds.int()) {
        let detail = format!(
            "must be non-negative and less than terminationGracePeriodSeconds ({})",
            grace_period.int()
        );
        errors.push(sleep.with_value(&seconds.int().into()).invalid(detail));
    }
}
