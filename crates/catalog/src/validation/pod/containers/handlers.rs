//! Probes and lifecycle hooks of containers.

use super::ports::number;
use crate::fields::definition;
use crate::validation::pod::steps::{optional_enum, required};
use pintle_meta::{Value, names};
use pintle_schema::validation::{ErrorList, FieldValue, non_negative};

const MEMBERS: [&str; 4] = ["lifecycle", "livenessProbe", "readinessProbe", "startupProbe"];

/// Probes and hooks of a regular container or sidecar.
///
/// Upstream: core.validateLifecycle, core.validateLivenessProbe, core.validateReadinessProbe
/// Upstream: core.validateStartupProbe
pub(super) fn probes_and_hooks(container: &FieldValue<'_>, spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let [lifecycle, liveness, readiness, startup] = MEMBERS.map(|member| container.get(member));
    if lifecycle.is_set() {
        for hook in ["postStart", "preStop"].map(|hook| lifecycle.get(hook)) {
            if hook.is_set() {
                handler(&hook, spec, errors);
            }
        }
        stop_signal(&lifecycle.get("stopSignal"), spec, errors);
    }
    for (probe, once) in [(&liveness, true), (&readiness, false), (&startup, true)] {
        if probe.is_set() {
            one_probe(probe, once, spec, errors);
        }
    }
}

/// A signal that the operating system of the pod has.
///
/// Upstream: core.validateStopSignal
fn stop_signal(signal: &FieldValue<'_>, spec: &FieldValue<'_>, errors: &mut ErrorList) {
    if !signal.is_set() {
        return;
    }
    if !spec.get("os").is_set() {
        return errors.push(signal.forbidden("may not be set for containers with empty `spec.os.name`"));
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
pub(super) fn no_probes_or_hooks(container: &FieldValue<'_>, errors: &mut ErrorList) {
    for member in MEMBERS.map(|member| container.get(member)) {
        if member.is_set() {
            let detail = "may not be set for init containers without restartPolicy=Always";
            errors.push(member.forbidden(detail));
        }
    }
}

/// `once`: one success is enough, and the probe can set a termination grace period.
///
/// Upstream: core.validateProbe
fn one_probe(probe: &FieldValue<'_>, once: bool, spec: &FieldValue<'_>, errors: &mut ErrorList) {
    handler(probe, spec, errors);
    let members =
        ["initialDelaySeconds", "timeoutSeconds", "periodSeconds", "successThreshold", "failureThreshold"];
    members.iter().for_each(|member| non_negative(&probe.get(member), errors));
    let period = probe.get("terminationGracePeriodSeconds");
    if period.is_set() && period.int() <= 0 {
        errors.push(period.invalid("must be greater than 0"));
    }
    let successes = probe.get("successThreshold");
    if once && successes.int() != 1 {
        errors.push(successes.invalid("must be 1"));
    }
    if !once && period.is_set() {
        errors.push(period.invalid("must not be set for readinessProbes"));
    }
}

/// Exactly one action; the first counts.
///
/// Upstream: core.validateHandler, core.validateExecAction, core.validateTCPSocketAction, core.validateGRPCAction
fn handler(handler: &FieldValue<'_>, spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let mut given = 0;
    for name in ["exec", "httpGet", "tcpSocket", "grpc", "sleep"] {
        let action = handler.try_get(name);
        if !action.is_set() {
            continue;
        }
        given += 1;
        if given > 1 {
            errors.push(action.forbidden("may not specify more than 1 handler type"));
            continue;
        }
        match name {
            "exec" => required(&action.get("command"), errors),
            "httpGet" => http_get(&action, errors),
            "tcpSocket" => port(&action.get("port"), errors),
            "grpc" => number(&action.get("port"), errors),
            _ => sleep(&action, spec, errors),
        }
    }
    if given == 0 {
        errors.push(handler.required("must specify a handler type"));
    }
}

/// Upstream: core.validateHTTPGetAction
fn http_get(request: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&request.get("path"), errors);
    port(&request.get("port"), errors);
    let scheme = request.get("scheme");
    if !matches!(scheme.text(), "HTTP" | "HTTPS") {
        errors.push(scheme.not_supported(&["HTTP", "HTTPS"]));
    }
    // kube-apiserver reports the list, not the header.
    let headers = request.get("httpHeaders");
    for header in headers.list() {
        let name = header.text_at(&["name"]);
        errors.extend(headers.with_value(&name.into()).each_invalid(names::http_header_name(name)));
    }
}

/// Port number or name.
///
/// Upstream: core.ValidatePortNumOrName
fn port(port: &FieldValue<'_>, errors: &mut ErrorList) {
    match port.value().plain() {
        Value::String(name) => errors.extend(port.each_invalid(names::port_name(name))),
        _ => number(port, errors),
    }
}

/// At most the termination grace period.
///
/// Upstream: core.validateSleepAction
fn sleep(sleep: &FieldValue<'_>, spec: &FieldValue<'_>, errors: &mut ErrorList) {
    let seconds = sleep.get("seconds");
    let period = spec.get("terminationGracePeriodSeconds");
    if period.is_set() && !(0..=period.int()).contains(&seconds.int()) {
        let detail =
            format!("must be non-negative and less than terminationGracePeriodSeconds ({})", period.int());
        errors.push(sleep.with_value(&seconds.int().into()).invalid(detail));
    }
}
